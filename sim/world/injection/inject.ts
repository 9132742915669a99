// Carries a plan's faults out in a world, each at its time, and takes it back when it is over.
// What always holds: after `healMs` nothing of any fault is left, but that who was asked to leave may still
// be on its way, and who lost its disk may still be joining; a machine that several faults keep down starts
// when the last of them is over; a fault ends on the machine that it began on, whoever is in its place then.

import { unreachable } from '../../../cluster/assert.ts';
import { hash32 } from '../../../cluster/random.ts';
import type { Fault, FaultOf } from '../faults/plan.ts';
import { harmHost, restoreVolumes } from './host-faults.ts';
import { bringBack, takeOut } from '../leaving.ts';
import { changesOf } from '../links.ts';
import { destroy, leaderOf, mayLeave, misdirect, replace, rot, seeItIn, wipe } from '../losing.ts';
import { driftOf, jumpClock, move } from '../machine.ts';
import type { Machine } from '../machine.ts';
import { noFaults } from '../ports/containers.ts';
import { diskFailure } from '../world.ts';
import { backUp } from './restore.ts';
import type { World } from '../world.ts';
import { releases } from '../upgrade.ts';
import { lieInWait } from './ambush.ts';

/** Schedules every fault of the world's plan: all of it, so that what is scheduled later comes later. */
export function injectFaults(world: World): void {
  for (const fault of world.plan.faults) schedule(world, fault, fault.atMs);
  for (const machine of world.machines) if (machine.blank) seeItIn(world, machine);
}

/** One fault at once, for scenarios. It ends after `forMs`. */
export function injectNow(world: World, fault: Fault): void {
  schedule(world, fault, null);
}

function schedule(world: World, fault: Fault, at: number | null): void {
  const { heap } = world, fromMs = at ?? heap.nowMs();
  let end = nothing;
  const start = (): void => { end = begin(world, fault); };
  if (at === null) start();
  else heap.at(at, start);
  for (const ms of changesOf(fault)) heap.at(fromMs + ms, () => world.layLinks());
  heap.at(fromMs + fault.forMs, () => end());
}

/** Takes it back. */
type End = () => void;

const nothing: End = () => undefined;

export function begin(world: World, fault: Fault): End {
  if ('afterSteps' in fault) return lieInWait(world, fault, (due) => begin(world, due));
  switch (fault.kind) {
    case 'partition': case 'ring': case 'links': case 'clog': case 'flap': case 'swizzle': {
      const { inForce, heap } = world;
      inForce.set(fault, heap.nowMs());
      world.layLinks();
      return () => {
        inForce.delete(fault);
        world.layLinks();
      };
    }
    case 'cut-leader': return cutLeaders(world, fault);
    case 'cut-elected': return cutElected(world, fault);
    case 'crash': case 'power': {
      const ends = fault.peers.map((peer) => hold(world, peer));
      for (const peer of fault.peers) world.crash(peer, fault.kind === 'power');
      return () => { for (const end of ends) end(); };
    }
    case 'crash-loop': return crashAgain(world, fault);
    case 'crash-within': return setFuse(world, fault);
    case 'crash-leader': return setFuses(world, fault);
    case 'pause': {
      return set(world, fault, (last) => {
        if (last === fault) world.pause(fault.peer);
        else if (last === null) world.resume(fault.peer);
      });
    }
    case 'move': {
      const machine = world.machine(fault.peer), release = hold(world, fault.peer);
      world.crash(fault.peer);
      move(machine);
      machine.peers = () => world.machines.filter((other) => other !== machine).map(({ address }) => address);
      return release;
    }
    case 'roll': case 'upgrade': return roll(world, fault);
    case 'slow-leader': {
      const peer = leaderOf(world)?.number;
      return peer === undefined ? nothing : harmDisk(world, { ...fault, kind: 'slow-disk', peer });
    }
    case 'slow-disk': case 'disk-fails': case 'full-disk': case 'rot': case 'misdirect': case 'wipe':
      return harmDisk(world, fault);
    case 'restore': return backUp(world, fault.peer);
    case 'clock-jump': return setClock(world, fault);
    case 'clock-rate': return setRate(world, fault);
    case 'runtime': case 'runtime-down': case 'containers': return harmRuntime(world, fault);
    case 'pressure': case 'hung-engine': case 'hung-volume': case 'missing-volumes': case 'frozen-disk':
    case 'pod-traffic': return harmHost(world, fault);
    case 'storage': return world.replication.harm(world.machine(fault.peer).engine, fault);
    case 'throws': return world.throws.begin(fault);
    case 'shutdown': return shutDown(world, fault.peer);
    case 'late': return hold(world, fault.peer);
    case 'leave': {
      const machine = world.machine(fault.peer);
      if (!mayLeave(world, machine)) return nothing;
      takeOut(world, machine);
      return () => { if (world.machine(fault.peer) === machine) bringBack(world, fault.peer); };
    }
    case 'replace': {
      const old = world.machine(fault.peer);
      if (!destroy(world, fault.peer)) return nothing;
      if (world.plan.healMs > 0) restoreVolumes(world, old);
      return () => replace(world, fault, () => world.layLinks());
    }
    default: return unreachable(fault);
  }
}

