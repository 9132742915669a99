// How the faults of each class, and the world that they happen in, are drawn.
// What always holds: each class, and each fault in it, draws from a generator of its own, so that none moves
// another; no fault reaches beyond the end of its span.

import { createRandom, hash32, hashText } from '../../../cluster/random.ts';
import type { Random } from '../../../cluster/random.ts';
import { drawHostFault } from './draw-host.ts';
import type { Fault, FaultClass, FaultOf, FaultPlan, LinkName, Timed } from './plan.ts';
import { driftPpmMax } from '../ports/clock.ts';
import type { ClockFault } from '../ports/clock.ts';
import type { ContainerFaults } from '../ports/containers.ts';
import type { PartitionDirection } from '../ports/network.ts';
import type { LinkConditions } from '../ports/network/conditions.ts';
import { drawThrows } from './throws.ts';

export interface Span { readonly peers: number; readonly fromMs: number; readonly healMs: number }

/** How many faults of a class a minute of chaos brings, at most. */
const perMinute: Readonly<Record<FaultClass, number>> = {
  'partition': 4, 'cut-leader': 2, 'links': 3, 'gray': 1, 'bandwidth': 1, 'clog': 3, 'flap': 2, 'swizzle': 2,
  'crash': 4, 'crash-loop': 1, 'crash-within': 6, 'crash-leader': 4, 'power': 1,
  'pause': 3, 'roll': 1, 'move': 1,
  'slow-disk': 2, 'disk-fails': 1, 'full-disk': 1, 'rot': 1, 'misdirect': 0.5, 'wipe': 1, 'restore': 1,
  'clocks': 2, 'rates': 2, 'runtime': 2, 'containers': 3, 'late': 1, 'leave': 1, 'replace': 0.5,
  'rough-return': 1, 'upgrade': 3,
  'outage': 1, 'shutdown': 1, 'pressure': 2, 'engine': 2, 'volumes': 1, 'pod-traffic': 1, 'partial-partition': 1,
  'frozen-disk': 3, 'replicas': 8, 'throws': 4, 'ambush': 4,
};

/** Milliseconds. */
const durations: Readonly<Record<FaultClass, readonly [number, number]>> = {
  'partition': [300, 40_000], 'cut-leader': [5_000, 40_000],
  'links': [2_000, 60_000], 'gray': [2_000, 60_000], 'bandwidth': [2_000, 60_000],
  'clog': [200, 8_000], 'flap': [2_000, 30_000], 'swizzle': [1_000, 30_000],
  'crash': [20, 50_000], 'crash-loop': [1_000, 30_000], 'crash-within': [50, 10_000],
  'crash-leader': [500, 20_000],
  'power': [1_000, 50_000], 'pause': [50, 15_000], 'roll': [5_000, 60_000],
  'move': [50, 20_000],
  'slow-disk': [1_000, 30_000], 'disk-fails': [500, 20_000], 'full-disk': [500, 20_000],
  'rot': [50, 20_000], 'misdirect': [500, 20_000], 'wipe': [50, 20_000], 'restore': [1_000, 30_000],
  'clocks': [1_000, 60_000], 'rates': [1_000, 60_000], 'runtime': [5_000, 60_000], 'containers': [1, 2],
  'late': [5_000, 60_000], 'leave': [1_000, 40_000], 'replace': [1_000, 40_000],
  'rough-return': [10_000, 30_000], 'upgrade': [5_000, 30_000],
  'outage': [25_000, 60_000], 'shutdown': [5_000, 40_000], 'pressure': [3_000, 20_000], 'engine': [2_000, 60_000],
  'volumes': [5_000, 60_000], 'pod-traffic': [20_000, 60_000], 'partial-partition': [20_000, 60_000],
  'frozen-disk': [500, 40_000], 'replicas': [3_000, 40_000], 'throws': [200, 30_000], 'ambush': [20_000, 90_000],
};

/** A peer that returns only when all faults end has a smooth return. In a short run most would. */
const roughReturnMsMin = 8_000;

