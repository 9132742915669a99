// What a search tries on a test template. Each plan has a new seed, which draws the commands, and a few faults at
// random times. Most plans keep to one family of faults, since a system that is always down shows nothing.

import type { Random } from '../../../cluster/random.ts';
import { scenarioLimits } from '../limits.ts';
import type { ScenarioResult, TemplateService } from '../runner/result.ts';
import type { WrittenFault } from '../schema.ts';
import { oneOf } from '../runner/template/drivers.ts';
import type { Move } from './plans.ts';

const families = ['partitions', 'power cuts', 'crashes', 'pauses', 'bad networks'] as const;
type Family = (typeof families)[number];
export type TemplateKind = Family | 'mixed faults' | 'no faults';

const faultsDefault = 4;
const longestMs = [2_000, 8_000, 20_000];
const powerCutMsMax = 3_000;

export function templateMoves(calm: ScenarioResult, random: Random, faultsMax = faultsDefault): Move[] {
  const { services = [], durationSeconds } = calm;
  const targets = targetsOf(services);
  const possible = faultsMax === 0 ? [] : families.filter((family) => targets[family].length > 0);
  const kinds: TemplateKind[] = possible.length === 0 ? ['no faults'] : [...possible, 'mixed faults'];
  const everyone = [...new Set(services.map(({ target }) => target))];

  function drawFaults(kind: TemplateKind): WrittenFault[] {
    if (kind === 'no faults') return [];
    // A singleton driver may be over within seconds.
    const windowMs = Math.ceil((durationSeconds * 1000) / (random.chance(1, 4) ? 10 : 1));
    const times = Array.from({ length: random.between(1, faultsMax) }, () => random.below(windowMs));
    return times
      .sort((a, b) => a - b)
      .map((atMs) => {
        const family = kind === 'mixed faults' ? (oneOf(possible, random) as Family) : kind;
        return { at: `${atMs / 1000}s`, ...drawFault(family, targets[family], everyone, random) };
      });
  }

  return Array.from({ length: scenarioLimits.templatePlansMax }, (_, index) => {
    const kind = kinds[index % kinds.length] as TemplateKind;
    const drawn = drawFaults(kind);
    const seed = calm.seed + index + 1;
    const addTo: Move['addTo'] = (given) => ({ ...given, seed, faults: [...(given.faults ?? []), ...drawn] });
    return { kind, atSeconds: 0, forSeconds: 0, aftermathSeconds: 0, addTo };
  });
}

function targetsOf(services: readonly TemplateService[]): Record<Family, string[]> {
  const named = (some: readonly TemplateService[]): string[] => [...new Set(some.map(({ target }) => target))];
  const mortal = services.filter(({ isTester, isSpared }) => !isTester && !isSpared);
  const safeNodes = services.filter((each) => !mortal.includes(each)).map(({ node }) => node);
  const nodes = new Set(mortal.map(({ node }) => node).filter((node) => !safeNodes.includes(node)));
  const networks = services.filter(({ isNetworkGuest }) => !isNetworkGuest).length;
  const connected = networks > 1 ? named(services.filter(({ isSpared }) => !isSpared)) : [];
  return {
    partitions: connected,
    'bad networks': connected,
    'power cuts': [...nodes].map((node) => `node ${node}`),
    crashes: named(mortal),
    pauses: named(mortal),
  };
}

/** Faults of the network name both sides, so that DNS keeps working, as it does under Docker. */
function drawFault(family: Family, targets: readonly string[], everyone: string[], random: Random): WrittenFault {
  const one = oneOf(targets, random) as string;
  const some = targets.filter((each) => each === one || random.chance(1, 3));
  const victims = oneOf([[one], some, [...targets]], random);
  const lengthUpTo = (ms = 0): string => `${random.between(100, ms) / 1000}s`;
  if (family === 'crashes') return { crash: victims };
  if (family === 'power cuts') return { kill: victims, for: lengthUpTo(powerCutMsMax) };
  const length = lengthUpTo(oneOf(longestMs, random));
  if (family === 'pauses') return { pause: one, for: length };
  if (family === 'bad networks') {
    const by = random.chance(1, 2)
      ? { latency: `${random.between(20, 1_000)}ms` }
      : { loss: `${random.between(5, 50)}%` };
    return { degrade: one, from: everyone, by, for: length };
  }
  const near = some.length < everyone.length ? some : [one];
  const others = everyone.length === 1 ? everyone : everyone.filter((each) => !near.includes(each));
  // Those that are left out reach both sides.
  const bridge = others.length > 1 && random.chance(1, 2) ? oneOf(others, random) : undefined;
  const direction = oneOf(['both', 'both', 'in', 'out'] as const, random);
  return { isolate: near, from: others.filter((each) => each !== bridge), direction, for: length };
}