/** What sets something of one machine until it is over. */
type Setting = Extract<Fault, { readonly peer: number }>;

/**
 * Of several such faults of a kind on one machine the last begun counts, and when it is over, the one before
 * it again. `apply` is told of the one that counts; null: none does any more.
 */
function set<Each extends Setting>(world: World, fault: Each, apply: (last: Each | null) => void): End {
  const { settings } = world.machine(fault.peer);
  settings.push(fault);
  apply(fault);
  return () => {
    settings.splice(settings.indexOf(fault), 1);
    apply(settings.findLast((each) => each.kind === fault.kind) as Each | undefined ?? null);
  };
}

/** One partition after the other, each around whoever leads when it begins. */
function cutLeaders(world: World, fault: FaultOf<'cut-leader'>): End {
  const { heap } = world, wall = createWall(world, fault);
  const turn = (): void => {
    if (!wall.stands()) return;
    wall.around(leaderOf(world)?.number);
    heap.at(heap.nowMs() + fault.everyMs, turn);
  };
  turn();
  return wall.fall;
}

const lookEveryMs = 5;

/** Likewise, around each new leader; who leads when it begins is the first. */
function cutElected(world: World, fault: FaultOf<'cut-elected'>): End {
  const { heap, checker, machines, plan } = world, wall = createWall(world, fault);
  let last = 0;
  const look = (): void => {
    if (!wall.stands()) return;
    const { peer, term } = checker.election.newest();
    if (term > last) {
      const leader = machines.find(({ id }) => id === peer)?.number;
      const afterMs = hash32(plan.seed, term, 0x6375) % (fault.withinMs + 1);
      heap.at(heap.nowMs() + afterMs, () => wall.around(leader));
    }
    last = term;
    heap.at(heap.nowMs() + lookEveryMs, look);
  };
  look();
  return wall.fall;
}

interface Wall {
  stands(): boolean;
  /** Around this peer from now on, and nobody else; nobody at all without it. */
  around(peer: number | undefined): void;
  readonly fall: End;
}

function createWall(world: World, fault: FaultOf<'cut-leader' | 'cut-elected'>): Wall {
  const { heap, inForce, machines, layLinks } = world, { atMs, forMs, direction } = fault;
  let cut: Fault | null = null, stands = true;
  const around = (peer?: number): void => {
    if (!stands) return;
    if (cut !== null) inForce.delete(cut);
    const b = machines.map(({ number }) => number).filter((number) => number !== peer);
    cut = peer === undefined ? null : { kind: 'partition', atMs, forMs, a: [peer], b, direction };
    if (cut !== null) inForce.set(cut, heap.nowMs());
    layLinks();
  };
  return {
    stands: () => stands, around,
    fall() {
      around();
      stands = false;
    },
  };
}

/** How long it takes whoever looks after a process to start it again. */
const restartedAfterMs = 20;

function crashAgain(world: World, { peer, everyMs }: FaultOf<'crash-loop'>): End {
  const { heap } = world, machine = world.machine(peer);
  let release = nothing, isOver = false;
  const die = (): void => {
    if (isOver || world.machine(peer) !== machine) return;
    release = hold(world, peer);
    world.crash(peer);
    heap.at(heap.nowMs() + restartedAfterMs, rise);
    heap.at(heap.nowMs() + Math.max(everyMs, 2 * restartedAfterMs), die);
  };
  const rise = (): void => {
    release();
    release = nothing;
  };
  die();
  return () => {
    isOver = true;
    rise();
  };
}

/** One machine after the other is told to stop, whether the one before it is back or not. */
function roll(world: World, fault: FaultOf<'roll' | 'upgrade'>): End {
  const { order, everyMs } = fault;
  const { heap } = world, down = new Set<End>();
  let isOver = false;
  const turn = (n: number): void => {
    const peer = order[n];
    if (isOver || peer === undefined) return;
    const release = hold(world, peer);
    down.add(release);
    if (fault.kind === 'upgrade') world.machine(peer).release = releases[fault.to];
    world.retire(peer);
    heap.at(heap.nowMs() + everyMs / 2, () => { if (down.delete(release)) release(); });
    heap.at(heap.nowMs() + everyMs, () => turn(n + 1));
  };
  turn(0);
  return () => {
    isOver = true;
    for (const release of down) release();
    down.clear();
  };
}

/** The power goes once the peer has stopped, or just before the machine starts again. */
function shutDown(world: World, peer: number): End {
  const { heap } = world, machine = world.machine(peer), release = hold(world, peer);
  let isOff = false;
  const powerOff = (): void => {
    if (!isOff && world.machine(peer) === machine) {
      if (machine.life === null) machine.engine.sealStores();
      world.crash(peer, true);
    }
    isOff = true;
  };
  const look = (): void => (machine.life === null || isOff ? powerOff() : void heap.at(heap.nowMs() + 500, look));
  world.retire(peer, { ordinaryMs: 20_000, criticalMs: 10_000 });
  look();
  return () => {
    powerOff();
    release();
  };
}

