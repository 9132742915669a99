// Runs the whole of `shoal check` on each flaw of examples/check/, as it is and with other names in another order, and compares.
// The arguments are a seed and a pattern for the examples' names. It needs no root.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { flaws } from '../differential/rehearse/collection.ts';
import { compareRenamed } from '../sim/renaming.ts';

const [seed = '1', pattern = ''] = process.argv.slice(2);
const folder = mkdtempSync(join(tmpdir(), 'shoal-check-names-'));
for (const [i, flaw] of flaws.filter(({ name }) => new RegExp(pattern).test(name)).entries()) {
  const { expected, actual } = await compareRenamed(flaw, Number(seed) * flaws.length + i, folder);
  console.log(`${actual === expected ? 'same' : 'DIFFERENT'}  ${flaw.name}`);
  if (actual === expected) continue;
  console.log(`expected:\n${expected}\nactual:\n${actual}`);
  process.exitCode = 1;
}
rmSync(folder, { recursive: true });
