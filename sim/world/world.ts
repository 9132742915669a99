// The simulated world: machines, network and time. One event at a time is delivered to one peer; after each,
// the oracles look. What always holds: a world is a function of its plan; the trace hash is over every event
// that was delivered, so two runs with one hash were one run.

import type { InspectionEvent } from 'xstate';
import { assert } from '../../cluster/assert.ts';
import { votersFor } from '../../cluster/log/voters.ts';
import type { LogMember } from '../../cluster/protocol/log.ts';
import type { PeerEvent } from '../../cluster/ports.ts';
import type { ShutdownGrace } from '../../actors/agents/shutdown.ts';
import { toldReason } from '../../actors/member/member.ts';
import { givenUpReason, leftReason, promotedReason } from '../../actors/peer/departures.ts';
import { digestOf } from '../../cluster/state/digest.ts';
import { createRandom, hash32, hashText, hexOf } from '../../cluster/random.ts';
import { spoilState } from './canary.ts';
import type { Canary } from './canary.ts';
import { createChecker } from './check/checker.ts';
import type { Checker } from './check/checker.ts';
import type { DiskView } from './check/log/log.ts';
import type { Report, Violation } from './check/oracle.ts';
import type { Fault, FaultPlan } from './faults/plan.ts';
import { createHeap } from './ports/heap.ts';
import type { SimHeap } from './ports/heap.ts';
import { createLinkLayer } from './links.ts';
import { doorOf, refused } from './losing.ts';
import type { SimCsi } from './ports/csi.ts';
import { createSimAcme, proxyIn } from './ports/acme.ts';
import type { SimAcme } from './ports/acme.ts';
import { createSimVisits } from './ports/visits.ts';
import type { SimVisits } from './ports/visits.ts';
import { createSimLan } from './ports/floating-ip.ts';
import type { SimLan } from './ports/floating-ip.ts';
import { createSimPaths } from './ports/paths.ts';
import type { SimPaths } from './ports/paths.ts';
import { createSimPods } from './pods.ts';
import type { SimPods } from './pods.ts';
import { boot, createMachine, halt } from './machine.ts';
import type { Life, Machine, MachineWorld, NodeSetup } from './machine.ts';
import { DiskDamage } from './ports/disk/damage.ts';
import { diskFull } from './ports/disk.ts';
import { notTaken } from './ports/clients.ts';
import type { Ears, SimRequest } from './ports/clients.ts';
import { createNetwork } from './ports/network.ts';
import type { SimNetwork } from './ports/network.ts';
import { createOnce } from './ports/once.ts';
import { createTrace } from './ports/trace.ts';
import type { Note, SimTrace } from './ports/trace.ts';
import type { Observer } from './observer.ts';
import type { Witness } from './witness.ts';
import { createReplication } from './replication.ts';
import type { SimReplication } from './replication.ts';
import { createLevelCheck } from './check/log/levels.ts';
import { waiverOf } from './waivers.ts';
import { countExcuses } from './check/excuses.ts';
import type { Excuse, ExcuseCounts } from './check/excuses.ts';
import type { Unsettled } from './check/convergence.ts';
import { releases } from './upgrade.ts';
import { becomeMember, createWorkerCheck } from './workers.ts';
import type { Worker } from '../../actors/worker/worker.ts';
import { isWorkerFrame } from '../../cluster/wire/workers.ts';
import type { Throws } from './throws.ts';
import { createThrows } from './throws.ts';
import { createEquipment } from './equipment.ts';
import type { Equipment } from './equipment.ts';
import { witnessLabel } from '../../cluster/objects/records/nodes/witness.ts';

