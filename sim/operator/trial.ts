// One run: takes the operator through the scenario's stages on a new cluster, with at most one fault.

import { basename, join } from 'node:path';
import type { UserInfo } from '../../cluster/protocol/request.ts';
import { contentsOf } from '../../cluster/state/state.ts';
import type { State } from '../../cluster/state/state.ts';
import { get } from '../../cluster/state/query.ts';
import type { ObjectKey } from '../../cluster/ids.ts';
import { retrying, writeManifest } from '../scenario/runner/apply.ts';
import type { Cluster } from '../scenario/runner/cluster.ts';
import { watchExpectation } from '../scenario/runner/expectations.ts';
import { startMeasuring } from '../scenario/runner/measure.ts';
import type { ProgramSpec, Scenario } from '../scenario/load.ts';
import { saveKubeconfig } from '../serve/credentials.ts';
import type { Credentials } from '../serve/credentials.ts';
import { openGateway } from '../serve/gateway.ts';
import { operatorLimits } from '../serve/limits.ts';
import { withLiveCluster } from '../serve/live.ts';
import type { Baseline, Difference } from './baseline.ts';
import { createPerformer } from './performance.ts';
import type { Performance } from './performance.ts';
import { isTampering, nameOf, newRun } from './records.ts';
import type { OperatorFault, Run, Tampering } from './records.ts';
import { createSession, Failure } from './session.ts';
import type { Session } from './session.ts';
import type { Stage } from './stages.ts';
import { createSupervisor } from './supervisor.ts';
import type { Supervisor } from './supervisor.ts';
import { endState, neverSettles, stuck, unmet, withWarnings } from './symptoms.ts';
import type { Place } from './symptoms.ts';
import { editOf, mustRepair } from './tampering.ts';
import { isAdmission } from './webhooks.ts';

export interface Bench {
  readonly scenario: Scenario;
  readonly stages: readonly Stage[];
  readonly program: ProgramSpec;
  readonly credentials: Credentials;
  /** For temporary files. */
  readonly folder: string;
  /** Whom the operator acts as, if not an administrator. */
  readonly user?: UserInfo | undefined;
  readonly realTime: boolean;
  readonly ignore: readonly string[];
}

export interface Trial {
  readonly seed: number;
  readonly logFile: string;
  /** Null in the first clean runs. */
  readonly baseline: Baseline | null;
  readonly fault: OperatorFault | null;
  /** Silence that ends a stage whose outcome is new. After the fault, `patienceMs` is needed instead. */
  readonly settleMs: number;
  readonly patienceMs: number;
  /** The signatures of symptoms that have outlasted `patienceMs` before. `settleMs` is enough for them. */
  readonly known: ReadonlySet<string>;
  /** Makes this a control run: it waits `patienceMs` at this stage, to see if a clean run moves on too, and then ends. */
  readonly controlStage?: number;
}

export async function runTrial(bench: Bench, trial: Trial): Promise<Run> {
  const { scenario, credentials } = bench;
  const run = newRun();
  const kubeconfig = join(bench.folder, `${basename(trial.logFile, '.log')}.kubeconfig`);
  const calls = new Set<string>();
  const operator = createSupervisor(bench.program, kubeconfig, trial.logFile);
  const onUnscriptedExec = (command: string): void => void run.unscriptedExecs.add(command);
  await withLiveCluster(
    { ...scenario, seed: trial.seed },
    { credentials, onUnscriptedExec, calls },
    async (cluster, pace) => {
      pace.start(1, operatorLimits.tickMsMax);
      const session = createSession(cluster, pace, {
        ...trial,
        run,
        operator,
        realTime: bench.realTime,
        ignore: bench.ignore,
        user: bench.user,
        isCalling: () => calls.size > 0,
      });
      const gateway = await openGateway(cluster, pace, { credentials, intercept: session.tap.intercept });
      try {
        saveKubeconfig(kubeconfig, credentials, gateway.url);
        await play({ bench, trial, cluster, session, operator, run });
      } catch (error) {
        if (!(error instanceof Failure)) throw error;
        run.symptom = withWarnings(error.symptom, cluster.state());
        run.hasStalled = session.silence.hasStalled();
        operator.note(error.message);
      } finally {
        run.errors = operator.errors();
        await operator.kill();
        await gateway.close();
      }
    },
  ).finally(operator.close);
  return run;
}

