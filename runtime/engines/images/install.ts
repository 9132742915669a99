// Puts Shoal's own programs on disk, to run them outside a container.

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { replaceFile } from '../../host/replace-file.ts';
import { architecture } from './archive.ts';
import { exchangeProgram } from './exchange.ts';
import { tinyProgram } from './tiny.ts';

/** Its path; null where it was not made for this machine (it is for Linux on amd64 and arm64). */
export function installTiny(dir: string): string | null {
  return install(dir, 'tiny', tinyProgram);
}

/** Like `installTiny`, for the program that swaps two files. */
export function installExchange(dir: string): string | null {
  return install(dir, 'exchange', exchangeProgram);
}

function install(dir: string, name: string, program: Readonly<Record<string, string>>): string | null {
  const text = program[architecture() ?? ''];
  if (process.platform !== 'linux' || text === undefined) return null;
  const path = join(dir, name), bytes = Buffer.from(text, 'base64');
  mkdirSync(dir, { recursive: true });
  // A running copy can't be written to: the new one takes its name.
  replaceFile(path, bytes, { mode: 0o755 });
  return path;
}