/** Keeps a machine down, or down once it is; the end lets it start. */
function hold(world: World, peer: number): End {
  const machine = world.machine(peer);
  machine.holds += 1;
  return () => {
    machine.holds -= 1;
    if (world.machine(peer) === machine) world.start(peer);
  };
}

/** One at a time is set on a machine: while one is, others come to nothing. */
function setFuse(world: World, { peer, port, calls }: FaultOf<'crash-within'>): End {
  const machine = world.machine(peer);
  if (machine.burnt !== null) return nothing;
  let release = nothing;
  machine.fuse.set(port, calls);
  machine.burnt = () => { release = hold(world, peer); };
  return () => {
    machine.fuse.unset();
    machine.burnt = null;
    release();
  };
}

/** On all machines that have none: only who leads makes such writes, and the first to die is the last. */
function setFuses(world: World, { writes }: FaultOf<'crash-leader'>): End {
  let release = nothing, set = world.machines.filter(({ burnt }) => burnt === null);
  const unset = (): void => {
    for (const machine of set) {
      machine.fuse.unset();
      machine.burnt = null;
    }
    set = [];
  };
  for (const machine of set) {
    machine.fuse.setActs(writes);
    machine.burnt = () => {
      unset();
      release = hold(world, machine.number);
    };
  }
  return () => {
    unset();
    release();
  };
}

type DiskKind = 'slow-disk' | 'disk-fails' | 'full-disk' | 'rot' | 'misdirect' | 'wipe';

function harmDisk(world: World, fault: FaultOf<DiskKind>): End {
  const machine = world.machine(fault.peer), { disk } = machine;
  switch (fault.kind) {
    case 'slow-disk':
      return set(world, fault, (last) => disk.setConditions(last?.conditions ?? world.plan.disks));
    case 'disk-fails': {
      if (machine.life !== null) disk.failNextSync(diskFailure, fault.keeps ?? false);
      const release = hold(world, fault.peer);
      // A failure that no sync has met yet must not outlive the fault.
      return () => {
        stop(world, machine);
        release();
      };
    }
    case 'full-disk': return set(world, fault, (last) => disk.setRoom(last?.roomBytes ?? null));
    case 'rot': {
      rot(world, fault);
      return fault.where === 'write' ? () => restart(world, machine) : hold(world, fault.peer);
    }
    case 'misdirect': {
      misdirect(world, fault);
      return () => restart(world, machine);
    }
    case 'wipe': {
      wipe(world, fault.peer, fault.power);
      return hold(world, fault.peer);
    }
    default: return unreachable(fault);
  }
}

function stop(world: World, machine: Machine): void {
  if (world.machine(machine.number) === machine) world.crash(machine.number);
}

/** What is on the disk is read again. */
function restart(world: World, machine: Machine): void {
  stop(world, machine);
  if (world.machine(machine.number) === machine) world.start(machine.number);
}

function setClock(world: World, fault: FaultOf<'clock-jump'>): End {
  const machine = world.machine(fault.peer);
  return set(world, fault, (last) => {
    machine.wallJumpMs = last?.skewMs ?? 0;
    if (machine.life !== null) jumpClock(machine, machine.life.clock, world.plan);
  });
}

function setRate(world: World, fault: FaultOf<'clock-rate'>): End {
  const machine = world.machine(fault.peer);
  return set(world, fault, (last) => {
    machine.driftPpm = last?.driftPpm ?? null;
    machine.life?.clock.setDrift(driftOf(machine, world.plan));
  });
}

function harmRuntime(world: World, fault: FaultOf<'runtime' | 'runtime-down' | 'containers'>): End {
  const { host } = world.machine(fault.peer);
  switch (fault.kind) {
    case 'runtime': return set(world, fault, (last) => host.setFaults(last?.faults ?? noFaults));
    case 'runtime-down': {
      const end = set(world, fault, (last) => host.setUp(last === null));
      if (fault.containers === 'die') host.powerOff();
      return end;
    }
    case 'containers': {
      harmContainers(world, fault);
      return nothing;
    }
    default: return unreachable(fault);
  }
}

function harmContainers(world: World, { peer, oneIn, how }: FaultOf<'containers'>): void {
  const { host } = world.machine(peer);
  const { sandboxes, containers } = host.inspect();
  if (how === 'prune') {
    for (const { id, state } of containers) if (state !== 'running') host.lose(id);
    for (const { id, running } of sandboxes) if (!running) host.loseSandbox(id);
    return;
  }
  if (how === 'sandbox') {
    sandboxes.forEach(({ id }, n) => { if (n % oneIn === 0) host.killSandbox(id); });
    return;
  }
  containers.forEach(({ id }, n) => {
    if (n % oneIn !== 0) return;
    if (how === 'exit') host.exit(id, 1);
    else host.lose(id);
  });
}
