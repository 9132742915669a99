// Reads a plan that somebody may have edited: every field of every fault is looked at, and the first that is
// wrong is named, with what it should be. What always holds: what is let through can be run; a field that is
// not known is refused, because it would be ignored in silence.

import type { Fault, FaultOf, FaultPlan } from './plan.ts';
import { faultClasses } from './plan.ts';
import { driftPpmMax } from '../ports/clock.ts';
import type { ClockFault } from '../ports/clock.ts';
import { noFaults } from '../ports/containers.ts';
import { thisRelease } from '../../../cluster/release.ts';
import { equipmentOfUsers, schedulerPolicies } from './setup.ts';
import type { ClusterSetup } from './setup.ts';
import { storageHarms, volumeSteps } from './storage.ts';
import { userNames } from './users.ts';
import type { DiskConditions } from '../ports/disk.ts';
import type { LinkConditions } from '../ports/network/conditions.ts';

/** The message names the field: `faults[2].peer: …`. */
export class PlanError extends Error { override name = 'PlanError'; }

export function checkPlan(raw: unknown): FaultPlan {
  const whole = record(raw, 'the plan');
  if (whole['version'] !== 1) fail('version', `1 is the only supported version, not ${show(whole['version'])}`);
  const peers = integer(1, peersMax)(whole['peers'], 'peers');
  const plan = shaped<FaultPlan>(planShape(peers), optionalInPlan)(raw, '') as FaultPlan;
  const { faults, healMs, minutes, clocks, core } = plan;
  if (clocks.length !== peers) fail('clocks', `one for each of ${peers} peers, not ${clocks.length}`);
  if (core !== undefined && core.length === 0) fail('core', 'at least one peer');
  if (healMs > minutes * 60_000) fail('healMs', `at most the whole run, ${minutes * 60_000}`);
  faults.forEach(({ atMs, forMs }, n) => {
    const before = faults[n - 1];
    if (before !== undefined && before.atMs > atMs) fail(`faults[${n}].atMs`, 'faults must be sorted by time');
    if (atMs + forMs <= healMs) return;
    fail(`faults[${n}].forMs`, `over by healMs, ${healMs}, not at ${atMs + forMs}`);
  });
  return plan;
}

/** Looks at a value; what it gives back is what it was given. */
type Check = (value: unknown, path: string) => unknown;
/** One check for each field that there is, or may be. */
type Shape<T> = { readonly [Field in keyof T]-?: Check };

const peersMax = 1_000, dayMs = 86_400_000, minutesMax = 1_000;
const ppm = integer(0, 1_000_000), perThousand = integer(0, 1_000);
const duration = number(0, minutesMax * 60_000);

// ── the plan ─────────────────────────────────────────────────────────────────────────────────────────────

const optionalInPlan: readonly (keyof FaultPlan)[] = ['users', 'core', 'formed', 'setup', 'workers', 'witnessPeer', 'memberCosts'];

function planShape(peers: number): Shape<FaultPlan> {
  const peer = integer(1, peers);
  return {
    version: oneOf([1]), seed: integer(0, Number.MAX_SAFE_INTEGER), peers: integer(1, peersMax),
    minutes: number(0, minutesMax), healMs: duration, boundMs: duration,
    classes: listOf(oneOf(faultClasses)), links: conditions, disks: diskConditions,
    clocks: listOf(clock), logBounds: shaped(boundsShape, 'all'), core: listOf(peer),
    users: listOf(oneOf(userNames)), formed: oneOf([true, false]), workers: integer(0, peers - 1),
    witnessPeer: integer(2, peers),
    memberCosts: shaped<NonNullable<FaultPlan['memberCosts']>>({ handshakeMs: duration, messageMs: duration, kilobyteMs: duration }),
    setup: shaped<ClusterSetup>({
      authority: oneOf(['fresh', 'expiring']), etcFiles: oneOf([true]), scheduler: oneOf(schedulerPolicies),
      previousLevel: integer(1, thisRelease.maxLevel - 1), backend: oneOf(['adaptive', 'wireguard']),
      budgetBytes: integer(2 ** 24, 2 ** 36),
      smallestPeer: integer(1, 3),
      equipment: listOf(oneOf(Object.values(equipmentOfUsers))),
    }, 'all'),
    faults: listOf((value, path) => checkFault(value, path, peers)),
  };
}

const count = integer(0, 1_000_000_000);
const boundsShape: Shape<FaultPlan['logBounds']> = {
  logEntriesBeforeSnapshot: count, logEntriesKept: count, snapshotChunkBytes: integer(1, 1_000_000_000),
  appendBytesMax: integer(1, 1_000_000_000), commitNoticeMs: duration,
  uncommittedBytesMax: integer(1, 1_000_000_000), changesKept: integer(1, 1_000_000_000),
};

