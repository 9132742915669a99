// Adds unique values to a set, on whichever server its Sentinel calls the primary.

import { randomUUID } from 'node:crypto';
import { createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { findPrimary, retry, send } from './redis.mjs';

const replicasMin = Number(process.env.WAIT_FOR_REPLICAS);

async function write() {
  const value = randomUUID();
  const primary = await findPrimary();
  const [, replicas] = await send(primary, `SADD values ${value}`, `WAIT ${replicasMin} 500`);
  if (Number(replicas) < replicasMin) throw new Error(`${primary.host} reached ${replicas} replicas`);
  console.log(`acknowledged ${value} by ${primary.host}`);
}

await retry(write);
// The readiness probe now passes, which starts the scenario's clock.
createServer((socket) => socket.destroy()).listen(8080);

for (;;) {
  await sleep(50);
  await retry(write);
}
