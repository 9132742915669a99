// Moves the pods off a cordoned node. Unlike `kubectl drain`, it starts a replacement first where a Deployment's own
// strategy would, and leaves alone the pods that could run nowhere else.

import { drainGuardLabel } from '../../../cluster/api/admission/drain-guard.ts';
import { conditionOf, isReady } from '../../../cluster/objects/conditions.ts';
import { isServingPod, subjectOf, workloadController } from '../../../cluster/objects/kinds/applications.ts';
import { isActive } from '../../../cluster/objects/kinds/pod-state.ts';
import { allowsManyNodes } from '../../../cluster/objects/kinds/csi.ts';
import { claimNamesOf } from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../cluster/objects/kinds/storage.ts';
import { controllerOf } from '../../../cluster/objects/objects.ts';
import { isLone } from '../../../cluster/objects/records/applications/lone-workers.ts';
import { surgeAnnotation } from '../../../cluster/objects/records/applications/surge.ts';
import { formatSelector } from '../../../cluster/objects/selector.ts';
import type { Deployment, KubeObject, Pod, ReplicaSet } from '../../../cluster/objects/types.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { Dependency } from '../../../cluster/protocol/dependencies.ts';
import { ApiError, nullIfMissing } from '../../../sdk/client.ts';
import { nodeIsNeeded, noNodeForCopy } from '../../../cluster/protocol/dependencies.ts';
import { budgetObstacle, closedBudgetWarnings, nameOf } from './budgets.ts';
import { graceSecondsOf, jobRunnersAmong, slowStopNotes } from './slow-stops.ts';
import { insist } from './site.ts';
import type { ChoreContext } from './site.ts';
import { replicatedVolumesOf } from './volumes.ts';
import { handoverLimits } from '../../../cluster/limits/handover.ts';
import { namedPort } from '../../../cluster/objects/kinds/served-ports.ts';
import { webPortName } from '../../../cluster/objects/network/site.ts';
import { composeServiceOf } from '../../../cluster/objects/records/projects/project-runs.ts';

export interface Drain {
  readonly node: string;
  /** The pods of these workloads and claims stay. */
  readonly staying: readonly Dependency[];
}

/** The pods of one controller on the node. */
interface Group {
  readonly pods: readonly Pod[];
  /** Null for a controller other than a ReplicaSet or a StatefulSet. */
  readonly set: ReplicaSet | null;
  readonly surges: boolean;
}

const podKind = { apiVersion: 'v1', kind: 'Pod' };
/** Workloads that move at once. Each polls the API. */
const groupsMax = 8;

const claimsOf = (pod: Pod): string[] => claimNamesOf(pod).map((name) => `${pod.metadata.namespace}/${name}`);

export async function drain(site: ChoreContext, request: Drain): Promise<void> {
  const groups = await groupsOn(site, request);
  // A long job ends while the rest of its project still runs: it needs its queue, and may keep the site's volume here.
  const jobRunners = await jobRunnersAmong(site, podsIn(groups));
  const { first = [], rest = [] } = Object.groupBy(groups, ({ pods }) =>
    pods.some((pod) => jobRunners.includes(pod)) ? 'first' : 'rest',
  );
  await move(site, request, first);
  if (first.length > 0)
    await insist(site, async () => stillThere(await podsOn(site, request.node), first), stopTimeoutMs(site, first));
  await move(site, request, rest);

  const claims = podsIn(groups).flatMap(claimsOf);
  async function remaining(): Promise<string | null> {
    const pods = await podsOn(site, request.node);
    const stopping = stillThere(pods, groups);
    if (stopping !== null) return stopping;
    const mounted = (await replicatedVolumesOf(site)).find(
      ({ claim, attachedTo }) =>
        attachedTo === request.node && claims.includes(claim ?? '') && !pods.flatMap(claimsOf).includes(claim ?? ''),
    );
    if (mounted !== undefined) return `claim ${mounted.claim} is still mounted on ${request.node}`;
    const guard = pods.find(({ metadata }) => metadata.labels?.[drainGuardLabel] !== undefined);
    return guard === undefined || blocksVolume(request) ? null : tryEviction(site, guard);
  }
  await insist(site, remaining, stopTimeoutMs(site, groups));
}

const podsIn = (groups: readonly Group[]): Pod[] => groups.flatMap(({ pods }) => pods);

