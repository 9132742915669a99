// One simulated machine: disk, container runtime and kernel, which outlive the process on it, and the
// process: one life of a peer after the other. What always holds: an event is delivered only to the life that
// it was meant for; a paused process gets what came meanwhile in the order in which it came.

import { assert } from '../../cluster/assert.ts';
import { nodeName, peerId, resourceName } from '../../cluster/ids.ts';
import type { PeerId } from '../../cluster/ids.ts';
import { bootstrapRecovery } from '../../cluster/log/log.ts';
import type { LogMember } from '../../cluster/protocol/log.ts';
import { secretFromToken } from '../../cluster/join.ts';
import type {
  ContainersPort, DiskPort, DiskRecovery, NetworkPort, OncePort, OutboundPort, PeerEvent, Ports,
} from '../../cluster/ports.ts';
import { noContacts } from '../../cluster/ports/contacts.ts';
import { createRandom, hash32 } from '../../cluster/random.ts';
import { createPeer } from '../../actors/member/member.ts';
import type { Lifecycle, Peer } from '../../actors/member/member.ts';
import type { PeerConfig } from '../../actors/core/core.ts';
import type { Canary } from './canary.ts';
import { spoilDisk } from './canary.ts';
import type { Checker } from './check/checker.ts';
import type { Fault, FaultPlan } from './faults/plan.ts';
import { createFuse, fused } from './fuse.ts';
import type { Fuse } from './fuse.ts';
import type { SimScheduler } from './ports/heap.ts';
import { createClients } from './ports/clients.ts';
import type { SimClients } from './ports/clients.ts';
import { createClock, worldEpochMs } from './ports/clock.ts';
import type { SimClock } from './ports/clock.ts';
import { createSimContainers, createSimHost } from './ports/containers.ts';
import type { SimHost, SimHostOptions } from './ports/containers.ts';
import { createDisk } from './ports/disk.ts';
import type { SimDisk } from './ports/disk.ts';
import { createSimDns } from './ports/dns.ts';
import type { SimDns } from './ports/dns.ts';
import type { SimNetwork } from './ports/network.ts';
import { createThread } from './ports/network/thread.ts';
import type { Thread } from './ports/network/thread.ts';
import type { SimCsi } from './ports/csi.ts';
import type { SimAcme } from './ports/acme.ts';
import type { SimVisits } from './ports/visits.ts';
import type { SimLan } from './ports/floating-ip.ts';
import type { SimPaths } from './ports/paths.ts';
import type { SimTrace } from './ports/trace.ts';
import { createSimOutbound } from './ports/outbound.ts';
import type { SimServerEntry } from './ports/outbound.ts';
import { createSimPressure } from './ports/pressure.ts';
import type { SimPressure } from './ports/pressure.ts';
import type { Observer } from './observer.ts';
import { oldImages, withSetup } from './setup.ts';
import { unreadyBackend } from './check/network/pod-network.ts';
import type { Report } from './check/oracle.ts';
import { createSimPodNetwork, simNetworkConfigFor } from './ports/pod-network.ts';
import type { SimPodNetwork } from './ports/pod-network.ts';
import { openSimRoom } from './ports/room.ts';
import { createSimStorage } from './ports/volumes.ts';
import type { SimStorage } from './ports/volumes.ts';
import { checkVolumeCall } from './check/storage/volumes.ts';
import { createTraffic } from './ports/traffic.ts';
import type { SimTraffic } from './ports/traffic.ts';
import type { SimEngine } from './ports/replicated/engine.ts';
import type { SimReplication } from './replication.ts';
import type { Witness } from './witness.ts';
import type { ProbeRequest } from '../../cluster/ports/probes.ts';
import { thisRelease } from '../../cluster/release.ts';
import type { Release } from '../../cluster/release.ts';
import type { LevelCheck } from './check/log/levels.ts';
import { initialRelease, releaseConfig } from './upgrade.ts';
import { createSimWatchdog } from './ports/watchdog.ts';
import type { SimWatchdog } from './ports/watchdog.ts';
import { startsAsWorker, withWorkers, workerDisk, workerLinks } from './workers.ts';
import { createWorker } from '../../actors/worker/worker.ts';
import { isWorkerFrame } from '../../cluster/wire/workers.ts';
import type { Throws } from './throws.ts';
import type { Equipment } from './equipment.ts';

