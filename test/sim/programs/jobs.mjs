// A queue's broker or its worker. The second argument names the mistake that they make, if any.

import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { createServer, get } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

const [role, mistake] = process.argv.slice(2);
process.on('SIGTERM', () => process.exit(0));

function serve() {
  const log = existsSync('/data/log') ? readFileSync('/data/log', 'utf8').split('\n') : [];
  const logged = (verb) => log.filter((line) => line.startsWith(`${verb} `)).map((line) => line.split(' ')[1]);
  const dueMs = new Map();

  function take() {
    const done = new Set(logged('done'));
    const job = logged('add').find((each) => !done.has(each) && (dueMs.get(each) ?? 0) <= performance.now());
    dueMs.set(job, mistake === 'pops' ? Infinity : performance.now() + 2_000);
    return job;
  }

  createServer(({ url }, response) => {
    const [, verb, job] = url.split('/');
    if (verb === 'take') return response.end(take());
    if (verb === 'read')
      return response.end(
        logged('done')
          .filter((each) => each.startsWith(job))
          .join(),
      );
    appendFileSync('/data/log', `${verb} ${job}\n`, { flush: true });
    log.push(`${verb} ${job}`);
    return response.end();
  }).listen(8080);
}

const ask = (path) =>
  new Promise((resolve, reject) =>
    get(`http://broker:8080/${path}`, (reply) => resolve(text(reply))).on('error', reject),
  );

async function work() {
  for (let failures = 0; mistake !== 'gives up' || failures < 20;) {
    try {
      const job = await ask('take');
      await (job === '' ? sleep(300) : ask(`done/${job}`));
      failures = 0;
    } catch {
      failures += 1;
      await sleep(1_000);
    }
  }
  await sleep(2 ** 30);
}

await (role === 'broker' ? serve() : work());
