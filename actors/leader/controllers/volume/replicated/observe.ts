// Reads the facts about replicated volumes and their nodes from the state.

import { objectKey } from '../../../../../cluster/ids.ts';
import type { PeerId } from '../../../../../cluster/ids.ts';
import { conditionOf, isReadyNode, shuttingDownMessage } from '../../../../../cluster/objects/conditions.ts';
import { matchesNodeSelector } from '../../../../../cluster/objects/kinds/node-affinity.ts';
import { owningPeer, zoneLabel } from '../../../../../cluster/objects/network/node-network.ts';
import { controllerOf, resources } from '../../../../../cluster/objects/objects.ts';
import { isInMaintenance, restartAnnotation } from '../../../../../cluster/objects/records/applications/outages.ts';
import { reportOf } from '../../../../../cluster/objects/network/path-report.ts';
import type { NodeSelector } from '../../../../../cluster/objects/placement-types.ts';
import { isEnded, isTerminating } from '../../../../../cluster/objects/kinds/pod-state.ts';
import { composeServiceOf } from '../../../../../cluster/objects/records/projects/project-runs.ts';
import { hasStrayDatabase } from '../../../../../cluster/objects/records/projects/stray-databases.ts';
import { growsByItself, isHandingOver } from '../../../../../cluster/objects/kinds/replicated-class.ts';
import {
  copyOn,
  inSyncSet,
  isComparing,
  storageNodeKey,
  targetBytes,
  volumeRecords,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { StorageNode, VolumeRecord } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { claimKey, claimNamesOf } from '../../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../../cluster/objects/kinds/storage.ts';
import type { Node, Pod } from '../../../../../cluster/objects/types.ts';
import { runningBackups } from '../../../../../cluster/state/backups/snapshot-order.ts';
import { predecessorsOf } from '../../../../../cluster/state/volumes/exclusive-claims.ts';
import { get, list, podsOnNode } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { workerNamed } from '../../../../../cluster/state/nodes/workers.ts';
import type { PeerServices } from '../../../../core/services.ts';
import { misfitsOf, shortageFor } from '../../../../agents/pod/node-fit.ts';
import { rankedBy } from './facts.ts';
import type { NodeFacts, VolumeFacts } from './facts.ts';
import { memoize } from '../../../../../cluster/memoize.ts';
import { domainsOf, isVouchedFor } from '../../../../../cluster/objects/kinds/failure-domains.ts';
import { storageServersIn } from '../../../../../cluster/state/nodes/servers.ts';
import { failedChecksOf } from '../../../../../cluster/objects/records/nodes/node-checks.ts';
import { isWitnessNode } from '../../../../../cluster/objects/records/nodes/witness.ts';

/** Given the time, a node that is cordoned only for maintenance keeps its copies. */
export function nodeFacts(state: State, name: string, nowWallMs: number = Infinity): NodeFacts {
  const node = get<Node>(state, objectKey(resources.nodes, '', name)),
    report = get<StorageNode>(state, storageNodeKey(name));
  const promisedBytes = (): number =>
    list<VolumeRecord>(state, volumeRecords).reduce((sum, record) => sum + bytesToAllocate(record, name), 0);
  const paths = node === null ? [] : (reportOf(node)?.paths ?? []);
  return {
    name,
    presence: presenceOf(node),
    ...(node !== null && isShuttingDown(node) && { isShuttingDown: true }),
    isHandingOver: node !== null && (isWitnessNode(node) || (isHandingOver(node) && !isInMaintenance(node, nowWallMs))),
    zone: node?.metadata.labels?.[zoneLabel] ?? '',
    ...(node && { domains: domainsOf(node), isVouchedFor: isVouchedFor(node) }),
    engine: report === null ? 'unknown' : report.problem === null ? 'present' : 'absent',
    freeBytes: () => (report?.freeBytes ?? 0) - promisedBytes(),
    flushUs: report?.flushUs ?? null,
    cutFrom: paths.filter(({ fault }) => fault === 'Unreachable').map((path) => path.node),
  };
}

/** What the node has yet to take from its disk, to create the volume's copy or to grow it. */
function bytesToAllocate(record: VolumeRecord, node: string): number {
  const copy = copyOn(record, node);
  if (copy === undefined) return 0;
  if (copy.run === null) return targetBytes(record);
  return copy.report?.reservedBytes === record.reservingBytes ? 0 : targetBytes(record) - record.sizeBytes;
}

/** While its host shuts down, a copy that writes can't do without goes on serving the pods that are stopping there. */
export function nodeFactsFor(state: State, record: VolumeRecord, name: string, nowWallMs: number): NodeFacts {
  const facts = nodeFacts(state, name, nowWallMs);
  if (facts.isShuttingDown !== true || record.attachment?.node !== name) return facts;
  const isNeeded = copyOn(record, name)?.inSync === true && inSyncSet(record).length <= record.requiredCopies;
  return isNeeded ? { ...facts, presence: 'up' } : facts;
}

function isShuttingDown({ status }: Node): boolean {
  const ready = conditionOf(status?.conditions, 'Ready');
  return ready?.status === 'False' && ready.message?.includes(shuttingDownMessage) === true;
}

/**
 * A peer whose node fails a check, such as that of its container runtime, still looks after its stores. The exception is
 * one that can't follow the log: it hears of no new epoch, and can't report that it has released a volume.
 */
function presenceOf(node: Node | null): NodeFacts['presence'] {
  if (node === null) return 'gone';
  const ready = conditionOf(node.status?.conditions, 'Ready');
  if (isShuttingDown(node)) return 'down';
  const notice = node.metadata.annotations?.[restartAnnotation];
  if (notice === 'stopped' || failedChecksOf(node).includes('log')) return 'restarting';
  return ready === null || ready.status === 'Unknown' ? 'down' : 'up';
}

export const candidatesFor = (state: State, topology: NodeSelector | undefined): readonly NodeFacts[] =>
  storageServersIn(state)
    .filter((node) => owningPeer(node) !== null && matchesNodeSelector(topology, node))
    .map(({ metadata }) => nodeFacts(state, metadata.name));

export const domainsAmong = memoize((nodes: readonly Node[]) => {
  const all = nodes.filter((node) => isReadyNode(node) && isVouchedFor(node)).map(domainsOf);
  return [...new Map(all.map((domains) => [domains.rack, domains])).values()];
});

export function claimOf(state: State, volume: PersistentVolume | null): PersistentVolumeClaim | null {
  const { namespace, name = '', uid } = volume?.spec.claimRef ?? {};
  const claim = get<PersistentVolumeClaim>(state, claimKey(namespace, name));
  return claim !== null && claim.metadata.uid === uid && claim.spec.volumeName === volume?.metadata.name ? claim : null;
}

export function scheduledPodsOf(state: State, claim: PersistentVolumeClaim | null): readonly Pod[] {
  if (claim === null) return [];
  return list<Pod>(state, resources.pods, claim.metadata.namespace).filter(
    (pod) => pod.spec.nodeName && !isEnded(pod) && claimNamesOf(pod).includes(claim.metadata.name),
  );
}

export function usersOf(state: State, claim: PersistentVolumeClaim | null): VolumeFacts['users'] {
  if (claim === null) return [];
  const pods = scheduledPodsOf(state, claim);
  return rankedBy(pods, ({ metadata }) => [Date.parse(metadata.creationTimestamp)]).map((pod) => ({
    uid: pod.metadata.uid,
    node: pod.spec.nodeName ?? '',
    isTerminating: isTerminating(pod),
    waitsFor: predecessorsOf(state, pod, claim, pods).map(({ metadata }) => metadata.uid),
  }));
}

export function canMovePodsTo(state: State, pods: readonly Pod[], name: string): boolean {
  const node = get<Node>(state, objectKey(resources.nodes, '', name));
  if (node === null || !isReadyNode(node) || isHandingOver(node)) return false;
  const isReplaced = (pod: Pod): boolean => ![undefined, 'DaemonSet'].includes(controllerOf(pod)?.kind);
  const labels = get(state, objectKey(resources.namespaces, '', pods[0]?.metadata.namespace ?? ''))?.metadata.labels;
  const together = new Set([...podsOnNode(state, name).filter((pod) => !isEnded(pod)), ...pods]);
  return (
    pods.every((pod) => isReplaced(pod) && misfitsOf(pod, node, labels).length === 0) &&
    shortageFor([...together], node) === null
  );
}

/**
 * A claim that was expanded with kubectl waits for its owner to restart the pods, as in Kubernetes. So does one whose
 * pod would lose a database outside its volumes.
 */
export function mayRestartPods(state: State, claim: PersistentVolumeClaim | null): boolean {
  const isReplaced = (pod: Pod): boolean =>
    ['ReplicaSet', 'StatefulSet', 'DaemonSet'].includes(controllerOf(pod)?.kind ?? '');
  const isAutomatic = claim !== null && growsByItself(claim);
  return scheduledPodsOf(state, claim).every(
    (pod) => isReplaced(pod) && !hasStrayDatabase(pod) && (isAutomatic || composeServiceOf(pod) !== undefined),
  );
}

export const isCrashing = ({ status }: Pod): boolean =>
  [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])].some(
    ({ state }) => state?.waiting?.reason === 'CrashLoopBackOff',
  );

