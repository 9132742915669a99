// The fault timeline as users write it, and its expansion into single faults for a seed.

import { z } from 'zod';
import { createRandom, hash32 } from '../../../cluster/random.ts';
import type { Random } from '../../../cluster/random.ts';
import type { Interval } from '../../../sdk/rehearsal.ts';
import { BadInput } from '../../world/artefact.ts';
import { faultAim } from './aim.ts';
import type { Aim } from './aim.ts';
import { appliesToPods, degradation, podEffects } from './degradation.ts';
import type { Degradation } from './degradation.ts';
import { scenarioLimits } from '../limits.ts';
import { lineWait } from './lines.ts';
import type { LineWait, OutputLine } from './lines.ts';
import { zoneOf, zonesOf } from './nodes.ts';
import type { ScenarioNode } from './nodes.ts';
import { isPodTarget, isSinglePod, podTarget, printingPod, severalPods, withoutAmount } from './pod-target.ts';
import { duration, durationRange, positiveDuration } from './values.ts';
import { wait } from './wait.ts';
import type { Wait } from './wait.ts';

export const faultActions = [
  'kill',
  'shutdown',
  'crash',
  'pause',
  'isolate',
  'drain',
  'degrade',
  'hold',
  'damage',
  'disconnect',
] as const;
export type FaultAction = (typeof faultActions)[number];

const programActions = ['hold', 'damage', 'disconnect'] as const;
export type ProgramAction = (typeof programActions)[number];

/** Whether it reaches into a simulated program, its files or its connections. */
export const isProgramAction = (action: FaultAction): action is ProgramAction =>
  programActions.some((each) => each === action);

const notTarget =
  'expected "node NAME", "zone NAME", "group NAME", "leader", "random node", "random node of group NAME", ' +
  '"random zone", "all", a share of the nodes such as "30%" or "30% of zone NAME", "pod NAME", "pod app=web", ' +
  '"2 pods app=web", "50% of pods app=web", "all pods app=web", "that pod" or "that node"';
const shareTarget = /^(100|\d\d?(?:\.\d+)?)%(?: of ((?:zone|group) \S+))?$/;
const randomTarget = /^random (?:zone|node(?: of ((?:zone|group) \S+))?)$/;
const namedTarget = /^((node|zone|group|pod) \S+|leader|all|that (pod|node))$/;
const targetForms = [namedTarget, randomTarget, shareTarget, severalPods];
const target = z.string().regex(new RegExp(targetForms.map(({ source }) => source).join('|')), notTarget);
const targets = z.union([target, z.array(target).min(1)], notTarget).optional();
/** The node of the pod that printed the line that a fault waited for. */
const printingNode = 'that node';

const notSpared = 'expected "node NAME", "zone NAME", "group NAME", "pod NAME" or "pod LABEL=VALUE"';
const sparedTarget = z
  .string()
  .regex(/^(node|zone|group|pod) \S+$/, notSpared)
  .refine((text) => !isSinglePod(text) || podTarget.safeParse(text).success, notSpared);
export const sparedTargets = z
  .union([sparedTarget, z.array(sparedTarget)], notSpared)
  .transform((given) => [given].flat());

const notNodes = 'expected "node NAME", "zone NAME", "group NAME" or "leader"';
const nodeTarget = z.string().regex(/^((node|zone|group) \S+|leader)$/, notNodes);
export const nodeTargets = z
  .union([nodeTarget, z.array(nodeTarget).min(1)], notNodes)
  .transform((given) => [given].flat());

/** What a fault does, whenever it happens. */
export interface Blow {
  readonly action: FaultAction;
  readonly targets: readonly string[];
  /** While it is played: where the scenario has it, such as `faults[2]`. */
  readonly source?: string;
  /** Only with `degrade`. */
  readonly by?: Degradation | undefined;
  /** The other side of a cut or of a bad network. Without it, everything else. */
  readonly apartFrom?: readonly string[] | undefined;
  /** Only what the targets receive, or only what they send. */
  readonly direction?: 'in' | 'out' | undefined;
  /** The crash point that it waits for. Without it, the seed may draw one. */
  readonly aim?: Aim | 'none' | undefined;
  /** It stops only programs, which start again without the kubelet. */
  readonly inPlace?: boolean | undefined;
  /** Only with `hold` and `damage`. Without it, the seed draws one. */
  readonly where?: FaultPlace | undefined;
  /** Null: permanent. */
  readonly forMs: number | null;
  /** Until it has been drawn, the length lies between `forMs` and this. */
  readonly forMsMax?: number | undefined;
}

