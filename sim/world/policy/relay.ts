// The worker thread that runs a policy program and passes lines to and from it. See program.ts.

import { spawn } from 'node:child_process';
import { workerData } from 'node:worker_threads';
import type { MessagePort } from 'node:worker_threads';

export interface RelaySetup {
  readonly command: readonly string[];
  readonly cwd: string;
  /** Receives request lines, and null to stop. */
  readonly port: MessagePort;
  /** Slot 0 counts replies. Slot 1 is set once the program has ended. */
  readonly signal: Int32Array;
}

export type RelayReply = { readonly line: string } | { readonly error: string };

/** Characters in one answer: ample for a reason for each of 50,000 nodes. */
const lineLengthMax = 16 * 2 ** 20;
/** Time for the program to finish after its input is closed. */
const exitMsMax = 2_000;

const {
  command: [file = '', ...args],
  cwd,
  port,
  signal,
} = workerData as RelaySetup;
const child = spawn(file, args, { cwd, stdio: ['pipe', 'pipe', 'inherit'] });
let pending = '',
  unanswered = 0;

function notify(slot: number): void {
  Atomics.add(signal, slot, 1);
  Atomics.notify(signal, slot);
}

function reply(message: RelayReply): void {
  port.postMessage(message);
  notify(0);
}

function fail(error: string): void {
  reply({ error });
  child.stdout.destroy();
  child.kill('SIGKILL');
}

child.stdout.setEncoding('utf8').on('data', (text: string) => {
  const lines = (pending + text).split('\n');
  pending = lines.pop() ?? '';
  for (const line of lines.filter((each) => each.trim() !== '')) {
    if (--unanswered < 0) return fail('the program wrote more than one line for a request; write logs to stderr');
    reply({ line });
  }
  if (pending.length > lineLengthMax) fail('the answer is too long; end each answer with a newline');
});
// A broken pipe means that the program has ended, which 'close' reports.
child.stdin.on('error', () => undefined);
child.on('error', (error) => reply({ error: `cannot run ${file}: ${error.message}` }));
child.on('close', (code, signalName) => {
  reply({ error: `the program ended with ${signalName ?? `status ${code}`} before it answered` });
  notify(1);
});
port.on('message', (line: string | null) => {
  if (line === null) {
    child.stdin.end();
    setTimeout(() => fail('the program did not exit'), exitMsMax).unref();
  } else {
    unanswered += 1;
    child.stdin.write(`${line}\n`);
  }
});