export function membershipOf(
  state: State,
  name: string,
  liveness: PeerServices['liveness'],
): ReturnType<VolumeFacts['membership']> {
  if (workerNamed(state, name) !== null) return 'worker';
  const node = get<Node>(state, objectKey(resources.nodes, '', name)),
    peer = node === null ? null : owningPeer(node);
  return peer === null || liveness(peer as PeerId).stranger === true ? 'none' : 'member';
}

export const rebuildsOn = (state: State, node: string, except: string): number =>
  list<VolumeRecord>(state, volumeRecords)
    .filter(({ metadata }) => metadata.name !== except)
    .flatMap(({ copies, primary }) =>
      copies.filter(
        (copy) => copy.role === 'learner' && copy.session !== null && (copy.node === node || primary === node),
      ),
    ).length;

export const isCopyingPoint = (state: State, claim: PersistentVolumeClaim | null): boolean =>
  runningBackups(state).some(
    (task) => task.claim.uid === claim?.metadata.uid && task.point !== undefined && task.isCopying === true,
  );

export const isScrubbing = (state: State, node: string): boolean =>
  list<VolumeRecord>(state, volumeRecords).some(
    (record) => record.comparison?.origin === 'scrub' && isComparing(record) && copyOn(record, node) !== undefined,
  );
