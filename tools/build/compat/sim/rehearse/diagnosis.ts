// Explains what a failure did to an application on simulated peers. Trials now run on sim/rehearse/model/.

import { conditionOf } from '../../../../../cluster/objects/conditions.ts';
import { matchesNodeAffinity, matchesNodeSelector } from '../../../../../cluster/objects/kinds/node-affinity.ts';
import type { SelectableNode } from '../../../../../cluster/objects/kinds/node-affinity.ts';
import { isActive } from '../../../../../cluster/objects/kinds/pod-state.ts';
import { requestOf } from '../../../../../cluster/objects/kinds/requests.ts';
import { claimKey, claimNamesOf, volumeKey } from '../../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../../cluster/objects/kinds/storage.ts';
import type { Pod } from '../../../../../cluster/objects/types.ts';
import { get } from '../../../../../cluster/state/query.ts';
import { missingReason, podsOf } from '../../../../../sim/scenario/runner/applications.ts';
import type { Workload } from '../../../../../sim/scenario/runner/applications.ts';
import type { Cluster } from '../../../../../sim/scenario/runner/simulated/cluster.ts';
import { budgetsOf } from '../../../../../sim/scenario/runner/judging/measure.ts';
import type { ApplicationResult } from '../../../../../sim/scenario/runner/result.ts';
import { memoryText } from '../../../../../sim/rehearse/model/obstacles.ts';
import type { Failure, Obstacle, Outcome } from '../../../../../sim/rehearse/report.ts';
import { fenceAnnotation, fenceLeaseKey } from '../../../../../cluster/objects/records/nodes/fencing.ts';

interface Case {
  readonly cluster: Cluster;
  readonly failure: Failure;
  readonly workload: Workload;
  /** Those that were ready before the failure. */
  readonly pods: readonly Pod[];
}

type Finding = readonly [Obstacle, string] | null;

/** The first that applies is the explanation. */
const explanations: readonly ((subject: Case) => Finding)[] = [
  lostQuorum,
  barePod,
  strandedClaim,
  pinned,
  noRoom,
  notEvicted,
  ({ cluster, workload }) => ['other', missingReason(cluster, workload)],
];

/** Null if the application stayed up. */
export function diagnose(subject: Case, result: ApplicationResult): Outcome | null {
  const { recovered, readySeconds, downtimeSeconds, timeline } = result;
  const finding = recovered ? blockedDrain(subject) : explanations.map((explain) => explain(subject)).find(Boolean);
  if (!finding && readySeconds === null) return null;
  // A drain within a budget takes one replica after another, so this can span several recoveries.
  const degradedSeconds = timeline.reduce(
    (sum, { at, ready, desired }, i) =>
      ready < Math.min(subject.pods.length, desired) ? sum + (timeline[i + 1]?.at ?? at) - at : sum,
    0,
  );
  return {
    downSeconds: !recovered && timeline.at(-1)?.ready === 0 ? null : downtimeSeconds,
    degradedSeconds: recovered ? Number(degradedSeconds.toFixed(3)) : null,
    obstacle: finding?.[0] ?? null,
    why: [exposure(subject), ...(finding ? [finding[1]] : [])].join('; '),
    timeline,
  };
}

const onFailedNodes = (pods: readonly Pod[], { nodes }: Failure): Pod[] =>
  pods.filter(({ spec }) => nodes.includes(spec.nodeName ?? ''));

const survivors = ({ cluster, failure }: Case): SelectableNode[] =>
  cluster.spec.nodes
    .filter(({ name }) => !failure.nodes.includes(name) && !cluster.offline.has(name))
    .map((metadata) => ({ metadata }));

const leftBehind = ({ cluster, workload, failure }: Case): Pod[] =>
  onFailedNodes(podsOf(cluster.state(), workload), failure);

const hasLease = (cluster: Cluster, { metadata }: Pod): boolean =>
  get(cluster.state(), fenceLeaseKey(metadata.uid)) !== null;

