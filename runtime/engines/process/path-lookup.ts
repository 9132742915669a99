// Looks for a container's working directory and program in a shell of their own.
//
// Either may be on a volume. If that hangs, it holds one small process, and none of the peer's threads.

import { spawn } from 'node:child_process';
import { findTool } from './shim.ts';

export interface PathQuery {
  /** Only visited, so that the answer waits until their file systems respond. */
  readonly awaited: readonly string[];
  readonly cwd: string;
  readonly programs: readonly string[];
}

/** The index of the first of `programs` that is an executable file, or what is missing. */
export type PathAnswer = number | 'no-cwd' | 'no-program';

const script = `
n=$1; shift
while [ "$n" -gt 0 ]; do [ -e "$1" ]; shift; n=$((n - 1)); done
[ -e "$1" ] || { echo no-cwd; exit; }
shift
for each; do
  [ -f "$each" ] && [ -x "$each" ] && { echo "$n"; exit; }
  n=$((n + 1))
done
echo no-program`;

/** Linux's PATH_MAX. */
const pathLengthMax = 4_096;

export function lookUpPaths({ awaited, cwd, programs }: PathQuery, signal: AbortSignal): Promise<PathAnswer> {
  // What can't be an argument can't be a file's name either.
  const paths = [...awaited, cwd, ...programs].map((path) =>
    path.includes('\0') || path.length > pathLengthMax ? '' : path,
  );
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const child = spawn(findTool('sh'), ['-c', script, 'sh', String(awaited.length), ...paths], {
      env: {},
      stdio: ['ignore', 'pipe', 'ignore'],
      signal,
      killSignal: 'SIGKILL',
    });
    child.on('error', (error) => {
      // A process that is stuck in the kernel must not keep the peer from exiting.
      child.stdout?.destroy();
      child.unref();
      reject(error);
    });
    let output = '';
    child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });
    child.on('close', () => {
      const answer = output.trim();
      if (answer === 'no-cwd' || answer === 'no-program') resolve(answer);
      else if (/^\d+$/.test(answer)) resolve(Number(answer));
      else reject(new Error('the search for the program was interrupted'));
    });
  });
}
