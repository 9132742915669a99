// EASY backfilling. The first gang that doesn't fit is promised the earliest time at which the time limits of the placed
// gangs free enough room. A later gang may start now if it ends by then, or leaves that room alone.

import type { Binding } from '../cluster.ts';
import type { Gang } from './gang.ts';
import type { Need, Placer } from './placer.ts';
import { kindOf } from './room.ts';
import type { Room } from './room.ts';

export class Reservation {
  readonly #placer: Placer;
  readonly #need: Need;
  readonly atMs: number;
  /** The room that there will be at that time. */
  readonly #room: Room;

  /** Null if the gang wouldn't fit even after all others have ended. */
  static make(gang: Gang, placer: Placer, placed: Iterable<Gang>): Reservation | null {
    const need = placer.needOf(gang);
    const room = placer.roomFor(need);
    const ends = [...placed].filter((other) => other !== gang).map((other) => ({ other, atMs: other.deadlineMs }));
    let reservedMs = -Infinity;
    for (const { other, atMs } of ends.sort((a, b) => a.atMs - b.atMs)) {
      // The count can suffice at once if the policy rejects nodes that have room. The next end is then the best guess.
      if (reservedMs > -Infinity && atMs > reservedMs && room.largest >= need.least) break;
      room.suppose(other.bindings, 'leave');
      reservedMs = atMs;
    }
    if (reservedMs === -Infinity || room.largest < need.least) return null;
    return new Reservation(placer, need, reservedMs, room);
  }

  private constructor(placer: Placer, need: Need, atMs: number, room: Room) {
    this.#placer = placer;
    this.#need = need;
    this.atMs = atMs;
    this.#room = room;
  }

  /** Takes room for a later gang, unless that would delay the reservation. */
  backfill(gang: Gang, need: Need, nowMs: number): Binding[] | null {
    const endsInTime = (pods: number): boolean => nowMs + gang.limitMsWith(pods) <= this.atMs;
    const isShort = endsInTime(this.#placer.podsFitting(need));
    if (!isShort && this.#surelyDelays(need)) return null;
    const bindings = this.#placer.place(isShort ? need : { ...need, most: need.least });
    if (bindings === null || this.#accepts(bindings, endsInTime(bindings.length))) return bindings;
    // The best nodes are reserved, but others may do.
    const podsMax = this.#room.podsMaxBeside(this.#need.least, this.#placer.roomFor(need), need.least);
    const elsewhere = podsMax && this.#placer.place({ ...need, most: need.least, podsMax });
    return elsewhere !== null && this.#accepts(elsewhere, false) ? elsewhere : null;
  }

  /** Releases the pods if they would delay the reservation. */
  #accepts(bindings: readonly Binding[], endInTime: boolean): boolean {
    this.#room.suppose(bindings, 'came');
    if (endInTime) this.#room.suppose(bindings, 'leave');
    if (this.#room.largest >= this.#need.least) return true;
    this.#room.suppose(bindings, 'leave');
    this.#placer.release(bindings);
    return false;
  }

  /** Saves placing a large gang only to take it back: each pod of the same kind takes the room of exactly one. */
  #surelyDelays({ template, least }: Need): boolean {
    const reserved = this.#need;
    const isAlike = reserved.within === undefined && kindOf(template) === kindOf(reserved.template);
    // A node can take a pod of each of two jobs that keep their own pods apart.
    return isAlike && template.layout !== 'apart' && this.#room.total - least < reserved.least;
  }
}
