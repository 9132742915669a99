// Decides which gangs get nodes, and when. Damaged gangs come first, then the queued ones by the queue's discipline,
// and last the elastic ones that could grow. In a run that uses this queue, every task with work is a gang, if only of
// one pod.

import { tally } from '../../../../actors/leader/scheduler/tally.ts';
import { backfills } from '../../model/types.ts';
import type { Replica, Work } from '../../model/types.ts';
import type { Binding, LabCluster } from '../cluster.ts';
import type { Clock } from '../timeline/clock.ts';
import type { Nodes } from '../timeline/nodes.ts';
import type { Pods } from '../timeline/pods.ts';
import { priorityOf } from '../timeline/types.ts';
import type { QueueOptions } from '../timeline/types.ts';
import { Gang } from './gang.ts';
import type { GangContext } from './gang.ts';
import { QueueOrder } from './order.ts';
import { Placer } from './placer.ts';
import type { Need } from './placer.ts';
import { Reservation } from './reservation.ts';
import { positionsForSpares, refillSpares } from './spares.ts';
import { Stragglers } from './stragglers.ts';
import { byPriority, skipAlike, WaitingGangs } from './waiting.ts';
import type { Next } from './waiting.ts';

/** A policy's answer may depend on the time, so it is asked again this often while a gang waits. */
const policyRetryMs = 600_000;

export class GangQueue {
  /** Every gang that has arrived. */
  readonly all: Gang[] = [];
  /** Only a gang above this priority tries to preempt others. */
  preemptsAbove = Infinity;
  /** Called when a gang's number of pods changes. */
  onResize: (gang: Gang, by: number) => void = () => undefined;
  readonly stragglers: Stragglers;
  readonly #cluster: LabCluster;
  readonly #clock: Clock;
  readonly #options: QueueOptions;
  readonly #placer: Placer;
  readonly #context: GangContext;
  readonly #arrivals = new Map<string, number>();
  readonly #queued = new WaitingGangs();
  readonly #order: QueueOrder;
  readonly #damaged = new Set<Gang>();
  /** The gangs that hold nodes, including damaged ones. */
  readonly #placed = new Set<Gang>();
  /** The elastic gangs that may grow, with the instant at which they may. */
  readonly #growing = new Map<Gang, number>();
  #sparePositions: readonly number[] = [];
  #turns = 0;
  #needsRound = false;
  #isRetrySet = false;
  #mayHaveNewOrder = false;
  /** With `preemptive-backfill`: the order of all gangs in this round. */
  #ranking: readonly Gang[] | null = null;
  /** The version of the scheduler's view after the last round. */
  #versionSeen = 0;