export interface Machine {
  /** From 1. */
  readonly number: number;
  readonly id: PeerId;
  readonly name: string;
  /** What it starts as next. A promoted worker joins with `promotion`. */
  isWorker: boolean;
  promotion?: PeerConfig['join'];
  /** What its Node says its address is, from its next start on. */
  hostIP: string;
  /** Where its peer listens from its next start on. */
  address: string;
  /** Further ones at which it can be reached, as of Docker's bridges. */
  furtherAddresses: readonly string[];
  /** The addresses that its operator gives it with `--peer` at each start. */
  peers?: () => readonly string[];
  /** What it runs from its next start on. Undefined in a run without upgrades. */
  release?: Release | undefined;
  /** The level that the first entry of the log names, if this machine founds the cluster. */
  foundingLevel: number;
  readonly disk: SimDisk;
  readonly host: SimHost;
  readonly storage: SimStorage;
  /** Of replicated volumes. */
  readonly engine: SimEngine;
  readonly pressure: SimPressure;
  readonly watchdog: SimWatchdog;
  readonly traffic: SimTraffic;
  readonly podNetwork: SimPodNetwork;
  /** Through which its process calls into the world. */
  readonly fuse: Fuse;
  /** Called when it has blown and the process is gone. */
  burnt: (() => void) | null;
  /** What faults in force have set here, the last begun at the end. */
  readonly settings: Fault[];
  /** How far ahead of its plan the wall clock is set just now. */
  wallJumpMs: number;
  /** The rate of its clocks just now, where it is not that of its plan. */
  driftPpm: number | null;
  /** Processes so far in this place; what each draws follows from its number, so it must be its own. */
  runs: number;
  /** Null while no process runs. */
  life: Life | null;
  /** Faults that keep it down now. */
  holds: number;
  /** Somebody is taking its peer out of the cluster: it may stop for that. */
  leaves: boolean;
  /** How many who asked for that have not heard yet. */
  asked: number;
  /** It heard that it is out, and stopped: that keeps it down. */
  left: boolean;
  /** Its disk was empty a while ago, and its peer has not caught up as a member since. */
  blank: boolean;
  /** It joins through whoever is there: it is no founder, and the door it was told of may be gone. */
  rejoins: boolean;
  /** How often in a row its disk was found damaged. */
  refusals: number;
  /** Another machine takes its place for good. */
  replaced: boolean;
  /** Outside the core that heals: it is down or cut off for good. */
  lost: boolean;
}

/** One process. */
export interface Life {
  readonly run: number;
  readonly peer: Peer;
  readonly release?: Release | undefined;
  readonly clock: SimClock;
  readonly clients: SimClients;
  readonly dns: SimDns;
  readonly detach: () => void;
  paused: boolean;
  readonly held: PeerEvent[];
  member: boolean;
  caughtUpAtMs?: number;
  /** It stopped by itself, for this reason. */
  stopped: string | null;
}

/** A node that differs from the simulator's standard one. */
export interface NodeSetup {
  readonly name: string;
  /** Whether it votes at first, in a cluster that starts out formed. The first node always does. */
  readonly voter: boolean;
  readonly config: Partial<PeerConfig>;
  readonly host: Partial<SimHostOptions>;
  readonly hasPressure?: boolean;
  readonly hostIP?: string;
  /** What the cluster is founded with, besides the usual objects. */
  readonly founding?: PeerConfig['founding'] | undefined;
  /** Wraps its outbound port. `deliver` may be called from outside the simulation. */
  readonly outbound?: ((port: OutboundPort, deliver: (event: PeerEvent) => void) => OutboundPort) | undefined;
}

