// Most seeds focus on one subject: a few users, and many of the faults that bear on them. Such a run is short, and its
// cluster is up often enough to make progress. The other seeds mix everything, for the bugs that no list foresees.
// Consecutive seeds take the subjects in turn, so that even a short swarm meets every user.

import { createRandom, hash32 } from '../../../cluster/random.ts';
import type { Random } from '../../../cluster/random.ts';
import { drawCore, focusedCoreOneIn } from './core.ts';
import { faultClasses } from './plan.ts';
import type { FaultClass, PlanOptions } from './plan.ts';
import { mixingUserNames } from './users.ts';

interface Subject {
  readonly minutes: number;
  readonly users: readonly string[];
  /** Every run has these. */
  readonly always?: readonly FaultClass[];
  /** Each run has `classesPerRun` of these. */
  readonly classes: readonly FaultClass[];
  readonly classesPerRun: number;
  /** The sizes of cluster to draw from. Default: `usualPeers`. */
  readonly peers?: readonly number[];
  /** Every run has all its users, and nothing of other subjects. */
  readonly isAlone?: true;
}

/** Three peers cost a third less than five, but have no workers and no spare node for a copy. */
const usualPeers = [3, 3, 5];

const peerFaults = ['crash', 'crash-leader', 'crash-within', 'power', 'partition', 'pause', 'slow-disk'] as const;
/** Slow links widen the races between writers, and leave the cluster up. */
const delays = ['links'] as const;
const hostFaults = ['crash', 'power', 'outage', 'partition', 'roll', 'replace', 'leave', 'throws'] as const;

const subjects = {
  log: {
    minutes: 1.5,
    users: ['registrar-1', 'registrar-2', 'registrar-3', 'reader-1', 'importer', 'watcher-3'],
    classes: [
      ...peerFaults,
      ...([
        'links',
        'cut-leader',
        'gray',
        'bandwidth',
        'clog',
        'flap',
        'swizzle',
        'crash-loop',
        'roll',
        'move',
        'rough-return',
      ] as const),
      ...([
        'disk-fails',
        'full-disk',
        'frozen-disk',
        'rot',
        'misdirect',
        'wipe',
        'restore',
        'clocks',
        'rates',
      ] as const),
      ...(['late', 'leave', 'replace', 'upgrade'] as const),
    ],
    classesPerRun: 5,
    peers: [3, 4, 5, 5],
  },
  api: {
    minutes: 1.5,
    users: [
      'bookkeeper',
      'guest',
      'hasty',
      'historian',
      'explorer',
      'lodger',
      'tenant-1',
      'family',
      'extender',
      'signer',
      'watcher-1',
      'watcher-4',
    ],
    always: delays,
    classes: [...peerFaults, 'clog', 'rough-return', 'upgrade'],
    classesPerRun: 2,
  },
  workloads: {
    minutes: 1.5,
    users: [
      'deployer-1',
      'deployer-2',
      'rival',
      'evictor',
      'releaser',
      'blunderer',
      'database',
      'daemon',
      'singleton',
      'loner',
      'elector',
      'operator',
      'tuner',
      'watcher-2',
    ],
    always: delays,
    classes: [...peerFaults, 'outage', 'rough-return', 'roll', 'shutdown', 'replace', 'throws'],
    classesPerRun: 2,
  },
  pods: {
    minutes: 1.5,
    users: [
      'jobber-1',
      'batcher',
      'dispatcher',
      'ticker',
      'replacer',
      'prober',
      'tinkerer',
      'mounter',
      'resizer',
      'monitor',
      'gadgeteer',
    ],
    classes: [
      'crash',
      'rough-return',
      'power',
      'partition',
      'runtime',
      'containers',
      'engine',
      'volumes',
      'pressure',
      'throws',
    ],
    classesPerRun: 2,
  },
  placement: {
    minutes: 1.5,
    users: [
      'deployer-3',
      'jobber-2',
      'crowd',
      'notable',
      'placer',
      'planner',
      'scaler',
      'networker',
      'balancer',
      'resolver',
      'claimant',
    ],
    always: delays,
    classes: [...peerFaults, 'flap', 'pod-traffic', 'partial-partition', 'throws'],
    classesPerRun: 2,
  },
  data: {
    minutes: 3,
    users: ['keeper', 'archivist', 'attacher'],
    always: ['replicas', 'ambush'],
    classes: hostFaults,
    classesPerRun: 3,
  },
  edge: {
    minutes: 3,
    users: ['publisher', 'subscriber', 'announcer', 'pusher'],
    always: ['ambush'],
    classes: hostFaults,
    classesPerRun: 3,
  },
  // While hosts fail, a volume rarely has all its copies, so its votes rarely have a majority to get wrong.
  copies: { minutes: 3, users: ['keeper'], always: ['replicas'], classes: [], classesPerRun: 0, isAlone: true },
  // CronJobs and autoscalers act only once in a while.
  schedules: {
    minutes: 5,
    users: ['ticker', 'dispatcher', 'scaler'],
    classes: peerFaults,
    classesPerRun: 1,
    peers: [3],
    isAlone: true,
  },
} satisfies Record<string, Subject>;