export function drawClass(seed: number, fault: FaultClass, { peers, fromMs, healMs }: Span, isStressed = false): Fault[] {
  const random = createRandom(hash32(seed, hashText(fault)));
  const most = Math.ceil(perMinute[fault] * (healMs - fromMs) / 60_000);
  return Array.from({ length: random.between(Math.min(1, most), most) }, (_, n) => {
    const own = createRandom(hash32(seed, hashText(fault), n, 1));
    const drawnMs = own.between(fromMs, Math.max(fromMs, healMs - 1_000)), durationMs = drawDuration(own, fault);
    const latestMs = isStressed && fault === 'rough-return' ? healMs - durationMs - roughReturnMsMin : healMs;
    const atMs = Math.max(fromMs, Math.min(drawnMs, latestMs));
    const forMs = Math.min(healMs - atMs, durationMs);
    const drawn = drawFault(own, fault, peers, { atMs, forMs });
    if (fault === 'rough-return' && drawn.kind === 'crash') return [drawn, ...drawReturn(own, drawn, peers, healMs)];
    if (drawn.kind === 'upgrade' && drawn.order.length > 2 && own.chance(1, 3)) {
      return [drawn, drawAbsence(own, drawn, healMs)];
    }
    return drawn.kind === 'wipe' && own.chance(1, 2) ? [drawn, drawPast(own, drawn, healMs)] : [drawn];
  }).flat();
}

/** The first peer reports its release, and is then away when the last one does. */
function drawAbsence(random: Random, upgrade: FaultOf<'upgrade'>, healMs: number): Fault {
  const atMs = upgrade.atMs + upgrade.everyMs;
  const forMs = Math.min(healMs - atMs, upgrade.forMs + random.between(1_000, 10_000));
  return { kind: 'crash', peers: upgrade.order.slice(0, 1), atMs, forMs };
}

/** A peer that returns fetches a snapshot and removes orphans. Independent faults rarely hit those few seconds. */
function drawReturn(random: Random, crash: FaultOf<'crash'>, peers: number, healMs: number): readonly Fault[] {
  const { atMs, peers: [peer = 1] } = crash;
  const forMs = Math.min(healMs - atMs, crash.forMs + random.between(5_000, 20_000));
  const links = upTo(peers).filter((other) => other !== peer).map((other) => [other, peer] as const);
  return [
    { atMs, forMs, kind: 'links', links, conditions: { ...plainLink, lossPpm: random.between(50_000, 300_000) } },
    { atMs, forMs, kind: 'runtime', peer, faults: { removeFails: random.between(300, 900) } },
  ];
}

/** Whoever comes back without a disk often comes back in the past, until somebody sets its clock. */
function drawPast(random: Random, { peer, atMs, forMs }: FaultOf<'wipe'>, healMs: number): Fault {
  const pastMs = Math.min(healMs - atMs, forMs + random.between(1_000, 30_000));
  return { atMs, forMs: pastMs, kind: 'clock-jump', peer, skewMs: -random.between(1_000, 600_000) };
}

/**
 * What is about as long as a heartbeat, a lease or an election finds other bugs than what lasts for a while:
 * so half of the durations are of any order of magnitude alike.
 */
function drawDuration(random: Random, fault: FaultClass): number {
  const [shortest, longest] = durations[fault];
  if (random.chance(1, 6)) return longest;
  if (random.chance(1, 2)) return random.between(shortest, longest / 2);
  const doublings = Math.max(1, Math.floor(Math.log2(longest / 2 / shortest)));
  const from = shortest * 2 ** random.below(doublings);
  return random.between(from, 2 * from);
}

