// Draws the outages of one rule of random failures.

import { labelOf } from '../../../cluster/objects/selector.ts';
import type { Random } from '../../../cluster/random.ts';
import type { ScenarioNode } from '../../scenario/file/nodes.ts';
import { drawState } from '../model/ages.ts';
import { drawMs, randomFor, resample, uniform } from '../model/distribution.ts';
import { labLimits } from '../model/limits.ts';
import type { FailuresSpec } from '../model/schema.ts';
import type { Outage } from '../model/types.ts';
import { withMeasured } from '../traces/plain/measured.ts';
import type { Files } from '../traces/plain/table.ts';

type Rule = FailuresSpec['random'][number];
type Nodes = readonly ScenarioNode[];

/** Reads the files of the rule's measured times. */
export function loadRule({ uptime, downtime, flap, ...rule }: Rule, files: Files): Rule {
  return {
    ...rule,
    uptime: withMeasured(uptime, files),
    downtime: withMeasured(downtime, files),
    ...(flap && { flap: { down: withMeasured(flap.down, files), up: withMeasured(flap.up, files) } }),
  };
}

/** The groups of nodes that fail together, by their value of the rule's label. */
export function domainsOf({ domain, nodeSelector = {} }: Rule, nodes: Nodes): [string, Nodes][] {
  const wanted = Object.entries(nodeSelector);
  const selected = nodes.filter(({ labels }) => wanted.every(([key, value]) => labelOf(labels, key) === value));
  return [...Map.groupBy(selected, ({ labels }) => labelOf(labels, domain))].flatMap(([name, members]) =>
    name === undefined ? [] : [[name, members]],
  );
}

/** `index` is the rule's place in its list. Each choice has its own generator, so that adding one moves no other. */
export function* randomOutages(
  rule: Rule,
  index: number,
  nodes: Nodes,
  seed: number,
  endMs: number,
): Generator<Outage> {
  const domains = domainsOf(rule, nodes);
  const generator = (purpose: string): Random => randomFor(seed, purpose);
  const { share, lemons, permanent = 0 } = rule;
  const fate = generator(`permanent ${index}`);
  if (share !== undefined) {
    const lots = generator(`share ${index}`);
    for (const spell of spells(rule, 1, generator(`failures ${index}`), endMs)) {
      for (const [, members] of drawShare(domains, share, lots)) {
        yield* outagesOf(members, uniform(fate) < permanent ? forGood(spell) : spell);
      }
    }
    return;
  }
  const bad = new Set(drawShare(domains, lemons?.share ?? 0, generator(`lemons ${index}`)));
  for (const domain of domains) {
    const [name, members] = domain;
    const factor = bad.has(domain) ? (lemons?.factor ?? 1) : 1;
    for (const spell of spells(rule, factor, generator(`failures ${index} ${name}`), endMs)) {
      const isForGood = uniform(fate) < permanent;
      yield* outagesOf(members, isForGood ? forGood(spell) : spell);
      if (isForGood) break;
    }
  }
}

/** One failure: a single outage, or with `flap` a series of them. */
type Spell = readonly Omit<Outage, 'node'>[];

function* spells(rule: Rule, factor: number, random: Random, endMs: number): Generator<Spell> {
  const { downtime, action, flap } = rule;
  const how = { action, ...(rule.factor !== undefined && { factor: rule.factor }) };
  const uptime = { ...rule.uptime, scaleMs: rule.uptime.scaleMs / factor };
  const first =
    rule.ages === 'random' ? drawState(uptime, downtime, random) : { isDown: false, leftMs: drawMs(uptime, random) };
  for (let fromMs = first.isDown ? 0 : first.leftMs; fromMs < endMs;) {
    const untilMs = fromMs === 0 ? first.leftMs : fromMs + drawMs(downtime, random);
    const drops: Omit<Outage, 'node'>[] = [];
    // The caller refuses a run with more outages than the limit.
    for (let downMs = fromMs; downMs < Math.min(untilMs, endMs) && drops.length <= labLimits.outagesMax;) {
      const upMs = flap === undefined ? untilMs : Math.min(untilMs, downMs + drawMs(flap.down, random));
      drops.push({ fromMs: downMs, untilMs: upMs, ...how, sinceMs: fromMs });
      downMs = flap === undefined ? untilMs : upMs + drawMs(flap.up, random);
    }
    yield drops;
    fromMs = untilMs + drawMs(uptime, random);
  }
}

const forGood = (spell: Spell): Spell => spell.slice(0, 1).map((first) => ({ ...first, untilMs: Infinity }));

function* outagesOf(nodes: Nodes, spell: Spell): Generator<Outage> {
  for (const drop of spell) for (const { name } of nodes) yield { node: name, ...drop };
}

/** A share above 0 draws at least one. */
function drawShare<T>(items: readonly T[], share: number, random: Random): T[] {
  const count = share === 0 || items.length === 0 ? 0 : Math.max(1, Math.round(share * items.length));
  return resample(items, random).take(count).toArray();
}
