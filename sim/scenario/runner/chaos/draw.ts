// Draws one fault of a kind, as a scenario would have it written, but without its time.

import { oneOf } from '../../../../cluster/random.ts';
import type { Random } from '../../../../cluster/random.ts';
import type { ChaosKind } from '../../file/chaos-kinds.ts';
import type { WrittenFault } from '../../file/schema.ts';
import { oneOrList } from '../../file/values.ts';
import type { Target, Targets } from './targets.ts';

export interface DrawnFault {
  readonly fault: WrittenFault;
  /** The pods that it hits. */
  readonly victims: readonly Target[];
}

/** The kinds that need more than this module knows are drawn elsewhere. */
export type PlainKind = Exclude<ChaosKind, 'holds' | 'damaged-files' | ReplyKind | 'long-stops'>;

/** The kinds that strike a client, each with its moment. */
export const replyPoints = {
  'lost-replies': 'before reply',
  'reply-crashes': 'after reply',
  'reply-pauses': 'after reply',
} as const;
export type ReplyKind = keyof typeof replyPoints;

export const isReplyKind = (kind: ChaosKind): kind is ReplyKind => kind in replyPoints;

/** One stop in this many goes through the kubelet, with its silence, its back-off and its failover. */
const ordinaryOdds = 12;
const volumeWeight = 6;

export const timeText = (ms: number): string => `${ms / 1000}s`;

export function pickWeighted<T>(items: readonly T[], weightOf: (item: T) => number, random: Random): T | undefined {
  let lot = random.below(items.reduce((sum, item) => sum + weightOf(item), 0));
  return items.find((item) => (lot -= weightOf(item)) < 0);
}

/** Each doubling is equally likely, since long faults cost more and seldom show more. */
export function drawLengthMs(leastMs: number, doublings: number, random: Random): number {
  const shortestMs = leastMs * 2 ** random.below(doublings);
  return random.between(shortestMs, 2 * shortestMs);
}

export function candidatesFor(kind: ChaosKind, targets: Targets): readonly Target[] {
  switch (kind) {
    case 'power-cuts':
    case 'clock-jumps':
      return targets.onOwnNodes;
    case 'crashes':
    case 'long-outages':
    case 'reply-crashes':
      return targets.mortal;
    case 'clean-stops':
    case 'long-stops':
      return targets.mortal.filter(({ canRestartInPlace }) => canRestartInPlace);
    case 'pauses':
    case 'holds':
    case 'lost-replies':
    case 'reply-pauses':
      return targets.victims;
    case 'partitions':
    case 'long-partitions':
    case 'bad-networks':
      return targets.connected;
    default:
      return targets.mortal.filter(({ hasVolume }) => hasVolume);
  }
}

/** Most of what can go wrong concerns a pod with data. */
export const drawTarget = (candidates: readonly Target[], random: Random): Target =>
  pickWeighted(candidates, ({ hasVolume }) => (hasVolume ? volumeWeight : 1), random) as Target;

/** The target alone, with some others, or with all that are like it. */
function drawGroup(first: Target, candidates: readonly Target[], random: Random): Target[] {
  const some = candidates.filter((each) => each === first || random.chance(1, 3));
  const alike = candidates.filter(({ hasVolume }) => hasVolume === first.hasVolume);
  return oneOf([[first], [first], some, alike], random);
}

const namesOf = (targets: readonly Target[]): string | string[] =>
  oneOrList([...new Set(targets.map(({ name }) => name))]);

