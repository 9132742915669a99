// Runs the programs that move a claim's data.

import { spawn } from 'node:child_process';
import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';

export interface ProgramOptions {
  readonly env?: NodeJS.ProcessEnv;
  readonly signal?: AbortSignal | undefined;
  /** Exit codes other than 0 that are no failure. */
  readonly tolerated?: readonly number[];
  /** Interrupts the program after this long. The failure includes what it has complained of. */
  readonly timeoutMs?: number;
  readonly outputCharsMax?: number;
}

/** Restic's progress is long, and its summary comes last. */
const outputCharsDefault = 1 << 20;
/** After SIGINT, restic gets this long to remove its lock from the repository. */
const interruptMs = 3_000;

export class MissingProgram extends Error {}

/** Resolves with the end of the output. It settles only when the program and its children are gone. */
export function runProgram([program = '', ...args]: readonly string[], options: ProgramOptions = {}): Promise<string> {
  const { env, signal, tolerated = [], timeoutMs, outputCharsMax = outputCharsDefault } = options;
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const child = spawn(program, args, { env, cwd: '/', detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
    let output = '',
      errors = '',
      killer: NodeJS.Timeout | undefined;
    const signalAll = (name: NodeJS.Signals): void => {
      try {
        if (child.pid !== undefined) process.kill(-child.pid, name);
      } catch {
        // They have exited.
      }
    };
    const interrupt = (): void => {
      signalAll('SIGINT');
      killer = setTimeout(signalAll, interruptMs, 'SIGKILL');
    };
    const timeOut = (): void => {
      errors = `no answer within ${(timeoutMs ?? 0) / 1000}s. ${errors}`;
      interrupt();
    };
    const deadline = timeoutMs === undefined ? undefined : setTimeout(timeOut, timeoutMs);
    signal?.addEventListener('abort', interrupt);
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      output = (output + text).slice(-outputCharsMax);
    });
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      errors = (errors + text).slice(0, volumeTaskLimits.messageCharsMax);
    });
    child.on('error', () => reject(new MissingProgram(`${program} is not installed`)));
    child.on('close', (code) => {
      clearTimeout(killer);
      clearTimeout(deadline);
      signal?.removeEventListener('abort', interrupt);
      if (signal?.aborted === true) reject(signal.reason as Error);
      else if (code === 0 || tolerated.includes(code ?? -1)) resolve(output);
      else
        reject(
          new Error(
            (errors || output.slice(0, volumeTaskLimits.messageCharsMax)).replace(/\s+/g, ' ').trim() ||
              `${program} failed`,
          ),
        );
    });
  });
}

/** A fixed script, which gets its data as arguments and stops at the first failure. */
export const script = (text: string, ...args: readonly string[]): string[] => ['sh', '-euc', text, 'sh', ...args];
