// Runs the parts of a trial that its arguments choose.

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
export async function runParts(parts: Readonly<Record<string, () => Promise<unknown>>>): Promise<void> {
  for (const name of chooseParts(Object.keys(parts), process.argv.slice(2))) {
    console.log(`\n── part ${name} ──`);
    const startMs = performance.now();
    await parts[name]?.();
    console.log(`Part ${name} passed in ${Math.round((performance.now() - startMs) / 1000)} s.`);
  }
}
