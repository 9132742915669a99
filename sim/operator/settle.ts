// Waits for an operator to finish a stage, and judges the outcome against the runs without a fault.

import type { ObjectKey } from '../../cluster/ids.ts';
import { get } from '../../cluster/state/query.ts';
import { operatorLimits } from '../serve/limits.ts';
import type { Difference } from './baseline.ts';
import type { Performance } from './performance.ts';
import type { Play } from './play.ts';
import { isTampering } from './records.ts';
import { Failure } from './session.ts';
import { endState, neverSettles, stuck } from './symptoms.ts';
import type { Place } from './symptoms.ts';

/** Waits until the stage's outcome is final, and throws `Failure` if it is wrong. */
export async function settle(context: Play, place: Place, performance: Performance): Promise<void> {
  const { cluster, session, trial } = context;
  let comparedRevision = -1;
  let differences: Difference[] = [];

  await until(context, place, () => {
    performance.check();
    const silentMs = session.silence.ms();
    if (silentMs < pauseMs(context, place) || !session.isConnected() || !session.silence.isClusterIdle()) return false;
    if (trial.baseline !== null && comparedRevision !== cluster.state().revision) {
      comparedRevision = cluster.state().revision;
      const all = trial.baseline.differences(place.stage, session.journal.checkpoint());
      differences = all.filter((each) => !isExcused(context, each));
    }
    return isFinal(context, place, performance, { silentMs, differences });
  });
}

/** The silence after which the outcome is worth a look. */
function pauseMs({ bench, trial, run }: Play, { stage }: Place): number {
  // What the operator does about a fault may come late, and after the last stage nobody would see it.
  const mayActLate = run.struck !== null && (run.struck.stage === stage || stage === bench.stages.length - 1);
  return mayActLate ? Math.min(trial.settleMs, operatorLimits.afterFaultBriefMs) : operatorLimits.briefMs;
}

interface Look {
  readonly silentMs: number;
  /** How the cluster differs from the runs without a fault. */
  readonly differences: Difference[];
}

/** Whether the stage has ended well. Throws `Failure` once a wrong outcome has lasted long enough. */
function isFinal(context: Play, place: Place, performance: Performance, { silentMs, differences }: Look): boolean {
  const { session, run } = context;
  const { baseline, settleMs, patienceMs, known, controlStage } = context.trial;
  const obstacle = performance.obstacle();
  const isFaulty = run.struck !== null;
  const isUsual = baseline !== null && differences.length === 0;
  if (place.stage === controlStage && silentMs < patienceMs) return false;
  if (obstacle === null && isUsual && session.isUp()) return true;
  if (silentMs < settleMs) return false;
  if (!isFaulty && obstacle === null) {
    baseline?.add(place.stage, session.journal.checkpoint());
    return true;
  }
  // A step may wait for a passing state that the fault has skipped, so its obstacle then says nothing.
  const ignoresObstacle = isFaulty && performance.hasActed();
  if (ignoresObstacle && isUsual) return true;
  const waitedMs = Math.max(silentMs, patienceMs);
  const symptom =
    obstacle === null || ignoresObstacle
      ? endState(place, differences, waitedMs)
      : stuck(place, obstacle.step, obstacle.reason, waitedMs);
  const limitMs = isFaulty ? patienceMs : Math.max(patienceMs, operatorLimits.waitMs);
  if (silentMs >= limitMs || known.has(symptom.signature)) throw new Failure(symptom);
  return false;
}

/** Whether the fault explains a difference from the clean runs, so that it is no finding. */
function isExcused({ trial: { fault, baseline }, run }: Play, { id, isMissing }: Difference): boolean {
  // A repair may rightly show in other objects, such as in a status.
  if (isTampering(fault) && run.struck !== null) return id !== fault.object;
  // An operator that never saw a stage has no reason to create what only that stage called for.
  if (!isMissing || fault === null || !('lastStage' in fault) || fault.lastStage === fault.stage) return false;
  return (
    baseline?.runs.some(({ checkpoints, writes }) => {
      const before = checkpoints[fault.stage - 1];
      const after = checkpoints[fault.stage];
      const isNew = (key: ObjectKey): boolean =>
        before !== undefined &&
        after !== undefined &&
        get(before.state, key) === null &&
        get(after.state, key) !== null;
      return writes.some(({ key }) => baseline.idOf(key) === id && isNew(key));
    }) ?? false
  );
}

/** Lets time pass until `isDone`, and throws `Failure` if the operator or the cluster never comes to rest. */
export async function until({ session, run, trial }: Play, place: Place, isDone: () => boolean): Promise<void> {
  const { silence } = session;
  const busyMsMax = Math.max(operatorLimits.stageMsMax, operatorLimits.waitMs, trial.patienceMs + 3 * trial.settleMs);
  const sinceMs = silence.stageMs();
  const writesBefore = run.writes.length;
  while (!isDone()) {
    await session.tick();
    const elapsedMs = silence.stageMs() - sinceMs;
    // Silence that has begun is allowed to run its course.
    if (elapsedMs - silence.ms() < busyMsMax) continue;
    const last = run.writes.at(-1);
    const count = run.writes.length - writesBefore;
    throw new Failure(
      last !== undefined && count > 0
        ? neverSettles(place, last, count, elapsedMs)
        : stuck(place, place.title, 'the cluster was still changing by itself', 0),
    );
  }
}
