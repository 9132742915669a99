// Node pressure, storage limits and image collection (docs/guides/pods.md, docs/operating/nodes.md).

import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { worldEpochMs } from '../../ports/clock.ts';
import type { Shortage } from '../../ports/pressure.ts';
import { isActive, isOver } from '../facts/phases.ts';
import { firstFinding, lasting } from './audit.ts';
import type { Audit, AuditContext, SimNode } from './audit.ts';
import { allContainers, bytesOf, conditionOf, nameOf, podOf, requestOf } from '../facts/objects.ts';

const oracle = 'evicts-as-told';
const conditions = { memory: 'MemoryPressure', disk: 'DiskPressure', pids: 'PIDPressure' } as const;
/** A decision to evict may wait this long for a slow engine. */
const decisionMs = 15_000;

const wasShort = (node: SimNode, short: Shortage, sinceMs: number): boolean =>
  (node.pressure.lastSeen(short)?.atMs ?? -Infinity) >= sinceMs;

export function auditEvictions({ report, nowMs, hasTrueClocks, drift, plan }: AuditContext): Audit {
  return {
    committed(commit) {
      for (const { object: node, before } of commit.of<Node>(resources.nodes)) {
        for (const [short, type] of Object.entries(conditions)) {
          if (conditionOf(node, type)?.status !== 'True' || (before && conditionOf(before, type)?.status === 'True')) {
            continue;
          }
          if (!plan.faults.some((fault) => fault.kind === 'pressure' && fault.short === short) && short !== 'disk') {
            report(oracle, `node ${nameOf(node)} reports ${type}, although it was never short of that resource`);
          }
        }
      }
    },
    runtimeCall(node, call) {
      if (call.call !== 'remove-image') return;
      const image = node.host.images().find(({ id }) => id === call.id);
      if (image === undefined) return;
      const user = node
        .view()
        ?.list<Pod>(resources.pods)
        .find(
          (pod) =>
            pod.spec.nodeName === node.name &&
            !isOver(pod) &&
            allContainers(pod).some((each) => image.names.includes(each.image)),
        );
      const why =
        user !== undefined
          ? `pod ${nameOf(user)} uses it`
          : !wasShort(node, 'images', nowMs() - 120_000) && !wasShort(node, 'disk', nowMs() - 120_000)
            ? 'its disk has room'
            : null;
      const removal = `${node.name} removed image ${image.names[0]}`;
      if (why !== null) report(oracle, `${removal}, but ${why}`);
      else if (worldEpochMs + nowMs() - image.usedAtMs < 120_000 * (1 - drift))
        report(oracle, `${removal}, but it was used in the last 2 minutes`, !hasTrueClocks && 'wrong-clock');
    },
    agents: ['kubelet'],
    drift(node, view) {
      if (nowMs() < plan.healMs || node.lost || !node.hasLeader()) return null;
      const pods = view
        .list<Pod>(resources.pods)
        .filter((pod) => pod.spec.nodeName === node.name && isActive(pod) && !isCritical(pod));
      return lasting(
        45_000,
        firstFinding(oracle, pods, (pod) =>
          isOverLimit(node, pod) ? `${nameOf(pod)} is over its storage limit, but has not been evicted` : null,
        ),
      );
    },
  };
}

const isCritical = ({ spec }: Pod): boolean => (spec.priority ?? 0) >= 2_000_000_000;

const containersOf = (node: SimNode, { metadata }: Pod): ReturnType<SimNode['host']['inspect']>['containers'] =>
  node.host.inspect().containers.filter(({ pod, state }) => pod.uid === metadata.uid && state === 'running');

function isOverLimit(node: SimNode, pod: Pod): boolean {
  const limited = pod.spec.containers.filter(({ resources: own }) => own?.limits?.['ephemeral-storage'] !== undefined);
  return limited.some(({ name, resources: own }) =>
    containersOf(node, pod).some(
      (each) =>
        each.name === name &&
        (node.host.usageOf(each.id)?.diskBytes ?? 0) > bytesOf(own?.limits?.['ephemeral-storage']),
    ),
  );
}

/** Why the node may not evict this pod now, or null if it may. */
export function wrongEviction({ nowMs, excuse }: AuditContext, node: SimNode, pod: Pod): string | null {
  const sinceMs = nowMs() - decisionMs - (pod.spec.terminationGracePeriodSeconds ?? 0) * 1_000;
  const shortages = (['memory', 'disk', 'pids'] as const).filter((short) =>
    wasShort(node, short, node.suffered(['runtime', 'runtime-down'], 0) ? 0 : sinceMs),
  );
  const hasLimit = pod.spec.containers.some(({ resources: own }) => own?.limits?.['ephemeral-storage'] !== undefined);
  if (!isCritical(pod) && hasLimit && (isOverLimit(node, pod) || allContainers(pod).length > 1)) return null;
  if (shortages.length === 0) return 'the node was short of nothing, and the pod is within its limits';
  if (isCritical(pod)) return 'the pod is critical';
  if (!shortages.some((short) => wasShort(node, short, sinceMs))) excuse('node-stalled');
  if (shortages.join() !== 'memory') return null;
  // The order is judged only between pods of one container that have been running for a while.
  const rankOf = (each: Pod): readonly number[] | null => {
    const [only] = containersOf(node, each);
    if (
      only === undefined ||
      allContainers(each).length > 1 ||
      only.startedAtMs > worldEpochMs + sinceMs ||
      node.host.isStopping(only.id)
    ) {
      return null;
    }
    const excess = (node.host.usageOf(only.id)?.memoryBytes ?? 0) - requestOf(each, 'memory') / 1_000;
    return each.spec.containers[0]?.resizePolicy || each.spec.containers[0]?.lifecycle
      ? null
      : [Number(excess <= 0), each.spec.priority ?? 0, -excess];
  };
  const own = rankOf(pod);
  for (const { pod: identity } of own === null ? [] : node.host.inspect().containers) {
    const other = podOf(node.view(), identity),
      rank = other !== null && isActive(other) && !isCritical(other) ? rankOf(other) : null;
    const lead = rank?.map((value, at) => value - (own?.[at] ?? 0)).find((difference) => difference !== 0) ?? 0;
    if (lead >= 0) continue;
    if (!node.suffered(['runtime', 'runtime-down'], sinceMs)) return `${identity.name} should have been evicted first`;
    excuse('node-stalled');
  }
  return null;
}