const stopTimeoutMs = ({ timing }: ChoreContext, groups: readonly Group[]): number =>
  timing.healthyTimeoutMs + Math.max(0, ...podsIn(groups).map(graceSecondsOf)) * 1000;

function stillThere(present: readonly Pod[], evicted: readonly Group[]): string | null {
  const uids = new Set(podsIn(evicted).map(({ metadata }) => metadata.uid));
  const pod = present.find(({ metadata }) => uids.has(metadata.uid));
  return pod === undefined ? null : `pod ${nameOf(pod)} has not stopped`;
}

/** Resolves once every pod is evicted. They may still be stopping. */
async function move(site: ChoreContext, request: Drain, groups: readonly Group[]): Promise<void> {
  const {
    surging = [],
    sharing = [],
    others = [],
  } = Object.groupBy(groups, (group) => (group.surges ? 'surging' : mayShareClaim(group) ? 'sharing' : 'others'));
  // Databases go last, because a replacement may need its database to become ready.
  for (const batch of [surging, others]) {
    const queue = batch.values();
    await allSettled(
      Array.from({ length: groupsMax }, async () => {
        for (const group of queue) await moveOneByOne(site, request, group);
      }),
    );
  }
  // All pods of a claim run on one node, so none of them can start elsewhere until the last has stopped.
  await evictTogether(site, request, podsIn(sharing));
}

/**
 * Evicts the pods, starting with those that serve a domain, so that requests in flight can still reach their database.
 */
async function evictTogether(site: ChoreContext, request: Drain, pods: readonly Pod[]): Promise<void> {
  const { front = [], back = [] } = Object.groupBy(pods, (pod) => (servesDomain(pod) ? 'front' : 'back'));
  for (const pod of front) await evict(site, request, pod);
  if (front.length > 0 && back.length > 0) await site.clock.sleep(handoverLimits.pauseMs);
  for (const pod of back) await evict(site, request, pod);
}

const servesDomain = (pod: Pod): boolean =>
  composeServiceOf(pod) !== undefined && namedPort(pod, webPortName, 'TCP') !== null;

/** For a plan: what the drain waits for, and what doesn't serve meanwhile. */
export async function drainNotes(site: ChoreContext, request: Drain): Promise<string[]> {
  const groups = await groupsOn(site, request);
  return [
    ...(await budgetWarnings(site, request, groups)),
    ...sharedNodeWarnings(groups),
    ...(await slowStopNotes(site, podsIn(groups))),
  ];
}

/**
 * Returns a warning for each workload whose replicas all run on the node being drained, and must stop together because
 * they share a volume.
 */
function sharedNodeWarnings(groups: readonly Group[]): string[] {
  const together = groups.filter((group) => !group.surges && mayShareClaim(group));
  return together.flatMap(({ pods, set }) => {
    if (set === null || pods.length < Math.max(2, set.spec.replicas ?? 1)) return [];
    const workload = `${set.metadata.namespace}/${controllerOf(set)?.name ?? set.metadata.name}`;
    return (
      `warning: all ${pods.length} replicas of ${workload} run on this one node, because they share a volume. ` +
      'They stop together, and none serves until they have moved.'
    );
  });
}

export async function podsOn({ api }: ChoreContext, node: string): Promise<Pod[]> {
  const query = new URLSearchParams({ fieldSelector: `spec.nodeName=${node}` });
  const { items } = await api.request<{ items: Pod[] }>('GET', `/api/v1/pods?${query}`);
  return items.map((pod) => ({ ...pod, ...podKind }));
}

/** Names a pod that runs to completion, and would lose its work with the node. */
export async function unfinishedWork(site: ChoreContext, node: string): Promise<string | null> {
  const pod = (await podsOn(site, node)).find(
    (each) => isActive(each) && each.status?.phase === 'Running' && (each.spec.restartPolicy ?? 'Always') !== 'Always',
  );
  return pod === undefined ? null : `pod ${nameOf(pod)} has not finished its work`;
}

/** Names each budget that would hold up the drain. A pod whose replacement starts first needs no allowance. */
async function budgetWarnings(site: ChoreContext, request: Drain, groups: readonly Group[]): Promise<string[]> {
  const surging = groups.flatMap(({ pods, surges }) => (surges ? pods.map(nameOf) : []));
  const stopping = (await podsOn(site, request.node)).filter((pod) => !surging.includes(nameOf(pod)));
  return closedBudgetWarnings(site, stopping);
}

