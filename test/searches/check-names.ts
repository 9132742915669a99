// Runs the full `shoal check` on each flawed example in examples/check/, and again with its objects renamed and
// reordered, and compares the findings. The arguments are a seed and a pattern for the examples' names. Needs no root.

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
