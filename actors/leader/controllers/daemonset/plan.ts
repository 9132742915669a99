// Decides on which nodes a DaemonSet creates pods, and which pods it deletes.

import { isReady } from '../../../../cluster/objects/conditions.ts';
import { isActive, isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import type { DaemonSet } from '../../../../cluster/objects/kinds/workloads.ts';
import { haltedRevisionAnnotation } from '../../../../cluster/state/backups/restore.ts';
import { recreationWaitMs } from '../replacement.ts';
import { isAvailable, revisionOfPod } from '../workload-status.ts';
import type { Slot } from './placement.ts';
import { resolve } from '../deployment/rolling.ts';

export interface Plan {
  readonly create: string[];
  readonly remove: Pod[];
}

/** The active pods that a node keeps: one of an old revision, one of the latest, or both during a surge. */
interface Pair {
  readonly slot: Slot;
  readonly old: Pod | undefined;
  readonly fresh: Pod | undefined;
}

type Availability = (pod: Pod | undefined) => boolean;

/** `settled` counts the other nodes, each of which has an available pod of the latest revision. */
export function planDaemons(
  set: DaemonSet,
  slots: readonly Slot[],
  hash: string,
  nowWallMs: number,
  settled = 0,
): Plan {
  const { type, rollingUpdate } = set.spec.updateStrategy ?? {};
  const desired = settled + slots.filter(({ wanted }) => wanted).length;
  const maxSurge = type === 'OnDelete' ? 0 : resolve(rollingUpdate?.maxSurge ?? 0, desired, Math.ceil);
  const maxUnavailable = Math.max(1, resolve(rollingUpdate?.maxUnavailable ?? 1, desired, Math.ceil));
  const available: Availability = (pod) => pod !== undefined && isAvailable(set, pod, nowWallMs);

  const pods = slots.flatMap((slot) => slot.pods);
  const updates = type !== 'OnDelete' && (settled > 0 || !wasHalted(pods, hash, available));

  const plan: Plan = { create: [], remove: [] };
  const pairs: Pair[] = [];
  for (const slot of slots) {
    if (!slot.allowed) {
      plan.remove.push(...slot.pods);
      continue;
    }
    if (slot.wanted && slot.pods.length === 0) plan.create.push(slot.node);
    const active = slot.pods.filter(isActive);
    const kept = maxSurge > 0 ? active : active.slice(0, 1);
    const old = kept.find((pod) => revisionOfPod(pod) !== hash);
    const fresh = kept.find((pod) => revisionOfPod(pod) === hash);
    plan.remove.push(
      ...active.filter((pod) => pod !== old && pod !== fresh),
      ...slot.pods.filter((pod) => isEnded(pod) && recreationWaitMs(set, pod, nowWallMs) === 0),
    );
    if (slot.down === true) {
      // The update may be what repairs a node that isn't ready, and replacing a broken pod costs no availability.
      if (slot.wanted && updates && old !== undefined && !available(old)) plan.remove.push(old);
      continue;
    }
    // A node that can't get a new pod keeps its old one, and doesn't hold up the others.
    if (slot.wanted || (old !== undefined && fresh !== undefined)) pairs.push({ slot, old, fresh });
  }
  if (!updates) return plan;
  if (maxSurge > 0) rollWithSurge(plan, pairs, maxSurge, available);
  else rollInPlace(plan, pairs, maxUnavailable, available);
  return plan;
}

/** An update that had halted when a backup was taken stays halted until a pod of its revision is available. */
const wasHalted = (pods: readonly Pod[], hash: string, available: Availability): boolean =>
  pods.some(({ metadata }) => metadata.annotations?.[haltedRevisionAnnotation] === hash) &&
  !pods.some((pod) => revisionOfPod(pod) === hash && available(pod));

/** Deletes old pods first. Their nodes get new ones once they are empty. */
function rollInPlace(plan: Plan, pairs: readonly Pair[], maxUnavailable: number, available: Availability): void {
  const unavailable = pairs.filter(({ old, fresh }) => !available(old ?? fresh)).length;
  const outdated = pairs.flatMap(({ old }) => old ?? []);
  plan.remove.push(
    ...outdated.filter((pod) => !available(pod)),
    ...outdated.filter(available).slice(0, Math.max(0, maxUnavailable - unavailable)),
  );
}

/** Starts a new pod beside the old one, and deletes the old one when the new one is available. */
function rollWithSurge(plan: Plan, pairs: readonly Pair[], maxSurge: number, available: Availability): void {
  const waiting: string[] = [];
  let surging = 0;
  for (const { slot, old, fresh } of pairs) {
    if (old === undefined) {
      if (!available(fresh)) surging += 1;
    } else if (available(fresh) || (fresh !== undefined && !isReady(old))) plan.remove.push(old);
    else if (slot.pods.length > 1) surging += 1;
    else if (available(old)) waiting.push(slot.node);
    else plan.create.push(slot.node);
  }
  plan.create.push(...waiting.slice(0, Math.max(0, maxSurge - surging)));
}
