// Runs Compose or Docker on the user's computer, and turns a failure into an error.

import { computer } from '../../client/computer.ts';
import type { ProgramOptions, ProgramResult } from '../../host/run-program.ts';

/** Far more than any project's configuration. */
const outputCharsMax = 64 * 2 ** 20;

/** Runs a program with the user's environment. Rejects with its complaint. */
export async function succeed(command: readonly string[], options: ProgramOptions = {}): Promise<ProgramResult> {
  const result = await computer().runProgram(command, { outputCharsMax, ...options });
  if (result.timedOut) throw new Error('no answer in time');
  if (result.code !== 0)
    throw new Error(result.errors.trim() || `${command[0]} exited with ${result.code ?? 'a signal'}`);
  return result;
}
