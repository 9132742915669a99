// One run: takes the operator through the scenario's stages on a new cluster, with at most one fault.

import { basename, join } from 'node:path';
import { writeManifest } from '../scenario/runner/manifests/apply.ts';
import { watchExpectation } from '../scenario/runner/judging/expectations.ts';
import { startMeasuring } from '../scenario/runner/judging/measure.ts';
import { saveKubeconfig } from '../serve/credentials.ts';
import { openGateway } from '../serve/gateway.ts';
import { operatorLimits } from '../serve/limits.ts';
import { withLiveCluster } from '../serve/live.ts';
import { createPerformer } from './performance.ts';
import type { Performance } from './performance.ts';
import type { Bench, Play, TrialSettings } from './play.ts';
import { isTampering, newRun } from './records.ts';
import type { Run } from './records.ts';
import { createSession, Failure } from './session.ts';
import { settle, until } from './settle.ts';
import {
  beginBlindness,
  captureView,
  endBlindness,
  holdWrite,
  isBlindness,
  releaseWrite,
  showStaleView,
  startSecond,
  tamper,
} from './stage-faults.ts';
import type { CapturedView } from './stage-faults.ts';
import { createSupervisor } from './supervisor.ts';
import { unmet, withWarnings } from './symptoms.ts';
import type { Place } from './symptoms.ts';
import { isAdmission } from './webhooks.ts';

export async function runTrial(bench: Bench, trial: TrialSettings): Promise<Run> {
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

/**
 * How a stage ends. `settled`: the operator has finished it. `cut-short`: the fault takes the next step before it has.
 * `run-over`: the fault has been judged, or can't strike in this run.
 */
type StageEnd = 'settled' | 'cut-short' | 'run-over';

/** Plays the stages in order. Throws `Failure` at the first symptom. */
async function play(context: Play): Promise<void> {
  const { bench, trial, cluster, session, run } = context;
  const { scenario, stages } = bench;
  const perform = createPerformer({ ...cluster, client: session.journal.client });
  const judges = scenario.expect.map((each, i) =>
    watchExpectation(cluster, each, (path) => scenario.locate(['expect', i, ...path])),
  );
  const view = trial.fault?.type === 'stale-view' ? captureView(cluster, trial.fault) : null;
  let measured: ReturnType<typeof startMeasuring> | null = null;

  for (const [number, stage] of stages.entries()) {
    const place = { stage: number, title: stage.title };
    session.beginStage(place, stage.lengthMs);
    view?.beginStage(number);
    if (number === 0) await session.restart();
    const end = await playStage(context, place, () => perform(stage), view);
    if (end === 'run-over') return;
    const isStartedUp = number === 0 && end === 'settled';
    // Until now the operator might not have answered its webhooks.
    for (const webhook of isStartedUp ? scenario.manifests.filter(isAdmission) : [])
      await writeManifest(cluster, webhook, 'apply');
    run.checkpoints.push(session.journal.checkpoint());
    if (isStartedUp) {
      run.startupWatches = new Set(run.watched);
      if (judges.length > 0) measured = startMeasuring(cluster);
    }
    if (end === 'settled' && hasNothingToShow(context, number)) return;
  }
  const measures = measured?.();
  const failed = judges
    .flatMap((judge) => (measures === undefined ? [] : judge(measures)))
    .filter(({ passed }) => !passed);
  if (failed.length > 0) throw new Failure(unmet({ stage: stages.length - 1, title: '' }, failed));
}

/** Whether the stages after this one are pointless: a control run has had its look, or the fault has missed its moment. */
function hasNothingToShow({ trial: { fault, controlStage }, run }: Play, stage: number): boolean {
  return stage === controlStage || (fault !== null && stage >= fault.stage && run.struck === null);
}

/** Takes one stage's step, with the parts of the fault that come before it, during it and after it. */
async function playStage(
  context: Play,
  place: Place,
  takeStep: () => Performance,
  view: CapturedView | null,
): Promise<StageEnd> {
  const { fault } = context.trial;
  const faultHere = fault?.stage === place.stage ? fault : null;
  if (isBlindness(faultHere)) await beginBlindness(context, faultHere);
  if (faultHere?.type === 'two-instances' && !(await startSecond(context, place))) return 'run-over';

  const performance = takeStep();
  const early = await endEarly(context, place, performance);
  if (early !== null) return early;
  await settle(context, place, performance);

  if (faultHere?.type === 'stale-view') {
    if (!(await showStaleView(context, place, faultHere.resource, view?.state()))) return 'run-over';
    await settle(context, place, performance);
  }
  if (isTampering(faultHere)) {
    await tamper(context, place, performance, faultHere);
    return 'run-over';
  }
  // Either instance may hold the lease by now, so the run can't go on with one.
  return faultHere?.type === 'two-instances' ? 'run-over' : 'settled';
}

/** Plays the faults that span several stages. Null if the operator may now finish this one. */
async function endEarly(context: Play, place: Place, performance: Performance): Promise<StageEnd | null> {
  const { session, run } = context;
  const { fault } = context.trial;
  if (fault?.type === 'early-step') {
    if (place.stage === fault.stage) return (await holdWrite(context, place)) ? 'cut-short' : 'run-over';
    if (session.isHolding()) await releaseWrite(context, place);
  }
  if (!isBlindness(fault) || place.stage < fault.stage || place.stage > fault.lastStage) return null;

  await until(context, place, () => session.silence.ms() >= operatorLimits.briefMs && session.silence.isClusterIdle());
  performance.check();
  if (place.stage === fault.lastStage) {
    await endBlindness(context, fault);
    return null;
  }
  if (performance.hasActed()) return 'cut-short';
  // The next step can't be taken behind the operator's back if this one needs the operator.
  run.struck = null;
  return 'run-over';
}