export interface FaultRule extends Blow {
  readonly atMs: number;
  /** From `atMs` on, the fault waits for this. */
  readonly when?: Wait | LineWait | undefined;
  /** And then this long, or up to `afterMsMax` until that has been drawn. */
  readonly afterMs?: number | undefined;
  readonly afterMsMax?: number | undefined;
  /** The mean time between repetitions, which begin at `atMs`. */
  readonly everyMs?: number | undefined;
  readonly untilMs?: number | undefined;
}

/** A fault as it happened. */
export interface FaultResult extends Interval {
  readonly action: FaultAction;
  readonly target: string;
  readonly nodes: readonly string[];
  /** For a cut or a fault of pods, such as `from pod db-0, outgoing` or `loss 10%`. */
  readonly how?: string;
  /** Only if it struck at a crash point. `source` is its place in the scenario, and `since` when it began to wait. */
  readonly aimed?: { readonly aim: Aim; readonly source: string | undefined; readonly since: number };
}

const faultPlace = z.strictObject({
  file: z.string().regex(/^\//, 'must begin with /').describe('Its path in the container.'),
  offset: z.int().min(0).describe('The byte of that file. For "hold", a function must begin there.'),
  steps: z.int().min(0).max(10_000).optional().describe('For "hold": the instructions that the thread executes first.'),
});
export type FaultPlace = z.output<typeof faultPlace>;

const blowFields = z.strictObject({
  for: durationRange
    .refine(([least]) => least > 0, 'must be longer than 0s')
    .optional()
    .describe('How long it lasts, or a range such as 1s..20s. Without this it is permanent.'),
  kill: targets.describe('Cut the power, or delete a pod with no grace period.'),
  shutdown: targets.describe('Stop the peer cleanly, then switch the node off.'),
  crash: targets.describe("Kill the peer process, while containers keep running; or kill a pod's containers."),
  pause: targets.describe("Freeze the peer process, while containers keep running; or freeze a pod's containers."),
  isolate: targets.describe('Cut these nodes or pods off from the others and from clients.'),
  drain: targets.describe('Cordon the nodes and evict their pods, within disruption budgets.'),
  degrade: targets.describe('Make nodes, or all pods that match, work badly as "by" says.'),
  hold: targets.describe("Hold one thread of a pod's Linux program between two system calls."),
  damage: targets.describe("Change one byte of a file on a pod's volume."),
  disconnect: targets.describe("Reset the connections that a pod's programs have opened."),
  by: degradation.optional(),
  where: faultPlace.optional().describe('For "hold" and "damage". By default the seed decides.'),
  inPlace: z
    .boolean()
    .optional()
    .describe('For "kill", "crash" and "shutdown": stop only the programs, and start them again without the kubelet.'),
  aim: faultAim.optional(),
  from: targets.describe('For "isolate", or the latency and loss of pods: affect only the traffic with these.'),
  direction: z.enum(['both', 'in', 'out']).optional().describe('Likewise only what the targets receive, or send.'),
});

function reject(context: z.RefinementCtx, message: string): never {
  context.addIssue({ code: 'custom', message });
  return z.NEVER;
}

type Details = Pick<Blow, 'by' | 'aim' | 'inPlace' | 'where'>;

/** Only those that are set. */
const detailsOf = ({ by, aim, inPlace, where }: Details): Details => ({
  ...(by && { by }),
  ...(aim && { aim }),
  ...(inPlace && { inPlace }),
  ...(where && { where }),
});

/** Returns a message if the fields don't go together. */
function readBlow(fault: z.output<typeof blowFields>): Blow | string {
  const [action, second] = faultActions.filter((name) => fault[name] !== undefined);
  if (action === undefined || second !== undefined) return `give exactly one of ${faultActions.join(', ')}`;
  const { by } = fault;
  if ((action === 'degrade') !== (by !== undefined)) return '"degrade" and "by" go together, as in by: {slowdown: 10}';
  const { from, direction = 'both', for: [forMs = null, forMsMax] = [] } = fault;
  const read: Blow = {
    action,
    targets: [fault[action] ?? []].flat(),
    forMs,
    ...(forMs !== null && forMsMax !== forMs && { forMsMax }),
    ...detailsOf(fault),
    ...(from && { apartFrom: [from].flat() }),
    ...(direction !== 'both' && { direction }),
  };
  if (read.aim !== undefined && !takesAim(read))
    return '"aim" goes with "crash", "pause" or "disconnect" of a pod, or "kill" of a node';
  const pods = everyTargetOf(read).filter((each) => isPodTarget(each) && each !== printingPod);
  const [issue] = pods.flatMap((pod) => podTarget.safeParse(withoutAmount(pod)).error?.issues ?? []);
  return programsError(read) ?? podsError(read) ?? reachError(read) ?? issue?.message ?? read;
}

/** Whether it ends programs at once. */
export const canAim = ({ action, targets: named }: Blow): boolean =>
  action === (named.some(isPodTarget) ? 'crash' : 'kill');

/** The seed never aims a pause or a disconnect, but a scenario may. */
const takesAim = (fault: Blow): boolean =>
  canAim(fault) || (['pause', 'disconnect'].includes(fault.action) && fault.targets.some(isPodTarget));

const everyTargetOf = ({ targets: near, apartFrom = [] }: Blow): string[] => [...near, ...apartFrom];

/** Whether only simulated programs can get this fault. */
export const needsPrograms = ({ action, inPlace }: Pick<Blow, 'action' | 'inPlace'>): boolean =>
  inPlace === true || isProgramAction(action);

function programsError(fault: Blow): string | null {
  const { action, targets: named, forMs, inPlace, where } = fault;
  const hasPlace = action === 'hold' || action === 'damage';
  if (where !== undefined && !hasPlace) return '"where" goes with "hold" or "damage"';
  if (isProgramAction(action) && !named.every(isPodTarget)) return `the target of "${action}" must be a pod`;
  if (inPlace && !canAim(fault) && action !== 'shutdown')
    return '"inPlace" goes with "kill" of a node, "crash" of a pod, or "shutdown"';
  if (action === 'damage') return forMs === null ? null : '"for" does not apply to "damage", which stays';
  if (action === 'disconnect')
    return forMs === null ? null : '"for" does not apply to "disconnect"; to keep a pod cut off, use "isolate"';
  return needsPrograms(fault) && forMs === null ? 'say how long it lasts, with "for"' : null;
}

function podsError({ action, targets: named, by, forMs, inPlace }: Blow): string | null {
  if (!named.some(isPodTarget)) return null;
  if ((action === 'shutdown' && !inPlace) || action === 'drain')
    return `a pod can't be the target of "${action}"; name its node`;
  if (by && !appliesToPods(by)) return `a pod can only be degraded by ${podEffects.join(', ')}`;
  if (!named.every(isPodTarget)) return 'give pods and nodes a fault each';
  const isInstant = !inPlace && (action === 'kill' || action === 'crash');
  return isInstant && forMs !== null ? '"for" does not apply to a pod, which is replaced or restarted as usual' : null;
}

function reachError({ action, targets: named, by, apartFrom, direction }: Blow): string | null {
  if (apartFrom === undefined && direction === undefined) return null;
  const isOnPods = named.some(isPodTarget);
  const isNetworkOnly = by !== undefined && Object.keys(by).every((name) => name === 'latency' || name === 'loss');
  if (action !== 'isolate' && !(isOnPods && isNetworkOnly))
    return '"from" and "direction" go with "isolate", or with a pod that is degraded by "latency" and "loss"';
  if (!isOnPods && apartFrom?.some(isPodTarget)) return 'isolate the pod from the node, and not the node from the pod';
  const counted = apartFrom?.find((each) => severalPods.test(each) && !each.startsWith('all '));
  return counted === undefined ? null : `"from" takes all pods that match; write "${withoutAmount(counted)}"`;
}

function printerError(read: Blow, when?: Wait | LineWait): string | null {
  const printer = everyTargetOf(read).find((each) => each === printingPod || each === printingNode);
  if (printer === undefined || (when !== undefined && 'pattern' in when)) return null;
  return `"${printer}" needs a line to wait for, as in when: {prints: elected}`;
}

export const blow = blowFields.transform((fault, context): Blow => {
  const read = readBlow(fault);
  if (typeof read === 'string') return reject(context, read);
  if (read.aim !== undefined) return reject(context, 'a step strikes at once; put a fault with "aim" under "faults"');
  const error = printerError(read);
  return error === null ? read : reject(context, error);
});

const notWhen = 'expected {prints: TEXT}, {printed: TEXT} or {apiVersion, kind, for}';

export const faultRule = z
  .strictObject({
    at: duration.optional().describe('When the fault begins, counted from when the applications have started.'),
    when: z
      .union([wait, lineWait], notWhen)
      .optional()
      .describe('Begin the first time that this holds, but not before "at".'),
    after: durationRange.optional().describe('Begin this long after "when" has held. It may be a range.'),
    every: positiveDuration
      .optional()
      .describe('Repeat at random times drawn from the seed, this far apart on average.'),
    until: duration.optional().describe('When the repetitions stop.'),
    ...blowFields.shape,
  })
  .transform(({ at, when, after, every, until, ...fault }, context): FaultRule => {
    const read = readBlow(fault);
    if (typeof read === 'string') return reject(context, read);
    const [afterMs, afterMsMax] = after ?? [];
    const rule = {
      ...read,
      atMs: at ?? 0,
      everyMs: every,
      untilMs: until,
      ...(when && { when }),
      ...(after && { afterMs }),
      ...(afterMsMax !== afterMs && { afterMsMax }),
    };
    if ((at ?? every ?? when) === undefined)
      return reject(context, 'say when it happens, with "at", "every" or "when"');
    const error = timingError(rule) ?? printerError(read, when);
    return error === null ? rule : reject(context, error);
  });

function timingError({ atMs, when, afterMs, everyMs, untilMs }: FaultRule): string | null {
  if (when !== undefined && !('pattern' in when) && everyMs !== undefined)
    return 'a fault that waits for objects happens once; remove "every"';
  if (afterMs !== undefined && when === undefined) return '"after" needs "when"; use "at" instead';
  if (untilMs !== undefined && everyMs === undefined) return '"until" needs "every"; use "for" instead';
  return (untilMs ?? Infinity) <= atMs ? '"until" must be later than "at"' : null;
}

/** Whether the seed chooses the target's nodes. */
export const isDrawnTarget = (target: string): boolean => randomTarget.test(target) || shareTarget.test(target);

/** One occurrence of a rule. Random nodes and times have been drawn; `leader` and pods are only known when it begins. */
export type TimedFault = Omit<FaultRule, 'everyMs' | 'untilMs' | 'afterMsMax'>;

/** Each rule draws from its own generator, so that editing one rule doesn't move the others. */
export function expandFaults(
  rules: readonly FaultRule[],
  nodes: readonly ScenarioNode[],
  seed: number,
  durationMs: number,
): TimedFault[] {
  return expandEach(rules, nodes, seed, durationMs)
    .flat()
    .sort((a, b) => a.atMs - b.atMs);
}

/** The occurrences of each rule. */
export function expandEach(
  rules: readonly FaultRule[],
  nodes: readonly ScenarioNode[],
  seed: number,
  durationMs: number,
): TimedFault[][] {
  let count = 0;
  return rules.map((rule, i) => {
    const random = createRandom(hash32(seed, i, 0x666c74));
    const { when, afterMs, afterMsMax } = rule;
    const faults: TimedFault[] = [];
    for (const atMs of timesOf(rule, durationMs, random)) {
      count += 1;
      if (count > scenarioLimits.faultsMax)
        throw new BadInput(`faults[${i}]: more than ${scenarioLimits.faultsMax} faults; choose a longer "every"`);
      faults.push({
        ...drawBlow(rule, nodes, random),
        atMs,
        ...(when && { when }),
        ...(afterMs !== undefined && { afterMs: drawMs(afterMs, afterMsMax, random) }),
      });
    }
    return faults;
  });
}

function* timesOf({ atMs, everyMs, untilMs = Infinity }: FaultRule, endMs: number, random: Random): Generator<number> {
  if (everyMs === undefined) return yield atMs;
  const gapMs = (): number => Math.ceil(-everyMs * Math.log((random.u32() + 0.5) / 2 ** 32));
  for (let ms = atMs + gapMs(); ms < Math.min(untilMs, endMs); ms += gapMs()) yield ms;
}

/** Draws what is random in the fault that this step begins. */
export const drawForStep = (fault: Blow, step: number, nodes: readonly ScenarioNode[], seed: number): Blow =>
  drawBlow(fault, nodes, createRandom(hash32(seed, step, 0x737470)));

function drawBlow(fault: Blow, nodes: readonly ScenarioNode[], random: Random): Blow {
  const { action, apartFrom, direction, forMs, forMsMax } = fault;
  const near = drawTargets(fault.targets, nodes, random);
  return {
    action,
    targets: near,
    forMs: forMs === null ? null : drawMs(forMs, forMsMax, random),
    ...detailsOf(fault),
    ...(apartFrom && { apartFrom: drawTargets(apartFrom, nodes, random, near) }),
    ...(direction && { direction }),
  };
}

const drawMs = (least: number, most: number | undefined, random: Random): number =>
  most === undefined ? least : least + Math.floor(((most - least + 1) * random.u32()) / 2 ** 32);

/** A random target is none of the others, and none of `taken`. */
function drawTargets(
  wanted: readonly string[],
  nodes: readonly ScenarioNode[],
  random: Random,
  taken: readonly string[] = [],
): string[] {
  const named = wanted.filter((each) => !randomTarget.test(each));
  const drawn = named.flatMap((each) => drawShare(each, nodes, random) ?? each);
  for (const each of wanted.filter((one) => randomTarget.test(one))) {
    const kind = each === 'random zone' ? 'zone' : 'node';
    const free = namesOf(kind, targetNodes(randomTarget.exec(each)?.[1] ?? 'all', nodes))
      .map((name) => `${kind} ${name}`)
      .filter((one) => !drawn.includes(one) && !taken.includes(one));
    if (free.length > 0) drawn.push(free[random.below(free.length)] as string);
  }
  return drawn;
}

/** Puts the printer of this line in place of `that pod` and `that node`. */
export function aimedAt(fault: Blow, { namespace, pod, node }: OutputLine): Blow {
  const printer = new Map([
    [printingPod, `pod ${namespace}/${pod}`],
    [printingNode, `node ${node}`],
  ]);
  const aim = (named: readonly string[]): string[] => named.map((each) => printer.get(each) ?? each);
  return { ...fault, targets: aim(fault.targets), apartFrom: fault.apartFrom && aim(fault.apartFrom) };
}

/** For reports: `from pod db-0, outgoing`. Empty if the fault reaches everywhere. */
export function describeReach({ apartFrom, direction }: Pick<Blow, 'apartFrom' | 'direction'>): string {
  const way = direction && { in: 'incoming', out: 'outgoing' }[direction];
  return [apartFrom && `from ${apartFrom.join(', ')}`, way].filter(Boolean).join(', ');
}

/**
 * Picks random nodes for a percentage target, or returns null for any other target. For a given seed, a larger
 * percentage is a superset of a smaller one, so a sweep compares like with like.
 */
function drawShare(wanted: string, nodes: readonly ScenarioNode[], random: Random): string[] | null {
  const [, percent, among = 'all'] = shareTarget.exec(wanted) ?? [];
  if (percent === undefined) return null;
  const lots = targetNodes(among, nodes).map(({ name }) => ({ name, lot: random.u32() }));
  lots.sort((a, b) => a.lot - b.lot);
  return lots.slice(0, Math.round((lots.length * Number(percent)) / 100)).map(({ name }) => `node ${name}`);
}

const nameAs = (kind: string, node: ScenarioNode): string | undefined =>
  ({ node: node.name, group: node.group, zone: zoneOf(node) })[kind];

const namesOf = (kind: string, nodes: readonly ScenarioNode[]): string[] => [
  ...new Set(nodes.flatMap((node) => nameAs(kind, node) ?? [])),
];

/** The nodes that `all`, `node NAME`, `zone NAME` or `group NAME` stands for. */
export function targetNodes(wanted: string, nodes: readonly ScenarioNode[]): ScenarioNode[] {
  const [kind = '', name = ''] = wanted.split(' ');
  return nodes.filter((node) => kind === 'all' || nameAs(kind, node) === name);
}

/** Why the target matches none of these nodes, or null. */
export function targetError(wanted: string, nodes: readonly ScenarioNode[]): string | null {
  const share = shareTarget.exec(wanted);
  if (share !== null) return targetError(share[2] ?? 'all', nodes);
  const among = randomTarget.exec(wanted)?.[1];
  if (among !== undefined) return targetError(among, nodes);
  if (isPodTarget(wanted)) return 'only scenarios can have a pod as a target';
  const [kind = '', name] = wanted.split(' ');
  if ((kind === 'zone' || wanted === 'random zone') && zonesOf(nodes).length === 0) {
    return 'no node has a zone; add "zones" to a node group';
  }
  if (['leader', 'random', 'that'].includes(kind) || targetNodes(wanted, nodes).length > 0) return null;
  return `there is no ${kind} "${name}"; choose from ${namesOf(kind, nodes).slice(0, 20).join(', ')}`;
}
