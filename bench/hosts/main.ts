// Starts one of this folder's benchmarks for `npm run bench NAME [ARGUMENT…]`, or exits with 77 if this machine lacks
// what it needs. They run on the tests' hosts and, like the tests, are left out of the type check.

import { join } from 'node:path';
import { missingFor } from '../../test/trials/runner/needs.ts';

const [name, ...args] = process.argv.slice(2);
const path = join(import.meta.dirname, `${name}.ts`);
const missing = missingFor(path);
if (missing.length > 0) {
  console.error(`This benchmark needs ${missing.join(', ')}.`);
  process.exit(process.env.SHOAL_PROGRAMS === 'required' ? 1 : 77);
}
process.execve(process.execPath, [process.execPath, path, ...args], { SHOAL_STRICT: '1', ...process.env });
