// Open-loop clients with timeouts and retries, run on a test host. Takes JSON, and prints the counts of each client.

import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

const { clients, seconds } = JSON.parse(process.argv[2]);
const startMs = performance.now();
const elapsedMs = () => performance.now() - startMs;

/** Resolves to the answer's body, or null. A reset leaves no port in TIME_WAIT. */
const attempt = (host, timeoutMs) =>
  new Promise((resolve) => {
    const socket = connect(80, host);
    const timer = setTimeout(finish, timeoutMs, null);
    function finish(body) {
      clearTimeout(timer);
      if (socket.connecting || socket.destroyed || socket.readableEnded) socket.destroy();
      else socket.resetAndDestroy();
      resolve(body);
    }
    socket.on('data', (data) => finish(String(data).split('\r\n\r\n')[1]));
    socket.on('error', () => finish(null)).on('end', () => finish(null));
    socket.write('GET / HTTP/1.0\r\n\r\n');
  });

async function run({ host, rate, timeoutMs, retries, backoffMs = 0, budget }) {
  const counts = Array.from({ length: seconds }, () => ({ requests: 0, succeeded: 0, totalMs: 0 }));
  const cpuMs = [];
  const pending = new Set();
  let tokens = 0;

  async function request() {
    const fromMs = elapsedMs();
    const second = counts[Math.min(seconds - 1, Math.floor(fromMs / 1000))];
    second.requests += 1;
    tokens = budget === undefined ? Infinity : Math.min(tokens + budget, budget * rate * 10);
    for (let tries = 0; ; tries++) {
      const body = await attempt(host, timeoutMs);
      if (body !== null) {
        second.succeeded += 1;
        second.totalMs += elapsedMs() - fromMs;
        if (cpuMs.push(Number(body)) > 50) cpuMs.shift();
        return;
      }
      if (tries === retries) return;
      await sleep(backoffMs * 2 ** tries * Math.random());
      if (tokens < 1) return;
      tokens -= 1;
    }
  }

  for (let dueMs = 0; dueMs < seconds * 1000; dueMs -= (1000 / rate) * Math.log(1 - Math.random())) {
    const waitMs = dueMs - elapsedMs();
    if (waitMs > 0) await sleep(waitMs);
    const done = request().then(() => pending.delete(done));
    pending.add(done);
  }
  await Promise.all(pending);
  return { counts, cpuMs: cpuMs.reduce((sum, ms) => sum + ms, 0) / cpuMs.length };
}

console.log('started');
console.log(JSON.stringify(await Promise.all(clients.map(run))));