export interface World {
  readonly plan: FaultPlan;
  readonly heap: SimHeap;
  readonly network: SimNetwork;
  readonly paths: SimPaths;
  readonly pods: SimPods;
  readonly lan: SimLan;
  readonly acme: SimAcme;
  readonly visits: SimVisits;
  readonly equipment: Equipment;
  readonly replication: SimReplication;
  readonly throws: Throws;
  readonly checker: Checker;
  readonly trace: SimTrace;
  /** In order of their numbers. */
  readonly machines: readonly Machine[];
  machine(number: number): Machine;
  /** The machine that takes this one's requests. A worker has no API, so its users turn to a member. */
  apiOf(number: number): Machine;
  /** Another machine is in this place from now on, not started yet; null: under a name of its own. */
  replace(number: number, name: string | null): Machine;
  /** The faults in force, and since when. */
  readonly inForce: Map<Fault, number>;
  /** Lays the network as the faults in force have it now. */
  layLinks(): void;
  /** Starts the process of a machine, if none runs and no fault keeps it down. */
  start(number: number): void;
  /** Kills the process; with `power`, the machine's containers too. */
  crash(number: number, power?: boolean): void;
  /**
   * Tells the process to stop, in good order; it starts again once no fault keeps it down. With `grace`, it stops its
   * pods first.
   */
  retire(number: number, grace?: ShutdownGrace): void;
  /** Replaces the observer. */
  observe(observer: Observer): void;
  /** Servers that peers can call, by `host:port`. */
  readonly servers: MachineWorld['servers'];
  pause(number: number): void;
  resume(number: number): void;
  /** A user's request; the answer to `close` it is of no use once it has ended. */
  request(number: number, request: SimRequest, ears: Ears): { close(): void };
  /** Runs until that time, or until an oracle has something to say. */
  run(untilMs: number): void;
  readonly report: Report;
  readonly excuse: Excuse;
  readonly excused: ExcuseCounts;
  /** What users still miss. The cluster has not settled while `toSettle` names something, and a run waits for `toEnd`. */
  readonly awaited: Readonly<Record<'toSettle' | 'toEnd', (() => Unsettled | null)[]>>;
  violation(): Violation | null;
  events(): number;
  /** 16 hex digits. */
  hash(): string;
  /** Makes the hash cover something that happened outside the peers, such as a program's call. */
  addToHash(word: number): void;
}

export interface WorldOptions {
  readonly canary?: Canary | null;
  /** One line per delivered event. */
  readonly onEvent?: (line: EventLine) => void;
  readonly onNote?: (note: Note) => void;
  /** Gets XState's inspection events of every peer. It must not throw. */
  readonly inspect?: ((peer: string, event: InspectionEvent, nowMs: number) => void) | undefined;
  /** Told of the rest: messages that leave, processes that start and end. */
  readonly witness?: Witness;
  /** One for each peer of the plan. */
  readonly nodes?: readonly NodeSetup[];
  /** Instead of the driver that the plan's setup may ask for. */
  readonly csi?: SimCsi;
  /** Likewise for the programs of backups, restores and moves. */
  readonly volumeTasks?: MachineWorld['volumeTasks'];
  /** Replaces the checker that runs the oracles. */
  readonly createChecker?: typeof createChecker;
  /** Replaces what the peers work out once for all. */
  readonly once?: MachineWorld['once'];
  readonly threadOf?: MachineWorld['threadOf'];
}

export interface EventLine {
  readonly number: number; readonly atMs: number; readonly peer: string; readonly event: PeerEvent;
}

/** A peer that stopped by itself, as it may, is started again by whoever looks after it. */
const restartMs = 1_000;
/** When the canary in a state dies. */
const spoilAtMs = 20_000;

