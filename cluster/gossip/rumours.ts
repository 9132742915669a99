// What is yet to be told: rumours and beats that ride on pings and acks. Each is told a number of times that
// grows with the logarithm of the cluster's size, the least told first, so that news spread like an epidemic
// and then end. What always holds: per peer at most one alive or dead rumour, or one suspicion per suspecting
// member up to Lifeguard's K + 1; per peer one beat, the newest.

import type { PeerId } from '../ids.ts';
import { limits } from '../limits.ts';
import type { Rumour } from '../protocol/gossip.ts';

interface Told {
  told: number;
  /** It is not to be told any more. */
  over: boolean;
}
interface Telling extends Told { readonly rumour: Rumour }
interface TellingBeat extends Told {
  readonly peer: PeerId;
  /** It says more than that time goes by. */
  readonly news: boolean;
}

export interface Rumours {
  readonly byPeer: Map<PeerId, readonly Telling[]>;
  /** Peers whose newest beat is still being spread. */
  readonly beats: Map<PeerId, TellingBeat>;
  /** In the order in which they are to be told, with some that are over by now. */
  readonly nextRumours: LeastTold<Telling>;
  readonly nextNews: LeastTold<TellingBeat>;
  readonly nextBeats: LeastTold<TellingBeat>;
}

/**
 * What was told least comes first, of equals what came last. In a large cluster every message takes dozens
 * out and puts them back, so there is a stack for each number of times, and no order within it to be kept up.
 */
class LeastTold<T extends Told> {
  #stacks: T[][] = [];
  size = 0;

  push(each: T): void {
    while (this.#stacks.length <= each.told) this.#stacks.push([]);
    (this.#stacks[each.told] as T[]).push(each);
    this.size += 1;
  }

  pop(): T | undefined {
    if (this.size === 0) return undefined;
    for (const stack of this.#stacks) {
      const last = stack.pop();
      if (last === undefined) continue;
      this.size -= 1;
      return last;
    }
    return undefined;
  }

  dropOver(): void {
    this.#stacks = this.#stacks.map((stack) => stack.filter(({ over }) => !over));
    this.size = this.#stacks.reduce((sum, stack) => sum + stack.length, 0);
  }
}

export function createRumours(): Rumours {
  return {
    byPeer: new Map(), beats: new Map(), nextRumours: new LeastTold(), nextNews: new LeastTold(),
    nextBeats: new LeastTold(),
  };
}

/** Starts spreading `rumour`; older ones of the same peer are not told any more. */
export function tell(rumours: Rumours, rumour: Rumour): void {
  const telling: Telling = { rumour, told: 0, over: false };
  const before = rumours.byPeer.get(rumour.peer) ?? [];
  const same = before.filter(({ rumour: old }) =>
    old.status === 'suspect' && rumour.status === 'suspect' && old.incarnation === rumour.incarnation
    && old.from !== rumour.from).slice(-limits.suspicionConfirmations);
  for (const each of before) each.over = !same.includes(each);
  rumours.byPeer.set(rumour.peer, [...same, telling]);
  add(rumours.nextRumours, telling, (limits.suspicionConfirmations + 1) * rumours.byPeer.size);
}

export function forget(rumours: Rumours, peer: PeerId): void {
  outdate(rumours, peer);
  const beat = rumours.beats.get(peer);
  if (beat !== undefined) beat.over = true;
  rumours.beats.delete(peer);
}

/** What is yet to be told of the peer, but for its beat, is not true any more. */
export function outdate(rumours: Rumours, peer: PeerId): void {
  for (const each of rumours.byPeer.get(peer) ?? []) each.over = true;
  rumours.byPeer.delete(peer);
}

/**
 * Starts spreading a peer's newest beat. `news`: it says something else than the one before. In a large
 * cluster there are more beats than can be told, and news go first; what a beat says the next one says again,
 * so news that are under way go on with it.
 */
export function tellBeat(rumours: Rumours, peer: PeerId, news: boolean): void {
  const before = rumours.beats.get(peer), goesOn = !news && before?.news === true;
  if (before !== undefined) before.over = true;
  const next = { peer, news: news || goesOn, told: goesOn ? before.told : 0, over: false };
  rumours.beats.set(peer, next);
  add(next.news ? rumours.nextNews : rumours.nextBeats, next, rumours.beats.size);
}

/** The next rumours to tell, at most `count`; each taken counts as told. */
export function takeRumours(rumours: Rumours, count: number, size: number): Rumour[] {
  const max = timesOf(limits.retellMultiplier, size);
  const taken = take(rumours.nextRumours, count, max, () => true);
  for (const { rumour: { peer }, over } of taken) {
    if (!over) continue;
    const left = (rumours.byPeer.get(peer) ?? []).filter((other) => !other.over);
    if (left.length > 0) rumours.byPeer.set(peer, left);
    else rumours.byPeer.delete(peer);
  }
  return taken.map(({ rumour }) => rumour);
}

/** The peers whose beats to tell `to` next; nobody is told its own. */
export function takeBeats(rumours: Rumours, to: PeerId, count: number, size: number): PeerId[] {
  const max = timesOf(limits.beatRetellMultiplier, size);
  const suits = ({ peer }: TellingBeat): boolean => peer !== to;
  const taken = take(rumours.nextNews, count, max, suits);
  taken.push(...take(rumours.nextBeats, count - taken.length, max, suits));
  for (const { peer, over } of taken) if (over) rumours.beats.delete(peer);
  return taken.map(({ peer }) => peer);
}

/** The first `count` that suit, each told once more now, and over where that was the last time. */
function take<T extends Told>(
  queue: LeastTold<T>, count: number, max: number, suits: (each: T) => boolean,
): T[] {
  const taken: T[] = [], passed: T[] = [];
  while (taken.length < count) {
    const next = queue.pop();
    if (next === undefined) break;
    if (!next.over) (suits(next) ? taken : passed).push(next);
  }
  for (const each of taken) {
    each.told += 1;
    each.over = each.told >= max;
    if (!each.over) queue.push(each);
  }
  for (const each of passed) queue.push(each);
  return taken;
}

/** `most`: how many may be yet to be told. Of what is over, no more than as many stay. */
function add<T extends Told>(queue: LeastTold<T>, each: T, most: number): void {
  queue.push(each);
  if (queue.size > 2 * most + 64) queue.dropOver();
}

/** How often a piece of news is told in a cluster of `size` members. */
export function timesOf(multiplier: number, size: number): number {
  return multiplier * Math.ceil(Math.log2(size + 1));
}
