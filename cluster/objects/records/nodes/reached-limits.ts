// The default limits that a node has had to enforce lately, as an annotation of its Node.

import { sharingLimits } from '../../../limits/sharing.ts';
import { shoalKey } from '../../keys.ts';
import type { Node } from '../../types.ts';

export const reachedLimitsAnnotation = shoalKey('reached-limits');
/** Why `--io-cost` has no effect on the node. */
export const ioCostErrorAnnotation = shoalKey('io-cost-error');

const limitedResources = ['bytes', 'inodes', 'processes'] as const;

export interface ReachedLimit {
  readonly resource: (typeof limitedResources)[number];
  readonly namespace: string;
  /** The pod that was stopped or evicted. Empty if none was. */
  readonly pod: string;
  readonly uid: string;
  /** By the node's wall clock. */
  readonly atMs: number;
  /** How much of the disk the pod had recently taken, or the namespace's limit of processes. */
  readonly amount: number;
  /** How long the pod stays, or stayed, stopped. Absent if it was evicted. */
  readonly pauseMs?: number | undefined;
  /** Set until that pause is over. */
  readonly isHeld?: true | undefined;
}

/** Users can edit a Node, so what isn't a valid entry is skipped. */
export function reachedLimitsOn(node: Node | null): readonly ReachedLimit[] {
  const text = node?.metadata.annotations?.[reachedLimitsAnnotation];
  if (text === undefined) return [];
  try {
    const parsed: unknown = JSON.parse(text);
    return Array.isArray(parsed) ? parsed.slice(0, sharingLimits.reportsMax).filter(isReachedLimit) : [];
  } catch {
    return [];
  }
}

function isReachedLimit(value: Partial<Record<keyof ReachedLimit, unknown>> | null): boolean {
  const { resource, namespace, pod, uid, atMs, amount, pauseMs = 0 } = value ?? {};
  const isName = (name: unknown): boolean => typeof name === 'string' && /^[\w.-]{0,253}$/.test(name);
  const isCount = (count: unknown): boolean => Number.isSafeInteger(count) && Number(count) >= 0;
  return (
    limitedResources.some((each) => each === resource) &&
    [namespace, pod, uid].every(isName) &&
    [atMs, amount, pauseMs].every(isCount)
  );
}