function exposure({ cluster, pods, failure }: Case): string {
  const hit = onFailedNodes(pods, failure);
  const where = [...new Set(hit.map(({ spec }) => spec.nodeName))].sort().join(', ');
  if (hit.length < pods.length && cluster.leader() === undefined && pods.some((pod) => hasLease(cluster, pod))) {
    return 'its fenced pods stop when their leases expire';
  }
  if (hit.length === 0) return 'its pods are displaced by others';
  if (pods.length === 1) return `its only replica is on ${where}`;
  if (hit.length === pods.length)
    return `${pods.length === 2 ? 'both' : `all ${pods.length}`} replicas are on ${where}`;
  return `${hit.length} of ${pods.length} replicas ${hit.length === 1 ? 'is' : 'are'} on ${where}`;
}

function lostQuorum({ cluster }: Case): Finding {
  return cluster.leader() === undefined ? ['quorum', 'quorum lost, so nothing is rescheduled'] : null;
}

function barePod({ workload }: Case): Finding {
  return workload.kind === 'Pod' ? ['bare-pod', 'nothing recreates a pod that has no controller'] : null;
}

function strandedClaim(subject: Case): Finding {
  const { cluster, failure, workload, pods } = subject;
  const stranded = onFailedNodes(pods, failure)
    .flatMap(claimNamesOf)
    .find((name) => {
      const claim = get<PersistentVolumeClaim>(cluster.state(), claimKey(workload.metadata.namespace, name));
      const volume = get<PersistentVolume>(cluster.state(), volumeKey(claim?.spec.volumeName ?? ''));
      const required = volume?.spec.nodeAffinity?.required;
      return required !== undefined && !survivors(subject).some((node) => matchesNodeSelector(required, node));
    });
  if (stranded === undefined) return null;
  return ['claim', `its claim ${stranded} is on the ${failure.kind === 'drain' ? 'drained' : 'dead'} node`];
}

function pinned(subject: Case): Finding {
  const spec = subject.workload.spec.template?.spec;
  const others = survivors(subject);
  if (others.length === 0) return ['room', 'there is no other node'];
  if (spec?.nodeName !== undefined) return ['pinned', 'its template sets nodeName'];
  if (spec === undefined || others.some((node) => matchesNodeAffinity(spec, node))) return null;
  return ['pinned', 'no other node matches its node selector or affinity'];
}

export { memoryText };

function noRoom({ cluster, workload }: Case): Finding {
  const pending = podsOf(cluster.state(), workload).filter((pod) => isActive(pod) && pod.spec.nodeName === undefined);
  const [pod] = pending;
  if (pod === undefined) return null;
  const message = conditionOf(pod.status?.conditions, 'PodScheduled')?.message ?? '';
  const { cpuMilli, memoryBytes, others } = requestOf(pod);
  const needs: (readonly [complaint: string, amount: string])[] = [
    ['Insufficient cpu', `${cpuMilli / 1000} CPU`],
    ['Insufficient memory', memoryText(memoryBytes)],
    ['Too many pods', 'pod slot'],
    ...others.map(([name, milli]) => [`Insufficient ${name}`, `${milli / 1000} ${name}`] as const),
  ];
  const lacking = needs.filter(([complaint]) => message.includes(complaint)).map(([, amount]) => amount);
  if (lacking.length > 0) return ['room', `no room for ${pending.length} × ${lacking.join(' and ')}`];
  return message.includes('anti-affinity') ? ['other', 'anti-affinity rules out the remaining nodes'] : null;
}

function notEvicted(subject: Case): Finding {
  const [pod] = subject.failure.kind === 'drain' ? [] : leftBehind(subject);
  if (pod === undefined) return null;
  if (subject.workload.kind === 'StatefulSet') {
    return [
      'identity',
      `${pod.metadata.name} is not replaced until its node returns or is removed with \`shoal leave\`` +
        `; ${fenceAnnotation} in its pod template would let it move by itself`,
    ];
  }
  return isActive(pod) ? ['other', 'its pods are not evicted: they tolerate the outage, or most nodes are down'] : null;
}

function blockedDrain(subject: Case): Finding {
  const { cluster, failure, workload } = subject;
  if (failure.kind !== 'drain' || workload.kind === 'DaemonSet' || !leftBehind(subject).some(isActive)) return null;
  const names = budgetsOf(cluster.state(), workload).map(({ metadata }) => metadata.name);
  return names.length === 0 ? null : ['budget', `its disruption budget ${names.join(', ')} allows no eviction`];
}
