// Lists the shared libraries that a test image must hold for the host's programs.

import { execFileSync } from 'node:child_process';
import { machine } from 'node:os';

/** An image has no loader cache, so it wouldn't find a newer compiler's libraries, which the host's cache may prefer. */
export function librariesOf(programs) {
  const env = { ...process.env, LD_LIBRARY_PATH: `/lib/${machine()}-linux-gnu` };
  return [...new Set(execFileSync('ldd', programs, { encoding: 'utf8', env }).match(/\/\S+(?= \(0x)/g))];
}
