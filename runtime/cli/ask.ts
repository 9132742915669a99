// Questions to a person at a terminal.
// What always holds: where there is no terminal nobody is taken to agree.

import { createInterface } from 'node:readline/promises';
import { WrongCall } from './arguments.ts';

/** Goes on once whoever sits at the terminal has typed that name; `before` says what is about to happen. */
export async function agreed(name: string, before = ''): Promise<void> {
  if (!process.stdin.isTTY) {
    throw new WrongCall('nothing was changed: pass --yes to continue without confirmation');
  }
  const terminal = createInterface({ input: process.stdin, output: process.stdout });
  try {
    const typed = await terminal.question(`${before}Type ${name} to continue: `);
    if (typed.trim() !== name) throw new Error('nothing was changed');
  } finally {
    terminal.close();
  }
}
