// Chooses the pods to evict: one per shortage of the node, and every pod that is over a storage limit of its own.

import { pressureLimits } from '../../../cluster/limits/pressure.ts';
import { quantityValue } from '../../../cluster/objects/quantity.ts';
import { requestOf } from '../../../cluster/objects/kinds/requests.ts';
import type { Container, Pod } from '../../../cluster/objects/types.ts';
import { containersOf, initContainersOf, sidecarsOf } from '../pod/context.ts';
import type { Verdict } from '../pod/context.ts';
import type { Footprint } from '../pod/volumes/footprint.ts';
import { isCritical } from './conditions.ts';
import type { Shortage } from './conditions.ts';
import type { Growth } from './memory-tracker.ts';
import { ownValue } from '../../../cluster/objects/values/json.ts';
import { sum } from '../../../cluster/sum.ts';

/** How many bytes of one resource a pod uses, by the name of each container and emptyDir volume. */
export interface PodUse {
  readonly pod: Pod;
  readonly containers: Readonly<Record<string, number>>;
  readonly volumes: Readonly<Record<string, number>>;
  /** What belongs to neither. */
  readonly other?: number;
  readonly footprint?: Footprint;
  /** Set only in a memory shortage. */
  readonly growth?: Growth;
}

export interface Victim {
  readonly pod: Pod;
  readonly verdict: Verdict;
  /** The node is short of memory or process IDs, without which the engine may be unable to stop the pod. */
  readonly isUrgent?: boolean;
}

const totalOf = ({ containers, volumes, other = 0 }: PodUse): number =>
  sum([...Object.values(containers), ...Object.values(volumes), other]);

/** An emptyDir in memory takes no disk. */
export const emptyDirBytes = ({ pod, volumes }: PodUse): number =>
  sum(
    (pod.spec.volumes ?? []).map(({ name, emptyDir }) =>
      emptyDir?.medium === 'Memory' ? 0 : (ownValue(volumes, name) ?? 0),
    ),
  );

/** What counts against the pod's ephemeral-storage limit. */
export const ephemeralBytes = (use: PodUse): number =>
  sum(Object.values(use.containers)) + emptyDirBytes(use) + (use.footprint?.fileBytes ?? 0);

const kibibytes = (bytes: number): string => `${Math.floor(bytes / 1024)}Ki`;

/**
 * Picks the pod to evict. `uses` gives each pod's usage of the scarce resource. As in Kubernetes, pods that exceed
 * their request go first, then those of lower priority, then those furthest above their request. Shoal also compares
 * memory growth before that last rule, so that the pod that caused the shortage is the one evicted.
 */
export function victimOf(
  { pressure, resource, available, threshold }: Shortage,
  uses: readonly PodUse[],
): Victim | null {
  const usedMin = {
    'ephemeral-storage': pressureLimits.reclaimableBytesMin,
    inodes: pressureLimits.reclaimableInodesMin,
    memory: 1,
    pids: 1,
  };
  const ranked = uses
    .filter((use) => !isCritical(use.pod))
    .filter((use) => totalOf(use) >= usedMin[resource])
    .map((use) => ({ ...use, used: totalOf(use), excess: totalOf(use) - requested(use.pod, resource) }))
    .sort(
      (a, b) =>
        Number(b.excess > 0) - Number(a.excess > 0) ||
        (a.pod.spec.priority ?? 0) - (b.pod.spec.priority ?? 0) ||
        (b.growth?.bytes ?? 0) - (a.growth?.bytes ?? 0) ||
        b.excess - a.excess ||
        (a.pod.metadata.uid < b.pod.metadata.uid ? -1 : 1),
    );
  // A node without memory or process IDs stops working, so there any relief is worth a pod.
  const [first] = pressure === 'DiskPressure' ? needed(ranked, threshold - available) : ranked;
  if (first === undefined) return null;
  const { pod, used, excess, growth } = first;
  const inBytes = resource === 'memory' || resource === 'ephemeral-storage';
  const show = inBytes ? kibibytes : String;
  const message =
    `The node was low on resource: ${resource}. ` +
    `Threshold quantity: ${show(threshold)}, available: ${show(available)}.` +
    (inBytes ? ` The pod was using ${show(used)}, request is ${show(used - excess)}.` : '');
  const verdict = withGrowth({ reason: 'Evicted', message, disruption: true }, growth);
  // Growth is known only for memory. Otherwise the pod is the cause if, within its request, nothing would be missing.
  const isCulprit = resource === 'memory' ? verdict.memoryCause !== undefined : excess >= threshold - available;
  return { pod, verdict: isCulprit ? { ...verdict, isCulprit } : verdict };
}

