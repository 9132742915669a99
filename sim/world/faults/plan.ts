// Faults as data: a plan says what goes wrong in a run, when, and where. It is drawn from the seed, printed
// before the run, saved, edited and replayed (`faults/check.ts` reads it back).
//
// Swarm testing, after Groce and others: whole classes of faults are off in some runs, and so are users, so
// that those which hide each other are seen apart. What always holds: every fault is over by `healMs`, but
// for what it has asked of others (a peer that was to leave may still be on its way out; a machine whose disk
// was lost may still be joining); the plan is plain JSON; peers count from 1 and are places: a machine that
// takes another's place has its number.

import { createRandom, hash32, hashText } from '../../../cluster/random.ts';
import type { PeerConfig } from '../../../actors/core/core.ts';
import { drawCore, focusedCoreOneIn } from './core.ts';
import { drawClass, drawWorld } from './draw.ts';
import type { ClockFault } from '../ports/clock.ts';
import type { ContainerFaults } from '../ports/containers.ts';
import type { DiskConditions } from '../ports/disk.ts';
import type { PartitionDirection } from '../ports/network.ts';
import type { NetworkCosts } from '../ports/network/thread.ts';
import type { LinkConditions } from '../ports/network/conditions.ts';
import type { Shortage } from '../ports/pressure.ts';
import { drawSetup } from './setup.ts';
import type { ClusterSetup } from './setup.ts';
import type { StorageFault } from './storage.ts';
import { mixingUserNames } from './users.ts';
import type { ThrowFault } from './throws.ts';

export const faultClasses = [
  'partition', 'cut-leader', 'links', 'gray', 'bandwidth', 'clog', 'flap', 'swizzle',
  'crash', 'crash-loop', 'crash-within', 'crash-leader', 'power', 'pause', 'roll', 'move',
  'slow-disk', 'disk-fails', 'full-disk', 'rot', 'misdirect', 'wipe', 'restore',
  'clocks', 'rates', 'runtime', 'containers', 'late', 'leave', 'replace',
  'rough-return', 'upgrade',
  'outage', 'shutdown', 'pressure', 'engine', 'volumes', 'pod-traffic', 'partial-partition', 'frozen-disk',
  'replicas', 'throws', 'ambush',
] as const;
export type FaultClass = (typeof faultClasses)[number];

/** From one peer to another, by number. */
export type LinkName = readonly [from: number, to: number];

export interface Ambush {
  /** The fault waits for a step of a protocol that concerns its peers, lets this many pass, and strikes at the next. */
  readonly afterSteps?: number;
}

export interface Timed { readonly atMs: number; readonly forMs: number }

export type Fault = Timed
  & (NetworkFault | ProcessFault | DiskFault | ClockSetting | RuntimeFault | MemberFault | HostFault | StorageFault
    | ThrowFault);

export type NetworkFault =
  /** Peers in neither group see both: a bridge. */
  | { readonly kind: 'partition'; readonly a: readonly number[]; readonly b: readonly number[];
      readonly direction: PartitionDirection } & Ambush
  /**
   * Every `everyMs`, whoever leads by then is cut off from all others, and who was cut off before is not any
   * more. After Jepsen. What several leaders in a row began and none could finish meets in one log.
   */
  | { readonly kind: 'cut-leader'; readonly everyMs: number; readonly direction: PartitionDirection }
  /**
   * Likewise, but each new leader, at most so long after its election: the one before it comes back, perhaps
   * with more entries that were never committed than the later terms have. After figure 8 of the Raft paper.
   */
  | { readonly kind: 'cut-elected'; readonly withinMs: number; readonly direction: PartitionDirection }
  /** Each sees its two neighbours in this order only; `oneWay`: it hears only the one before it. */
  | { readonly kind: 'ring'; readonly order: readonly number[]; readonly oneWay: boolean }
  | { readonly kind: 'links'; readonly links: readonly LinkName[]; readonly conditions: LinkConditions }
  | { readonly kind: 'clog'; readonly links: readonly LinkName[] }
  /** The links are down for the first `downMs` of every `everyMs`. */
  | { readonly kind: 'flap'; readonly links: readonly LinkName[]; readonly everyMs: number;
      readonly downMs: number }
  /**
   * All links of one peer after the other are clogged, one every `everyMs`, in the order of `clogs`; at the
   * end they open one by one, in the order of `opens`, the last when the fault is over. After FoundationDB.
   */
  | { readonly kind: 'swizzle'; readonly clogs: readonly number[]; readonly opens: readonly number[];
      readonly everyMs: number };

