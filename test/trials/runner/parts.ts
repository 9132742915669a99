// Runs the parts of a trial that its arguments choose.

import { requireNeeds } from './needs.ts';

export interface Part {
  /** What it needs beyond the trial's opening comment, such as `Docker and Compose`. */
  readonly needs?: string;
  run(): Promise<unknown>;
}

/** Without `wanted` names, that is all of them. The name `auto` also chooses `auto/nat`. */
export function chooseParts(names: readonly string[], wanted: readonly string[]): readonly string[] {
  if (wanted.length === 0) return names;
  return wanted.flatMap((each) => {
    const chosen = names.filter((name) => name === each || name.startsWith(`${each}/`));
    if (chosen.length === 0) throw new Error(`no part is named ${each}; there are: ${names.join(', ')}`);
    return chosen;
  });
}

/** Stops at the first part that fails. */
export async function runParts(parts: Readonly<Record<string, Part>>): Promise<void> {
  const chosen = chooseParts(Object.keys(parts), process.argv.slice(2));
  requireNeeds(chosen.flatMap((name) => parts[name]?.needs ?? []).join(', '));
  for (const name of chosen) {
    console.log(`\n── part ${name} ──`);
    const startMs = performance.now();
    await parts[name]?.run();
    console.log(`Part ${name} passed in ${Math.round((performance.now() - startMs) / 1000)} s.`);
  }
}