function clock(value: unknown, path: string): unknown {
  const shape: Shape<ClockFault> = { driftPpm: drift, wallSkewMs: number(-100 * dayMs, 100 * dayMs) };
  return shaped(shape)(value, path);
}

/** Beyond it, leases promise nothing. */
function drift(value: unknown, path: string): unknown {
  if (typeof value === 'number' && Math.abs(value) > driftPpmMax) {
    fail(path, `at most ${driftPpmMax} either way, not ${value}: the leader's lease is unsafe beyond that`);
  }
  return number(-driftPpmMax, driftPpmMax)(value, path);
}

function conditions(value: unknown, path: string): unknown {
  const shape: Shape<LinkConditions> = {
    delay: oneOf(['constant', 'uniform', 'exponential', 'heavy-tail']), delayMsMin: duration,
    delayMsMax: duration, lossPpm: ppm, duplicatePpm: ppm, reorderPpm: ppm, reorderMsMax: duration,
    bytesPerSecond: integer(1, 1_000_000_000_000), queueBytesMax: integer(1, 1_000_000_000_000),
  };
  const found = shaped<LinkConditions>(shape, ['bytesPerSecond', 'queueBytesMax'])(value, path);
  const { delayMsMin, delayMsMax } = found as LinkConditions;
  return ordered(delayMsMin, delayMsMax, `${path}.delayMsMin`, found);
}

function diskConditions(value: unknown, path: string): unknown {
  const shape: Shape<DiskConditions> = { syncMsMin: duration, syncMsMax: duration };
  const found = shaped(shape)(value, path);
  const { syncMsMin, syncMsMax } = found as DiskConditions;
  return ordered(syncMsMin, syncMsMax, `${path}.syncMsMin`, found);
}

function ordered(low: number, high: number, path: string, found: unknown): unknown {
  return low > high ? fail(path, `at most ${high}, not ${low}`) : found;
}

// ── the faults ───────────────────────────────────────────────────────────────────────────────────────────

type FaultShapes = {
  readonly [Kind in Fault['kind']]: Shape<Omit<FaultOf<Kind>, 'kind' | 'atMs' | 'forMs'>>;
};

/** Fields that a plan of an earlier version does not have. */
const optionalInFault: readonly string[] = ['keeps', 'containers', 'other', 'during', 'onPeer', 'afterSteps'];

function checkFault(value: unknown, path: string, peers: number): unknown {
  const shapes = faultShapes(peers), { kind } = record(value, path);
  if (typeof kind !== 'string' || !Object.hasOwn(shapes, kind)) {
    return fail(`${path}.kind`, `one of ${Object.keys(shapes).join(', ')}, not ${show(kind)}`);
  }
  const own: Shape<object> = shapes[kind as Fault['kind']];
  const shape = { kind: oneOf([kind]), atMs: duration, forMs: duration, ...own };
  const found = shaped(shape, optionalInFault)(value, path) as Fault;
  if (kind === 'late' && found.atMs !== 0) {
    fail(`${path}.atMs`, '0: a late machine is late from the beginning');
  }
  return found;
}