interface Play {
  readonly bench: Bench;
  readonly trial: Trial;
  readonly cluster: Cluster;
  readonly session: Session;
  readonly operator: Supervisor;
  readonly run: Run;
}

async function play(context: Play): Promise<void> {
  const {
    bench: { scenario, stages },
    trial: { fault, controlStage },
    cluster,
    session,
    operator,
    run,
  } = context;
  const perform = createPerformer({ ...cluster, client: session.journal.client });
  const judges = scenario.expect.map((each, i) =>
    watchExpectation(cluster, each, (path) => scenario.locate(['expect', i, ...path])),
  );
  const viewSoFar = fault?.type === 'stale-view' ? captureView(cluster, fault) : null;
  const blind = fault?.type === 'downtime' || fault?.type === 'missed-events' ? fault : null;
  let measured: ReturnType<typeof startMeasuring> | null = null;

  for (const [number, stage] of stages.entries()) {
    const place = { stage: number, title: stage.title };
    session.beginStage(place, stage.lengthMs);
    const view = viewSoFar?.(number);
    if (number === 0) await session.restart();
    if (number === blind?.stage) {
      session.strike(blind.type === 'downtime' ? 'stopping the operator' : `stalling its watches of ${blind.resource}`);
      if (blind.type === 'downtime') await operator.kill();
      else session.tap.stall(blind.resource);
    }
    if (fault?.type === 'two-instances' && number === fault.stage && !(await startSecond(context, place))) return;
    const performance = perform(stage);
    if (fault?.type === 'early-step' && number === fault.stage) {
      const isSilent = (): boolean => session.silence.ms() >= context.trial.settleMs && session.silence.isClusterIdle();
      await until(context, place, () => session.isHolding() || (session.isConnected() && isSilent()));
      if (!session.isHolding()) return;
      session.strike('holding back its write until the next step has been taken');
      run.checkpoints.push(session.journal.checkpoint());
      continue;
    }
    if (session.isHolding() && fault?.type === 'early-step') {
      // A deletion may wait for the operator, so its first effect is enough.
      const hasBegun = (): boolean => run.changes.some((change) => change.stage === number);
      await until(
        context,
        place,
        () => session.silence.ms() >= (hasBegun() ? operatorLimits.briefMs : context.trial.patienceMs),
      );
      session.release();
    }
    if (blind !== null && number >= blind.stage && number <= blind.lastStage) {
      await until(
        context,
        place,
        () => session.silence.ms() >= operatorLimits.briefMs && session.silence.isClusterIdle(),
      );
      performance.check();
      if (number < blind.lastStage) {
        // The next step can't be taken behind the operator's back if this one needs the operator.
        if (!performance.hasActed()) return void (run.struck = null);
        run.checkpoints.push(session.journal.checkpoint());
        continue;
      }
      if (blind.type === 'downtime') await session.restart();
      else session.tap.resume('expire');
      session.silence.reset();
    }
    await settle(context, place, performance);
    if (fault?.type === 'stale-view' && number === fault.stage) {
      if (!(await showStaleView(context, place, fault.resource, view?.()))) return;
      await settle(context, place, performance);
    }
    if (isTampering(fault) && number === fault.stage) return tamper(context, place, performance, fault);
    // Either instance may hold the lease by now, so the run can't go on with one.
    if (fault?.type === 'two-instances' && number === fault.stage) return;
    // Until now the operator might not have answered them.
    for (const webhook of number === 0 ? scenario.manifests.filter(isAdmission) : [])
      await writeManifest(cluster, webhook, 'apply');
    run.checkpoints.push(session.journal.checkpoint());
    if (number === 0) run.startupWatches = new Set(run.watched);
    if (number === 0 && judges.length > 0) measured = startMeasuring(cluster);
    if (number === controlStage || (fault !== null && number >= fault.stage && run.struck === null)) return;
  }
  const measures = measured?.();
  const failed = judges
    .flatMap((judge) => (measures === undefined ? [] : judge(measures)))
    .filter(({ passed }) => !passed);
  if (failed.length > 0) throw new Failure(unmet({ stage: stages.length - 1, title: '' }, failed));
}

