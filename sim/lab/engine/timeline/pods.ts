// The life of each replica: its pods are bound, start, serve, move and stop. The queue, the failover and the planner
// decide when, and this file applies their decisions and records the statistics.

import { tally } from '../../../../actors/leader/scheduler/tally.ts';
import type { Cell } from '../../../scenario/output/csv.ts';
import { DetailRows } from '../../model/details.ts';
import { outcomeAtEnd } from '../../model/outcomes.ts';
import type { Replica, Template, Work } from '../../model/types.ts';
import { Availability } from '../availability.ts';
import type { Binding, LabCluster } from '../cluster.ts';
import { Starter, startTimesFor } from '../starter.ts';
import type { Cancel, StartTimes } from '../starter.ts';
import type { Clock } from './clock.ts';
import { Pending } from './pending.ts';
import { Task } from './task.ts';
import type { TaskRecord } from './task.ts';
import { hasWork, neededBy } from './types.ts';
import type { Group, Host, Nomination, Slot, SlotOwner, TimelineOptions } from './types.ts';
import type { Usage } from './usage.ts';

type Displacement = 'evicted' | 'preempted' | 'gave-way' | 'taken-back';
type PodEvent =
  | Displacement
  | 'arrived'
  | 'bound'
  | 'ready'
  | 'unready'
  | 'moving'
  | 'moved'
  | 'move-cancelled'
  | 'completed'
  | 'left';

const noCosts = { moved: 0, planned: 0, unplaced: 0, losses: 0, lostMs: 0, needless: 0, preempted: 0 };

export class Pods {
  readonly hosts: ReadonlyMap<string, Host>;
  /** Each service's replicas, by the service's name. */
  readonly groups = new Map<string, Group>();
  /** All replicas except those of gangs. */
  readonly slots = new Set<Slot>();
  readonly pending = new Pending();
  readonly nominations = new Map<Slot, Nomination>();
  /** The new pod of each replica that is moving. */
  readonly moves = new Map<Slot, { readonly binding: Binding; readonly cancel: Cancel }>();
  /** Nodes that lost a pod or changed otherwise since the last round of scheduling. */
  readonly changed = new Set<string>();
  /** The tasks with work outside gangs. */
  readonly tasks: Task[] = [];
  readonly availability = new Availability();
  readonly rows: DetailRows;
  readonly totals = { events: 0, ...noCosts };
  /** Tracks actual CPU and memory usage. Null unless some pod has usage data besides its requests. */
  usage: Usage | null = null;
  /** The start time of the latest outage. Preemptions are attributed to that outage. */
  latestCause: number | null = null;
  /** The tasks outside gangs that have arrived and not left. */
  openTasks = 0;
  /** False during the initial placement, when services start instantly. */
  hasBegun = false;
  readonly #cluster: LabCluster;
  readonly #clock: Clock;
  readonly #durationMs: number;
  readonly #startTimesOf: (template: Template) => StartTimes;
  readonly #arrivals = new Map<string, number>();
  readonly #owners = new Map<Binding, Slot>();

  constructor(cluster: LabCluster, clock: Clock, options: TimelineOptions) {
    this.#cluster = cluster;
    this.#clock = clock;
    this.#durationMs = options.durationMs;
    this.#startTimesOf = startTimesFor(options.images ?? [], options.startupMs);
    this.rows = new DetailRows(options.rowsMax ?? 0);
    const hosts = cluster.nodes.map((node): Host => ({
      node,
      starter: new Starter(options.concurrency ?? {}, (ms, run) => clock.after(ms, run)),
      slots: new Set(),
      replaced: new Map(),
      outages: 0,
      cuts: 0,
      slowdown: 1,
      readySinceMs: -Infinity,
      silentSinceMs: 0,
      wasKilled: false,
      cause: null,
      epoch: 0,
    }));
    this.hosts = new Map(hosts.map((host) => [host.node.name, host]));
  }

  host(name: string): Host {
    return this.hosts.get(name) as Host;
  }

  /** The replica that owns a binding. Works for the new pod of a move too. */
  slotOf(binding: Binding): Slot {
    return this.#owners.get(binding) as Slot;
  }

