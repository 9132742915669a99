// The faults that a run injects around a stage. Those that strike one of the operator's requests are the session's.

import type { ObjectKey } from '../../cluster/ids.ts';
import type { KubeObject } from '../../cluster/objects/types.ts';
import { get } from '../../cluster/state/query.ts';
import { contentsOf } from '../../cluster/state/state.ts';
import type { State } from '../../cluster/state/state.ts';
import { retrying } from '../scenario/runner/manifests/apply.ts';
import type { Cluster } from '../scenario/runner/simulated/cluster.ts';
import { operatorLimits } from '../serve/limits.ts';
import type { Performance } from './performance.ts';
import type { Play } from './play.ts';
import { nameOf } from './records.ts';
import type { OperatorFault, Tampering } from './records.ts';
import { Failure } from './session.ts';
import { settle, until } from './settle.ts';
import type { Place } from './symptoms.ts';
import { editOf, mustRepair } from './tampering.ts';

/** A fault that keeps the operator from seeing the stages from `stage` through `lastStage`. */
export type Blindness = Extract<OperatorFault, { type: 'downtime' | 'missed-events' }>;

export const isBlindness = (fault: OperatorFault | null): fault is Blindness =>
  fault?.type === 'downtime' || fault?.type === 'missed-events';

export async function beginBlindness({ session, operator }: Play, fault: Blindness): Promise<void> {
  if (fault.type === 'downtime') {
    session.strike('stopping the operator');
    await operator.kill();
  } else {
    session.strike(`stalling its watches of ${fault.resource}`);
    session.tap.stall(fault.resource);
  }
}

export async function endBlindness({ session }: Play, fault: Blindness): Promise<void> {
  if (fault.type === 'downtime') await session.restart();
  else session.tap.resume('expire');
  session.silence.reset();
}

/** Waits for the write that an early step holds back. False if the operator falls silent without making it. */
export async function holdWrite(context: Play, place: Place): Promise<boolean> {
  const { session, trial } = context;
  const isSilent = (): boolean => session.silence.ms() >= trial.settleMs && session.silence.isClusterIdle();
  await until(context, place, () => session.isHolding() || (session.isConnected() && isSilent()));
  if (!session.isHolding()) return false;
  session.strike('holding back its write until the next step has been taken');
  return true;
}

/** Lets the held write through, once this stage's step has been taken. */
export async function releaseWrite(context: Play, place: Place): Promise<void> {
  const { session, run, trial } = context;
  // A deletion may wait for the operator, so its first effect is enough.
  const hasBegun = (): boolean => run.changes.some(({ stage }) => stage === place.stage);
  await until(context, place, () => session.silence.ms() >= (hasBegun() ? operatorLimits.briefMs : trial.patienceMs));
  session.release();
}

/** Starts a second instance of the operator. False if it can't run beside the first, as with a fixed port. */
export async function startSecond(context: Play, place: Place): Promise<boolean> {
  const { session, operator, run, trial } = context;
  session.strike('starting a second instance');
  operator.startSecond();
  // At start-up both begin together, because the first would otherwise have finished.
  if (place.stage > 0)
    await until(context, place, () => !operator.hasSecond() || session.silence.ms() >= trial.settleMs);
  if (!operator.hasSecond()) run.struck = null;
  return operator.hasSecond();
}

/** What someone other than the operator does to one of its objects. */
interface Interference {
  readonly doing: 'deleting' | 'editing';
  readonly done: 'deleted' | 'edited';
  write(): Promise<unknown>;
}

/** Null if the object has nothing to edit. */
function interferenceWith({ client }: Cluster, object: KubeObject, fault: Tampering): Interference | null {
  if (fault.type !== 'foreign-edit') return { doing: 'deleting', done: 'deleted', write: () => client.delete(object) };
  const patch = editOf(object)?.patch;
  if (patch === undefined) return null;
  return { doing: 'editing', done: 'edited', write: () => client.patch(object, patch) };
}

/** Deletes or edits an object. Throws `Failure` if it stays so, although the operator is known to want it otherwise. */
export async function tamper(context: Play, place: Place, performance: Performance, fault: Tampering): Promise<void> {
  const { cluster, session, run, trial } = context;
  const object = get(cluster.state(), fault.object as ObjectKey);
  const clean = trial.baseline?.runs[0];
  if (object === null || clean === undefined) return;
  const interference = interferenceWith(cluster, object, fault);
  if (interference === null) return;
  session.strike(`${interference.doing} ${nameOf(object)}`);
  await retrying(cluster, interference.write);
  session.silence.reset();

  /** Null if the operator repairs the object within this much silence. */
  async function failureWithin(patienceMs: number): Promise<Failure | null> {
    try {
      await settle({ ...context, trial: { ...trial, patienceMs } }, place, performance);
      return null;
    } catch (error) {
      if (error instanceof Failure && error.symptom.type === 'end-state') return error;
      throw error;
    }
  }

  const failure = await failureWithin(trial.patienceMs);
  if (failure === null) return;
  if (mustRepair(fault, object, clean)) throw failure;
  // An operator that repairs it after a restart wants it repaired, and has only missed the change.
  await session.restart();
  const { symptom } = failure;
  if ((await failureWithin(trial.settleMs)) === null)
    throw new Failure({ ...symptom, details: [...symptom.details, 'It repaired this only after a restart.'] });
  run.notes.add(
    `Note: the operator leaves ${nameOf(object)} as it is after someone else has ${interference.done} it. That may be intended.`,
  );
}

/** The earlier state that a stale view shows. */
export interface CapturedView {
  /** Call it as each stage begins. */
  beginStage(stage: number): void;
  /** Undefined until the run has passed the view's moment. */
  state(): State | undefined;
}

export function captureView(
  cluster: Cluster,
  { viewStage, viewAfter }: Extract<OperatorFault, { type: 'stale-view' }>,
): CapturedView {
  let view: State | undefined;
  let current = 0;
  cluster.events.on('commit', (changes) => {
    if (current === viewStage && changes.some(({ key }) => key === viewAfter)) view ??= contentsOf(cluster.state());
  });
  return {
    beginStage(stage) {
      current = stage;
      if (stage === viewStage && viewAfter === null) view = contentsOf(cluster.state());
    },
    state: () => view,
  };
}

/** Restarts the operator on a cache that lags, and lets that catch up. False if the operator never read from it. */
export async function showStaleView(
  context: Play,
  place: Place,
  resource: string,
  view: State | undefined,
): Promise<boolean> {
  const { session, operator, run, trial } = context;
  const { tap, silence } = session;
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