export type ProcessFault =
  /** The processes are killed, and started again after `forMs`; containers go on. */
  | { readonly kind: 'crash'; readonly peers: readonly number[] } & Ambush
  /** The process is killed every `everyMs`, and started again at once: it has time for no more than that. */
  | { readonly kind: 'crash-loop'; readonly peer: number; readonly everyMs: number }
  /**
   * The process dies within an event, when it has made so many calls to this port in it and is about to make
   * the next: a part of what the event should bring about is done, the rest never is. It starts again when
   * the fault is over. While no event makes that many calls, nothing happens.
   */
  | { readonly kind: 'crash-within'; readonly peer: number; readonly port: FusePort;
      readonly calls: number }
  /**
   * Whoever leads dies as what its own scheduler or one of its controllers wants is to leave it for its disk
   * and for the others, after so many of these: what they saw is there, what they made of it is lost. It
   * starts again when the fault is over. After Sieve's intermediate states.
   */
  | { readonly kind: 'crash-leader'; readonly writes: number }
  /** The machines lose power: containers die too. */
  | { readonly kind: 'power'; readonly peers: readonly number[] } & Ambush
  /** The peer stops its pods gracefully, and the machine powers off. */
  | { readonly kind: 'shutdown'; readonly peer: number }
  /** The process stands still; what comes meanwhile waits. */
  | { readonly kind: 'pause'; readonly peer: number }
  /** The machine is moved: its peer is killed, and starts again under another address. */
  | { readonly kind: 'move'; readonly peer: number }
  /** A `roll` after which the peers run another release. Those that are refused as too old are upgraded again. */
  | { readonly kind: 'upgrade'; readonly order: readonly number[]; readonly everyMs: number;
      readonly to: 'current' | 'previous' }
  /** As for an upgrade: every `everyMs` the next one is told to stop, and starts again after half of that. */
  | { readonly kind: 'roll'; readonly order: readonly number[]; readonly everyMs: number };

/** The port whose calls count; `any`: of all of these together. */
export type FusePort = 'any' | 'disk' | 'network' | 'containers' | 'clients';

/** What may be lost for good is lost only where `faults/atlas.ts` says that it can be spared. */
export type DiskFault =
  | { readonly kind: 'slow-disk'; readonly peer: number; readonly conditions: DiskConditions }
  /** Likewise the disk of whoever leads when it begins. */
  | { readonly kind: 'slow-leader'; readonly conditions: DiskConditions }
  /**
   * The next sync fails, the peer stops, and is started again when the fault is over. `keeps`: a part of what
   * was to be synced may be on the disk.
   */
  | { readonly kind: 'disk-fails'; readonly peer: number; readonly keeps?: boolean }
  /** So many bytes more, and the disk is full; the peer stops at the first write that does not fit. */
  | { readonly kind: 'full-disk'; readonly peer: number; readonly roomBytes: number }
  /**
   * Bits go bad. `entry`, `snapshot`: stored ones, while the peer is down for `forMs`. `read`: as they are
   * read when it starts after `forMs`. `write`: as the next records are written; the peer is killed and
   * started at the end of the fault, and then finds out.
   */
  | { readonly kind: 'rot'; readonly peer: number; readonly where: 'entry' | 'snapshot' | 'read' | 'write';
      readonly atPpm: number }
  /** The next records are written over an older one; found out as with `rot` on `write`. */
  | { readonly kind: 'misdirect'; readonly peer: number; readonly atPpm: number }
  /** The disk is copied. At the end the machine loses power and starts again from the copy. */
  | { readonly kind: 'restore'; readonly peer: number }
  /** The peer is killed and finds an empty disk when it starts again; `power`: its containers are dead. */
  | { readonly kind: 'wipe'; readonly peer: number; readonly power: boolean };

export type ClockSetting =
  /** The wall clock is set forward, or back, and set right again at the end. */
  | { readonly kind: 'clock-jump'; readonly peer: number; readonly skewMs: number }
  /** Both clocks run at this rate instead of their own; never beyond `driftPpmMax` of `ports/clock.ts`. */
  | { readonly kind: 'clock-rate'; readonly peer: number; readonly driftPpm: number };

