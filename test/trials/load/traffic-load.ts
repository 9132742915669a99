// Steady HTTP load on two applications of a cluster on test hosts, with a new connection for each request.

import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import type { Namespace } from '../../e2e/hosts.ts';

export interface Target {
  readonly app: string;
  readonly host: string;
  readonly port: number;
}

/** `outcome` is `ok`, `wrong` for an answer from another application, or an error. */
export interface Sample {
  readonly startMs: number;
  readonly outcome: string;
}

/** Just under the first retransmission of a SYN, so that a single lost packet counts as a failure. */
const connectTimeoutMs = 900;
export const answerTimeoutMs = 5_000;
const requestsPerSecond = 100;

/** Runs `trafficClient` on a test host and appends its results to `samples`. Returns a function that stops it. */
export function startLoad(from: Namespace, targets: readonly Target[], samples: Sample[]): () => void {
  return startRole(from, 'traffic', targets, samples);
}

/** The role gets `input` as its last argument, and prints one result per line, both as JSON. */
export function startRole<T>(from: Namespace, role: string, input: unknown, results: T[]): () => void {
  const main = fileURLToPath(new URL('./roles.ts', import.meta.url));
  const child = from.spawn([process.execPath, main, role, JSON.stringify(input)]);
  child.stderr?.pipe(process.stderr);
  if (child.stdout) createInterface(child.stdout).on('line', (line) => results.push(JSON.parse(line) as T));
  return () => void child.kill();
}

/** Keeps its rate however slow the answers are. */
export function trafficClient(): void {
  const targets = JSON.parse(process.argv.at(-1) ?? '') as readonly Target[];
  const beganMs = performance.now();
  let sent = 0;
  setInterval(() => {
    for (; sent < ((performance.now() - beganMs) * requestsPerSecond) / 1000; sent++) {
      const target = targets[sent % targets.length];
      if (target !== undefined) request(target);
    }
  }, 1000 / requestsPerSecond);
}

function request({ app, host, port }: Target): void {
  const startMs = Date.now(),
    socket = connect({ host, port });
  let answer = '',
    failure = 'empty answer';
  const giveUp = (): void => void (socket.connecting && socket.destroy(new Error('connect timeout')));
  // After a stall of this process, timers run before the events of connections that were made in time.
  setTimeout(() => setImmediate(giveUp), connectTimeoutMs);
  socket.setTimeout(answerTimeoutMs, () => socket.destroy(new Error('answer timeout')));
  socket.on('data', (data) => {
    answer += String(data);
  });
  socket.on('error', (error: NodeJS.ErrnoException) => {
    failure = error.code ?? error.message;
  });
  socket.on('close', () => {
    const answeredBy = /Hello from ([a-z]+)-/.exec(answer)?.[1];
    const verdict = answeredBy === app ? 'ok' : 'wrong';
    console.log(JSON.stringify({ startMs, outcome: answeredBy === undefined ? failure : verdict }));
  });
  socket.write('GET / HTTP/1.0\r\n\r\n');
}