/** What a machine needs of its world. */
export interface MachineWorld {
  readonly nodes?: readonly NodeSetup[] | undefined;
  readonly plan: FaultPlan;
  readonly scheduler: SimScheduler;
  readonly network: SimNetwork;
  readonly paths?: SimPaths;
  readonly lan?: SimLan;
  readonly acme?: SimAcme;
  readonly visits?: SimVisits;
  readonly equipment?: Equipment;
  readonly volumeTasks?: ((...args: Parameters<SimCsi['open']>) => NonNullable<Ports['volumeTasks']>) | undefined;
  readonly replication: SimReplication;
  readonly throws: Throws;
  readonly trace: SimTrace;
  readonly checker: () => Checker;
  readonly report?: Report;
  readonly observer?: () => Observer | null;
  readonly servers: Map<string, SimServerEntry>;
  readonly levels?: LevelCheck;
  readonly canary: Canary | null;
  readonly witness: Witness | null;
  /** Whether a connection is open to the pod of a container that runs no program. A program's kernel knows its own. */
  hasClients(request: ProbeRequest): boolean;
  /** Of a cluster that is formed from the beginning. */
  members(): readonly LogMember[];
  readonly once: OncePort;
  /** A thread on which all events of the machine's next process wait for each other, for a benchmark that times them. */
  readonly threadOf?: ((machine: Machine) => Thread | undefined) | undefined;
  /** Where a peer dials to join that is not to join through the first: the address of some other member. */
  doorOf(machine: Machine): string;
  /** To the life `run` of this machine, if that is the one that lives. */
  deliver(machine: Machine, run: number, event: PeerEvent): void;
}

/** What each machine offers to pods. */
export const machineCapacity = { cpuMilli: 2_000, memoryBytes: 4 * 1024 ** 3, pods: 40 } as const;

const token = { id: 'simula', secret: 'abcdefghijklmnop' } as const;
/** Long after any skewed clock. */
const tokenExpiryMs = Date.UTC(2100, 0, 1);

/** About what `nft` and `conntrack` take to change a small table. */
const rulesLoadMs = 20;

/** More than any machine starts. */
const runsPerMachine = 1_000_000;

/**
 * `generation`: how many machines were in this place before. Each has an identity, addresses and fates of its
 * own; the name is the same unless another is given.
 */
export function createMachine(
  world: MachineWorld, number: number, generation = 0, name = `peer-${number}`,
): Machine {
  const { plan, scheduler } = world;
  const seed = generation === 0 ? hash32(plan.seed, number, 0x6d61)
    : hash32(plan.seed, number, 0x6d61, generation);
  const [high, low] = [number >> 8, number & 0xff];
  const hostIP = world.nodes?.[number - 1]?.hostIP ?? `10.${high}.${generation}.${low}`;
  const id = peerId(`12D3Sim${number}${generation === 0 ? '' : `r${generation}`}`);
  const machine: Machine = {
    isWorker: startsAsWorker(plan, number),
    number, id, name, hostIP, address: `${hostIP}:7400`, furtherAddresses: [], settings: [], wallJumpMs: 0,
    driftPpm: null, fuse: createFuse(id), burnt: null, release: initialRelease(plan),
    foundingLevel: (initialRelease(plan) ?? thisRelease).maxLevel,
    disk: createDisk(scheduler, seed, plan.disks),
    storage: storageOf(world, () => machine, seed),
    engine: world.replication.engineFor(name, id, () => machine),
    host: createSimHost({
      schedule: (ms, work) => { scheduler.at(scheduler.nowMs() + ms, work); },
      wallMs: () => Math.floor(worldEpochMs + scheduler.nowMs()),
      random: createRandom(seed), addressPrefix: `10.${244 + generation + high}.${low}`,
      podAddress: (inUse) => machine.podNetwork.allocate(inUse),
      observe(what, container, ip) {
        const { containers, history, lifecycle } = world.checker();
        lifecycle.happened(what, container, ip);
        world.observer?.()?.container(machine, what, container);
        if (what === 'started') containers.started(name, container, history.state);
        else if (what === 'ended') containers.ended(name, container);
        else containers.lost(container);
      },
      ...plan.setup && { images: oldImages },
      ...world.nodes?.[number - 1]?.host,
    }),
    pressure: createSimPressure(scheduler, (container) => machine.host.usageOf(container)?.diskBytes ?? 0),
    podNetwork: createSimPodNetwork(plan.setup !== undefined),
    watchdog: createSimWatchdog(scheduler, () => machine.host, () => driftOf(machine, plan), (volume) => machine.engine.kill('front', volume)),
    traffic: createTraffic(), runs: generation * runsPerMachine, life: null, holds: 0, leaves: false,
    asked: 0, left: false, lost: false, rejoins: generation > 0,
    blank: (number > 1 && plan.formed !== true) || generation > 0 || startsAsWorker(plan, number),
    refusals: 0, replaced: false,
  };
  return machine;
}

