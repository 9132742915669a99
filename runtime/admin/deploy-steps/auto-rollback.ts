// Undoes a failed deployment where the project asks for that, and says what serves afterwards.

import { messageOf } from '../../../cluster/error-message.ts';
import { pointLimits } from '../../../cluster/limits/restore-points.ts';
import { gapMsOf, setAsideAdvice, timeOfPoint } from '../../../cluster/objects/records/backups/restore-points.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import type { PointSummary } from '../../../cluster/protocol/restore-points.ts';
import { volumesPath } from '../../../cluster/state/volumes/volume-listing.ts';
import type { VolumeList } from '../../../cluster/state/volumes/volume-listing.ts';
import { ApiError } from '../../../sdk/client.ts';
import type { PatientClient } from '../deploy/live/client.ts';
import { listPoints, setAside, takePoint } from '../backup/points.ts';
import { clusterFaultIn, decide, startedIn, startingIn, volumeFaultIn } from '../deploy/rollout/failure-policy.ts';
import { findIn, serviceOf, workloadsIn } from '../deploy/live/installed.ts';
import { listIfAllowed, nodeKind } from '../deploy/preflight/preflight.ts';
import { releaseAt } from '../deploy/releases/releases.ts';
import type { SiteVerdict } from '../deploy/rollout/site-checks.ts';
import { isActive } from '../deploy/situation.ts';
import { askCluster } from '../deploy/surroundings.ts';
import { runsIn } from '../deploy/translate/workload.ts';
import type { Unit } from '../deploy/translate/workload.ts';
import { wayBackText } from '../deploy/releases/way-back.ts';
import { computer } from '../../client/computer.ts';
import { planDataRollback, rollBackData } from './data-rollback.ts';
import type { DataPlan } from './data-rollback.ts';
import type { DeployFlags } from './flags.ts';
import { policyFor, release } from './release.ts';
import type { NextRelease, ReleaseFailure } from './release.ts';
import { adviceAfterFailure } from './restore-point.ts';
import { prepareRollback } from './rollback.ts';
import type { Rollback } from './rollback.ts';
import { describeServices, listPods, StillServing, watchServing } from './serving.ts';
import type { ServingWatch } from './serving.ts';

export interface FailedDeployment {
  /** It holds the project's lock. */
  readonly client: PatientClient;
  readonly next: NextRelease;
  readonly failure: ReleaseFailure;
  readonly flags: DeployFlags;
  readonly interruption: Interruption;
}

export interface Interruption {
  /** Aborts at Ctrl-C. */
  readonly signal: AbortSignal;
  /** How to finish afterwards. */
  advice: string;
}

interface AutomaticRollback extends Rollback {
  readonly serving: ServingWatch;
}

