// `crowd.ts PLAN` visits sites through each address until its stdin closes, and prints the outcomes. PLAN is JSON with
// `addresses`, and `sites` that each have a `host` and `slowMsMax`, the longest that a slow request or a WebSocket lasts.

import { once } from 'node:events';
import { Agent, request } from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import WebSocket from 'ws';
import { createRandom } from '../../../cluster/random.ts';

const { addresses, sites } = JSON.parse(process.argv[2]);
const agent = new Agent({ keepAlive: true, rejectUnauthorized: false });
const random = createRandom(1);
const timeoutMs = 60_000;
const kinds = {};
const failed = [];
/** By pod: when the last quick request that it answered was sent. */
const lastSentMs = {};
let reused = 0;
let isOver = false;

async function ask(address, host, method, path) {
  const sentMs = Date.now();
  const options = { host: address, servername: host, headers: { host }, method, path, agent };
  const call = request({ ...options, signal: AbortSignal.timeout(timeoutMs) }).end(method === 'POST' ? 'a' : undefined);
  const [response] = await once(call, 'response');
  const [pod, count] = (await text(response)).trim().split(' ');
  if (response.statusCode !== 200 || count === undefined) throw new Error(`status ${response.statusCode}`);
  if (path !== '/') return;
  lastSentMs[pod] = sentMs;
  if (count !== '1') reused += 1;
}

/** The socket is quiet between its two messages, like an idle connection. */
async function chat(address, host, quietMs) {
  const socket = new WebSocket(`wss://${address}/socket`, {
    servername: host,
    headers: { host },
    rejectUnauthorized: false,
  });
  const closed = once(socket, 'close', { signal: AbortSignal.timeout(timeoutMs) });
  const broken = closed.then(([code]) => Promise.reject(new Error(`closed with ${code}`)));
  const next = (event) => Promise.race([once(socket, event), broken]);
  await next('open');
  for (const pauseMs of [0, quietMs]) {
    await Promise.race([sleep(pauseMs), broken]);
    socket.send('hello');
    await next('message');
  }
  socket.close();
}

async function repeat(kind, host, pauseMs, visit) {
  const tally = (kinds[kind] ??= { sent: 0, failed: 0, longestMs: 0 });
  while (!isOver) {
    const startMs = Date.now();
    await visit().catch((error) => {
      tally.failed += 1;
      failed.push(`${new Date(startMs).toISOString()} ${kind} ${host}: ${error.message}`);
    });
    tally.sent += 1;
    tally.longestMs = Math.max(tally.longestMs, Date.now() - startMs);
    await sleep(pauseMs());
  }
}

function visitorsOf({ host, slowMsMax }) {
  const slowMs = () => random.between(200, slowMsMax);
  const anywhere = () => addresses[random.below(addresses.length)];
  // The long pauses leave some old pods with only quick requests, which is when they stop soonest.
  const rarely = () => random.between(0, 3 * slowMsMax);
  const slow = (method, when) => () => ask(anywhere(), host, method, `/?${when}=${slowMs()}ms`);
  return [
    ...addresses.flatMap((address) =>
      ['GET', 'POST'].map((method) =>
        repeat(
          method,
          host,
          () => 25,
          () => ask(address, host, method, '/'),
        ),
      ),
    ),
    repeat('slow answer', host, rarely, slow('POST', 'before')),
    // A busy Traefik breaks off some POSTs whose answer begins at once, whether or not a pod changes.
    repeat('slow body', host, rarely, slow('GET', 'after')),
    repeat('WebSocket', host, rarely, () => chat(anywhere(), host, slowMs())),
  ];
}

const visitors = sites.flatMap(visitorsOf);
await once(process.stdin.resume(), 'end');
isOver = true;
await Promise.all(visitors);
console.log(JSON.stringify({ kinds, failed, lastSentMs, reused }));
agent.destroy();
