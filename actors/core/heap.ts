// A heap of keys by when they are due. Its owner drops entries that have become stale when they come up; the
// heap never looks inside. What always holds: equal times come out in the order they were put in.

import { Heap as Ordered } from '../../cluster/heap.ts';

export interface Heap { readonly entries: Ordered<HeapEntry>; sequence: number }

export interface HeapEntry { readonly at: number; readonly sequence: number; readonly key: string }

export const createHeap = (): Heap => ({ entries: new Ordered(isBefore), sequence: 0 });

/** Puts `key` in; the sequence number it gets tells this entry from others of the same key. */
export function push(heap: Heap, at: number, key: string): number {
  heap.sequence += 1;
  heap.entries.push({ at, sequence: heap.sequence, key });
  return heap.sequence;
}

export const peek = (heap: Heap): HeapEntry | null => heap.entries.peek() ?? null;

export const pop = (heap: Heap): HeapEntry | null => heap.entries.pop() ?? null;

const isBefore = (a: HeapEntry, b: HeapEntry): boolean =>
  a.at < b.at || (a.at === b.at && a.sequence < b.sequence);
