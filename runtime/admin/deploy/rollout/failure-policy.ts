// Decides what a failed deployment may undo by itself. Whatever is in doubt is left to the owner.

import { sameContent } from '../../../../cluster/canonical.ts';
import { conditionOf, isReady } from '../../../../cluster/objects/conditions.ts';
import { at, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import { controllerOf } from '../../../../cluster/objects/objects.ts';
import { waitingForTurn } from '../../../../cluster/objects/records/applications/lone-workers.ts';
import { fencedReason } from '../../../../cluster/objects/records/nodes/fencing.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import type { VolumeSummary } from '../../../../cluster/state/volumes/volume-listing.ts';
import { podsOf } from '../live/stop.ts';
import { containersPath } from '../translate/deployed.ts';
import type { Project } from '../translate/project.ts';
import type { Unit } from '../translate/workload.ts';
import type { Verdict } from '../live/verdict.ts';

/** How much a failed deployment is asked to undo. */
export type Policy = 'nothing' | 'services' | 'data';

export function policyOf(project: Project, units: readonly Unit[], hasFlag: boolean): Policy {
  if (at(project, 'x-shoal.data_rollback') === 'automatic') return 'data';
  return hasFlag || units.some(({ rollsBack }) => rollsBack) ? 'services' : 'nothing';
}

/**
 * `stalled`: a service or a site was still not answering at the timeout, as during a slow migration. `late`: the release
 * passed every check, and failed while it was monitored. `looping`: a site redirects in a loop.
 */
export type FailureKind = 'broken' | 'stalled' | 'late' | 'looping';

export interface FailureFacts {
  readonly policy: Policy;
  /** The services that may migrate data, and that the deployment has reached. */
  readonly reached: readonly string[];
  /** Those among them of which a changed container is known to have started. */
  readonly started: readonly string[];
  /** Those among them of which such a container may start at any moment, and so before a rollback can stop it. */
  readonly starting: readonly string[];
  /** The services that may have migrated data in earlier attempts, which were never finished or undone. */
  readonly earlier: readonly string[];
  /** What the cluster, and not the release, has done wrong meanwhile. */
  readonly clusterFault: string | undefined;
  /** Null if every service became ready, and a site failed. */
  readonly verdict: Verdict['state'] | null;
  readonly kind: FailureKind;
}

export type Decision = { readonly undo: 'services' | 'data' } | { readonly undo: 'nothing'; readonly reason: string };

/**
 * Decides what to undo after a failed deployment. Even for `data`, the caller must still check the restore point, and
 * that neither release serves.
 */
export function decide(facts: FailureFacts): Decision {
  const { policy, reached, started, starting, earlier, clusterFault, verdict, kind } = facts;
  const stop = (reason: string): Decision => ({ undo: 'nothing', reason });
  if (earlier.length > 0) return stop(`${earlier.join(', ')} may have migrated data in an earlier attempt`);
  // A fault may have taken the pods that would show that a container has started.
  const migrated = clusterFault === undefined ? started : reached;
  if (migrated.length === 0 && starting.length > 0)
    return stop(`${starting.join(', ')} is still starting, and may migrate data`);
  if (migrated.length === 0) return { undo: 'services' };
  if (kind === 'stalled') return stop(`a migration by ${migrated.join(', ')} may still be under way`);
  const cause = `${migrated.join(', ')} may have migrated data`;
  if (policy !== 'data') return stop(`${cause}, which the earlier release may not understand`);
  if (clusterFault !== undefined) return stop(`${cause}, and the cluster may be at fault: ${clusterFault}`);
  if (verdict === 'waiting' || verdict === 'stuck')
    return stop(`${cause}, and the service that failed has only not started or ended yet`);
  if (kind === 'late') return stop(`${cause}, and the release worked for a while, so it may have taken writes`);
  if (kind === 'looping') return stop(`${cause}, and the site may still work for visitors who are signed in`);
  return { undo: 'data' };
}

/** The names of the units of which a container with the unit's images has run, however briefly. */
export function startedIn(units: readonly Unit[], pods: readonly Pod[]): string[] {
  const started = units.filter((unit) => podsWithImagesOf(unit, pods).some(hasStarted));
  return [...new Set(started.map(({ name }) => name))];
}

const startingReasons: readonly unknown[] = ['ContainerCreating', waitingForTurn];

/** The names of the units of which a node is pulling or creating a container with the unit's images. */
export function startingIn(units: readonly Unit[], pods: readonly Pod[]): string[] {
  const isStarting = ({ status }: Pod): boolean =>
    (status?.containerStatuses ?? []).some(({ state }) => startingReasons.includes(state?.waiting?.reason));
  return [...new Set(units.filter((unit) => podsWithImagesOf(unit, pods).some(isStarting)).map(({ name }) => name))];
}

/** The reasons with which Docker and containerd report a container whose program could not be run. */
const startErrors = ['ContainerCannotRun', 'StartError'];

function hasStarted({ status }: Pod): boolean {
  return (status?.containerStatuses ?? []).some(({ state, lastState }) => {
    const ends = [state?.terminated, lastState?.terminated].flatMap((end) => end ?? []);
    return state?.running !== undefined || ends.some(({ reason = '' }) => !startErrors.includes(reason));
  });
}

export function podsWithImagesOf({ workload }: Unit, pods: readonly Pod[]): Pod[] {
  const imagesOf = (containers: readonly unknown[]): string[] => containers.map((each) => textAt(each, 'image'));
  const images = imagesOf(listAt(workload, containersPath));
  return podsOf(workload, pods).filter(({ spec }) => sameContent(imagesOf(spec.containers), images));
}

/**
 * Says what has happened to the project's pods that is not the release's doing. `nodes` is null for a user who may not
 * list them, so the pods alone must tell most of it.
 */
export function clusterFaultIn(
  before: readonly Pod[],
  now: readonly Pod[],
  nodes: readonly Node[] | null,
): string | undefined {
  const used = new Set([...before, ...now].filter(isAlive).map(({ spec }) => spec.nodeName));
  const lost = nodes?.find(
    ({ metadata, status }) => used.has(metadata.name) && conditionOf(status?.conditions, 'Ready')?.status !== 'True',
  );
  if (lost !== undefined) return `the node ${lost.metadata.name} is not ready`;
  const uidsOf = (pods: readonly Pod[]) => new Set(pods.map(({ metadata }) => metadata.uid));
  const [oldUids, newUids] = [uidsOf(before), uidsOf(now)];
  const newcomers = now.filter(({ metadata }) => !oldUids.has(metadata.uid));
  const isReplaced = (pod: Pod): boolean =>
    isReady(pod) &&
    !newUids.has(pod.metadata.uid) &&
    newcomers.some((other) => controllerOf(other) !== null && controllerOf(other)?.uid === controllerOf(pod)?.uid);
  const replaced = before.find(isReplaced);
  if (replaced !== undefined) return `the pod ${replaced.metadata.name} was replaced, although it had not changed`;
  const known = new Set(before.filter((pod) => !isAlive(pod)).map(({ metadata }) => metadata.uid));
  return now
    .filter(({ metadata }) => !known.has(metadata.uid))
    .map((pod) =>
      mishapOf(
        pod,
        before.find(({ metadata }) => metadata.uid === pod.metadata.uid),
      ),
    )
    .find(Boolean);
}

/** Names a volume of the project that takes no writes or is damaged, which can fail a sound release. */
export function volumeFaultIn(volumes: readonly VolumeSummary[], namespace: string): string | undefined {
  const faulty = volumes.find(
    ({ claim, health }) => claim?.startsWith(`${namespace}/`) === true && health !== 'Healthy' && health !== 'Degraded',
  );
  return faulty && `the volume ${faulty.claim} is ${faulty.health.toLowerCase()}`;
}

const isAlive = ({ status }: Pod): boolean => status?.phase !== 'Succeeded' && status?.phase !== 'Failed';

export const restartsOf = (pod: Pod | undefined): number =>
  (pod?.status?.containerStatuses ?? []).reduce((sum, { restartCount = 0 }) => sum + restartCount, 0);

/** `earlier` is the pod as it was before the deployment. */
function mishapOf(pod: Pod, earlier: Pod | undefined): string | undefined {
  const { metadata, spec, status } = pod;
  const containers = status?.containerStatuses ?? [];
  const subject = `the pod ${metadata.name}`;
  if (conditionOf(status?.conditions, 'PodScheduled')?.status === 'False') return `${subject} has no node`;
  if (conditionOf(status?.conditions, 'DisruptionTarget')?.status === 'True' || status?.reason === 'Evicted')
    return `${subject} was evicted`;
  const hasRestarted = restartsOf(pod) > restartsOf(earlier);
  const ends = containers.flatMap(({ state, lastState }) => [
    state?.terminated,
    hasRestarted ? lastState?.terminated : undefined,
  ]);
  if (ends.some((end) => end?.reason === fencedReason)) return `${subject} was fenced`;
  // Only the leader marks a pod as not ready whose containers are, and it does so when the node is lost.
  const isCutOff = containers.length > 0 && containers.every(({ ready }) => ready) && !isReady(pod);
  return isCutOff && metadata.deletionTimestamp === undefined ? `the node ${spec.nodeName} is not ready` : undefined;
}