/** False if the second instance can't run beside the first, as with a fixed port. */
async function startSecond(context: Play, place: Place): Promise<boolean> {
  const { session, operator, run, trial } = context;
  session.strike('starting a second instance');
  operator.startSecond();
  // At start-up both begin together, because the first would otherwise have finished.
  if (place.stage > 0)
    await until(context, place, () => !operator.hasSecond() || session.silence.ms() >= trial.settleMs);
  if (!operator.hasSecond()) run.struck = null;
  return operator.hasSecond();
}

/** Throws `Failure` if the object stays as it is, although the operator is known to want it otherwise. */
async function tamper(context: Play, place: Place, performance: Performance, fault: Tampering): Promise<void> {
  const { cluster, session, run, trial } = context;
  const object = get(cluster.state(), fault.object as ObjectKey);
  const clean = trial.baseline?.runs[0];
  const patch = object && fault.type === 'foreign-edit' ? editOf(object)?.patch : null;
  if (object === null || clean === undefined || patch === undefined) return;
  const verb = patch === null ? 'delet' : 'edit';
  session.strike(`${verb}ing ${nameOf(object)}`);
  await retrying<unknown>(cluster, () =>
    patch === null ? cluster.client.delete(object) : cluster.client.patch(object, patch),
  );
  session.silence.reset();
  const failureOf = (patienceMs: number): Promise<Failure | null> =>
    settle({ ...context, trial: { ...trial, patienceMs } }, place, performance).then(
      () => null,
      (error: unknown) =>
        error instanceof Failure && error.symptom.type === 'end-state' ? error : Promise.reject(error),
    );
  const failure = await failureOf(trial.patienceMs);
  if (failure === null) return;
  if (mustRepair(fault, object, clean)) throw failure;
  // An operator that repairs it after a restart wants it repaired, and has only missed the change.
  await session.restart();
  const { symptom } = failure;
  if ((await failureOf(trial.settleMs)) === null)
    throw new Failure({ ...symptom, details: [...symptom.details, 'It repaired this only after a restart.'] });
  run.notes.add(
    `Note: the operator leaves ${nameOf(object)} as it is after someone else has ${verb}ed it. That may be intended.`,
  );
}

/** Returns a function to call as each stage begins, whose result reads the view as far as it is known. */
function captureView(
  cluster: Cluster,
  { viewStage, viewAfter }: Extract<OperatorFault, { type: 'stale-view' }>,
): (stage: number) => () => State | undefined {
  let view: State | undefined,
    current = 0;
  cluster.events.on('commit', (changes) => {
    if (current === viewStage && changes.some(({ key }) => key === viewAfter)) view ??= contentsOf(cluster.state());
  });
  return (stage) => {
    current = stage;
    if (stage === viewStage && viewAfter === null) view = contentsOf(cluster.state());
    return () => view;
  };
}

/** Restarts the operator on a cache that lags, and lets that catch up. False if the operator never read from it. */
async function showStaleView(context: Play, place: Place, resource: string, view: State | undefined): Promise<boolean> {
  const { session, operator, run, trial } = context,
    { tap, silence } = session;
  if (view === undefined) return false;
  await operator.kill();
  session.strike(`serving ${resource} as of revision ${view.revision}`);
  tap.stall(resource, view);
  await session.restart();
  await until(
    context,
    place,
    () =>
      session.isConnected() &&
      silence.ms() >= (session.isUp() && tap.servedStale() ? operatorLimits.afterFaultBriefMs : trial.settleMs),
  );
  operator.note('the cache catches up');
  tap.resume('catch-up');
  silence.reset();
  if (!tap.servedStale()) run.struck = null;
  return tap.servedStale();
}

