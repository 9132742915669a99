// `lookups.ts SERVER NAME` asks for that name's address again and again, and prints the figures as JSON.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import packet from 'dns-packet';
import { percentile } from '../../figures.ts';

export interface Lookups {
  readonly medianMs: number;
  readonly p99Ms: number;
  readonly rate: number;
  /** Not answered within a second. */
  readonly lost: number;
}

const [server = '', name = ''] = process.argv.slice(2);
const query = packet.encode({
  type: 'query',
  id: 1,
  flags: packet.RECURSION_DESIRED,
  questions: [{ type: 'A', name }],
});
const spellMs = 1_500;
let lost = 0;

/** Returns the time of each lookup, in milliseconds. */
async function askInTurn(): Promise<number[]> {
  const socket = createSocket('udp4');
  socket.connect(53, server);
  await once(socket, 'connect');
  const times: number[] = [];
  const endMs = performance.now() + spellMs;
  const { promise, resolve } = Promise.withResolvers<void>();
  let sentMs = 0;
  const timer = setTimeout(() => {
    lost += 1;
    next();
  }, 1_000);
  function next(): void {
    sentMs = performance.now();
    if (sentMs > endMs) return resolve();
    timer.refresh();
    socket.send(query);
  }
  socket.on('message', (answer) => {
    if (times.length === 0 && !packet.decode(answer).answers?.length) throw new Error(`${name} has no address`);
    times.push(performance.now() - sentMs);
    next();
  });
  next();
  await promise;
  clearTimeout(timer);
  socket.close();
  return times;
}

const alone = Float64Array.from(await askInTurn()).sort();
const together = (await Promise.all(Array.from({ length: 32 }, askInTurn))).flat();
const rate = (1_000 * together.length) / spellMs;
console.log(
  JSON.stringify({ medianMs: percentile(alone, 50), p99Ms: percentile(alone, 99), rate, lost } satisfies Lookups),
);