export function createWorld(plan: FaultPlan, options: WorldOptions = {}): World {
  const heap = createHeap();
  const witness = options.witness ?? null;
  let observer: Observer | null = null;
  const network = createNetwork(heap, plan.seed, plan.links, witness);
  const paths = createSimPaths(heap, network.passes), lan = createSimLan(heap, network.passes);
  const trace = createTrace(heap.nowMs, (note) => {
    checker.noted(note);
    if (note.area === 'workers' && note.what === 'write-refused') report('workers-may-write', String(note.fields['message']));
    observer?.noted(note);
    options.onNote?.(note);
  }, witness === null ? null : (peer, id, state) => witness.actor(peer, id, state),
  options.inspect && ((peer, event) => options.inspect?.(peer, event, heap.nowMs())));
  const hash = createRollingHash();
  let events = 0, violation: Violation | null = null, founders: readonly LogMember[] | null = null;
  let spoiled = options.canary !== 'spoil-state';

  const { excuse, counts: excused } = countExcuses();
  const report: Report = (oracle, message, given) => {
    const waiver = given || waiverOf(oracle, plan, heap.nowMs());
    if (waiver !== null) return excuse(waiver);
    violation ??= { oracle, message, atMs: heap.nowMs(), event: events };
  };
  const once = options.once ?? createOnce(plan.peers);
  const levels = createLevelCheck(report, heap.nowMs);
  const throws = createThrows(plan.seed);
  const replication = createReplication({ seed: plan.seed, scheduler: heap, report, excuse, passes: network.passes, history: () => checker.history });
  const acme = createSimAcme(heap, proxyIn(() => checker.history.state));
  const visits = createSimVisits(heap, () => checker.history.state);
  const equipment = createEquipment(plan, heap, {
    passes: network.passes, machines: () => machines, state: () => checker.history.state,
    hasHealed: () => heap.nowMs() >= plan.healMs,
  }, options.csi);
  const isWitnessAt = (i: number): boolean => i + 1 === plan.witnessPeer || options.nodes?.[i]?.config.labels?.[witnessLabel] === 'true';
  const inner: MachineWorld = {
    report, levels, paths, lan, acme, visits, equipment, volumeTasks: options.volumeTasks, replication, throws, observer: () => observer, servers: new Map(),
    plan, scheduler: heap, network, trace, canary: options.canary ?? null, checker: () => checker,
    deliver, witness, doorOf: (guest) => doorOf(world, guest),
    members: () => founders ??= machines.slice(0, plan.peers - (plan.workers ?? 0)).filter(({ rejoins }) => !rejoins).map(founderOf)
      .map((member, i) => ({ ...member, voter: options.nodes?.[i]?.voter ?? member.voter, ...isWitnessAt(i) && { witness: true } })),
    hasClients: ({ container, podIP }) =>
      !world.pods.withProgram.has(container) && machines.some(({ podNetwork }) => podNetwork.isConnectedTo(podIP)),
    once, nodes: options.nodes, threadOf: options.threadOf,
  };
  const machines: Machine[] = Array.from({ length: plan.peers }, (_, i) => createMachine(inner, i + 1, 0, options.nodes?.[i]?.name));
  const checker = (options.createChecker ?? createChecker)(report, machines.map(viewOf), heap.nowMs, once);
  const links = createLinkLayer(network, machines), inForce = new Map<Fault, number>();
  let replacements = 0;
  checker.onCommit(({ changes }) => replication.committed(changes));
  if (plan.workers !== undefined) checker.onCommit(({ changes }) => checker.workers?.committed(changes));
  const following = createWorkerCheck(report, checker.history, plan.peers);

  function machine(number: number): Machine {
    const found = machines[number - 1];
    assert(found !== undefined, `no peer ${number}`);
    return found;
  }

  const apiOf = (number: number): Machine => machine(machine(number).isWorker ? number % (plan.peers - (plan.workers ?? 0)) + 1 : number);

  function deliver(to: Machine, run: number, event: PeerEvent): void {
    const { life } = to;
    if (life === null || life.run !== run || violation !== null) return;
    if (life.paused) {
      life.held.push(event);
      return;
    }
    events += 1;
    hash.add(heap.nowMs(), to.number, event);
    options.onEvent?.({ number: events, atMs: heap.nowMs(), peer: to.name, event });
    if (to.isWorker && 'frame' in event) checker.workers?.reaches(to.name, event.frame, 'connection');
    if (event.type === 'message' && !isWorkerFrame(event.frame)) checker.heard(to.id, event.from, event.frame);
    carryThrough(to, life, () => life.peer.deliver(event));
    if (!spoiled && heap.nowMs() >= spoilAtMs && to.number === 1) spoiled = spoilState(life.peer.state());
  }

  function carryThrough(at: Machine, life: Life, work: () => void): void {
    at.fuse.begin();
    guarded(at, work);
    observer?.handled(at, life);
    if (life.release !== undefined) levels.ran(at.id, life.release, life.member ? life.peer.state() : null);
    const observed = { id: at.id, name: at.name, log: life.peer.log, state: life.peer.state };
    if (at.fuse.blown) {
      if (!at.isWorker) checker.died(observed);
      return burnt(at);
    }
    if (life.stopped !== null) return stoppedItself(at, life, life.stopped);
    if (at.isWorker) following(at.name, life);
    else checker.after(observed);
  }

  function guarded(at: Machine, work: () => void): void {
    try {
      work();
    } catch (error) {
      if (error instanceof DiskDamage) return refused(world, at, error);
      // A process that is dead already can't break any more.
      if (at.fuse.blown) return;
      const text = error instanceof Error ? error.stack ?? error.message : String(error);
      report('no-crash', `${at.name}: ${text}`);
    }
  }

  function stoppedItself(at: Machine, life: Life, reason: string): void {
    if (reason === toldReason) at.disk.close();
    halt(inner, at);
    if (reason === promotedReason) {
      becomeMember(at, life.peer as Worker);
      return void heap.at(heap.nowMs() + restartMs, () => start(at.number));
    }
    if (at.leaves && (reason === leftReason || reason === givenUpReason)) {
      // Whoever ran it stops its pods; the machine is of no use to the cluster any more.
      at.holds += 1;
      at.left = true;
      at.engine.powerOff();
      return at.host.powerOff();
    }
    const excused = reason === toldReason || reason === diskFailure || reason === diskFull || !life.member;
    // The operator does what the message says.
    const isTooOld = life.release !== undefined && life.release !== releases.current && reason.includes('Shoal is too old');
    if (isTooOld) at.release = releases.current;
    else if (!excused) return report('no-crash', `${at.name} stopped by itself: ${reason}`);
    heap.at(heap.nowMs() + restartMs, () => start(at.number));
  }

  /** It died within an event. */
  function burnt(at: Machine): void {
    trace.port(at.name).event('machine', 'died within an event', {});
    halt(inner, at);
    at.burnt?.();
  }

  function start(number: number): void {
    const one = machine(number);
    if (one.life !== null || one.holds > 0 || one.replaced) return;
    guarded(one, () => boot(inner, one));
    if (one.life !== null && one.fuse.blown) burnt(one);
  }

  const world: World = {
    plan, heap, network, paths, lan, acme, visits, equipment, replication, throws, checker, trace, machines, machine, apiOf, start, report, inForce,
    pods: createSimPods(heap.nowMs, paths.reaches),
    excuse, excused, awaited: { toSettle: [], toEnd: [] },
    layLinks: () => links.lay(inForce, heap.nowMs()),
    replace(number, name) {
      assert(machine(number).life === null, `${machine(number).name} still runs`);
      replacements += 1;
      const next = createMachine(inner, number, replacements, name ?? `peer-${number}-${replacements}`);
      machines[number - 1] = next;
      checker.added(viewOf(next));
      return next;
    },
    crash(number, power = false) {
      const one = machine(number);
      halt(inner, one);
      if (power) for (const part of [one.host, one.storage, one.traffic, one.engine, one.podNetwork]) part.powerOff();
      if (power) lan.powerOff(one.name);
      if (power) equipment.csi?.node(one.name).powerOff();
    },
    observe(next) { observer = next; },
    servers: inner.servers,
    retire(number, grace) {
      const { life } = machine(number);
      if (life === null || life.paused) return;
      carryThrough(machine(number), life, () => (grace === undefined ? life.peer.retire() : life.peer.shutDown(grace)));
    },
    pause(number) {
      const { life } = machine(number);
      if (life !== null) life.paused = true;
    },
    resume(number) {
      const one = machine(number), { life } = one;
      if (life === null || !life.paused) return;
      life.paused = false;
      const seed = hash32(plan.seed, number, life.run, events);
      for (const event of shuffled(life.held.splice(0), seed)) deliver(one, life.run, event);
    },
    request: (number, request, ears) => send(heap, apiOf(number), request, ears),
    run(untilMs) { while (violation === null && heap.step(untilMs)); },
    violation: () => violation,
    events: () => events,
    addToHash: (word) => hash.add(heap.nowMs(), word, programEvent),
    hash() {
      const states = machines.map(({ life }) => (life === null ? '' : digestOf(life.peer.state())));
      return hash.text(states.join());
    },
  };
  witness?.began(world);
  return world;
}