function drawFault(random: Random, fault: FaultClass, peers: number, timed: Timed): Fault {
  const peer = random.between(1, peers);
  switch (fault) {
    case 'partition': return drawPartition(random, peers, timed);
    case 'links': {
      const links = drawLinks(random, peers), conditions = drawConditions(random);
      return { ...timed, kind: 'links', links, conditions };
    }
    case 'gray': return { ...timed, kind: 'links', ...drawGray(random, peers) };
    case 'cut-leader': {
      const direction = drawDirection(random), everyMs = random.between(600, 4_000);
      return random.chance(1, 2) ? { ...timed, kind: 'cut-leader', everyMs, direction }
        : { ...timed, kind: 'cut-elected', withinMs: random.between(0, 200), direction };
    }
    case 'bandwidth': return { ...timed, kind: 'links', ...drawNarrow(random, peers) };
    case 'clog': return { ...timed, kind: 'clog', links: drawLinks(random, peers) };
    case 'flap': {
      const everyMs = random.between(20, 4_000), downMs = random.between(1, everyMs);
      return { ...timed, kind: 'flap', links: drawLinks(random, peers), everyMs, downMs };
    }
    case 'swizzle': return { ...timed, kind: 'swizzle', ...drawSwizzle(random, peers, timed.forMs) };
    case 'crash': {
      const some = drawSome(random, peers, Math.ceil(peers / 2));
      return { ...timed, kind: 'crash', peers: random.chance(1, 8) ? upTo(peers) : some };
    }
    case 'throws': return { ...timed, ...drawThrows(random, peer) };
    case 'rough-return': return { ...timed, kind: 'crash', peers: [peer] };
    case 'crash-loop': return { ...timed, kind: 'crash-loop', peer, everyMs: random.between(200, 4_000) };
    case 'crash-within': {
      const port = (['any', 'disk', 'network', 'containers', 'clients'] as const)[random.below(5)] ?? 'any';
      return { ...timed, kind: 'crash-within', peer, port, calls: random.below(port === 'any' ? 8 : 3) };
    }
    case 'crash-leader': return { ...timed, kind: 'crash-leader', writes: random.below(8) };
    case 'power': {
      const all = random.chance(1, 6);
      return { ...timed, kind: 'power', peers: all ? upTo(peers) : [peer] };
    }
    case 'pause': return { ...timed, kind: 'pause', peer };
    case 'move': return { ...timed, kind: 'move', peer };
    case 'upgrade': {
      const all = shuffle(random, upTo(peers)), to = random.chance(1, 3) ? 'previous' : 'current';
      const order = to === 'current' ? all : all.slice(0, random.between(1, peers));
      return { ...timed, kind: 'upgrade', order, everyMs: Math.max(1, Math.floor(timed.forMs / order.length)), to };
    }
    case 'roll': {
      const order = shuffle(random, upTo(peers));
      return { ...timed, kind: 'roll', order, everyMs: random.between(500, 20_000) };
    }
    case 'slow-disk': case 'disk-fails': case 'full-disk': case 'rot': case 'misdirect': case 'wipe':
      return drawDisk(random, fault, peer, timed);
    case 'restore': return { ...timed, kind: 'restore', peer };
    case 'clocks': return { ...timed, kind: 'clock-jump', peer, skewMs: random.between(-600_000, 600_000) };
    case 'rates':
      return { ...timed, kind: 'clock-rate', peer, driftPpm: random.between(-driftPpmMax, driftPpmMax) };
    case 'runtime': return drawRuntime(random, peer, timed);
    case 'containers': {
      const how = (['exit', 'lose', 'sandbox'] as const)[random.below(3)] ?? 'exit';
      return { ...timed, kind: 'containers', peer, oneIn: random.between(1, 4), how };
    }
    // The first peer is the door that the others know: it is there from the beginning, and does not leave.
    case 'late': return { atMs: 0, forMs: timed.forMs, kind: 'late', peer: random.between(2, peers) };
    case 'leave': return { ...timed, kind: 'leave', peer: random.between(Math.min(2, peers), peers) };
    case 'replace':
      return { ...timed, kind: 'replace', peer, name: random.chance(1, 2) ? 'same' : 'other' };
    default: return drawHostFault(random, fault, peer, peers, timed);
  }
}

type DiskClass = 'slow-disk' | 'disk-fails' | 'full-disk' | 'rot' | 'misdirect' | 'wipe';

function drawDisk(random: Random, fault: DiskClass, peer: number, timed: Timed): Fault {
  switch (fault) {
    case 'slow-disk': {
      const syncMsMax = random.chance(1, 3) ? random.between(200, 2_000) : random.between(10, 100);
      const conditions = { syncMsMin: syncMsMax / 10, syncMsMax };
      if (random.chance(2, 3)) return { ...timed, kind: 'slow-disk', peer, conditions };
      // One that all but hangs: who leads gives up on it.
      const hangs = { syncMsMin: 1_000, syncMsMax: random.between(2_000, 8_000) };
      return { ...timed, kind: 'slow-leader', conditions: hangs };
    }
    case 'disk-fails': return { ...timed, kind: 'disk-fails', peer, keeps: random.chance(1, 2) };
    case 'full-disk': return { ...timed, kind: 'full-disk', peer, roomBytes: random.below(20_000) };
    case 'rot': {
      const where = (['entry', 'snapshot', 'read', 'write'] as const)[random.below(4)] ?? 'entry';
      return { ...timed, kind: 'rot', peer, where, atPpm: random.below(1_000_000) };
    }
    case 'misdirect': return { ...timed, kind: 'misdirect', peer, atPpm: random.below(1_000_000) };
    case 'wipe': return { ...timed, kind: 'wipe', peer, power: random.chance(1, 3) };
  }
}