/** Returns the command's error: what failed, and then what was undone or how to go on. */
export async function afterFailure(failed: FailedDeployment): Promise<Error> {
  const { client, next, failure, flags } = failed;
  const { store, project, plan } = next;
  const { namespace } = plan;
  const advice = (): Promise<string> => adviceAfterFailure({ client, namespace }, store.get(), flags);
  const policy = policyFor(next, flags);
  if (policy === 'nothing') return new Error(`${failure.text}\n${await advice()}`);
  async function declined(reason: string, shown = failure): Promise<Error> {
    const lines = [shown.text, `Not rolled back, because ${reason}.`];
    lines.push(await describeServices({ ...failed, failure: shown }, await listPods(failed)));
    if (failure.kind === 'stalled') lines.push('To wait longer, run this command again.');
    if (store.get().operation?.point !== undefined)
      lines.push('If you take the data back, the services no longer see what was written since the restore point.');
    return new Error([...lines, await advice()].join('\n'));
  }

  const { current, operation } = store.get();
  const target = releaseAt(store.get(), current);
  if (target === undefined) return declined('no earlier release has succeeded');
  const attempt = releaseAt(store.get(), operation?.target);
  if (attempt === undefined || attempt === target) return declined('this is the last release that worked');
  if (failure.unfinished.length > 0)
    return declined(`an earlier deployment of ${failure.unfinished.join(', ')} is unfinished`);
  const [pods, nodes, volumes] = await Promise.all([
    listPods(failed),
    listIfAllowed<Node>(client, nodeKind),
    client.request<VolumeList>('GET', volumesPath).then(
      (list) => list.volumes,
      (error: unknown) => (error instanceof ApiError && [403, 404].includes(error.code) ? [] : Promise.reject(error)),
    ),
  ]);
  const migrating = plan.units.filter(({ name }) => failure.migrations.includes(name));
  const decision = decide({
    policy,
    reached: failure.migrations,
    started: startedIn(migrating, pods),
    starting: startingIn(migrating, pods),
    earlier: failure.earlierMigrations,
    clusterFault: clusterFaultIn(next.facts.pods, pods, nodes) ?? volumeFaultIn(volumes, namespace),
    verdict: failure.rollout?.verdict.state ?? null,
    kind: failure.kind,
  });
  if (decision.undo === 'nothing') return declined(decision.reason);
  const serving = watchServing(failed, { old: target, attempt });
  const rollback = { client, project: project.name, namespace, store, target, serving, whileWaiting: serving.poll };
  const migrated = `${failure.migrations.join(', ')} may have migrated data`;
  const data = decision.undo === 'data' ? await planData(failed, rollback) : null;
  if (typeof data === 'string') return declined(`${migrated}, and ${data}`);
  failed.interruption.signal.throwIfAborted();
  failed.interruption.advice = `finish the rollback with \`shoal deploy --rollback${data ? ' --data' : ''}\``;

  const [headline = ''] = failure.text.split('\n');
  computer().console.error(`${failure.text}\nGoing back to release ${target.number}${data ? ', with its data' : ''}.`);
  try {
    return new Error(`${headline}\n${await undo(failed, rollback, data)}`);
  } catch (error) {
    // The services that had failed may be the ones that have recovered.
    if (error instanceof StillServing)
      return declined(`${migrated}, and by now ${error.message}`, { ...failure, text: headline, services: [] });
    const unreachable = `Services may be stopped. Once the cluster answers, ${failed.interruption.advice}.`;
    const wayOn = await advice().catch(() => unreachable);
    return new Error(`${headline}\nThe automatic rollback has failed too: ${messageOf(error)}\n${wayOn}`);
  }
}

/** Adds to an error that has cut the deployment short that nothing was undone. The cluster may be out of reach. */
export function afterError(error: unknown, next: NextRelease, flags: DeployFlags): unknown {
  if (policyFor(next, flags) === 'nothing') return error;
  const all = next.store.get();
  const points = all.releases.flatMap((each) => each.points.map(({ name }) => name));
  const note = 'Not rolled back, because the deployment was cut short, and its outcome is not known.';
  return new Error(`${messageOf(error)}\n${note}\n${wayBackText(all, points)}`, { cause: error });
}

/** The data rollback, or else why there must be none. */
async function planData(failed: FailedDeployment, rollback: Rollback): Promise<DataPlan | string> {
  const name = rollback.store.get().operation?.point;
  if (name === undefined) return 'this deployment has no restore point';
  const { setAside: earlier, points } = await listPoints(rollback);
  if (earlier) return 'what an earlier automatic rollback has set aside is not dismissed yet';
  const [lacking] = points.find((each) => each.name === name)?.lacking ?? [];
  if (lacking !== undefined) return `the restore point lacks the volume ${lacking.claim}: ${lacking.reason}`;
  let plan: DataPlan;
  try {
    plan = await planDataRollback(rollback, name, failed.flags.timeout);
  } catch (error) {
    if (error instanceof StillServing) return error.message;
    return `its restore point was not stored: ${messageOf(error).split('\n')[0]}`;
  }
  const gapMs = gapMsOf(plan.point);
  if (gapMs <= pointLimits.gapMsMax) return plan;
  return `the volumes of its restore point were taken up to ${Math.ceil(gapMs / 1000)} s apart, so they may not agree`;
}