const founderOf = ({ id, name, address }: Machine, at: number, { length }: readonly Machine[]): LogMember =>
  ({ id, name, addresses: [address], voter: at < votersFor(length) });

function send(heap: SimHeap, { life }: Machine, request: SimRequest, ears: Ears): { close(): void } {
  if (life === null) {
    heap.at(heap.nowMs() + 1, () => ears.broken(notTaken));
    return { close() { /* Nothing is open. */ } };
  }
  const id = life.clients.send(request, ears);
  return { close: () => life.clients.close(id) };
}

const viewOf = ({ id, name, disk }: Machine): DiskView =>
  ({ id, name, get synced() { return disk.synced; } });

/** What a disk that fails by plan says. */
export const diskFailure = 'simulated: the sync failed';

/** Each source's events in their order; between sources there is none: who wakes up reads any first. */
function shuffled(held: readonly PeerEvent[], seed: number): PeerEvent[] {
  const random = createRandom(seed);
  const sources = new Map<string, PeerEvent[]>();
  for (const event of held) {
    const source = sourceOf(event);
    sources.set(source, [...sources.get(source) ?? [], event]);
  }
  const open = [...sources.values()], order: PeerEvent[] = [];
  while (open.length > 0) {
    const at = random.below(open.length), source = open[at] as PeerEvent[];
    // Mostly a whole socket is read before the next.
    const count = random.chance(1, 2) ? source.length : random.between(1, source.length);
    order.push(...source.splice(0, count));
    if (source.length === 0) open.splice(at, 1);
  }
  return order;
}