/** A `runtime` fault slows and fails the node's volume operations as it does the creation of containers. */
function storageOf(
  { scheduler, checker, report, observer, plan }: MachineWorld, machine: () => Machine, seed: number,
): SimStorage {
  const random = createRandom(hash32(seed, 0x766f));
  return createSimStorage({
    random, writesEtcFiles: plan.setup?.etcFiles === true,
    schedule: (ms, work) => { scheduler.at(scheduler.nowMs() + ms, work); },
    faults() {
      const { createFails = 0, callMsMax = 0 } = machine().settings.findLast((one) => one.kind === 'runtime')?.faults ?? {};
      return { failure: createFails, delayMs: random.between(0, Math.floor(callMsMax)) };
    },
    observe(call) {
      observer?.()?.volumeCall(machine(), call);
      if (call.call === 'set-up' && call.source.kind === 'host') machine().engine.given(call.source.path, call.pod);
      if (report === undefined) return;
      const { name, host } = machine();
      checkVolumeCall(call, { name, containers: () => host.inspect().containers, state: () => checker().history.state }, report);
    },
  });
}

/** Another network gives it another address, which nobody has had. */
export function move(machine: Machine): void {
  const [network, ...rest] = machine.hostIP.split('.');
  machine.hostIP = [Number(network) + 1, ...rest].join('.');
  machine.address = `${machine.hostIP}:7400`;
}

