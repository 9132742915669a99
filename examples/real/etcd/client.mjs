// Reads and writes one key through each member's JSON gateway, and prints every operation as a line of JSON.
// A request to port 8080 makes it finish, so that the history has no operation in flight.

import { randomUUID } from 'node:crypto';
import { lookup } from 'node:dns/promises';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';

const key = btoa('register');
const serializable = process.env.READS === 'serializable';
const members = ['etcd-0', 'etcd-1', 'etcd-2'];
/** A pod that is cut off can't reach DNS either, so requests go to the last known address. */
const addresses = new Map();

/** Both clients run on one node, and so share this clock. */
const nowMicros = () => Number(process.hrtime.bigint() / 1000n);

async function followAddress(member) {
  for (;;) {
    const found = await lookup(`${member}.etcd`, 4).catch(() => null);
    if (found !== null) addresses.set(member, found.address);
    await sleep(1000);
  }
}

async function post(member, path, body) {
  if (!addresses.has(member)) throw new Error('no address yet');
  const options = { method: 'POST', body: JSON.stringify(body), signal: AbortSignal.timeout(1000) };
  const response = await fetch(`http://${addresses.get(member)}:2379/v3/kv/${path}`, options);
  const reply = await response.json();
  if (!response.ok) throw new Error(reply.message);
  return reply;
}

async function read(member) {
  const { kvs } = await post(member, 'range', { key, serializable });
  return atob(kvs?.[0].value ?? '');
}

/** Returns the value that it replaced, so that a lost write shows even if nobody reads in time. */
async function write(member, value) {
  const reply = await post(member, 'put', { key, value: btoa(value), prev_kv: true });
  return atob(reply.prev_kv?.value ?? '');
}

/** Returns whether the member answered. */
async function operate(member, kind) {
  const wrote = kind === 'write' ? randomUUID() : undefined;
  const operation = { member, kind, wrote, start: nowMicros() };
  try {
    const saw = await (kind === 'write' ? write(member, wrote) : read(member));
    console.log(JSON.stringify({ ...operation, end: nowMicros(), saw }));
    return true;
  } catch (error) {
    console.log(JSON.stringify({ ...operation, error: error.message }));
    return false;
  }
}

async function operateUntilAnswered(member, kind) {
  while (!(await operate(member, kind))) await sleep(300);
}

let isFinishing = false;

async function work(member) {
  while (!isFinishing) {
    const isAnswered = await operate(member, Math.random() < 0.5 ? 'read' : 'write');
    await sleep(isAnswered ? 100 : 300);
  }
  await operateUntilAnswered(member, 'read');
  await operateUntilAnswered(member, 'write');
}

for (const member of members) void followAddress(member);
await Promise.all(members.map((member) => operateUntilAnswered(member, 'read')));
const workers = Promise.all(members.map(work));

// The readiness probe now passes, which starts the scenario's clock.
createServer(async (request, response) => {
  isFinishing = true;
  await workers;
  console.log('finished');
  response.end();
}).listen(8080);
