// The fault timeline as users write it, and its expansion into single faults for a seed.

import { z } from 'zod';
import { createRandom, hash32 } from '../../cluster/random.ts';
import type { Random } from '../../cluster/random.ts';
import { BadInput } from '../world/artefact.ts';
import { scenarioLimits } from './limits.ts';
import { zoneOf, zonesOf } from './nodes.ts';
import type { ScenarioNode } from './nodes.ts';
import { isPodTarget, podTarget } from './pod-target.ts';
import { duration, positiveDuration } from './values.ts';

export const faultActions = ['kill', 'shutdown', 'crash', 'pause', 'isolate', 'drain'] as const;
export type FaultAction = (typeof faultActions)[number];

const notTarget =
  'expected "node NAME", "zone NAME", "group NAME", "leader", "random node", "random zone", "all" or ' + '"pod NAME"';
const target = z.string().regex(/^((node|zone|group|pod) \S+|leader|random (node|zone)|all)$/, notTarget);
const targets = z.union([target, z.array(target).min(1)], notTarget).optional();

export interface FaultRule {
  readonly action: FaultAction;
  readonly targets: readonly string[];
  readonly atMs: number;
  /** Null: permanent. */
  readonly forMs: number | null;
  /** The mean time between repetitions, which begin at `atMs`. */
  readonly everyMs?: number | undefined;
  readonly untilMs?: number | undefined;
}

export const faultRule = z
  .strictObject({
    at: duration.optional().describe('When the fault begins, counted from when the applications have started.'),
    for: positiveDuration.optional().describe('How long it lasts. Without this it is permanent.'),
    every: positiveDuration
      .optional()
      .describe('Repeat at random times drawn from the seed, this far apart on average.'),
    until: duration.optional().describe('When the repetitions stop.'),
    kill: targets.describe('Cut the power, or delete a pod with no grace period.'),
    shutdown: targets.describe('Stop the peer cleanly, then switch the node off.'),
    crash: targets.describe("Kill the peer process, while containers keep running; or kill a pod's containers."),
    pause: targets.describe('Freeze the peer process. Containers keep running.'),
    isolate: targets.describe('Cut these nodes off from the other nodes and from clients.'),
    drain: targets.describe('Cordon the nodes and evict their pods, within disruption budgets.'),
  })
  .transform((fault, context): FaultRule => {
    const reject = (message: string): never => {
      context.addIssue({ code: 'custom', message });
      return z.NEVER;
    };
    const [action, second] = faultActions.filter((name) => fault[name] !== undefined);
    if (action === undefined || second !== undefined) return reject(`give exactly one of ${faultActions.join(', ')}`);
    if (fault.at === undefined && fault.every === undefined) return reject('say when it happens, with "at" or "every"');
    if (fault.until !== undefined && fault.every === undefined)
      return reject('"until" needs "every"; use "for" instead');
    if ((fault.until ?? Infinity) <= (fault.at ?? 0)) return reject('"until" must be later than "at"');
    const named = [fault[action] ?? []].flat(),
      pods = named.filter(isPodTarget);
    if (pods.length > 0) {
      if (action !== 'kill' && action !== 'crash') return reject('a pod can only be the target of "kill" or "crash"');
      if (pods.length < named.length) return reject('give pods and nodes a fault each');
      if (fault.for !== undefined)
        return reject('"for" does not apply to a pod, which is replaced or restarted as usual');
      for (const issue of pods.flatMap((pod) => podTarget.safeParse(pod).error?.issues ?? [])) reject(issue.message);
    }
    return {
      action,
      targets: named,
      atMs: fault.at ?? 0,
      forMs: fault.for ?? null,
      everyMs: fault.every,
      untilMs: fault.until,
    };
  });

/** One occurrence of a rule. Random targets have been drawn; `leader` is only known when the fault begins. */
export type TimedFault = Omit<FaultRule, 'everyMs' | 'untilMs'>;

/** Each rule draws from its own generator, so that editing one rule doesn't move the others. */
export function expandFaults(
  rules: readonly FaultRule[],
  nodes: readonly ScenarioNode[],
  seed: number,
  durationMs: number,
): TimedFault[] {
  const faults: TimedFault[] = [];
  for (const [i, rule] of rules.entries()) {
    const random = createRandom(hash32(seed, i, 0x666c74));
    for (const atMs of timesOf(rule, durationMs, random)) {
      if (faults.length === scenarioLimits.faultsMax) {
        throw new BadInput(`faults[${i}]: more than ${scenarioLimits.faultsMax} faults; choose a longer "every"`);
      }
      faults.push({ action: rule.action, targets: drawTargets(rule.targets, nodes, random), atMs, forMs: rule.forMs });
    }
  }
  return faults.sort((a, b) => a.atMs - b.atMs);
}

function* timesOf({ atMs, everyMs, untilMs = Infinity }: FaultRule, endMs: number, random: Random): Generator<number> {
  if (everyMs === undefined) return yield atMs;
  const gapMs = (): number => Math.ceil(-everyMs * Math.log((random.u32() + 0.5) / 2 ** 32));
  for (let ms = atMs + gapMs(); ms < Math.min(untilMs, endMs); ms += gapMs()) yield ms;
}

function drawTargets(wanted: readonly string[], nodes: readonly ScenarioNode[], random: Random): string[] {
  const drawn = wanted.filter((each) => !each.startsWith('random '));
  for (const each of wanted.filter((one) => one.startsWith('random '))) {
    const kind = each.slice('random '.length);
    const free = namesOf(kind, nodes)
      .map((name) => `${kind} ${name}`)
      .filter((one) => !drawn.includes(one));
    if (free.length > 0) drawn.push(free[random.below(free.length)] as string);
  }
  return drawn;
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
  const [kind = '', name] = wanted.split(' ');
  if (kind === 'pod') return 'only scenarios can have a pod as a target';
  if ((kind === 'zone' || wanted === 'random zone') && zonesOf(nodes).length === 0) {
    return 'no node has a zone; add "zones" to a node group';
  }
  if (kind === 'leader' || kind === 'random' || targetNodes(wanted, nodes).length > 0) return null;
  return `there is no ${kind} "${name}"; choose from ${namesOf(kind, nodes).slice(0, 20).join(', ')}`;
}
