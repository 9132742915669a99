// How a member divides its memory. Its budget is the limit of its heap, or half of the memory of its machine or
// cgroup if that is less. What the shares leave is for the program, for garbage, and for a second state while a
// snapshot is installed.

import { apiLimits } from './api.ts';
import { logLimits } from './log.ts';

const mebibyte = 2 ** 20;

/** Each is a share of the budget, up to a number of bytes. */
const shares = {
  /** Old versions of objects, kept for watches. Lists that clients page through may hold on to as much again. */
  history: [1 / 16, 256 * mebibyte],
  /** The log grows by this much, or by the size of the state if that is more, until a snapshot replaces it. */
  log: [1 / 16, logLimits.logBytesBeforeSnapshot],
  /** A peer's writes that are not applied yet. A leader's uncommitted entries are bounded alike. */
  writes: [1 / 16, logLimits.uncommittedBytesMax],
  /** Bodies of the requests that are being received or served. Each is copied several times on its way. */
  bodies: [1 / 16, apiLimits.bodiesBytesMax],
  /** Events that watchers haven't read yet, all together. */
  unreadEvents: [1 / 8, 512 * mebibyte],
  /** What may be replaced while a list is being sent, which keeps it in memory. */
  answers: [1 / 8, Infinity],
  /** Each of three caches: packed parts that are parsed, views of objects in other versions, and OpenAPI's texts. */
  derived: [1 / 32, 128 * mebibyte],
  /** Cached JSON of objects. */
  texts: [1 / 32, apiLimits.encodedBytesKept],
} as const;

/** A peer that doesn't know its budget, as in a simulation, gets the most. */
export function shareOf(use: keyof typeof shares, budgetBytes: number = Infinity): number {
  const [share, bytesMax] = shares[use];
  return Math.min(bytesMax, Math.floor(budgetBytes * share));
}

export const budgetLimits = {
  /** Budgets are multiples of this, so that machines of one type have the same. */
  unitBytes: 16 * mebibyte,
  /** The state's share. It gives Node's largest default heap, of 4 GiB, the 896 MiB of earlier releases. */
  stateShare: 0.22,
  /** The heap that the budget allows for each byte that an object is charged. Ordinary objects need less. */
  heapPerByteMax: 2.5,
  /** An object is packed whatever its ratio if that saves this much. Smaller ones gain more by sharing their parts. */
  packedSavingBytesMin: 16 * 1024,
  /** A shorter write that waits for the log counts by its length, which spares a look at most of them. */
  weighedWriteBytesMin: 8 * 1024,
  /** A limit that falls stops at this multiple of the state's size. */
  headroom: 1.1,
  /** `shoal status` warns from this share of the limit on, and names this many kinds and namespaces. */
  warningShare: 0.7,
  largestNamed: 3,
  /** Multiples of the limit up to which a full cluster still creates what heals it, and still takes statuses. */
  healingCeiling: 1.05,
  statusCeiling: 1.1,
  /** A write that adds more is ordinary growth, whatever it is for. */
  healingWriteBytesMax: 128 * 1024,
  /** A user's edit that adds no more, such as scaling down, cordoning or changing an image, counts as healing. */
  smallEditBytesMax: 1024,
  /** A workload that lacks more pods than one node can hold is growing, and must leave the reserve to others. */
  replacementsMax: 110,
  /** How often the leader looks whether the limit has to change. */
  reviewMs: 1_000,
  /** Refused commands that the leader remembers, so that it refuses their repeats too. */
  refusalsKept: 4_096,
} as const;
