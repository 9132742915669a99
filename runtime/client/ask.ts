// Questions to a person at a terminal.
// What always holds: where there is no terminal nobody is taken to agree.

import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';
import { InvalidArgumentError as WrongCall } from 'commander';
import { computer } from './computer.ts';

/** Goes on once whoever sits at the terminal has typed that name; `before` says what is about to happen. */
export async function agreed(name: string, before = ''): Promise<void> {
  if (!computer().process.stdin.isTTY) {
    throw new WrongCall('nothing was changed: pass --yes to continue without confirmation');
  }
  const typed = await computer().ask(`${before}Type ${name} to continue: `);
  if (typed.trim() !== name) throw new Error('nothing was changed');
}

/** A yes-or-no question. Anything but yes, and the lack of a terminal, means no. */
export async function confirmed(question: string): Promise<boolean> {
  if (!computer().process.stdin.isTTY) return false;
  return /^y(es)?$/i.test((await computer().ask(`${question} [y/N] `)).trim());
}

/** Reads a line without showing it. */
export async function askSecret(prompt: string): Promise<string> {
  process.stdout.write(prompt);
  return readAnswer('', new Writable({ write: (_chunk, _encoding, done) => done() })).finally(() => process.stdout.write('\n'));
}

async function readAnswer(prompt: string, output: NodeJS.WritableStream): Promise<string> {
  const terminal = createInterface({ input: process.stdin, output, terminal: true });
  try {
    return await terminal.question(prompt);
  } finally {
    terminal.close();
  }
}
