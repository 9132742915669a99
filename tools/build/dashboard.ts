// Writes the dashboard's bundle into the package, with the licenses of the libraries in it.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bundleDashboard } from '../../runtime/dashboard/bundle.ts';
import { licenses } from './licenses.ts';

export async function writeDashboard(lib: string): Promise<void> {
  const { files, inputs } = await bundleDashboard();
  const folder = join(lib, 'runtime', 'dashboard', 'public');
  mkdirSync(folder, { recursive: true });
  for (const [name, contents] of files) writeFileSync(join(folder, name), contents);
  writeFileSync(join(folder, 'LICENSES.txt'), licenses(inputs));
}
