// Draws the outages of one rule of random failures.

import { uniform } from '../../../cluster/random.ts';
import { labelOf } from '../../../cluster/objects/selector.ts';
import type { Random } from '../../../cluster/random.ts';
import type { ScenarioNode } from '../../scenario/file/nodes.ts';
import { drawState } from '../model/ages.ts';
import { drawMs, isFixed, randomFor, resample } from '../model/distribution.ts';
import { labLimits } from '../model/limits.ts';
import type { FailuresSpec } from '../model/schema.ts';
import type { Outage, Span } from '../model/types.ts';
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

/**
 * Yields the outages that begin before the span ends, and reach into it. `index` is the rule's place in its list. Each
 * choice has its own generator, so that adding one moves no other, and a longer span only adds outages.
 */
export function* randomOutages(rule: Rule, index: number, nodes: Nodes, seed: number, span: Span): Generator<Outage> {
  const domains = domainsOf(rule, nodes);
  const generatorsOf =
    (name: string): Generators =>
    (purpose) =>
      randomFor(seed, `${purpose} ${index}${name}`);
  const { share, lemons, permanent = 0 } = rule;
  const common = generatorsOf('');
  // Nodes that fail for good have no long-run state, so that begins at time 0.
  const fateOf = (generators: Generators): ((spell: Spell) => boolean) => {
    const fate = generators('permanent');
    return ([first]) => permanent > 0 && (first?.sinceMs ?? -1) >= 0 && uniform(fate) < permanent;
  };
  if (share !== undefined) {
    const lots = common('share');
    const isForGood = fateOf(common);
    for (const spell of spells(rule, 1, common, span)) {
      const own = (spell[0]?.sinceMs ?? 0) < 0 ? common(`share ${spell[0]?.sinceMs}`) : lots;
      for (const [, members] of drawShare(domains, share, own)) {
        yield* outagesOf(members, isForGood(spell) ? forGood(spell) : spell);
      }
    }
    return;
  }
  const bad = new Set(drawShare(domains, lemons?.share ?? 0, common('lemons')));
  for (const domain of domains) {
    const [name, members] = domain;
    const generators = generatorsOf(` ${name}`);
    const isForGood = fateOf(generators);
    for (const spell of spells(rule, bad.has(domain) ? (lemons?.factor ?? 1) : 1, generators, span)) {
      const isLast = isForGood(spell);
      yield* outagesOf(members, isLast ? forGood(spell) : spell);
      if (isLast) break;
    }
  }
}

/** One failure: a single outage, or with `flap` a series of them. */
type Spell = readonly Omit<Outage, 'node'>[];
type Generators = (purpose: string) => Random;

function* spells(rule: Rule, factor: number, generators: Generators, span: Span): Generator<Spell> {
  const { downtime, ages = isFixed(rule.uptime) ? 'new' : 'random' } = rule;
  const uptime = { ...rule.uptime, scaleMs: rule.uptime.scaleMs / factor };
  const random = generators('failures');
  const { isDown, ageMs, leftMs } =
    ages === 'random'
      ? drawState(uptime, downtime, random)
      : { isDown: false, ageMs: Infinity, leftMs: drawMs(uptime, random) };
  if (-ageMs > span.fromMs) {
    // The process looks the same backwards in time.
    const past = generators('earlier failures');
    for (let untilMs = -ageMs - (isDown ? drawMs(uptime, past) : 0); untilMs > span.fromMs;) {
      const fromMs = untilMs - drawMs(downtime, past);
      yield dropsOf(rule, { fromMs, untilMs }, 0, past);
      untilMs = fromMs - drawMs(uptime, past);
    }
  }
  for (let fromMs = isDown ? -ageMs : leftMs; fromMs < span.untilMs;) {
    const untilMs = fromMs < 0 ? leftMs : fromMs + drawMs(downtime, random);
    yield dropsOf(rule, { fromMs, untilMs }, span.untilMs, random);
    fromMs = untilMs + drawMs(uptime, random);
  }
}

function dropsOf({ action, factor, flap }: Rule, { fromMs, untilMs }: Span, endMs: number, random: Random): Spell {
  const how = { action, ...(factor !== undefined && { factor }) };
  const drops: Omit<Outage, 'node'>[] = [];
  // The caller refuses a run with more outages than the limit.
  for (let downMs = fromMs; downMs < Math.min(untilMs, endMs) && drops.length <= labLimits.outagesMax;) {
    const upMs = flap === undefined ? untilMs : Math.min(untilMs, downMs + drawMs(flap.down, random));
    drops.push({ fromMs: downMs, untilMs: upMs, ...how, sinceMs: fromMs });
    downMs = flap === undefined ? untilMs : upMs + drawMs(flap.up, random);
  }
  return drops;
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
