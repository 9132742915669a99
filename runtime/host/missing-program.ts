// Tells a missing program from one that can't be run. A search of PATH reports both as EACCES if PATH holds a folder
// that the user can't enter, as it does after `su`.

import { existsSync } from 'node:fs';
import { join } from 'node:path';

/** `error` comes from `spawn` or `spawnSync`, and `env` is what that was given. */
export function isMissingProgram({ code, path = '' }: NodeJS.ErrnoException, env?: NodeJS.ProcessEnv): boolean {
  return code === 'ENOENT' || (code === 'EACCES' && isAbsentFromPath(path, env));
}

/** False for a name with a slash, which is not searched for. */
export function isAbsentFromPath(
  program: string,
  { PATH = '/usr/bin:/bin' }: NodeJS.ProcessEnv = process.env,
): boolean {
  return !program.includes('/') && !PATH.split(':').some((directory) => existsSync(join(directory, program)));
}
