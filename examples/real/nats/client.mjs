// Creates a stream with three replicas, and publishes unique messages to it.

import { randomUUID } from 'node:crypto';
import { createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { request, retry } from './nats.mjs';

async function publish() {
  const value = randomUUID();
  await request('values', value);
  console.log(`acknowledged ${value}`);
}

const stream = { name: 'values', subjects: ['values'], storage: 'file', num_replicas: 3 };
await retry(() => request('$JS.API.STREAM.CREATE.values', JSON.stringify(stream)));
await retry(publish);
// The readiness probe now passes, which starts the scenario's clock.
createServer((socket) => socket.destroy()).listen(8080);

for (;;) {
  await sleep(30);
  await retry(publish);
}