  /** How many more replicas the service needs than it has on Ready nodes. */
  lackOf(group: Group): number {
    let lack = neededBy(group);
    for (const { binding } of group.slots) {
      if (lack === 0) break;
      if (binding !== null && this.host(binding.node).readySinceMs !== null) lack -= 1;
    }
    return lack;
  }

  arrive({ template, untilMs, work, name = template.service?.name ?? 'task' }: Replica): void {
    tally(this.#arrivals, name, 1);
    const number = this.#arrivals.get(name) ?? 1;
    const task = work === undefined ? null : new Task(name, number, work, this.#clock.nowMs);
    const slot = newSlot({ name, number, template, group: this.#groupOf(template), task, gang: null });
    if (task !== null) this.tasks.push(task);
    slot.group?.slots.add(slot);
    if (slot.group === null) this.openTasks += 1;
    this.slots.add(slot);
    this.pending.add(slot);
    this.availability.change(template.service, 1, 0);
    this.#record(slot, 'arrived');
    this.#clock.at(untilMs, () => this.#leave(slot));
  }

  /** Ends a task on arrival, because it exceeds the whole cluster. */
  reject({ work, name = 'task' }: Replica & { readonly work: Work }): void {
    const { nowMs } = this.#clock;
    tally(this.#arrivals, name, 1);
    const task = new Task(name, this.#arrivals.get(name) ?? 1, work, nowMs);
    task.end(nowMs, 'never-started');
    this.tasks.push(task);
    this.totals.unplaced += 1;
    for (const event of ['arrived', 'never-started']) this.addEvent({ event, name, replica: task.number });
  }

  /** Makes a replica for a gang, which counts it as wanted, and binds it. */
  joinGang(gang: SlotOwner, name: string, number: number, template: Template): Slot {
    return newSlot({ name, number, template, group: null, task: null, gang });
  }

  leaveGang(slot: Slot): void {
    if (slot.binding !== null) this.#record(slot, 'left');
    this.#unbind(slot);
    this.#endLoss(slot);
    if (slot.ready) this.availability.change(null, 0, -1);
  }

  startupMsOf(template: Template): number {
    return this.#startTimesOf(template).startupMs;
  }

  /** Stops the replica's pod on `binding`, which may be the new pod of a move. */
  preempt(slot: Slot, binding: Binding | null, reason: string): void {
    if (slot.binding === binding) this.displace(slot, 'preempted', this.latestCause, reason);
    else this.cancelMove(slot);
    this.totals.preempted += 1;
    this.availability.ledger.charge('preemptions', this.latestCause, 1);
  }

  /** Binds a pending replica to a node. With `isRunning`, its pod skips the startup time. */
  bind(slot: Slot, binding: Binding, isRunning = false): void {
    this.pending.delete(slot);
    this.#record(slot, 'bound', binding.node);
    this.#attach(slot, binding, isRunning);
  }

  /** Stops the replica's pod at once, and makes the replica pending again. */
  displace(slot: Slot, event: Displacement, cause: number | null, reason?: string): void {
    if (this.#completeIfDue(slot)) return;
    this.#record(slot, event, slot.binding?.node, reason);
    this.#setReady(slot, false, cause);
    this.#unbind(slot);
    slot.restsUntilMs = -Infinity;
    if (slot.gang === null) this.pending.add(slot);
    else slot.gang.notice(slot);
  }

  start(slot: Slot, host: Host): void {
    const times = this.#startTimesOf(slot.template);
    if (this.hasBegun || slot.task !== null) {
      slot.starting = host.starter.start(times, () => this.#markStarted(slot, host));
      slot.gang?.notice(slot);
    } else {
      host.starter.preload(times);
      this.#markStarted(slot, host);
    }
  }

  /** Stops a pod whose node has lost power. The pod stays bound, and has to start again. */
  cutPower(slot: Slot, host: Host): void {
    if (this.#completeIfDue(slot)) return;
    this.#stop(slot, host);
    this.refresh(slot, host);
  }

  /**
   * Updates the replica's readiness. It can't become ready during its node's outage, because the node can't report the
   * change.
   */
  refresh(slot: Slot, host: Host): void {
    if (host.outages === 0) setListed(slot, slot.started);
    else if (host.readySinceMs === null) setListed(slot, false);
    this.#setReady(slot, slot.listed && host.cuts === 0, host.cause);
    slot.gang?.notice(slot);
  }

  /** Call it after the node's `slowdown` has changed. */
  changeSpeed(slot: Slot, host: Host): void {
    if (slot.task === null || !slot.ready) return;
    slot.task.changeSpeed(this.#clock.nowMs, host.slowdown);
    this.#clock.at(slot.task.dueMs, () => this.#completeIfDue(slot));
  }

  /** Starts moving a replica to `binding`. Its current pod stops once the new pod is ready. */
  move(slot: Slot, binding: Binding, reason: string): void {
    const cancel = this.host(binding.node).starter.start(this.#startTimesOf(slot.template), () => {
      this.moves.delete(slot);
      this.#unbind(slot);
      this.#record(slot, 'moved', binding.node);
      this.#attach(slot, binding, true);
      this.totals.planned += 1;
    });
    this.moves.set(slot, { binding, cancel });
    this.#owners.set(binding, slot);
    this.#cluster.setDestination(slot.binding as Binding, binding.node);
    this.#record(slot, 'moving', binding.node, reason);
  }

  cancelMove(slot: Slot): void {
    const move = this.moves.get(slot);
    if (move === undefined) return;
    this.moves.delete(slot);
    move.cancel();
    this.#release(move.binding);
    this.#cluster.setDestination(slot.binding as Binding, null);
    this.#record(slot, 'move-cancelled', move.binding.node);
  }

  nominate(slot: Slot, nomination: Nomination): void {
    this.nominations.set(slot, nomination);
    this.#cluster.nominate(nomination.pod, nomination.node);
  }

  /** Releases the room reserved for a pending replica, and returns that node's name, if any. */
  endNomination(slot: Slot): string | undefined {
    const nomination = this.nominations.get(slot);
    if (nomination === undefined) return undefined;
    this.nominations.delete(slot);
    this.#cluster.nominate(nomination.pod, null);
    this.changed.add(nomination.node);
    return nomination.node;
  }

  /** Records that an outage stopped or slowed the pod, if that is a task's. */
  noteHit(slot: Slot, cause: number | null): void {
    if (hasWork(slot)) this.availability.ledger.charge('workLost', cause, 1);
  }

  /** The rows end with the window. They include the warm-up, which decides the state at time 0. */
  addEvent(row: Readonly<Record<string, Cell | undefined>>): void {
    const { nowMs } = this.#clock;
    if (nowMs < this.#durationMs) this.rows.add('events', { time: nowMs / 1000, ...row });
  }

  /** Forgets the costs of the warm-up. */
  openWindow(): void {
    Object.assign(this.totals, noCosts);
    this.availability.ledger.clear();
  }

  /** For a replica that is still down, counts the time so far. */
  closeWindow(): void {
    for (const slot of this.slots) this.#countLoss(slot);
  }

  /** The records of the open tasks, as if they ended now. */
  cutOffTasks(): Map<Task, TaskRecord> {
    const records = new Map<Task, TaskRecord>();
    for (const { task, ready, starting } of this.slots) {
      if (task === null) continue;
      records.set(task, task.cutOff(this.#clock.nowMs, outcomeAtEnd(ready || starting !== null, task.startedMs)));
    }
    return records;
  }

  #groupOf(template: Template): Group | null {
    const { service } = template;
    if (service === null) return null;
    const group = this.groups.get(service.name) ?? { service, template, slots: new Set(), listed: 0, hasRun: false };
    this.groups.set(service.name, group);
    return group;
  }

  #completeIfDue(slot: Slot): boolean {
    const isDue = slot.task?.isDue(this.#clock.nowMs) === true;
    if (isDue) this.#leave(slot);
    return isDue;
  }

  #leave(slot: Slot): void {
    if (!this.slots.delete(slot)) return;
    if (slot.group === null) this.openTasks -= 1;
    const { nowMs } = this.#clock;
    this.#record(slot, slot.task?.isDue(nowMs) ? 'completed' : 'left');
    slot.task?.end(nowMs, 'left');
    slot.group?.slots.delete(slot);
    if (this.pending.delete(slot)) this.totals.unplaced += 1;
    this.#unbind(slot);
    this.#endLoss(slot);
    this.availability.change(slot.template.service, -1, slot.ready ? -1 : 0);
  }

  #attach(slot: Slot, binding: Binding, isRunning: boolean): void {
    const host = this.host(binding.node);
    slot.binding = binding;
    host.slots.add(slot);
    if (!this.#cluster.sumsOnly) this.#owners.set(binding, slot);
    if (isRunning) this.#markStarted(slot, host);
    // Start the pod only if its node is up. The scheduler may pick a node whose failure hasn't been detected yet.
    else if (host.outages === 0) this.start(slot, host);
  }

  #unbind(slot: Slot): void {
    this.endNomination(slot);
    if (slot.binding === null) return;
    const host = this.host(slot.binding.node);
    this.cancelMove(slot);
    this.#stop(slot, host);
    this.#release(slot.binding);
    host.slots.delete(slot);
    slot.binding = null;
  }

  #release(binding: Binding): void {
    this.#cluster.remove(binding);
    // Only pods outside gangs need the rest.
    if (this.#cluster.sumsOnly) return;
    this.#owners.delete(binding);
    this.changed.add(binding.node);
  }

  #markStarted(slot: Slot, host: Host): void {
    slot.starting = null;
    slot.started = true;
    this.usage?.count(host.node.name, slot.template, 1, this.#clock.nowMs);
    this.refresh(slot, host);
  }

  #stop(slot: Slot, host: Host): void {
    if (slot.started) this.usage?.count(host.node.name, slot.template, -1, this.#clock.nowMs);
    slot.task?.interrupt(this.#clock.nowMs);
    slot.starting?.();
    slot.starting = null;
    slot.started = false;
    setListed(slot, false);
  }

  #setReady(slot: Slot, ready: boolean, cause: number | null): void {
    if (slot.ready === ready || this.#completeIfDue(slot)) return;
    const { nowMs } = this.#clock;
    slot.ready = ready;
    this.availability.change(slot.template.service, 0, ready ? 1 : -1, cause);
    this.#record(slot, ready ? 'ready' : 'unready');
    if (!ready) {
      slot.lostAtMs = nowMs;
      slot.cause = cause;
      slot.task?.pause(nowMs);
      this.noteHit(slot, cause);
      return;
    }
    this.#endLoss(slot);
    if (slot.task === null) return;
    slot.task.resume(nowMs, this.host((slot.binding as Binding).node).slowdown);
    this.#clock.at(slot.task.dueMs, () => this.#completeIfDue(slot));
  }

  #endLoss(slot: Slot): void {
    this.#countLoss(slot);
    slot.lostAtMs = null;
  }

  #countLoss(slot: Slot): void {
    if (slot.lostAtMs === null || slot.lostAtMs < 0) return;
    const ms = this.#clock.nowMs - slot.lostAtMs;
    this.totals.losses += 1;
    this.totals.lostMs += ms;
    this.availability.ledger.charge('unavailability', slot.cause, ms);
  }

  #record({ name, number, binding }: Slot, event: PodEvent, node = binding?.node, reason?: string): void {
    this.totals.events += 1;
    this.addEvent({ event, name, replica: number, node, reason });
  }
}

function setListed(slot: Slot, listed: boolean): void {
  if (slot.group !== null) {
    slot.group.listed += Number(listed) - Number(slot.listed);
    slot.group.hasRun ||= listed;
  }
  slot.listed = listed;
}

function newSlot(given: Pick<Slot, 'name' | 'number' | 'template' | 'group' | 'task' | 'gang'>): Slot {
  const { name, number, template, group, task, gang } = given;
  return {
    name,
    number,
    template,
    group,
    task,
    gang,
    binding: null,
    starting: null,
    started: false,
    listed: false,
    ready: false,
    cause: null,
    lostAtMs: null,
    restsUntilMs: -Infinity,
  };
}