/** Its length is prime, so that no subject is always or never run with a twin. */
const rotation: readonly (keyof typeof subjects | 'mixed' | 'full')[] = [
  ...(['log', 'pods', 'data', 'api', 'edge', 'workloads', 'copies', 'placement', 'mixed'] as const),
  ...(['log', 'edge', 'pods', 'data', 'api', 'full', 'workloads', 'edge', 'placement', 'schedules'] as const),
];

/** In a full cluster, these only need their writes to get through in the end. */
const besideHoarder = ['deployer-1', 'registrar-1', 'registrar-2', 'daemon', 'singleton', 'watcher-1'];
const mixedMinutes = 1.5;
/** Some bugs need time. A run's cost grows with its length and its users, so a long one has few. */
const long = { oneIn: 24, minutes: 10, users: 2 };
/** One user may hide what another would bring out. */
const absentOneIn = 6;
/** A user or a class of another subject meets this one now and then. */
const strangersOneIn = { users: 40, classes: 12 };

export type Focus = Pick<PlanOptions, 'peers' | 'minutes' | 'users' | 'classes' | 'stressed'>;

export function drawFocus(seed: number): Focus {
  const random = createRandom(hash32(seed, 0x666f6375));
  const place = seed % rotation.length;
  const name = rotation[place] ?? 'mixed';
  if (name === 'mixed') return { peers: 5, minutes: mixedMinutes };
  if (name === 'full') {
    const stressed = some<FaultClass>(random, [...hostFaults, 'crash-leader'], 2);
    const users = ['hoarder', ...some(random, besideHoarder, 3)];
    return { peers: drawPeers(random, usualPeers), minutes: 2, users, classes: stressed, stressed };
  }
  const subject: Subject = subjects[name];
  const drawnPeers = drawPeers(random, subject.peers ?? usualPeers);
  const isLong = random.chance(1, long.oneIn);
  const minutes = isLong ? long.minutes : subject.minutes;
  const turnsIn = (names: typeof rotation): number => names.filter((each) => each === name).length;
  const turn = Math.floor(seed / rotation.length) * turnsIn(rotation) + turnsIn(rotation.slice(0, place));
  const stressed = [...(subject.always ?? []), ...dealClasses(subject, turn)];
  // The copies of a node that is lost for good are rebuilt only if there is a spare node.
  const needsSpare =
    subject.always?.includes('replicas') && 'core' in drawCore(seed, drawnPeers, stressed, focusedCoreOneIn);
  const peers = needsSpare ? 5 : drawnPeers;
  if (subject.isAlone) return { peers, minutes, users: subject.users, classes: stressed, stressed };
  const classes = faultClasses.filter((each) => stressed.includes(each) || random.chance(1, strangersOneIn.classes));
  const users = isLong ? some(random, subject.users, long.users) : drawUsers(random, subject);
  return { peers, minutes, users, classes, stressed };
}

function drawUsers(random: Random, subject: Subject): string[] {
  // A user that no subject lists is as frequent as in mixed runs.
  const isListed = (name: string): boolean => Object.values(subjects).some(({ users }) => users.includes(name));
  return mixingUserNames.filter((name) =>
    subject.users.includes(name)
      ? !random.chance(1, absentOneIn)
      : random.chance(1, isListed(name) ? strangersOneIn.users : 4),
  );
}

/** Deals from a shuffled deck, so that each class comes up once before the deck is shuffled again. */
function dealClasses({ classes, classesPerRun }: Subject, turn: number): FaultClass[] {
  if (classesPerRun === 0) return [];
  const hands = Math.ceil(classes.length / classesPerRun);
  const deck = some(createRandom(hash32(Math.floor(turn / hands), 0x6465616c)), classes, classes.length);
  const first = (turn % hands) * classesPerRun;
  return [...deck, ...deck].slice(first, first + classesPerRun);
}

const drawPeers = (random: Random, sizes: readonly number[]): number => sizes[random.below(sizes.length)] ?? 5;

function some<T>(random: Random, all: readonly T[], count: number): T[] {
  const left = [...all];
  return Array.from({ length: count }, () => left.splice(random.below(left.length), 1)).flat();
}
