// How long a worker bears with a member that is silent or slow.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { startRoot } from '../../../../actors/core/root.ts';
import { heartbeatMachine } from '../../../../actors/worker/heartbeat-machine.ts';
import { linkMachine } from '../../../../actors/worker/link-machine.ts';
import { workerLimits } from '../../../../cluster/limits/workers.ts';
import { createWorld } from '../leader/leader-world.ts';

const { cutOffMs, idleConnectionMs, patienceMs } = workerLimits;

/** Starts the machine with these dependencies. Those in `recorded` only add their names to `calls`. */
function start(machine, dependencies, recorded) {
  const { services, run } = createWorld();
  const calls = [];
  const input = { ...dependencies, ...Object.fromEntries(recorded.map((name) => [name, () => calls.push(name)])) };
  const actor = startRoot(machine, { id: machine.id, clock: services.clock, input });
  return { run, calls: () => calls.splice(0), send: (type) => actor.send({ type }) };
}

function silentMember() {
  const dependencies = { patienceMs: () => patienceMs, startRoutine() {}, stopRoutine() {} };
  const heartbeat = start(heartbeatMachine, dependencies, ['send', 'silent', 'answered', 'expired']);
  heartbeat.run(patienceMs);
  assert.ok(heartbeat.calls().includes('silent'));
  return heartbeat;
}

test('a silent member that answers again is trusted again, and gets its full patience back', () => {
  const heartbeat = silentMember();
  heartbeat.send('answered');
  assert.equal(heartbeat.calls(), ['answered']);
  heartbeat.run(patienceMs - 1);
  assert.equal([...new Set(heartbeat.calls())], ['send']);
});

test('a member that stays silent for a minute is given up, and gets no more heartbeats', () => {
  const heartbeat = silentMember();
  heartbeat.run(idleConnectionMs - 1);
  assert.equal([...new Set(heartbeat.calls())], ['send']);
  heartbeat.run(1);
  assert.ok(heartbeat.calls().includes('expired'));
  heartbeat.run(idleConnectionMs);
  assert.equal(heartbeat.calls(), []);
});

/** A worker that a member has accepted. */
function acceptedWorker(isLoading) {
  const dependencies = {
    below: () => 0,
    addresses: () => ['a'],
    dials: () => 0,
    spreadMs: () => 0,
    isUrgent: () => false,
  };
  const link = start(linkMachine, { ...dependencies, isLoading }, ['approach', 'endSearch', 'cutOff']);
  link.send('start');
  link.run(1);
  link.send('accepted');
  assert.equal(link.calls(), ['approach', 'endSearch']);
  return link;
}

test('a worker stops searching when its own member recovers', () => {
  const link = acceptedWorker(() => false);
  for (const type of ['served', 'detached', 'lost']) link.send(type);
  link.run(1);
  for (const type of ['recovered', 'served']) link.send(type);
  link.run(10 * cutOffMs);
  assert.equal(link.calls(), ['approach', 'endSearch']);
});

test('a worker does not count as cut off while it receives its first objects', () => {
  let isLoading = true;
  const link = acceptedWorker(() => isLoading);
  link.run(10 * cutOffMs);
  assert.equal(link.calls(), []);
  isLoading = false;
  link.run(cutOffMs);
  assert.equal(link.calls(), ['cutOff']);
});

test.run();