export type RuntimeFault =
  | { readonly kind: 'runtime'; readonly peer: number; readonly faults: Partial<ContainerFaults> }
  /** The daemon is down, then up again. `die`: the containers went down with it. */
  | { readonly kind: 'runtime-down'; readonly peer: number; readonly containers?: 'live' | 'die' }
  /** One in `oneIn` containers exits with code 1, vanishes, or loses its sandbox. `prune` removes stopped ones. */
  | { readonly kind: 'containers'; readonly peer: number; readonly oneIn: number;
      readonly how: 'exit' | 'lose' | 'sandbox' | 'prune' };

export type HostFault =
  | { readonly kind: 'pressure'; readonly peer: number; readonly short: Shortage }
  /** The engine accepts calls, but carries them out only when the fault is over. It reports no events meanwhile. */
  | { readonly kind: 'hung-engine'; readonly peer: number }
  /** Likewise the volume calls of each pod that sets up an NFS volume. */
  | { readonly kind: 'hung-volume'; readonly peer: number }
  /** The disk that holds the claims' directories is not mounted. */
  | { readonly kind: 'missing-volumes'; readonly peer: number }
  /** No sync of the log's disk ends before the fault does. */
  | { readonly kind: 'frozen-disk'; readonly peer: number }
  /** Pod traffic between two nodes is dropped, or without `other` all that the node forwards. */
  | { readonly kind: 'pod-traffic'; readonly peer: number; readonly other?: number; readonly drops: 'all' | 'large' | 'probes' | 'direct' };

export type MemberFault =
  /** The machine is switched on for the first time when the fault is over; it begins with the run. */
  | { readonly kind: 'late'; readonly peer: number }
  /** It is taken out of the cluster; its machine is emptied and joins again when the fault is over. */
  | { readonly kind: 'leave'; readonly peer: number }
  /**
   * The machine is gone for good, and its peer taken out. Another machine takes its place when the fault is
   * over: another identity and address, under the `same` name, once the former member is out, or an `other`.
   */
  | { readonly kind: 'replace'; readonly peer: number; readonly name: 'same' | 'other' };

export type FaultOf<Kind extends Fault['kind']> = Extract<Fault, { readonly kind: Kind }>;

export interface FaultPlan {
  readonly version: 1;
  readonly seed: number;
  readonly peers: number;
  readonly minutes: number;
  /** All faults are over, and users change nothing any more. */
  readonly healMs: number;
  /** What is desired must have come about this long after `healMs`. */
  readonly boundMs: number;
  readonly classes: readonly FaultClass[];
  /** How links and disks are when nothing is wrong with them. */
  readonly links: LinkConditions;
  readonly disks: DiskConditions;
  /** Each peer's clocks, for the whole run. */
  readonly clocks: readonly ClockFault[];
  /** Bounds of the log: small ones in many runs, so that snapshots and long catching up are met. */
  readonly logBounds: NonNullable<PeerConfig['logBounds']>;
  /** The peers that heal at `healMs`; all without it. What the others suffer becomes permanent. */
  readonly core?: readonly number[];
  /** Which users start, by name; all without it. */
  readonly users?: readonly string[];
  /** All are members from the beginning: a thousand joins are not what a large run is about. */
  readonly formed?: boolean;
  /** So many of the peers, the last ones, join as workers. They do so in a formed cluster too. */
  readonly workers?: number;
  /** The member that joins as a witness, as does any machine that takes its place. Never the first. */
  readonly witnessPeer?: number;
  /** Absent: the network costs members no time. */
  readonly memberCosts?: NetworkCosts;
  readonly setup?: ClusterSetup;
  /** In order of time. */
  readonly faults: readonly Fault[];
}

export interface PlanOptions {
  readonly peers: number;
  readonly minutes: number;
  /** Classes that may be drawn; all without it. */
  readonly classes?: readonly FaultClass[];
  /** The run has these classes for sure, with twice as many faults. It spends little time on healing. */
  readonly stressed?: readonly FaultClass[];
  /** Who uses the cluster; drawn without it. */
  readonly users?: 'all' | readonly string[];
  /** How many of the peers are workers; none without it. `some` draws that, and leaves at least three members. */
  readonly workers?: number | 'some';
  /** Whether one of three or more members is a witness; `some` draws that. None without it. */
  readonly witness?: boolean | 'some';
}

