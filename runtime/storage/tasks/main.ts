// The program that runs one session of volume tasks. Its arguments are the peer's directory and the session's number.
// It answers each request with lines of progress, and then one reply. Before a pause, it asks which processes to stop.

import { on } from 'node:events';
import { createInterface } from 'node:readline';
import type { TaskReply } from '../../../cluster/ports/volume-tasks.ts';
import { noteReserve } from '../../host/reserve-size.ts';
import { NoRoom } from '../room.ts';
import type { Pids, SessionInput, SessionOutput } from '../tasks.ts';
import { SnapshotInterrupted } from './live-snapshot.ts';
import { NoRestic } from './restic.ts';
import { createSession } from './session.ts';
import { createMeter, whileProgressing } from './meter.ts';

const ending = new AbortController();
const meter = createMeter();
const session = createSession(process.argv[2] ?? '', ending.signal, Number(process.argv[3] ?? 0), meter);
const input = createInterface({ input: process.stdin });
const print = (output: SessionOutput): void => void process.stdout.write(`${JSON.stringify(output)}\n`);
let work: Promise<unknown> = Promise.resolve();

process.title = 'shoal-volume-task';
process.stdout.on('error', () => {});
for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP']) process.on(signal, () => input.close());

async function askForPids(): Promise<Pids> {
  print({ wantsPids: true });
  for await (const [line] of on(input, 'line', { signal: ending.signal })) {
    const answer = JSON.parse(line as string) as SessionInput;
    if ('pids' in answer) return answer.pids;
  }
  throw new Error('the peer has ended the session');
}

input.on('line', (line) => {
  const request = JSON.parse(line) as SessionInput;
  if ('newReserve' in request) noteReserve(request.newReserve ?? undefined);
  if (!('call' in request)) return;
  meter.reset();
  noteReserve(request.reserve);
  const running = session.run(request, askForPids);
  const replying = whileProgressing(running, meter, (progress) => {
    print({ progress });
  })
    .catch((error: Error): TaskReply => ({
      ok: false,
      message: error.message,
      ...(error instanceof SnapshotInterrupted && { isInterrupted: true }),
      ...(error instanceof NoRoom && { lacksRoom: true }),
      ...(error instanceof NoRestic && { lacksRestic: true }),
    }))
    .then(print);
  // A stalled call is stopped by the end of the session, which follows every failure.
  work = Promise.allSettled([running, replying]);
});
input.on('close', () => {
  ending.abort();
  void work.then(session.close).finally(() => process.exit());
});
