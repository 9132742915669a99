// The queued gangs, by priority and turn. Gangs that ask for the same pods share a lane, so that when one doesn't fit,
// a scan skips the others. A scan's cost then depends on the number of lanes, not on the length of the queue.

import { present } from '../../../../cluster/assert.ts';
import { Heap } from '../../../../cluster/heap.ts';
import { memoize } from '../../../../cluster/memoize.ts';
import type { Template } from '../../model/types.ts';
import { priorityOf } from '../timeline/types.ts';
import type { Gang } from './gang.ts';

/** What to try after a gang: any gang, none, or of the gangs like it only those with at most this time limit. */
export type Next = 'any' | 'stop' | { readonly limitMsMax: number };

export const skipAlike: Next = { limitMsMax: -1 };

export const byPriority = (a: Gang, b: Gang): number => priorityOf(b) - priorityOf(a) || a.turn - b.turn;

interface Place {
  readonly gang: Gang;
  readonly turn: number;
  readonly lane: Lane;
  readonly index: number;
}

/** Stands for no time limit, because Infinity marks a vacant place. */
const unlimited = Number.MAX_VALUE;

export class WaitingGangs {
  readonly #gangs = new Set<Gang>();
  /** By the gang's id. A preempted gang returns to its old place. */
  readonly #places: Place[] = [];
  readonly #lanesOf = memoize((_: Template) => new Map<string, Lane>());
  readonly #occupied = new Set<Lane>();

  get size(): number {
    return this.#gangs.size;
  }

  values(): Iterable<Gang> {
    return this.#gangs;
  }

  add(gang: Gang): void {
    const known = this.#places[gang.id];
    const place = known?.turn === gang.turn ? known : this.#laneOf(gang).append(gang);
    this.#places[gang.id] = place;
    this.#gangs.add(gang);
    this.#occupied.add(place.lane);
    place.lane.setLimit(place.index, gang.work.limitMs ?? unlimited);
  }

  /** Returns whether the gang was queued. */
  delete(gang: Gang): boolean {
    if (!this.#gangs.delete(gang)) return false;
    const { lane, index } = present(this.#places[gang.id], 'the place of a queued gang');
    lane.setLimit(index, Infinity);
    if (lane.isEmpty) this.#occupied.delete(lane);
    return true;
  }

  /** Visits the gangs in order. `visit` may start the gang that it is given, and must stop if it queues another. */
  scan(visit: (gang: Gang) => Next): void {
    const heads = new Heap<Place>((a, b) => byPriority(a.gang, b.gang) < 0);
    for (const lane of this.#occupied) heads.push(present(lane.find(0, unlimited), 'a gang in an occupied lane'));
    for (let head = heads.pop(); head !== undefined; head = heads.pop()) {
      const next = visit(head.gang);
      if (next === 'stop') return;
      const following = head.lane.find(
        head.index + 1,
        next === 'any' ? unlimited : Math.min(unlimited, next.limitMsMax),
      );
      if (following !== undefined) heads.push(following);
    }
  }

  /** Like `scan`, and skips by the same rule, but in this order. Passes over the gangs that aren't queued. */
  scanIn(order: readonly Gang[], visit: (gang: Gang) => Next): void {
    const limitsMsMax = new Map<Lane, number>();
    let open = this.#occupied.size;
    for (const gang of order) {
      if (gang.state !== 'queued') continue;
      const { lane } = present(this.#places[gang.id], 'the place of a queued gang');
      if ((gang.work.limitMs ?? unlimited) > (limitsMsMax.get(lane) ?? unlimited)) continue;
      const next = visit(gang);
      if (next === 'stop') return;
      const limitMsMax = next === 'any' ? unlimited : next.limitMsMax;
      limitsMsMax.set(lane, limitMsMax);
      if (lane.find(0, Math.min(unlimited, limitMsMax)) === undefined) open -= 1;
      if (open === 0) return;
    }
  }

  #laneOf({ template, shape, podsMin }: Gang): Lane {
    const lanes = this.#lanesOf(template);
    const key = `${shape.size} ${podsMin} ${shape.within ?? ''}`;
    const lane = lanes.get(key) ?? new Lane();
    lanes.set(key, lane);
    return lane;
  }
}

/** Places in order of turn, with a segment tree of their time limits. */
class Lane {
  readonly #places: Place[] = [];
  /** Entry i is the minimum of entries 2i and 2i + 1. The second half holds the limit of each place. */
  #tree = [Infinity, Infinity];

  get isEmpty(): boolean {
    return this.#least(1) === Infinity;
  }

  append(gang: Gang): Place {
    const place = { gang, turn: gang.turn, lane: this, index: this.#places.length };
    this.#places.push(place);
    if (place.index === this.#tree.length / 2) {
      const limits = this.#tree.slice(place.index);
      this.#tree = Array.from({ length: 4 * place.index }, () => Infinity);
      for (const [index, limitMs] of limits.entries()) this.setLimit(index, limitMs);
    }
    return place;
  }

  setLimit(index: number, limitMs: number): void {
    const leaf = this.#tree.length / 2 + index;
    this.#tree[leaf] = limitMs;
    for (let at = leaf >> 1; at > 0; at >>= 1) this.#tree[at] = Math.min(this.#least(2 * at), this.#least(2 * at + 1));
  }

  /** The first occupied place from this index on whose limit is short enough. */
  find(from: number, limitMsMax: number): Place | undefined {
    if (from >= this.#places.length || this.#least(1) > limitMsMax) return undefined;
    const leaves = this.#tree.length / 2;
    let at = from === 0 ? 1 : leaves + from;
    while (this.#least(at) > limitMsMax) {
      // Climb to the next subtree on the right.
      while (at % 2 === 1) at >>= 1;
      if (at === 0) return undefined;
      at += 1;
    }
    while (at < leaves) at = this.#least(2 * at) <= limitMsMax ? 2 * at : 2 * at + 1;
    return this.#places[at - leaves];
  }

  #least(entry: number): number {
    return this.#tree[entry] as number;
  }
}