async function groupsOn(site: ChoreContext, { node, staying }: Drain): Promise<Group[]> {
  const claimStays = (claim: string): boolean => staying.some(({ subject }) => subject === `claim/${claim}`);
  const active = (await podsOn(site, node)).filter(isActive);
  const movable = active.filter(
    (pod) =>
      ![undefined, 'DaemonSet', 'Job', 'Node'].includes(controllerOf(pod)?.kind) && !claimsOf(pod).some(claimStays),
  );
  const groups: Group[] = [];
  for (const pods of Map.groupBy(movable, (pod) => controllerOf(pod)?.uid).values()) {
    const [pod] = pods as [Pod];
    const set = await ownerOf<ReplicaSet>(site, pod);
    const deployment = set && (await ownerOf<Deployment>(site, set));
    const workload = subjectOf(workloadController(pod, () => set));
    if (staying.some(({ subject }) => subject === workload)) continue;
    const maxSurge = Number.parseInt(`${deployment?.spec.strategy?.rollingUpdate?.maxSurge}`);
    const maySurge = deployment !== null && maxSurge > 0 && !isLone(deployment);
    groups.push({ pods, set, surges: maySurge && (await canRunTwice(site, pod)) });
  }
  // A pod that stays keeps its claims on the node, and so the other pods that use them.
  const held = new Set(active.filter((pod) => !groups.some(({ pods }) => pods.includes(pod))).flatMap(claimsOf));
  return groups.filter(({ pods, surges }) => surges || !pods.flatMap(claimsOf).some((claim) => held.has(claim)));
}

async function ownerOf<T extends KubeObject>({ api }: ChoreContext, object: KubeObject): Promise<T | null> {
  const { apiVersion, kind = '', name } = controllerOf(object) ?? {};
  const metadata = { namespace: object.metadata.namespace, name };
  return apiVersion === 'apps/v1' ? api.get<T>({ apiVersion, kind, metadata }) : null;
}

/** Whether two nodes can mount each of its claims. */
async function canRunTwice({ api }: ChoreContext, pod: Pod): Promise<boolean> {
  for (const name of claimNamesOf(pod)) {
    const path = `/api/v1/namespaces/${pod.metadata.namespace}/persistentvolumeclaims/${name}`;
    const claim = await api.request<PersistentVolumeClaim>('GET', path).catch(nullIfMissing);
    if (claim?.spec.accessModes?.some((mode) => mode.endsWith('Many')) !== true) return false;
    const metadata = { name: claim.spec.volumeName ?? '' };
    const volume = await api.get<PersistentVolume>({ apiVersion: 'v1', kind: 'PersistentVolume', metadata });
    if (volume === null || !allowsManyNodes(volume)) return false;
  }
  return true;
}

/**
 * Whether the pods may share a claim with each other or their replacements. Replicas with their own claims can move one
 * by one.
 */
function mayShareClaim({ pods, set }: Group): boolean {
  const claims = pods.flatMap(claimsOf);
  const haveOwnClaims = set === null ? new Set(claims).size === claims.length : set.kind === 'StatefulSet';
  return claims.length > 0 && (pods.length === 1 || !haveOwnClaims);
}

async function moveOneByOne(site: ChoreContext, request: Drain, { pods, set, surges }: Group): Promise<void> {
  for (const pod of pods) {
    if (!isReady(pod) || !isServingPod(pod)) {
      await evict(site, request, pod);
      continue;
    }
    const replacement = await watchReplacement(site, set, pod);
    if (!surges) {
      await evict(site, request, pod);
      if (pod !== pods.at(-1)) await insist(site, replacement);
      continue;
    }
    const mark = (until: string | null): Promise<unknown> =>
      site.api.patch(pod, { metadata: { annotations: { [surgeAnnotation]: until } } }).catch(nullIfMissing);
    await mark(rfc3339(site.clock.wallMs() + surgeMs));
    try {
      await insist(site, replacement);
      await evict(site, request, pod);
    } catch (error) {
      await mark(null);
      throw error;
    }
  }
}

/** Longer than the waits for the replacement and for the eviction together. */
const surgeMs = 15 * 60_000;