const upTo = (peers: number): number[] => Array.from({ length: peers }, (_, i) => i + 1);

/** Between one and `most` peers, in drawn order. */
function drawOrder(random: Random, peers: number, most: number): number[] {
  const left = upTo(peers), some: number[] = [];
  for (let n = random.between(1, Math.max(1, most)); n > 0 && left.length > 0; n -= 1) {
    some.push(...left.splice(random.below(left.length), 1));
  }
  return some;
}

function drawSome(random: Random, peers: number, most: number): number[] {
  return drawOrder(random, peers, most).sort((a, b) => a - b);
}

function shuffle(random: Random, peers: readonly number[]): number[] {
  const left = [...peers];
  return peers.flatMap(() => left.splice(random.below(left.length), 1));
}

const drawDirection = (random: Random): PartitionDirection =>
  (['both', 'both', 'a-to-b', 'b-to-a'] as const)[random.below(4)] ?? 'both';

/** Halves, one alone, a bridge, a ring; both ways or one. */
function drawPartition(random: Random, peers: number, timed: Timed): FaultOf<'partition' | 'ring'> {
  // With three, everybody is everybody's neighbour.
  const oneWay = random.chance(1, 2), ring = random.chance(1, 6) && peers > (oneWay ? 2 : 3);
  if (ring) return { ...timed, kind: 'ring', order: shuffle(random, upTo(peers)), oneWay };
  const direction = drawDirection(random);
  const a = random.chance(1, 2) ? [random.between(1, peers)] : drawSome(random, peers, Math.floor(peers / 2));
  const others = upTo(peers).filter((each) => !a.includes(each));
  const bridge = others.length > 1 && random.chance(1, 3) ? others[random.below(others.length)] : undefined;
  return { ...timed, kind: 'partition', a, b: others.filter((each) => each !== bridge), direction };
}

/** Each way between any two of them. */
export function allLinks(peers: number): LinkName[] {
  return upTo(peers)
    .flatMap((from) => upTo(peers).filter((to) => to !== from).map((to): LinkName => [from, to]));
}

/** All links, those of one peer, or single ones: one at least. */
function drawLinks(random: Random, peers: number): LinkName[] {
  const all = allLinks(peers), scope = random.below(3), one = random.between(1, peers);
  if (scope === 0) return all;
  if (scope === 1) return all.filter(([from, to]) => from === one || to === one);
  const some = all.filter(() => random.chance(1, 4)), any = all[random.below(all.length)];
  return some.length > 0 || any === undefined ? some : [any];
}

function drawConditions(random: Random): LinkConditions {
  const gray = random.chance(1, 5);
  const drawn = {
    ...drawDelay(random),
    lossPpm: gray ? 500_000 : random.chance(1, 2) ? random.between(0, 200_000) : 0,
    duplicatePpm: random.chance(1, 2) ? random.between(0, 200_000) : 0,
    reorderPpm: random.chance(1, 2) ? random.between(0, 300_000) : 0, reorderMsMax: random.between(1, 500),
  };
  // What a connection held that hung while the next one was at work may outlive who sent it.
  return random.chance(1, 3) ? { ...drawn, reorderMsMax: 20 * drawn.reorderMsMax } : drawn;
}

function drawDelay(random: Random): Pick<LinkConditions, 'delay' | 'delayMsMin' | 'delayMsMax'> {
  const delay = (['constant', 'uniform', 'exponential', 'heavy-tail'] as const)[random.below(4)] ?? 'uniform';
  const delayMsMin = random.between(0, 20), slow = random.chance(1, 4);
  // One message in 65,536 of a heavy tail takes more than a hundred times the mean.
  const mostMs = delay === 'heavy-tail' ? 20 : slow ? 400 : 50;
  return { delay, delayMsMin, delayMsMax: Math.max(delayMsMin, random.between(1, mostMs)) };
}

const plainLink: LinkConditions = {
  delay: 'exponential', delayMsMin: 0.2, delayMsMax: 2,
  lossPpm: 0, duplicatePpm: 0, reorderPpm: 0, reorderMsMax: 0,
};

/** About half of what one peer sends, hears, or both, is lost: it is neither there nor gone. */
function drawGray(random: Random, peers: number): Pick<FaultOf<'links'>, 'links' | 'conditions'> {
  const one = random.between(1, peers), way = random.below(3);
  const links = allLinks(peers)
    .filter(([from, to]) => (way !== 1 && from === one) || (way !== 0 && to === one));
  return { links, conditions: { ...plainLink, lossPpm: random.between(300_000, 700_000) } };
}

