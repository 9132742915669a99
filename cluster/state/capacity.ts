// The limit on the state's size. Each node reports its memory budget on its Node. The leader derives the limit from
// the smallest live member, and records it in the state so that it outlasts elections and restarts.

import { objectKey } from '../ids.ts';
import { limits } from '../limits.ts';
import { budgetLimits } from '../limits/budget.ts';
import { createOp, newborn, resources, updateOp } from '../objects/objects.ts';
import type { Birth } from '../objects/objects.ts';
import type { KubeObject } from '../objects/types.ts';
import { bytesText } from '../objects/values/amounts.ts';
import { get } from './query.ts';
import { contentsOf } from './state.ts';
import type { State } from './state.ts';
import type { Op } from './types.ts';
import { recordResource } from '../objects/record-kinds.ts';

/** A Node's annotation, in bytes. */
export const memoryBudgetKey = 'shoal.dev/memory-budget';

interface LimitRecord extends KubeObject {
  readonly bytes: number;
}

const settings = recordResource('settings');
const recordName = 'state-limit';
const recordKey = objectKey(settings, '', recordName);

export const stateBytes = (state: State): number => contentsOf(state).usage.bytes;

export function namespaceBytes(state: State, namespace: string): number {
  const { parts } = contentsOf(state).usage;
  return state.objects
    .resources()
    .reduce((sum, resource) => sum + (parts.get(`${resource}/${namespace}`)?.bytes ?? 0), 0);
}

/**
 * The most bytes that the state may take. Null until a leader has recorded one.
 */
export const stateLimit = (state: State): number | null => get<LimitRecord>(state, recordKey)?.bytes ?? null;

export function stateLimitOp(state: State, bytes: number, birth: Birth): Op {
  const stored = get<LimitRecord>(state, recordKey);
  if (stored !== null) return updateOp(settings, stored, { ...stored, bytes });
  const record = { apiVersion: 'v1', kind: 'Setting', metadata: { name: recordName }, bytes };
  return createOp(settings, newborn(record, birth));
}

/** The limit that suits the smallest budget. If that is a cut, it leaves the state room to grow by a tenth. */
export function nextLimit(state: State, budgetBytes: number): number {
  const floor = roundedUpToMebibytes(stateBytes(state) * budgetLimits.headroom);
  return Math.max(capacityOf(budgetBytes), Math.min(stateLimit(state) ?? Infinity, floor));
}

/** The largest state that a member with this budget can hold. */
export const capacityOf = (budgetBytes: number): number =>
  Math.min(roundedUpToMebibytes(budgetBytes * budgetLimits.stateShare), stateBytesMax(budgetBytes));

/** The limit until a leader has set one, and the most that it may set. */
export function stateBytesMax(heapBytesMax: number = 0): number {
  const share = Math.floor(heapBytesMax * limits.stateShareOfHeap);
  const fitting = Math.min(limits.largeStateBytesMax, share);
  return Math.max(limits.stateBytesMax, fitting);
}

/** The memory budget that a node reports. Null if the node doesn't report one. */
export function budgetOfNode(state: State, name: string): number | null {
  const bytes = Number(get(state, objectKey(resources.nodes, '', name))?.metadata.annotations?.[memoryBudgetKey]);
  return Number.isSafeInteger(bytes) && bytes > 0 ? bytes : null;
}

/** Why a machine can't become a member, or null. One that suits the limit can, even if the reserve is in use. */
export function tooSmallToJoin(state: State, budgetBytes: number | null): string | null {
  if (budgetBytes === null) return null;
  const capacity = capacityOf(budgetBytes);
  if (capacity >= Math.min(stateBytes(state), stateLimit(state) ?? Infinity)) return null;
  return (
    `too little memory for a member: the cluster's state takes ${bytesText(stateBytes(state))}, ` +
    `and this machine can hold ${bytesText(capacity)}`
  );
}

const roundedUpToMebibytes = (bytes: number): number => Math.ceil(bytes / 2 ** 20) * 2 ** 20;
