// Prints whenever the server begins or ceases to answer. With the argument `once`, it exits as soon as it answers.

import { setTimeout as sleep } from 'node:timers/promises';

const address = `http://${process.env.SERVER_SERVICE_HOST}`;
let last = '';
for (;;) {
  const now = await fetch(address, { signal: AbortSignal.timeout(1_000), headers: { connection: 'close' } }).then(
    () => 'the server answers',
    () => 'the server is away',
  );
  if (now !== last) console.log(now);
  last = now;
  if (process.argv[2] === 'once' && now === 'the server answers') break;
  await sleep(200);
}