/** Rolls back, and says what serves now. */
async function undo(failed: FailedDeployment, rollback: AutomaticRollback, data: DataPlan | null): Promise<string> {
  const { client, namespace, target } = rollback;
  const attempt = failed.next;
  // Going back deletes no volume, so what needs consent is only the reverse of what the deployment did.
  const flags = { ...failed.flags, services: [], forceRecreate: false, prune: false, yes: true };
  const { resumes = [] } = rollback.store.get().operation ?? {};
  let next = await prepareRollback(rollback, flags, attempt.facts.installed);
  // Find a refusal before the data changes.
  if (data !== null) await release(client, { ...next, isPlanShown: true }, { ...flags, dryRun: true });
  const asideNote = data === null ? '' : await restoreData(failed, rollback, data);
  if (data !== null) next = { ...next, facts: await askCluster(client, namespace) };

  const existed = workloadsIn(attempt.facts.installed).map(serviceOf);
  function goesBack({ name, workload }: Unit): boolean {
    if (attempt.plan.units.some((unit) => runsIn(unit, name))) return true;
    // Of the services that the deployment left alone, those that the owner had stopped stay stopped.
    const wasRunning = isActive(findIn(attempt.facts.installed, workload)) || resumes.includes(workload.metadata.name);
    return wasRunning && (data !== null || !attempt.inFile.includes(name));
  }
  const units = next.plan.units.filter(goesBack);
  const verdicts: SiteVerdict[] = [];
  const second = await release(
    client,
    {
      ...next,
      plan: { ...next.plan, units },
      isPlanShown: true,
      discarded: attempt.plan.units.map(({ name }) => name).filter((name) => !existed.includes(name)),
      onSitesChecked: (found) => verdicts.push(...found),
    },
    flags,
  );
  if (second !== null) throw new Error(`${second.text}${asideNote}`);
  const dataNote = data === null ? 'The data was not rolled back' : `Its data is that of ${timeOfPoint(data.point)}`;
  return `Rolled back: release ${target.number} ${stateOfSites(verdicts)}. ${dataNote}.${asideNote}`;
}

/** A release serves only if its sites were seen to answer. */
function stateOfSites(verdicts: readonly SiteVerdict[]): string {
  const doubts = verdicts
    .filter(({ state }) => state !== 'answers')
    .map(({ site, state, text }) => (state === 'unserved' ? `https://${site.host} was not checked` : text));
  if (doubts.length > 0) return `runs again, but ${doubts.join('; ')}`;
  return verdicts.length > 0 ? 'serves again' : 'runs again';
}

/** Sets the present data aside, and switches to the point's. Returns the line that says where the present data is. */
async function restoreData(failed: FailedDeployment, rollback: AutomaticRollback, data: DataPlan): Promise<string> {
  const { namespace, store, target } = rollback;
  const message = `Release ${store.get().operation?.target} failed, and the data went back to that of release ${target.number}`;
  let note = '';
  async function savePresent(): Promise<string | undefined> {
    const point = await takeWholePoint(rollback, data, failed.flags.timeout);
    if (typeof point === 'string') {
      failed.interruption.signal.throwIfAborted();
      note = `\nWhat was written since is set aside in the replaced volumes alone, because ${point}. See \`shoal status\`.`;
      return undefined;
    }
    failed.interruption.signal.throwIfAborted();
    await setAside(rollback, { point: point.name, message });
    computer().console.log(`Took the restore point ${point.name} of the present data.`);
    note = `\nWhat was written since is set aside in the restore point ${point.name}. ${setAsideAdvice(namespace, point)}`;
    return point.name;
  }
  await rollBackData(rollback, data, failed.flags.timeout, { beforeStop: rollback.serving.end, savePresent });
  return note;
}

/** A stored point of all the data that is about to be replaced, or else why there is none. */
async function takeWholePoint(rollback: Rollback, data: DataPlan, timeoutMs: number): Promise<PointSummary | string> {
  const request = { reason: 'rollback', claims: data.claims, isRequired: true, keep: data.point.name } as const;
  try {
    const point = await takePoint(rollback, request, timeoutMs, { needsUpload: true });
    const unsaved = point.lacking.find(({ claim }) => data.point.claims.includes(claim));
    return unsaved === undefined ? point : `a restore point can't have ${unsaved.claim}: ${unsaved.reason}`;
  } catch (error) {
    if (error instanceof StillServing) throw error;
    return `no restore point was taken: ${messageOf(error)}`;
  }
}
