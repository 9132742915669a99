// Finds nodes for all the pods that a gang lacks, or for none. The real scheduler places them one by one, and they are
// taken back if too few fit. The jobs of a log have their own rule, in layout.ts.

import type { NodeView } from '../../../../actors/leader/scheduler/view.ts';
import type { Template } from '../../model/types.ts';
import { withinLabel } from '../../model/types.ts';
import type { Binding, LabCluster } from '../cluster.ts';
import type { Clock } from '../timeline/clock.ts';
import type { Pods } from '../timeline/pods.ts';
import { priorityOf } from '../timeline/types.ts';
import type { Gang } from './gang.ts';
import { placeLogged } from './layout.ts';
import { RoomCounter } from './room.ts';
import type { Room, RoomQuery } from './room.ts';

/** The pods that a gang asks for. */
export interface Need extends RoomQuery {
  readonly least: number;
  readonly most: number;
  /** The only nodes to use, by position, each with the number of pods at which it counts as full. */
  readonly podsMax?: ReadonlyMap<number, number>;
}

/** A whole gang, or a pod that belongs to none. */
interface Victim {
  readonly priority: number;
  readonly bindings: readonly Binding[];
  preempt(reason: string): void;
}

const lowestFirst = (a: Victim, b: Victim): number => a.priority - b.priority;

const asVictims = (gangs: readonly Gang[]): Victim[] =>
  gangs
    .filter(({ members }) => members.size > 0)
    .map((gang) => ({ priority: priorityOf(gang), bindings: gang.bindings, preempt: (why) => gang.preempt(why) }));

export class Placer {
  /** Set when the scheduler places too few pods although the room was counted. */
  fellShort = false;
  readonly #cluster: LabCluster;
  readonly #clock: Clock;
  readonly #pods: Pods;
  readonly #counter: RoomCounter;
  readonly #labels = new Map<string, string | undefined>();
  /** The room for gangs that have no pods yet, by their template and label. A queue holds many that are alike. */
  readonly #largest = new Map<Template, Map<string | undefined, number>>();

  constructor(cluster: LabCluster, clock: Clock, pods: Pods) {
    this.#cluster = cluster;
    this.#clock = clock;
    this.#pods = pods;
    this.#counter = new RoomCounter(cluster);
  }

  /** A queued gang asks for its size, a damaged one for the pods that it lost, and a placed one for more. */
  needOf(gang: Gang): Need {
    const { template, members, state, shape } = gang;
    const within = this.#labelFor(shape.within);
    const [member] = within === undefined ? [] : members;
    const node = member?.binding?.node;
    return {
      template,
      within,
      domain: node === undefined ? undefined : this.#pods.host(node).node.labels[within ?? ''],
      usesSpares: state === 'damaged',
      ...(template.layout === 'apart' &&
        members.size > 0 && { excluded: gang.bindings.map(({ position }) => position) }),
      least: state === 'placed' ? 1 : Math.max(0, gang.podsMin - members.size),
      most: (state === 'damaged' ? gang.podsPlaced : shape.size) - members.size,
    };
  }

  roomFor(need: Need): Room {
    return this.#counter.count(need);
  }

  /** Call it whenever room may have changed. */
  forgetRoom(): void {
    this.#largest.clear();
  }

  /** How many of the pods would fit now, at most. */
  podsFitting(need: Need): number {
    if (need.usesSpares || need.domain !== undefined) return Math.min(need.most, this.#counter.largest(need));
    const byLabel = this.#largest.get(need.template) ?? new Map<string | undefined, number>();
    const largest = byLabel.get(need.within) ?? this.#counter.largest(need);
    this.#largest.set(need.template, byLabel.set(need.within, largest));
    return Math.min(need.most, largest);
  }

  /** Takes room for as many of the pods as fit. Returns null, and takes nothing, if that is too few. */
  place(need: Need): Binding[] | null {
    const wanted = this.podsFitting(need);
    if (wanted < need.least) return null;
    const { within, domain } = need;
    if (within === undefined) return this.#placeOn(need, wanted, undefined);
    if (domain !== undefined) return this.#placeOn(need, wanted, ({ labels }) => labels.get(within) === domain);
    return this.#placeInSomeDomain(need, wanted, within);
  }

  release(bindings: readonly Binding[]): void {
    for (const binding of bindings) this.#cluster.remove(binding);
  }

  /**
   * Like `place`, but first stops gangs and pods of lower priority: the lowest first, and among gangs the one that
   * started last. Nobody is stopped unless the gang then fits.
   */
  preempt(gang: Gang, need: Need, placed: Iterable<Gang>): Binding[] | null {
    const priority = priorityOf(gang);
    const gangs = [...placed].filter((other) => priorityOf(other) < priority);
    gangs.sort((a, b) => b.placedMs - a.placedMs || b.id - a.id);
    const candidates = [...this.#podsBelow(priority), ...asVictims(gangs)];
    return this.#preemptAmong(gang, need, candidates.sort(lowestFirst));
  }

  /** Like `preempt`, but stops the gangs of `below`, in that order and whatever their priority. */
  preemptRanked(gang: Gang, need: Need, below: readonly Gang[]): Binding[] | null {
    return this.#preemptAmong(gang, need, [
      ...this.#podsBelow(priorityOf(gang)).sort(lowestFirst),
      ...asVictims(below),
    ]);
  }

