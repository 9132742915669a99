// The program that runs one session of volume tasks. Its arguments are the peer's directory and the session's number.
// It writes one line of output for each line of input.

import { createInterface } from 'node:readline';
import type { TaskReply } from '../../../cluster/ports/volume-tasks.ts';
import { NoRoom } from '../room.ts';
import type { SessionRequest } from '../tasks.ts';
import { SnapshotInterrupted } from './live-snapshot.ts';
import { NoRestic } from './restic.ts';
import { createSession } from './session.ts';

const ending = new AbortController();
const session = createSession(process.argv[2] ?? '', ending.signal, Number(process.argv[3] ?? 0));
const input = createInterface({ input: process.stdin });
let work = Promise.resolve();

process.title = 'shoal-volume-task';
process.stdout.on('error', () => {});
for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP']) process.on(signal, () => input.close());

input.on('line', (line) => {
  work = session
    .run(JSON.parse(line) as SessionRequest)
    .catch((error: Error): TaskReply => ({
      ok: false,
      message: error.message,
      ...(error instanceof SnapshotInterrupted && { isInterrupted: true }),
      ...(error instanceof NoRoom && { lacksRoom: true }),
      ...(error instanceof NoRestic && { lacksRestic: true }),
    }))
    .then((reply) => void process.stdout.write(`${JSON.stringify(reply)}\n`));
});
input.on('close', () => {
  ending.abort();
  void work.then(session.close).finally(() => process.exit());
});