function withGrowth(verdict: Verdict, growth: Growth | undefined): Verdict {
  if (growth === undefined || growth.bytes === 0) return verdict;
  const message = `${verdict.message} It had recently taken ${kibibytes(growth.bytes)}`;
  if (growth.isGrowing) return { ...verdict, message: `${message}, and kept growing.`, memoryCause: 'KeepsGrowing' };
  return { ...verdict, message: `${message}.`, memoryCause: 'DoesNotFit' };
}

/** The first pods that together free `missing`, less those whose eviction the others make needless. None if all can't. */
function needed<Ranked extends { readonly used: number }>(ranked: readonly Ranked[], missing: number): Ranked[] {
  const chosen: Ranked[] = [];
  let surplus = -missing;
  for (const each of ranked) {
    if (surplus >= 0) break;
    chosen.push(each);
    surplus += each.used;
  }
  if (surplus < 0) return [];
  return chosen
    .toReversed()
    .filter(({ used }) => {
      if (used > surplus) return true;
      surplus -= used;
      return false;
    })
    .reverse();
}

function requested(pod: Pod, resource: Shortage['resource']): number {
  const { memoryBytes, others } = requestOf(pod);
  return resource === 'memory' ? memoryBytes : (others.find(([name]) => name === resource)?.[1] ?? 0) / 1000;
}

const bytesOf = (quantity: string | undefined): number => quantityValue(String(quantity ?? 0)) ?? 0;
const limitOf = ({ resources }: Container): string | undefined => resources?.limits?.['ephemeral-storage'];
const exceeds = (bytes: number | undefined, limit: number): boolean => limit > 0 && (bytes ?? 0) > limit;

export function hasStorageLimit(pod: Pod): boolean {
  return (
    containersOf(pod).some((container) => limitOf(container) !== undefined) ||
    (pod.spec.volumes ?? []).some(({ emptyDir }) => emptyDir?.sizeLimit !== undefined)
  );
}

export function overStorageLimits(uses: readonly PodUse[]): Victim[] {
  return uses.flatMap((use) => {
    const message = isCritical(use.pod) ? null : brokenLimit(use);
    return message === null ? [] : [{ pod: use.pod, verdict: { reason: 'Evicted', message } }];
  });
}

function brokenLimit(use: PodUse): string | null {
  const { pod } = use;
  const volume = pod.spec.volumes?.find(({ name, emptyDir }) =>
    exceeds(ownValue(use.volumes, name), bytesOf(emptyDir?.sizeLimit)),
  );
  if (volume !== undefined) {
    return `Usage of EmptyDir volume "${volume.name}" exceeds the limit "${volume.emptyDir?.sizeLimit}".`;
  }
  const limitBytes = (container: Container): number => bytesOf(limitOf(container));
  const container = containersOf(pod).find((each) => exceeds(ownValue(use.containers, each.name), limitBytes(each)));
  if (container !== undefined) {
    return `Container ${container.name} exceeded its local ephemeral storage limit "${limitOf(container)}".`;
  }
  const together = sum([...sidecarsOf(pod), ...pod.spec.containers].map(limitBytes));
  const podLimit = Math.max(together, ...initContainersOf(pod).map(limitBytes));
  if (!exceeds(ephemeralBytes(use), podLimit)) return null;
  return `Pod ephemeral local storage usage exceeds the total limit of containers ${kibibytes(podLimit)}.`;
}