  #preemptAmong(gang: Gang, need: Need, candidates: readonly Victim[]): Binding[] | null {
    if (candidates.length === 0) return null;
    const room = this.roomFor(need);
    const chosen: Victim[] = [];
    for (const victim of candidates) {
      if (room.largest >= need.least) break;
      room.suppose(victim.bindings, 'leave');
      chosen.push(victim);
    }
    if (chosen.length === 0 || room.largest < need.least) return null;
    const victims = chosen.toReversed().filter(({ bindings }) => {
      room.suppose(bindings, 'return');
      const isNeeded = room.largest < need.least;
      if (isNeeded) room.suppose(bindings, 'leave');
      return isNeeded;
    });
    const putBack = this.#cluster.lift(victims.flatMap(({ bindings }) => bindings));
    this.forgetRoom();
    const bindings = this.place(need);
    this.forgetRoom();
    if (bindings === null) putBack();
    else for (const victim of victims) victim.preempt(`for ${gang.name}`);
    return bindings;
  }

  #podsBelow(priority: number): Victim[] {
    const pods = this.#pods;
    const victims: Victim[] = [];
    for (const slot of pods.slots) {
      if (slot.binding === null || priorityOf(slot) >= priority) continue;
      victims.push({
        priority: priorityOf(slot),
        bindings: [slot.binding],
        preempt: (reason) => pods.preempt(slot, slot.binding, reason),
      });
    }
    return victims;
  }

  /** The scheduler's choice for the first pod, among the domains with enough room, decides the domain. */
  #placeInSomeDomain(need: Need, wanted: number, label: string): Binding[] | null {
    const room = this.roomFor(need);
    const tried = new Set<string | undefined>([undefined]);
    for (const enough of new Set([wanted, Math.max(1, need.least)])) {
      const isOpen = (node: NodeView): boolean => room.around(node) >= enough && !tried.has(node.labels.get(label));
      for (;;) {
        const [first] = this.#placeOn({ ...need, least: 1 }, 1, isOpen) ?? [];
        if (first === undefined) break;
        const domain = this.#pods.host(first.node).node.labels[label];
        const isInDomain = ({ labels }: NodeView): boolean => labels.get(label) === domain;
        const others = this.#placeOn({ ...need, least: need.least - 1 }, wanted - 1, isInDomain);
        if (others !== null) return [first, ...others];
        // The policy rejected nodes that have room.
        this.release([first]);
        tried.add(domain);
      }
    }
    return null;
  }

  #placeOn(need: Need, wanted: number, isOpen: ((node: NodeView) => boolean) | undefined): Binding[] | null {
    const { template, usesSpares, podsMax } = need;
    const allows =
      podsMax === undefined
        ? isOpen
        : (node: NodeView) => node.used.pods < (podsMax.get(node.position) ?? 0) && isOpen?.(node) !== false;
    const { nowMs } = this.#clock;
    const bindings =
      template.layout === undefined
        ? this.#cluster.placeMany(template, wanted, nowMs, { usesSpares, allows })
        : placeLogged(this.#cluster, need, this.roomFor(need), wanted, nowMs);
    if (bindings.length >= need.least) return bindings;
    if (podsMax === undefined) this.fellShort = true;
    this.release(bindings);
    return null;
  }

  #labelFor(within: string | undefined): string | undefined {
    if (within === undefined) return undefined;
    if (!this.#labels.has(within)) this.#labels.set(within, withinLabel(within, this.#cluster.nodes) ?? within);
    return this.#labels.get(within);
  }
}