/** Returns a check to poll. It yields null once `old` has an available replacement, or no node has room for one. */
async function watchReplacement(
  { api, clock }: ChoreContext,
  set: ReplicaSet | null,
  old: Pod,
): Promise<() => Promise<string | null>> {
  const { namespace } = old.metadata;
  const selection = set === null ? { namespace } : { namespace, labelSelector: formatSelector(set.spec.selector) };
  // An operator's custom resource has no known selector, so match its pods by their controller.
  const isSibling = (pod: Pod): boolean => set !== null || controllerOf(pod)?.uid === controllerOf(old)?.uid;
  const siblings = async (): Promise<Pod[]> =>
    (await api.list<Pod>(podKind, selection)).items.filter(
      (pod) => isActive(pod) && isSibling(pod) && pod.metadata.uid !== old.metadata.uid,
    );
  const readyBefore = (await siblings()).filter(isReady).length;
  let readySinceMs = Infinity;
  return async () => {
    const pods = await siblings();
    const replicas = set === null ? Infinity : (await api.get<ReplicaSet>(set))?.spec.replicas;
    const wanted = Math.min(readyBefore + 1, replicas ?? 0);
    const nowMs = clock.nowMs();
    readySinceMs = pods.filter(isReady).length >= wanted ? Math.min(readySinceMs, nowMs) : Infinity;
    if (nowMs - readySinceMs >= (set?.spec.minReadySeconds ?? 0) * 1000) return null;
    const hasNoRoom = pods.some(
      ({ status }) => conditionOf(status?.conditions, 'PodScheduled')?.reason === 'Unschedulable',
    );
    // The last ready pod is never given up for one that can't start.
    if (hasNoRoom && pods.some(isReady)) return null;
    return `the replacement of pod ${nameOf(old)} ${hasNoRoom ? 'fits on no other node' : 'is not ready'}`;
  };
}

/** The cluster then refuses every eviction from the node, although the user has accepted that writes will wait. */
const blocksVolume = ({ staying }: Drain): boolean =>
  staying.some(({ kind }) => kind === 'min-copies' || kind === 'last-copy');

async function evict(site: ChoreContext, request: Drain, pod: Pod): Promise<void> {
  if (blocksVolume(request)) {
    await insist(site, () => budgetObstacle(site, [pod]));
    await deletePod(site, pod);
  } else await insist(site, () => tryEviction(site, pod));
  site.print(`Evicted pod ${nameOf(pod)} from ${request.node}.`);
}

const podPath = ({ metadata }: Pod): string => `/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}`;

/** Names the pod's UID, so that a repeated request can't delete a StatefulSet's replacement, which has the same name. */
const deleteOptionsFor = ({ metadata }: Pod): object => ({ preconditions: { uid: metadata.uid } });

async function deletePod({ api }: ChoreContext, pod: Pod): Promise<void> {
  try {
    await api.request('DELETE', podPath(pod), deleteOptionsFor(pod));
  } catch (error) {
    const isGone = error instanceof ApiError && [404, 409].includes(error.code);
    if (!isGone) throw error;
  }
}

async function tryEviction({ api }: ChoreContext, pod: Pod): Promise<string | null> {
  const { namespace, name, uid } = pod.metadata;
  try {
    await api.request('POST', `${podPath(pod)}/eviction`, {
      apiVersion: 'policy/v1',
      kind: 'Eviction',
      metadata: { namespace, name },
      deleteOptions: deleteOptionsFor(pod),
    });
    return null;
  } catch (error) {
    if (!(error instanceof ApiError) || ![404, 409, 429].includes(error.code)) throw error;
    if (error.code !== 429) return (await api.get(pod))?.metadata.uid === uid ? error.message : null;
    const reason = refusalReason(error);
    const isHopeless = error.details?.causes?.some((cause) => cause.reason === noNodeForCopy) === true;
    if (isHopeless) throw new Error(reason, { cause: error });
    return `pod ${nameOf(pod)} can't be evicted: ${reason}`;
  }
}

/** Like `Promise.all`, but nothing is still running when it rejects. */
async function allSettled(work: readonly Promise<void>[]): Promise<void> {
  await Promise.allSettled(work);
  await Promise.all(work);
}

/** Why an eviction was refused, without the advice for kubectl. A budget's refusal has only Kubernetes' own sentence. */
export function refusalReason({ details, message }: Pick<ApiError, 'details' | 'message'>): string {
  const cause = details?.causes?.find(({ reason }) => reason === nodeIsNeeded);
  return cause?.message ?? message.replace(/^Cannot evict pod as /, '');
}