function faultShapes(peers: number): FaultShapes {
  const peer = integer(1, peers), some = distinct(peer), flag = oneOf([true, false]);
  const direction = oneOf(['both', 'a-to-b', 'b-to-a']);
  const links = listOf((value, path) => {
    const ends = listOf(peer)(value, path) as readonly number[];
    return ends.length === 2 && ends[0] !== ends[1] ? ends : fail(path, 'two different peers: from, to');
  });
  const faultyRuntime: Shape<typeof noFaults> = {
    pullMsMax: duration, callMsMax: duration, pullFails: perThousand, sandboxFails: perThousand,
    createFails: perThousand, startFails: perThousand, crashes: perThousand, crashMsMax: duration,
    eventsLost: perThousand, removeFails: perThousand,
  };
  return {
    'partition': { a: some, b: some, direction, afterSteps: count },
    'cut-elected': { withinMs: number(0, dayMs), direction },
    'cut-leader': { everyMs: number(1, dayMs), direction },
    'ring': { order: some, oneWay: flag },
    'links': { links, conditions }, 'clog': { links },
    // The shortest that the heap need bear: a thousand changes a second.
    'flap': { links, everyMs: number(1, dayMs), downMs: number(0, dayMs) },
    'swizzle': { clogs: some, opens: some, everyMs: number(0, dayMs) },
    'crash': { peers: some, afterSteps: count }, 'crash-loop': { peer, everyMs: number(1, dayMs) },
    'power': { peers: some, afterSteps: count }, 'pause': { peer }, 'move': { peer },
    'crash-within': {
      peer, port: oneOf(['any', 'disk', 'network', 'containers', 'clients']), calls: integer(0, 1_000_000),
    },
    'crash-leader': { writes: integer(0, 1_000_000) }, 'roll': { order: some, everyMs: number(1, dayMs) },
    'upgrade': { order: some, everyMs: number(1, dayMs), to: oneOf(['current', 'previous']) },
    'slow-disk': { peer, conditions: diskConditions }, 'slow-leader': { conditions: diskConditions },
    'disk-fails': { peer, keeps: flag },
    'full-disk': { peer, roomBytes: count },
    'rot': { peer, where: oneOf(['entry', 'snapshot', 'read', 'write']), atPpm: ppm },
    'misdirect': { peer, atPpm: ppm }, 'wipe': { peer, power: flag }, 'restore': { peer },
    'clock-jump': { peer, skewMs: number(-100 * dayMs, 100 * dayMs) },
    'clock-rate': { peer, driftPpm: drift },
    'runtime': { peer, faults: shaped(faultyRuntime, 'all') },
    'runtime-down': { peer, containers: oneOf(['live', 'die']) },
    'containers': { peer, oneIn: integer(1, 1_000_000), how: oneOf(['exit', 'lose', 'sandbox', 'prune']) },
    'shutdown': { peer }, 'hung-engine': { peer }, 'hung-volume': { peer },
    'missing-volumes': { peer }, 'frozen-disk': { peer },
    'pressure': { peer, short: oneOf(['memory', 'disk', 'pids', 'images']) },
    'pod-traffic': { peer, other: peer, drops: oneOf(['all', 'large', 'probes', 'direct']) },
    'storage': { peer, harm: oneOf(storageHarms), during: oneOf(volumeSteps) },
    'throws': {
      onPeer: peer, oneIn: integer(1, 1_000_000),
      unit: (value, path) => (typeof value === 'string' ? value : fail(path, `text, not ${show(value)}`)),
    },
    'late': { peer: integer(2, Math.max(2, peers)) }, 'leave': { peer },
    'replace': { peer, name: oneOf(['same', 'other']) },
  };
}

// ── shapes ───────────────────────────────────────────────────────────────────────────────────────────────

function shaped<T>(shape: Shape<T>, optional: readonly string[] | 'all' = []): Check {
  return (value, path) => {
    const found = record(value, path), checks: Readonly<Record<string, Check>> = { ...shape };
    const at = (name: string): string => (path === '' ? name : `${path}.${name}`);
    const unknown = Object.keys(found).find((name) => !Object.hasOwn(checks, name));
    if (unknown !== undefined) {
      fail(at(unknown), `unknown field; expected one of ${Object.keys(checks).join(', ')}`);
    }
    for (const [name, check] of Object.entries(checks)) {
      if (found[name] !== undefined) check(found[name], at(name));
      else if (optional !== 'all' && !optional.includes(name)) fail(at(name), 'is missing');
    }
    return value;
  };
}

function record(value: unknown, path: string): Readonly<Record<string, unknown>> {
  const fits = typeof value === 'object' && value !== null && !Array.isArray(value);
  return fits ? value as Readonly<Record<string, unknown>>
    : fail(path, `an object, not ${show(value)}`);
}

function listOf(check: Check): Check {
  return (value, path) => {
    if (!Array.isArray(value)) return fail(path, `a list, not ${show(value)}`);
    value.forEach((each: unknown, n) => check(each, `${path}[${n}]`));
    return value;
  };
}

function distinct(check: Check): Check {
  return (value, path) => {
    const list = listOf(check)(value, path) as readonly unknown[];
    const twice = list.find((each, n) => list.indexOf(each) !== n);
    return twice === undefined ? list : fail(path, `each once, not ${show(twice)} twice`);
  };
}

function oneOf(allowed: readonly (string | number | boolean)[]): Check {
  return (value, path) => {
    const fits = allowed.some((each) => each === value);
    return fits ? value : fail(path, `${allowed.join(' or ')}, not ${show(value)}`);
  };
}

function integer(low: number, high: number): (value: unknown, path: string) => number {
  return (value, path) => (Number.isInteger(value) && (value as number) >= low && (value as number) <= high
    ? value as number : fail(path, `an integer, ${low} to ${high}, not ${show(value)}`));
}

function number(low: number, high: number): Check {
  return (value, path) => (typeof value === 'number' && value >= low && value <= high
    ? value : fail(path, `a number, ${low} to ${high}, not ${show(value)}`));
}

function fail(path: string, wanted: string): never {
  throw new PlanError(`${path === '' ? 'the plan' : path}: ${wanted}`);
}

const show = (value: unknown): string =>
  (value === undefined ? 'nothing' : (JSON.stringify(value) ?? String(value)).slice(0, 40));
