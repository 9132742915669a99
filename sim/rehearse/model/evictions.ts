// When the control plane notices dead nodes, and when it evicts their pods. Times are seconds since the failure.

import {
  evictionBatchSize,
  isMostlyDown,
  stopsEvictions,
  toleratedSeconds,
} from '../../../actors/leader/node/eviction-rules.ts';
import { taintUnreachable } from '../../../actors/leader/node/lifecycle.ts';
import { limits } from '../../../cluster/limits.ts';
import { gossipLimits } from '../../../cluster/limits/gossip.ts';
import { quorum } from '../../../cluster/log/voters.ts';
import { isReplaceable } from '../../../cluster/objects/records/outages.ts';
import { tolerates } from '../../../cluster/objects/kinds/taints.ts';
import { zoneOf } from '../../scenario/nodes.ts';
import type { ScenarioNode } from '../../scenario/nodes.ts';
import type { Snapshot } from '../copy/types.ts';
import { kubernetesDefaults, modelLimits } from './limits.ts';
import type { Member } from './model.ts';
import { workerLimits } from '../../../cluster/limits/workers.ts';
import { isBuiltIn } from '../../../cluster/objects/kinds/applications.ts';
import { controllerOf } from '../../../cluster/objects/objects.ts';
import { asksForFastFailover, kubernetesLagMs } from '../../../cluster/state/operated-pods.ts';
import { isWorker } from '../../scenario/nodes.ts';

export interface Outage {
  readonly hasQuorum: boolean;
  /** How long no write commits, if the quorum holds. */
  readonly electionSeconds: number;
  /** When the nodes are marked as unreachable. */
  readonly detectedAt: number;
  /** Null if that never happens. */
  evictedAt(member: Member): number | null;
  /** Whether it never does because too many nodes are down. */
  isPaused(node: string): boolean;
}

export function outageOf(snapshot: Snapshot, failed: readonly string[]): Outage {
  const { voters, platform, timings, nodes } = snapshot,
    dead = new Set([...snapshot.down, ...failed]);
  const hasQuorum = voters.length === 0 || voters.filter((name) => !dead.has(name)).length >= quorum(voters.length);
  const isShoal = platform === 'shoal';
  const losesLeader = isShoal ? failed.includes(snapshot.leader ?? '') : voters.some((name) => failed.includes(name));
  const gossipSeconds =
    modelLimits.suspicionSeconds +
    Math.min(
      limits.nodeUnreachableAfterSuspectMs / 1000,
      gossipLimits.suspicionMultiplier * Math.max(0.7, Math.log10(nodes.length + 1)),
    );
  let detectedAt =
    timings.nodeGraceSeconds === 0
      ? gossipSeconds
      : timings.nodeGraceSeconds + (isShoal ? modelLimits.suspicionSeconds : 0);
  const lost = nodes.filter(({ name }) => failed.includes(name));
  if (isShoal && lost.some(isWorker)) {
    // A worker that fails together with its member is taken to be looking for another.
    const graceMs = lost.every(isWorker)
      ? workerLimits.lostGraceMs
      : workerLimits.reportSilenceMs + workerLimits.moveGraceMs;
    detectedAt = graceMs / 1000 + (timings.nodeGraceSeconds || workerLimits.suspectMs / 1000);
  }
  // Any of the control plane's nodes may run the leading controller manager, and its successor starts the grace anew.
  if (losesLeader && !isShoal) detectedAt += kubernetesDefaults.leaderLeaseSeconds;
  const delays = (isShoal ? shoalDelays : kubernetesDelays)(snapshot, failed, dead);
  return {
    hasQuorum,
    detectedAt,
    electionSeconds: losesLeader ? modelLimits.electionSeconds : 0,
    isPaused: (node) => !delays.has(node),
    evictedAt(member) {
      const delay = delays.get(member.pod.spec.nodeName ?? ''),
        tolerated = staySeconds(snapshot, member);
      if (delay === undefined || tolerated === Infinity || !hasQuorum) return null;
      const lag = isShoal && isOperated(member) ? kubernetesLagMs(timings) / 1000 : 0;
      return detectedAt + Math.max(delay, lag) + tolerated;
    },
  };
}

/** How long each failed node waits for its turn. Nodes that never get one are left out. */
function shoalDelays(
  { nodes, timings }: Snapshot,
  failed: readonly string[],
  dead: ReadonlySet<string>,
): Map<string, number> {
  if (stopsEvictions(dead.size, nodes.length)) return new Map();
  const size = evictionBatchSize(nodes.length);
  return new Map(failed.map((name, i) => [name, Math.floor(i / size) * timings.evictionIntervalSeconds]));
}

/** Kubernetes taints one node at a time in each zone. It holds back in a zone that is mostly, but not wholly, down. */
function kubernetesDelays(
  { nodes, timings }: Snapshot,
  failed: readonly string[],
  dead: ReadonlySet<string>,
): Map<string, number> {
  const counts = ({ labels }: ScenarioNode): boolean => !('node.kubernetes.io/exclude-disruption' in labels);
  if (nodes.filter(counts).every(({ name }) => dead.has(name))) return new Map();
  const zones = Map.groupBy(nodes, (node) => `${node.labels['topology.kubernetes.io/region']}/${zoneOf(node)}`);
  return new Map(
    [...zones.values()].flatMap((zone) => {
      const counted = zone.filter(counts),
        down = counted.filter(({ name }) => dead.has(name)).length;
      const isPartlyDown = down < counted.length && isMostlyDown(down, counted.length);
      if (isPartlyDown && counted.length <= kubernetesDefaults.smallZoneNodesMax) return [];
      const interval = isPartlyDown ? kubernetesDefaults.slowEvictionSeconds : timings.evictionIntervalSeconds;
      return zone.filter(({ name }) => failed.includes(name)).map(({ name }, i) => [name, i * interval] as const);
    }),
  );
}

const unreachable = { key: taintUnreachable, effect: 'NoExecute' } as const;

/** Shoal gives an operator's pods Kubernetes' delays. The operator's resource is not in the input, so its annotation isn't seen. */
function isOperated({ pod, app }: Member): boolean {
  const workload = app.workload ?? null;
  const controller = controllerOf(workload ?? pod);
  return controller !== null && !isBuiltIn(controller) && ![pod, workload].some(asksForFastFailover);
}

function staySeconds({ platform, timings, overridesTolerations }: Snapshot, member: Member): number {
  const { pod, app } = member;
  const matching = (pod.spec.tolerations ?? []).filter((toleration) => tolerates(toleration, unreachable));
  // Kubernetes goes by the first toleration that matches.
  const own = toleratedSeconds(platform === 'shoal' ? matching : matching.slice(0, 1), unreachable) ?? 0;
  const template = app.workload?.spec.template?.spec;
  const isDefault =
    own !== Infinity &&
    (template === undefined
      ? own === limits.defaultTolerationSeconds
      : toleratedSeconds(template.tolerations, unreachable) === null);
  if (!isDefault) return own;
  if (platform === 'kubernetes') return overridesTolerations ? timings.tolerationSeconds : own;
  if (!isReplaceable(pod) || isOperated(member))
    return Math.max(timings.tolerationSeconds, limits.defaultTolerationSeconds);
  return overridesTolerations || own === limits.defaultTolerationSeconds
    ? timings.tolerationSeconds
    : Math.max(own, timings.tolerationSeconds);
}