/** Starts a process on the machine. */
export function boot(world: MachineWorld, machine: Machine): void {
  assert(machine.life === null, `${machine.name} runs already`);
  machine.runs += 1;
  const { runs: run, id, number, name, address, furtherAddresses } = machine;
  const { plan, scheduler, network } = world;
  const timed = world.threadOf?.(machine);
  const deliverNow = (event: PeerEvent): void => world.deliver(machine, run, event);
  const deliver = timed === undefined ? deliverNow : (event: PeerEvent): void => timed.run(() => deliverNow(event));
  const { port: disk, recovery } = machine.disk.open(deliver);
  const { isWorker } = machine, found = isWorker ? recovery : foundingRecovery(world, machine, recovery);
  if (isWorker) world.checker().containers.booted(name);
  else world.checker().opened(id, found.log);
  machine.fuse.renew();
  const thread = timed ?? (isWorker ? undefined : plan.memberCosts && createThread(scheduler, plan.memberCosts));
  const clock = createClock(scheduler, deliverNow, plan.clocks[number - 1], thread?.run);
  clock.setDrift(driftOf(machine, plan));
  jumpClock(machine, clock, plan);
  const clients = createClients(scheduler, hash32(plan.seed, number, run), `${name}/${run}`, deliver);
  const containers = createSimContainers({ host: machine.host, deliver });
  const random = createRandom(hash32(plan.seed, number, run, 0x7261));
  const dns = createSimDns(machine.hostIP, deliver);
  const paths = world.paths?.open({
    name, id, answers: () => machine.life?.run === run && !machine.life.paused, hasPods: () => machine.podNetwork.plan() !== null,
    plan: machine.podNetwork.plan,
  }, deliver);
  const outbound = createSimOutbound(scheduler, hash32(plan.seed, number, run, 0x6f75), world.servers, deliver);
  const ports: Ports = {
    ...paths && { paths },
    ...world.lan && { floatingIp: world.lan.open({ name, id }, deliver) },
    ...world.acme && { acme: world.acme.open(deliver) },
    ...world.visits && { visits: world.visits.open(deliver) },
    ...world.equipment?.open(machine, deliver),
    ...world.volumeTasks && {
      volumeTasks: world.volumeTasks(name, (ms, work) => void scheduler.at(scheduler.nowMs() + ms, work), deliver),
    },
    dns: dns.port,
    clock, random, containers: called(containers, world, machine), clients: clients.port,
    network: watched(network.attach(id, [address, ...furtherAddresses], deliverNow, thread), world, machine),
    disk: isWorker ? workerDisk(disk, world, name) : recorded(spoilDisk(world.canary, disk, scheduler, deliver), world, machine),
    traffic: world.threadOf === undefined ? checkedTraffic(world, machine) : machine.traffic.port, podNetwork: machine.podNetwork.port, trace: world.trace.port(name),
    outbound: world.nodes?.[number - 1]?.outbound?.(outbound, (event) => scheduler.at(scheduler.nowMs(), () => deliver(event)))
      ?? outbound,
    volumes: machine.storage.open(deliver),
    room: openSimRoom(scheduler, machine.engine, deliver),
    replicatedStorage: machine.engine.open(deliver),
    watchdog: machine.watchdog.open(clock, deliver),
    ...(plan.setup ?? world.nodes?.[number - 1]?.hasPressure) && { pressure: machine.pressure.open(deliver) },
    once: world.once,
    rules: {
      confirm: (op) => void scheduler.at(scheduler.nowMs() + rulesLoadMs, () => deliver({ type: 'host', port: 'rules', op, event: true })),
      // The simulator has no Traefik whose sockets it could list.
      findConnections: (op) => void scheduler.at(scheduler.nowMs(), () => deliver({ type: 'host', port: 'rules', op, event: true })),
    },
    probes: {
      run(op, request) {
        world.checker().lifecycle.probed(request, null);
        world.observer?.()?.probed(machine, request, null);
        machine.host.probe(request, (own) => {
          const isInUse = request.action.type === 'listens' && request.action.isInUse && world.hasClients(request);
          const event = isInUse ? { outcome: 'success', message: '' } as const : own;
          world.checker().lifecycle.probed(request, event);
          world.observer?.()?.probed(machine, request, event);
          deliver({ type: 'host', port: 'probes', op, event });
        });
      },
    },
  };
  const life = {
    run, clock, clients, dns, detach: () => containers.detach(), paused: false, held: [], member: false,
    stopped: null, release: machine.release,
    peer: undefined as unknown as Peer,
  } satisfies Life as { -readonly [K in keyof Life]: Life[K] };
  const calls = fused(ports, machine.fuse), door = (): string => world.doorOf(machine);
  const given = { ...withSetup(configOf(machine, plan, door), plan, number), ...world.nodes?.[number - 1]?.config };
  if (given.founding.length > 0) given.founding = [...given.founding, ...world.nodes?.[number - 1]?.founding ?? []];
  const config = { ...withWorkers(given, plan, machine, recovery, door), supervision: world.throws.supervisionOf(number, given.supervision) };
  life.peer = (isWorker ? createWorker : createPeer)(calls, config, found, (event) => follow(world, machine, life, event));
  machine.life = life;
  world.witness?.started(number);
  life.peer.start();
}

/** The process ends at once: by a crash, or because it stopped by itself. */
export function halt(world: MachineWorld, machine: Machine): void {
  const { life } = machine;
  if (life === null) return;
  machine.life = null;
  world.witness?.ended(machine.number, life.stopped);
  life.clock.stop();
  life.clients.stop();
  life.detach();
  world.network.detach(machine.id);
  machine.disk.crash();
}

/** The rate of the machine's clocks, as its plan and its faults have it. */
export const driftOf = ({ number, driftPpm }: Machine, { clocks }: FaultPlan): number =>
  driftPpm ?? clocks[number - 1]?.driftPpm ?? 0;

export function jumpClock(machine: Machine, clock: SimClock, plan: FaultPlan): void {
  clock.setWallSkew((plan.clocks[machine.number - 1]?.wallSkewMs ?? 0) + machine.wallJumpMs);
}