  constructor(cluster: LabCluster, clock: Clock, pods: Pods, nodes: Nodes, options: QueueOptions) {
    this.#cluster = cluster;
    this.#clock = clock;
    this.#options = options;
    this.#placer = new Placer(cluster, clock, pods);
    this.#order = new QueueOrder(options, this.all);
    this.stragglers = new Stragglers(options, nodes, this.#placer);
    this.#context = {
      clock,
      pods,
      windowMs: options.checkProgress && options.progressWindowMs,
      windowIsOver: (gang) => this.stragglers.due.add(gang),
      nextTurn: () => (this.#turns += 1),
      checkpointEveryMs: (gang) => this.#checkpointEveryMs(gang),
      changed: (gang, podsBefore) => this.#file(gang, podsBefore),
      mayGrow: (gang) => {
        this.#growing.set(gang, clock.nowMs);
        this.#needsRound = true;
      },
    };
  }

  /** Call it with the run's replicas before any is placed. */
  prepare(replicas: readonly Replica[]): void {
    if (this.#options.spares > 0) this.#sparePositions = positionsForSpares(this.#cluster, replicas);
  }

  /** A gang that exceeds the whole cluster is rejected on arrival, and so blocks no queue. */
  arrive(replica: Replica & { readonly work: Work }, isTooLarge: boolean): void {
    const { name = 'task' } = replica;
    tally(this.#arrivals, name, 1);
    const gang = new Gang(this.all.length + 1, this.#arrivals.get(name) ?? 1, replica, this.#context);
    this.all.push(gang);
    if (isTooLarge) gang.end('never-started');
    else this.#file(gang, 0);
  }

  /** Whether every gang that has arrived has ended. */
  get isEmpty(): boolean {
    return this.#queued.size + this.#placed.size === 0;
  }

  holdSpares(): void {
    if (this.#options.spares > 0) refillSpares(this.#cluster, this.#sparePositions, this.#options.spares);
  }

  /** Returns whether anything was worth a look, in which case other pods may have been preempted. */
  schedule(): boolean {
    const { view } = this.#cluster;
    const asksAgain = this.#mayHaveNewOrder;
    this.#mayHaveNewOrder = false;
    // A round without a cause could start a gang that the built-in queue, in the same order, would leave waiting.
    const hasCause = this.#needsRound || view.lastVersion !== this.#versionSeen;
    if (!hasCause && !(asksAgain && this.#order.hasChanged(this.#placed))) {
      if (asksAgain) this.#retryLater();
      return false;
    }
    this.#placer.fellShort = false;
    if (this.#options.discipline === 'preemptive') this.#admitByRank();
    else this.#admitInRounds();
    this.#grow();
    this.#versionSeen = view.lastVersion;
    this.#retryLater();
    return true;
  }

  #file(gang: Gang, podsBefore: number): void {
    const { state } = gang;
    if (this.#queued.delete(gang)) this.#order.delete(gang);
    this.#damaged.delete(gang);
    if (state === 'queued') {
      this.#queued.add(gang);
      this.#order.add(gang);
    }
    if (state === 'damaged') this.#damaged.add(gang);
    if (state === 'placed' || state === 'damaged') this.#placed.add(gang);
    else this.#placed.delete(gang);
    if (state !== 'placed') this.#needsRound = true;
    this.onResize(gang, gang.members.size - podsBefore);
  }

  #admitInRounds(): void {
    do {
      this.#needsRound = false;
      if (this.#options.discipline === 'preemptive-backfill') this.#ranking = this.#rankAll();
      this.#repair();
      this.#admit();
    } while (this.#needsRound);
  }

  /** One pass suffices, because a gang's victims rank below it, and so get their turn later in the pass. */
  #admitByRank(): void {
    this.#placer.forgetRoom();
    const ranking = this.#rankAll();
    const below = ranking.filter((gang) => this.#placed.has(gang)).reverse();
    for (const gang of ranking) {
      if (below.at(-1) === gang) below.pop();
      if (gang.state === 'placed') continue;
      const need = this.#placer.needOf(gang);
      const mayPreempt = gang.template.spec.preemptionPolicy !== 'Never';
      const bindings = this.#placer.place(need) ?? (mayPreempt ? this.#placer.preemptRanked(gang, need, below) : null);
      if (bindings === null) continue;
      this.#give(gang, bindings);
      if (need.usesSpares) this.holdSpares();
    }
    this.#needsRound = false;
  }

  #rankAll(): readonly Gang[] {
    return this.#queued.size + this.#damaged.size > 0 ? this.#order.current(this.#placed) : [];
  }

  #repair(): void {
    for (const gang of [...this.#damaged].sort(byPriority)) {
      // An earlier one may have preempted it.
      if (gang.state !== 'damaged') continue;
      if (this.#start(gang) && gang.members.size < gang.shape.size) this.#growing.set(gang, this.#clock.nowMs);
    }
    this.holdSpares();
    this.#placer.forgetRoom();
  }

  #admit(): void {
    if (this.#queued.size === 0) return;
    const { discipline } = this.#options;
    const blocked = [...this.#damaged].sort(byPriority);
    if (discipline === 'in-order' && blocked.length > 0) return;
    const backfill = this.#backfiller(blocked);
    this.#scan((gang) => {
      if (backfills(discipline) && blocked.length > 0) return backfill(gang);
      // Its victims have joined the queue, and may belong ahead of the rest.
      if (this.#start(gang)) return this.#needsRound ? 'stop' : 'any';
      if (discipline === 'in-order') return 'stop';
      blocked.push(gang);
      // A gang that never preempts may yet find room that another one's preemption leaves over.
      return gang.template.spec.preemptionPolicy === 'Never' && priorityOf(gang) > this.preemptsAbove
        ? 'any'
        : skipAlike;
    });
  }

  #scan(visit: (gang: Gang) => Next): void {
    const visitOne = (gang: Gang): Next => {
      const next = visit(gang);
      // A policy that rejects nodes may treat alike gangs differently.
      const mustTryAll = this.#placer.fellShort || this.#cluster.policy.filter !== undefined;
      return mustTryAll && next !== 'stop' ? 'any' : next;
    };
    // The victims of a repair are queued again, and get their turn in the next round.
    if (this.#ranking !== null && this.#needsRound) return;
    const order = this.#ranking ?? (this.#order.isCustom ? this.#order.current(this.#placed) : null);
    if (order === null) this.#queued.scan(visitOne);
    else this.#queued.scanIn(order, visitOne);
  }

  /** The first of the `blocked` gangs that can ever fit gets the reservation. It is only made once it matters. */
  #backfiller(blocked: Gang[]): (gang: Gang) => Next {
    const { nowMs } = this.#clock;
    let reservation: Reservation | null = null;
    let tried = 0;
    return (gang) => {
      const need = this.#placer.needOf(gang);
      if (this.#placer.podsFitting(need) < need.least) {
        blocked.push(gang);
        return skipAlike;
      }
      while (reservation === null && tried < blocked.length) {
        reservation = Reservation.make(blocked[tried++] as Gang, this.#placer, this.#placed);
      }
      const bindings = reservation ? reservation.backfill(gang, need, nowMs) : this.#placer.place(need);
      if (bindings !== null) {
        this.#give(gang, bindings);
        return 'any';
      }
      blocked.push(gang);
      return reservation ? { limitMsMax: reservation.atMs - nowMs } : 'any';
    };
  }

  /** A gang grows only while nobody waits, so it never takes room that the queue is collecting. */
  #grow(): void {
    if (this.#growing.size === 0) return;
    const mayGrow = this.#queued.size + this.#damaged.size === 0;
    for (const [gang, atMs] of mayGrow ? this.#growing : []) {
      if (gang.state !== 'placed' || atMs !== this.#clock.nowMs) continue;
      const bindings = this.#placer.place(this.#placer.needOf(gang));
      if (bindings !== null) this.#give(gang, bindings);
    }
    this.#growing.clear();
  }

  #start(gang: Gang): boolean {
    const need = this.#placer.needOf(gang);
    const bindings = this.#placer.place(need) ?? this.#preemptFor(gang, need);
    if (bindings !== null) this.#give(gang, bindings);
    return bindings !== null;
  }

  #preemptFor(gang: Gang, need: Need): Binding[] | null {
    if (gang.template.spec.preemptionPolicy === 'Never') return null;
    if (this.#ranking === null) {
      return priorityOf(gang) > this.preemptsAbove ? this.#placer.preempt(gang, need, this.#placed) : null;
    }
    // Spare the gangs that started in this instant, or two could preempt each other for ever.
    const below = this.#ranking
      .slice(this.#ranking.indexOf(gang) + 1)
      .filter((other) => this.#placed.has(other) && other.placedMs < this.#clock.nowMs);
    return this.#placer.preemptRanked(gang, need, below.reverse());
  }

  #give(gang: Gang, bindings: readonly Binding[]): void {
    gang.add(bindings);
    this.#placer.forgetRoom();
  }

  #checkpointEveryMs(gang: Gang): number {
    const { checkpoint } = gang.work;
    if (checkpoint === undefined) return Infinity;
    const chosenMs = this.#options.checkpointEveryMs?.(
      gang.describe(),
      gang.bindings.map(({ node }) => node),
    );
    return Math.ceil(chosenMs ?? checkpoint.every);
  }

  #retryLater(): void {
    const { filter, score, evaluate } = this.#cluster.policy;
    const mayAcceptNodes = (): boolean =>
      filter !== undefined || (this.#placer.fellShort && (score ?? evaluate) !== undefined);
    const mayChangeItsMind = mayAcceptNodes() || this.#options.order !== undefined;
    if (!mayChangeItsMind || this.#isRetrySet || this.#queued.size + this.#damaged.size === 0) return;
    this.#isRetrySet = true;
    const hadRejected = mayAcceptNodes();
    this.#clock.after(policyRetryMs, () => {
      this.#isRetrySet = false;
      if (hadRejected || mayAcceptNodes()) this.#needsRound = true;
      else this.#mayHaveNewOrder = true;
    });
  }
}