/** Slow wires, with a queue of a fraction of a second up to some seconds before them. */
function drawNarrow(random: Random, peers: number): Pick<FaultOf<'links'>, 'links' | 'conditions'> {
  const slow = random.chance(1, 3);
  const bytesPerSecond = slow ? random.between(2_000, 20_000) : random.between(20_000, 500_000);
  const queueBytesMax = Math.max(2_000, Math.round(bytesPerSecond * random.between(1, 30) / 10));
  return { links: drawLinks(random, peers), conditions: { ...plainLink, bytesPerSecond, queueBytesMax } };
}

/** All clogged by the half of the time, the first opened after it. */
function drawSwizzle(
  random: Random, peers: number, forMs: number,
): Pick<FaultOf<'swizzle'>, 'clogs' | 'opens' | 'everyMs'> {
  const clogs = drawOrder(random, peers, peers);
  return { clogs, opens: shuffle(random, clogs), everyMs: Math.max(1, Math.floor(forMs / 2 / clogs.length)) };
}

function drawRuntime(random: Random, peer: number, timed: Timed): Fault {
  if (random.chance(1, 3)) {
    return { ...timed, kind: 'runtime-down', peer, containers: random.chance(1, 2) ? 'die' : 'live' };
  }
  return { ...timed, kind: 'runtime', peer, faults: drawRuntimeFaults(random) };
}

/** Chances in a thousand. */
function drawRuntimeFaults(random: Random): Partial<ContainerFaults> {
  const some = (most: number): number => (random.chance(1, 2) ? random.between(0, most) : 0);
  return {
    pullMsMax: random.between(1, 20_000), callMsMax: random.between(1, 2_000), pullFails: some(400),
    sandboxFails: some(300), createFails: some(300), startFails: some(300), crashes: some(300),
    crashMsMax: random.between(100, 20_000), eventsLost: some(300), removeFails: some(900),
  };
}

// ── how the world is when nothing is wrong with it ───────────────────────────────────────────────────────

export function drawWorld(
  random: Random, peers: number, clocksOff: boolean,
): Pick<FaultPlan, 'links' | 'disks' | 'clocks' | 'logBounds'> {
  const delay = (['constant', 'uniform', 'exponential', 'heavy-tail'] as const)[random.below(4)] ?? 'uniform';
  const delayMsMax = random.between(1, 10);
  return {
    links: {
      // The longest of a heavy tail is 542 times as long: too short to be taken for a leader's silence.
      delay, ...delay === 'heavy-tail' ? { delayMsMin: 0.05, delayMsMax: delayMsMax / 20 }
        : { delayMsMin: 0.2, delayMsMax },
      lossPpm: 0, duplicatePpm: 0, reorderPpm: 0, reorderMsMax: 0,
    },
    disks: { syncMsMin: 0.1, syncMsMax: random.between(1, 5) },
    clocks: Array.from({ length: peers }, () => drawClock(random, clocksOff)),
    logBounds: drawBounds(random),
  };
}

/** Rates well within what leases bear (`driftPpmMax`); real clocks differ by less than a thousandth of it. */
function drawClock(random: Random, faulty: boolean): ClockFault {
  const ppmMax = random.chance(1, 4) ? 50_000 : 300, skewMsMax = random.chance(1, 4) ? 3_600_000 : 2_000;
  const driftPpm = random.between(-ppmMax, ppmMax), wallSkewMs = random.between(-skewMsMax, skewMsMax);
  return faulty ? { driftPpm, wallSkewMs } : { driftPpm: 0, wallSkewMs: 0 };
}

function drawBounds(random: Random): FaultPlan['logBounds'] {
  const small = {
    logEntriesBeforeSnapshot: random.between(10, 300), logEntriesKept: random.between(0, 100),
    snapshotChunkBytes: random.between(200, 20_000), appendBytesMax: random.between(1_000, 50_000),
  };
  // The smallest: whoever was away for a moment needs a snapshot.
  const least = { ...small, logEntriesBeforeSnapshot: 20, logEntriesKept: 0 };
  const some = random.chance(1, 6) ? least : random.chance(2, 3) ? small : {};
  return {
    ...some,
    // A leader that is soon full, and informers that are soon too late.
    ...random.chance(1, 4) ? { uncommittedBytesMax: random.between(8_000, 40_000) } : {},
    ...random.chance(1, 4) ? { changesKept: random.between(50, 400) } : {},
  };
}