/** Waits until the stage's outcome is final, and throws `Failure` if it is wrong. */
async function settle(context: Play, place: Place, performance: Performance): Promise<void> {
  const {
    bench,
    trial: { baseline, settleMs, patienceMs, known, controlStage },
    cluster,
    session,
    run,
  } = context;
  const { silence, journal } = session;
  let comparedAt = -1,
    differences: Difference[] = [];

  await until(context, place, () => {
    performance.check();
    const silentMs = silence.ms(),
      isFaulty = run.struck !== null;
    // What the operator does about a fault may come late, and after the last stage nobody would see it.
    const mayActLate = isFaulty && (run.struck?.stage === place.stage || place.stage === bench.stages.length - 1);
    const briefMs = mayActLate ? Math.min(settleMs, operatorLimits.afterFaultBriefMs) : operatorLimits.briefMs;
    if (silentMs < briefMs || !session.isConnected() || !silence.isClusterIdle()) return false;
    if (baseline !== null && comparedAt !== cluster.state().revision) {
      comparedAt = cluster.state().revision;
      differences = baseline.differences(place.stage, journal.checkpoint()).filter((each) => !isExcused(context, each));
    }
    const obstacle = performance.obstacle(),
      isUsual = baseline !== null && differences.length === 0;
    if (place.stage === controlStage && silentMs < patienceMs) return false;
    if (obstacle === null && isUsual && session.isUp()) return true;
    if (silentMs < settleMs) return false;
    // A wait may be for a passing state, which the fault has skipped.
    if (isFaulty && isUsual && performance.hasActed()) return true;
    if (!isFaulty && obstacle === null) {
      baseline?.add(place.stage, journal.checkpoint());
      return true;
    }
    const symptom =
      obstacle === null || (isFaulty && performance.hasActed())
        ? endState(place, differences, Math.max(silentMs, patienceMs))
        : stuck(place, obstacle.step, obstacle.reason, Math.max(silentMs, patienceMs));
    const limitMs = isFaulty ? patienceMs : Math.max(patienceMs, operatorLimits.waitMs);
    if (silentMs >= limitMs || known.has(symptom.signature)) throw new Failure(symptom);
    return false;
  });
}

/** An operator that never saw a stage has no reason to create what only that stage called for. */
function isExcused({ trial: { fault, baseline }, run }: Play, { id, isMissing }: Difference): boolean {
  // A repair may rightly show in other objects, such as in a status.
  if (isTampering(fault) && run.struck !== null) return id !== fault.object;
  if (!isMissing || fault === null || !('lastStage' in fault) || fault.lastStage === fault.stage) return false;
  return (
    baseline?.runs.some(({ checkpoints, writes }) => {
      const before = checkpoints[fault.stage - 1],
        after = checkpoints[fault.stage];
      const isNew = (key: ObjectKey): boolean =>
        before !== undefined &&
        after !== undefined &&
        get(before.state, key) === null &&
        get(after.state, key) !== null;
      return writes.some(({ key }) => baseline.idOf(key) === id && isNew(key));
    }) ?? false
  );
}

async function until({ session, run, trial }: Play, place: Place, isDone: () => boolean): Promise<void> {
  const { silence } = session,
    { stageMsMax, waitMs } = operatorLimits;
  const sinceMs = silence.stageMs(),
    writesBefore = run.writes.length;
  while (!isDone()) {
    await session.tick();
    const elapsedMs = silence.stageMs() - sinceMs,
      last = run.writes.at(-1),
      count = run.writes.length - writesBefore;
    // Silence that has begun is allowed to run its course.
    if (elapsedMs - silence.ms() < Math.max(stageMsMax, waitMs, trial.patienceMs + 3 * trial.settleMs)) continue;
    throw new Failure(
      last !== undefined && count > 0
        ? neverSettles(place, last, count, elapsedMs)
        : stuck(place, place.title, 'the cluster was still changing by itself', 0),
    );
  }
}