/** Of so many runs that may have a class of faults, one has it. */
const classOneIn = 2;
/** Evicted pods are replaced with back-off, which can make a run three times as long. */
const rareClasses: Partial<Readonly<Record<FaultClass, number>>> = {
  'pressure': 5, 'shutdown': 3, 'engine': 3, 'volumes': 3, 'pod-traffic': 3, 'partial-partition': 3, 'frozen-disk': 3,
};
/** And a certain user comes in so many of so many. */
const userShare = [1, 4] as const;
/** Of two members, none can be spared; one machine alone holds everything, and has no links. */
const peersMin: Partial<Readonly<Record<FaultClass, number>>> = {
  'leave': 3, 'replace': 3, 'wipe': 3, 'restore': 3, 'rot': 3, 'misdirect': 3,
  'late': 2, 'ambush': 2, 'cut-leader': 3, 'roll': 2, 'move': 2, 'rough-return': 2,
  'outage': 2, 'pod-traffic': 2, 'partial-partition': 3,
  'partition': 2, 'links': 2, 'gray': 2, 'bandwidth': 2, 'clog': 2, 'flap': 2, 'swizzle': 2,
};
/** Faults begin once a cluster can have formed. */
const quietMs = 4_000;
/** Most clusters settle and fall silent within this time. A run goes on for as long as its own needs. */
const healingMs = 45_000;

export function drawPlan(seed: number, options: PlanOptions): FaultPlan {
  const { peers, minutes, classes: allowed = faultClasses, users = drawUsers(seed), stressed } = options;
  const workers = options.workers === 'some' ? drawWorkers(seed, peers) : options.workers ?? 0;
  const witnessPeer = drawWitness(seed, peers - workers, options);
  const mayUpgrade = workers === 0 && witnessPeer === null;
  // The release before an upgrade has no workers and no witnesses.
  const classes = faultClasses.filter((each) => allowed.includes(each) && peers - workers >= (peersMin[each] ?? 1) && (mayUpgrade || each !== 'upgrade')
    && (stressed?.includes(each) || createRandom(hash32(seed, hashText(each), 2)).chance(1, rareClasses[each] ?? classOneIn)));
  const healMs = Math.max(quietMs, Math.round(minutes * 60_000 * 0.55), stressed ? Math.round(minutes * 60_000) - healingMs : 0);
  const span = { peers, fromMs: quietMs, healMs };
  const faults = classes.flatMap((each) => [
    ...drawClass(seed, each, span, stressed?.includes(each)),
    ...stressed?.includes(each) && each !== 'late' ? drawClass(hash32(seed, 2), each, span, true) : [],
  ]);
  const stormy = (['runtime', 'containers', 'pressure'] as const).some((each) => classes.includes(each));
  return {
    version: 1, seed, peers, minutes, healMs,
    // Back-off after crashes and failed pulls takes up to five minutes by itself.
    boundMs: stormy ? 480_000 : 150_000,
    classes, ...drawWorld(createRandom(hash32(seed, 0xfa017)), peers, classes.includes('clocks')),
    ...drawCore(seed, peers, classes, stressed ? focusedCoreOneIn : 2), ...users === 'all' ? {} : { users }, setup: drawSetup(seed, users), ...workers > 0 && { workers },
    ...witnessPeer !== null && { witnessPeer },
    faults: faults.sort((a, b) => a.atMs - b.atMs || (a.kind < b.kind ? -1 : 1)),
  };
}

function drawWorkers(seed: number, peers: number): number {
  const random = createRandom(hash32(seed, 0x776f726b));
  return peers > 3 && random.chance(1, 4) ? random.between(1, peers - 3) : 0;
}

/** A run that is meant to upgrade gets a witness only on request. */
function drawWitness(seed: number, members: number, { witness = false, stressed }: PlanOptions): number | null {
  const random = createRandom(hash32(seed, 0x7769746e));
  const isWanted = witness === 'some' ? random.chance(1, 4) && !stressed?.includes('upgrade') : witness;
  return isWanted && members >= 3 ? random.between(2, members) : null;
}

/** Each for itself, so that a new one moves no other. */
const drawUsers = (seed: number): readonly string[] =>
  mixingUserNames.filter((name) => createRandom(hash32(seed, hashText(name), 3)).chance(...userShare));