function follow(world: MachineWorld, machine: Machine, life: Life, event: Lifecycle): void {
  // What it does when it is dead already, it does not do.
  if (machine.fuse.blown) return;
  switch (event.type) {
    case 'joining': case 'durable': case 'isolated': return;
    case 'caught-up':
      machine.blank = false;
      life.caughtUpAtMs = world.scheduler.nowMs();
      return;
    case 'member':
      life.member = true;
      return;
    case 'leader':
      if (event.leads) world.checker().election.acts(machine.id, event.term);
      return;
    case 'stopped':
      life.stopped = event.reason;
  }
}

/** The first peer founds the cluster, or all do together, while their disks are empty for the first time. */
function foundingRecovery(
  { plan, members }: MachineWorld, { number, rejoins, foundingLevel }: Machine, recovery: DiskRecovery,
): DiskRecovery {
  const { log } = recovery;
  const empty = log.hard.term === 0 && log.entries.length === 0 && log.snapshot.index === 0;
  if ((number !== 1 && plan.formed !== true) || rejoins || !empty) return recovery;
  const [founder, ...others] = members();
  if (founder === undefined) return recovery;
  return { ...recovery, log: bootstrapRecovery(founder, plan.formed === true ? others : [], foundingLevel) };
}

function configOf(machine: Machine, { logBounds, formed, setup, witnessPeer }: FaultPlan, door: () => string): PeerConfig {
  const { number, name, rejoins, hostIP } = machine;
  const founds = !rejoins && (number === 1 || formed === true);
  return {
    name: nodeName(name), hostIP, apiPort: 6443, version: 'v1.36.0',
    capacity: machineCapacity,
    labels: { 'kubernetes.io/hostname': name }, nodeInfo: {}, logBounds, ...releaseConfig(machine.release),
    peers: machine.peers?.() ?? [],
    join: founds ? null : { address: door(), token: `${token.id}.${token.secret}`, ...number === witnessPeer && { witness: true } },
    founding: !founds ? [] : [{
      resource: resourceName('core/secrets'), object: secretFromToken(token, tokenExpiryMs),
    }, simNetworkConfigFor(setup?.backend)],
  };
}

/** In a large cluster only so many nodes have their routes checked, since each check reads all endpoints. */
const routeChecksMax = 16;

function checkedTraffic(world: MachineWorld, machine: Machine): Ports['traffic'] {
  return {
    apply(routes) {
      machine.traffic.port.apply(routes);
      if (machine.life === null || machine.number > routeChecksMax) return;
      const wrong = unreadyBackend(machine.life.peer.state(), routes);
      if (wrong !== null) world.report?.('traffic-to-ready-only', `${machine.name} routes ${wrong}`);
    },
  };
}

function watched(port: NetworkPort, world: MachineWorld, machine: Machine): NetworkPort {
  const { id } = machine;
  return {
    ...port, contacts: () => world.paths?.contactsOf(machine.name) ?? noContacts,
    ...port.workers && { workers: workerLinks(port.workers, world, machine) },
    send(to, frame) {
      if (!isWorkerFrame(frame)) world.checker().sent(id, to, frame);
      port.send(to, frame);
    },
  };
}

/** What the previous run wrote last may commit only after this one has caught up. */
const lateWriteMs = 3_000;

const mayNotKnow = ({ peer, caughtUpAtMs = -Infinity }: Life, nowMs: number): boolean =>
  peer.phase() === 'following' || nowMs < caughtUpAtMs + lateWriteMs;

function called(port: ContainersPort, world: MachineWorld, machine: Machine): ContainersPort {
  return {
    ...port,
    call(op, call) {
      const diskWasShort = machine.pressure.lastSeen('disk') !== undefined;
      if (machine.life !== null) world.checker().called(machine.name, call, machine.life.peer.state(), diskWasShort);
      const { life } = machine;
      if (call.call === 'start-container' && life !== null && mayNotKnow(life, world.scheduler.nowMs())) {
        world.checker().containers.resumes(machine.name, call.id, life.peer.state());
      }
      world.observer?.()?.runtimeCall(machine, call);
      port.call(op, call);
    },
  };
}

function recorded(port: DiskPort, world: MachineWorld, { id }: Machine): DiskPort {
  return {
    ...port,
    write(write) {
      world.checker().wrote(id, write);
      world.levels?.wrote(write.entries);
      world.witness?.wrote(id, write.token);
      port.write(write);
    },
  };
}