/** Whose order the world keeps: one connection, the disk, the runtime, the clock, the clients. */
function sourceOf(event: PeerEvent): string {
  switch (event.type) {
    case 'message': case 'join-message': case 'worker-message': return `peer/${event.from}`;
    case 'disconnected': return `peer/${event.peer}`;
    case 'feed': case 'dialled': case 'timer': return event.type;
    case 'persisted': case 'snapshot-saved': case 'fact-saved': case 'disk-failed': case 'disk-probed': return 'disk';
    case 'request': case 'request-closed': case 'request-drained':
    case 'flow-opened': case 'flow-input': case 'flow-drained': case 'flow-closed': return 'clients';
    case 'runtime-done': case 'runtime-failed': case 'container-changed': case 'container-gone':
    case 'sandbox-changed': case 'sandbox-gone': case 'runtime-health': case 'log-chunk': case 'log-end':
    case 'flow-output': case 'flow-taken': case 'flow-end': case 'host':
      return 'runtime';
    case 'outbound-done': case 'outbound-head': case 'outbound-chunk': case 'outbound-end': return 'outbound';
  }
}

export interface RollingHash {
  add(atMs: number, peer: number, event: PeerEvent): void;
  /** Over all that was added so far, 32 bits. */
  value(): number;
  text(last: string): string;
}

const programEvent = { type: 'timer', key: 'program' } as PeerEvent;

export function createRollingHash(): RollingHash {
  let low = 0x811c9dc5, high = 0x9e3779b9;
  return {
    add(atMs, peer, event) {
      low = Math.imul(low ^ Math.round(atMs * 1_000), 0x01000193);
      low = Math.imul(low ^ peer ^ hashText(event.type), 0x85ebca6b);
      low ^= keyOf(event);
      low ^= low >>> 15;
      high = Math.imul(high ^ low, 0xc2b2ae35) ^ (high >>> 13);
    },
    value: () => high >>> 0,
    text: (last) =>
      [hashText(last, low), high ^ low].map(hexOf).join(''),
  };
}

/** The fields by which two events of a type differ. */
function keyOf(event: PeerEvent): number {
  switch (event.type) {
    case 'timer': return hashText(event.key);
    case 'message': case 'join-message': case 'worker-message': return hashBytes(event.frame, hashText(event.from));
    case 'feed': return hashBytes(event.frame, 1);
    case 'dialled': return hashText(`${event.address} ${event.peer} ${event.error}`);
    case 'disconnected': return hashText(event.peer);
    case 'persisted': return event.token;
    case 'snapshot-saved': return event.index;
    case 'disk-probed': return 0;
    case 'fact-saved': return hashText(event.name);
    case 'disk-failed': return hashText(event.message);
    case 'runtime-done': return hashText(event.value, hashText(event.op));
    case 'runtime-failed': return hashText(event.failure.message, hashText(event.op));
    case 'container-changed': return hashText(event.container.state, hashText(event.container.id));
    case 'sandbox-changed': return hashText(event.sandbox.id);
    case 'container-gone': case 'sandbox-gone': return hashText(event.id);
    case 'runtime-health': return hashText(event.message);
    case 'log-chunk': return hashBytes(event.data, hashText(event.stream));
    case 'log-end': return hashText(event.stream);
    case 'flow-output': return hashBytes(event.data, hashText(event.flow));
    case 'flow-taken': case 'flow-end': return hashText(event.flow);
    case 'outbound-done':
      return hashText(event.result.ok ? String(event.result.status) : event.result.failure.reason,
        hashText(event.id));
    case 'host': return hashText(event.op ?? '', hashText(event.port));
    case 'outbound-head': return hashText(event.id, event.status);
    case 'outbound-chunk': return hashBytes(event.data, hashText(event.id));
    case 'outbound-end': return hashText(event.failure?.reason ?? '', hashText(event.id));
    case 'request': return hashText(event.request.path, hashText(event.request.id));
    case 'request-closed': case 'request-drained': return hashText(event.id);
    case 'flow-opened': case 'flow-input': case 'flow-drained': case 'flow-closed':
      return hashText(event.id, event.flow);
  }
}

/** Length, and the first and last bytes: what differs in the middle soon differs elsewhere. */
function hashBytes(bytes: Uint8Array, seed: number): number {
  let h = seed ^ bytes.length;
  const cut = Math.min(bytes.length, 48), tail = Math.max(cut, bytes.length - 48);
  for (let i = 0; i < cut; i += 1) h = Math.imul(h ^ (bytes[i] as number), 0x01000193);
  for (let i = tail; i < bytes.length; i += 1) h = Math.imul(h ^ (bytes[i] as number), 0x01000193);
  return h;
}
