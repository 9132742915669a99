// Counts the warnings and symptoms of many seeds, since the report shows only one seed.

import { plural } from '../scenario/output/table.ts';
import type { ScenarioResult } from '../scenario/runner/result.ts';

export interface Remarks {
  add(result: ScenarioResult): void;
  lines(): string[];
}

const kindsMax = 20;

export function countRemarks(): Remarks {
  const kinds = new Map<string, { readonly text: string; readonly firstSeed: number; seeds: number }>();
  return {
    add({ seed, warnings, symptoms }) {
      const texts = new Map([
        // Times and the names of pods differ between seeds.
        ...warnings.map((text) => [text.replaceAll(/\S*\d\S*/g, ''), `Warning: ${text}`] as const),
        ...symptoms.map(({ kind, subject, message }) => [`${kind} ${subject}`, `Symptom: ${message}`] as const),
      ]);
      for (const [key, text] of texts) {
        const known = kinds.get(key);
        if (known !== undefined) known.seeds += 1;
        else if (kinds.size < kindsMax) kinds.set(key, { text, firstSeed: seed, seeds: 1 });
      }
    },
    lines: () =>
      [...kinds.values()].map(({ text, firstSeed, seeds }) => `${text} (${plural(seeds, 'seed')}, first ${firstSeed})`),
  };
}
