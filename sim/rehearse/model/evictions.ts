// When the control plane notices dead nodes, and when it evicts their pods. Times are seconds since the failure.

import {
  evictionBatchSize,
  evictionPaces,
  evictionZoneOf,
  toleratedSeconds,
  urgencyOf,
} from '../../../actors/leader/node/eviction-rules.ts';
import { taintUnreachable } from '../../../actors/leader/node/lifecycle.ts';
import { limits } from '../../../cluster/limits.ts';
import { gossipLimits } from '../../../cluster/limits/gossip.ts';
import { quorum } from '../../../cluster/log/voters.ts';
import { isReplaceable } from '../../../cluster/objects/records/applications/outages.ts';
import { tolerates } from '../../../cluster/objects/kinds/taints.ts';
import { failoverLimits } from '../../../cluster/limits/failover.ts';
import type { EvictionPace } from '../../../actors/leader/node/eviction-rules.ts';
import type { Snapshot } from '../copy/types.ts';
import { kubernetesDefaults, modelLimits } from './limits.ts';
import type { Member } from './model.ts';
import { workerLimits } from '../../../cluster/limits/workers.ts';
import { isBuiltIn } from '../../../cluster/objects/kinds/applications.ts';
import { controllerOf } from '../../../cluster/objects/objects.ts';
import { asksForFastFailover, kubernetesLagMs } from '../../../cluster/state/applications/operated-pods.ts';
import { isWorker } from '../../scenario/file/nodes.ts';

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

export function outageOf(snapshot: Snapshot, failed: readonly string[], members: readonly Member[] = []): Outage {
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
  const paces = evictionPaces(
    nodes.map(({ name, labels }) => ({ name, labels, isDown: dead.has(name) })),
    platform,
  );
  const delays = zoneDelays(snapshot, failed, paces);
  // Shoal's own rate limit, which evicts nodes in batches, applies to a pod if its application can't serve without it,
  // or if its node's evictions aren't slowed or stopped. All other pods follow Kubernetes' per-zone rate limit.
  const last = isShoal && dead.size < nodes.length ? lastReplicas(members, dead) : new Set<string>();
  const isBatched = ({ pod }: Member): boolean =>
    isShoal && (paces.get(pod.spec.nodeName ?? '') === 'normal' || last.has(pod.metadata.uid));
  const batches = batchDelays(snapshot, failed, members.filter(isBatched), last);
  return {
    hasQuorum,
    detectedAt,
    electionSeconds: losesLeader ? modelLimits.electionSeconds : 0,
    isPaused: (node) => !delays.has(node),
    evictedAt(member) {
      const delay = (isBatched(member) ? batches : delays).get(member.pod.spec.nodeName ?? ''),
        tolerated = staySeconds(snapshot, member);
      if (delay === undefined || tolerated === Infinity || !hasQuorum) return null;
      const lag = isShoal && isOperated(member) ? kubernetesLagMs(timings) / 1000 : 0;
      return detectedAt + Math.max(delay, lag) + tolerated;
    },
  };
}

/** The uids of the pods that must be replaced for their applications to serve. */
function lastReplicas(members: readonly Member[], dead: ReadonlySet<string>): Set<string> {
  const isLost = ({ pod }: Member): boolean => dead.has(pod.spec.nodeName ?? '');
  const lostByApp = Map.groupBy(members.filter(isLost), ({ app }) => app);
  const left = Map.groupBy(
    members.filter((each) => lostByApp.has(each.app) && !isLost(each)),
    ({ app }) => app,
  );
  const last = [...lostByApp].flatMap(([app, lost]) => {
    const missing = (app.needs?.replicas ?? 1) - (left.get(app)?.length ?? 0);
    return lost.filter(({ pod }) => isReplaceable(pod)).slice(0, Math.max(0, missing));
  });
  return new Set(last.map(({ pod }) => pod.metadata.uid));
}

/** How long Shoal's eviction rate limit delays each failed node. The node with the most urgent pod goes first. */
function batchDelays(
  { nodes, timings }: Snapshot,
  failed: readonly string[],
  leaving: readonly Member[],
  last: ReadonlySet<string>,
): Map<string, number> {
  const urgencies = new Map<string | undefined, number>();
  const urgencyOn = (node: string | undefined): number => urgencies.get(node) ?? Number.MIN_SAFE_INTEGER;
  for (const { spec, metadata } of leaving.map(({ pod }) => pod).filter(isReplaceable)) {
    const urgency = urgencyOf(spec.priority ?? 0, last.has(metadata.uid));
    urgencies.set(spec.nodeName, Math.max(urgencyOn(spec.nodeName), urgency));
  }
  const size = evictionBatchSize(nodes.length);
  const ordered = failed.toSorted((a, b) => urgencyOn(b) - urgencyOn(a));
  return new Map(ordered.map((name, i) => [name, Math.floor(i / size) * timings.evictionIntervalSeconds]));
}

/**
 * How long each failed node waits for its taint. Kubernetes taints one node at a time in each zone. Nodes whose
 * evictions are stopped are left out.
 */
function zoneDelays(
  { nodes, timings }: Snapshot,
  failed: readonly string[],
  paces: ReadonlyMap<string, EvictionPace>,
): Map<string, number> {
  const leaving = nodes.filter(({ name }) => failed.includes(name) && paces.get(name) !== 'stopped');
  const intervalOn = (node: string): number =>
    paces.get(node) === 'slow' ? failoverLimits.slowEvictionSeconds : timings.evictionIntervalSeconds;
  const zones = [...Map.groupBy(leaving, evictionZoneOf).values()];
  return new Map(zones.flatMap((zone) => zone.map(({ name }, i) => [name, i * intervalOn(name)] as const)));
}

const unreachable = { key: taintUnreachable, effect: 'NoExecute' } as const;

/**
 * Whether an operator manages the pod, so that it keeps Kubernetes' failover delays. The operator's resource isn't in
 * the input, so a `fast-failover` annotation there is missed.
 */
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