export function drawFault(kind: PlainKind, first: Target, targets: Targets, random: Random): DrawnFault {
  const group = drawGroup(first, candidatesFor(kind, targets), random);
  const downtime = timeText(drawLengthMs(25, 4, random));
  const length = timeText(drawLengthMs(100, 6, random));
  const isOrdinary = random.chance(1, ordinaryOdds);
  const degrade = (by: NonNullable<WrittenFault['by']>): DrawnFault => ({
    fault: { degrade: first.name, by, for: length },
    victims: [first],
  });
  const near = group.length < targets.all.length ? group : [first];
  switch (kind) {
    case 'power-cuts':
      return powerCut(group, targets, downtime, isOrdinary);
    case 'crashes':
      return crash(group, downtime, isOrdinary);
    case 'clean-stops':
      return { fault: { shutdown: namesOf(group), inPlace: true, for: downtime }, victims: group };
    case 'long-outages':
      return longOutage(first, targets, random);
    case 'pauses':
      return { fault: { pause: first.name, for: length }, victims: [first] };
    case 'partitions':
      return partition(near, targets, length, random);
    case 'long-partitions':
      return partition(near, targets, timeText(drawLengthMs(6_400, 2, random)), random);
    case 'bad-networks': {
      const by = random.chance(1, 2)
        ? { latency: `${drawLengthMs(15, 6, random)}ms` }
        : { loss: `${random.between(5, 50)}%` };
      return { fault: { ...degrade(by).fault, ...farSide(targets.all, targets) }, victims: [first] };
    }
    case 'slow-disks':
      return degrade({ diskLatency: `${drawLengthMs(30, 6, random)}ms` });
    case 'full-disks':
      return degrade({ disk: 'full' });
    case 'failing-disks':
      return degrade({ failedSyncs: oneOf(['10%', '50%', '100%'], random) });
    case 'clock-jumps': {
      const by = { [oneOf(['clockAhead', 'clockBehind'], random)]: timeText(drawLengthMs(250, 14, random)) };
      return { fault: { degrade: `node ${first.node}`, by, for: length }, victims: [first] };
    }
  }
}

/** A pause should outlast a lease, and most leases last from a few seconds to half a minute. */
export function drawFaultAtReply(kind: ReplyKind, client: Target, random: Random): DrawnFault {
  if (kind === 'lost-replies') return { fault: { disconnect: client.name }, victims: [client] };
  if (kind === 'reply-crashes') return crash([client], timeText(drawLengthMs(25, 4, random)), false);
  return { fault: { pause: client.name, for: timeText(drawLengthMs(5_000, 3, random)) }, victims: [client] };
}

/** Longer than clients usually go on reconnecting. */
export const drawLongStop = (replicas: readonly Target[], random: Random): DrawnFault =>
  crash(replicas, timeText(drawLengthMs(45_000, 1, random)), false);

function powerCut(group: readonly Target[], { all }: Targets, length: string, isOrdinary: boolean): DrawnFault {
  const nodes = [...new Set(group.map(({ node }) => node))];
  const victims = all.filter(({ node }) => nodes.includes(node));
  const isInPlace = !isOrdinary && victims.every(({ canLosePowerInPlace }) => canLosePowerInPlace);
  const kill = oneOrList(nodes.map((node) => `node ${node}`));
  return { fault: { kill, ...(isInPlace && { inPlace: true }), for: length }, victims };
}

function crash(victims: readonly Target[], length: string, isOrdinary: boolean): DrawnFault {
  const isInPlace = !isOrdinary && victims.every(({ canRestartInPlace }) => canRestartInPlace);
  return { fault: { crash: namesOf(victims), ...(isInPlace && { inPlace: true, for: length }) }, victims };
}

/** Longer than the usual leases, sessions and timeouts. */
function longOutage(first: Target, targets: Targets, random: Random): DrawnFault {
  const length = timeText(drawLengthMs(16_000, 2, random));
  const choices = [
    { fault: { pause: first.name, for: length }, victims: [first] },
    ...(first.canRestartInPlace ? [crash([first], length, false)] : []),
    ...(targets.onOwnNodes.includes(first) ? [powerCut([first], targets, length, true)] : []),
    ...(targets.connected.includes(first) ? [partition([first], targets, length, random)] : []),
  ];
  return oneOf(choices, random);
}

/** Under Docker, DNS always works, so such a fault names its other side. Otherwise it may also cut off the cluster. */
function farSide(others: readonly Target[], { isAsUnderDocker }: Targets): Pick<WrittenFault, 'from'> {
  return isAsUnderDocker ? { from: namesOf(others) } : {};
}

function partition(near: readonly Target[], targets: Targets, length: string, random: Random): DrawnFault {
  const others = targets.all.filter((each) => !near.includes(each));
  // The one that is left out reaches both sides.
  const bridge = others.length > 1 && random.chance(1, 2) ? oneOf(others, random) : undefined;
  const from =
    bridge === undefined ? farSide(others, targets) : { from: namesOf(others.filter((each) => each !== bridge)) };
  const direction = oneOf([undefined, undefined, 'in', 'out'] as const, random);
  return { fault: { isolate: namesOf(near), ...from, ...(direction && { direction }), for: length }, victims: near };
}
