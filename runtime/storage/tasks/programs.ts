// Runs the programs that move a claim's data.

import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import { computer } from '../../client/computer.ts';

export interface ProgramOptions {
  readonly env?: NodeJS.ProcessEnv;
  readonly signal?: AbortSignal | undefined;
  /** Exit codes other than 0 that are no failure. */
  readonly tolerated?: readonly number[];
  /** Interrupts the program after this long. The failure includes what it has complained of. */
  readonly timeoutMs?: number;
  readonly outputCharsMax?: number;
  readonly onLine?: (line: string) => void;
}

/** After SIGINT, restic gets this long to remove its lock from the repository. */
const interruptMs = 3_000;

/** Resolves with the end of the output. It settles only when the program and its children are gone. */
export async function runChecked(command: readonly string[], options: ProgramOptions = {}): Promise<string> {
  const { tolerated = [], timeoutMs = 0 } = options;
  const { code, output, errors, timedOut } = await computer().runProgram(command, {
    ...options,
    cwd: '/',
    graceMs: interruptMs,
  });
  if (code === 0 || tolerated.includes(code ?? -1)) return output;
  const complaint = timedOut ? `no answer within ${timeoutMs / 1000}s. ${errors}` : errors || output;
  throw new Error(
    complaint.slice(0, volumeTaskLimits.messageCharsMax).replace(/\s+/g, ' ').trim() || `${command[0]} failed`,
  );
}

/** A fixed script, which gets its data as arguments and stops at the first failure. */
export const script = (text: string, ...args: readonly string[]): string[] => ['sh', '-euc', text, 'sh', ...args];

/** What a tree takes on its disk. Files may vanish meanwhile. */
export const diskBytesOf = async (path: string, signal: AbortSignal): Promise<number> =>
  Number.parseInt(await runChecked(['du', '-sk', path], { signal, tolerated: [1] }), 10) * 1024;

export const inodesOf = async (path: string, signal: AbortSignal): Promise<number> =>
  Number.parseInt(await runChecked(['du', '-s', '--inodes', path], { signal, tolerated: [1] }), 10);
