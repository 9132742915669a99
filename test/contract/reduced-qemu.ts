// Emulates a QEMU that was built without one of its block drivers.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const program = 'qemu-storage-daemon';

/** Runs `start` with a QEMU that lacks `driver`: a copy of the binary, in `scratch`, with the driver renamed. */
export async function withoutDriver(driver: string, scratch: string, start: () => Promise<unknown>): Promise<void> {
  const found = execFileSync('sh', ['-c', `which -a ${program}`], { encoding: 'utf8' });
  // Search all matches for the real binary, because a wrapper script may come first on the PATH.
  const binary = found
    .trim()
    .split('\n')
    .map((path) => readFileSync(path, 'latin1'))
    .find((text) => text.includes(driver));
  if (binary === undefined) throw new Error(`no ${program} on the PATH has the driver ${driver}`);
  const folder = mkdtempSync(join(scratch, 'qemu-'));
  const reduced = binary.replaceAll(`${driver}\0`, `${driver.toUpperCase()}\0`);
  writeFileSync(join(folder, program), reduced, { encoding: 'latin1', mode: 0o755 });
  const path = process.env['PATH'];
  process.env['PATH'] = `${folder}:${path}`;
  try {
    await start();
  } finally {
    process.env['PATH'] = path;
  }
}
