// When a node checks and announces one floating address.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { addressMachine } from '../../../../actors/agents/floating-ip/address-machine.ts';
import { startRoot } from '../../../../actors/core/root.ts';
import { createWorld } from '../leader/leader-world.ts';

/** `checks` and `announcements` hold the times at which they were made. */
function addressWith(duty) {
  const { services, run, nowMs } = createWorld();
  const address = { run, isReady: true, checks: [], announcements: [], send: (type) => actor.send({ type }) };
  const input = {
    nowMs,
    isReady: () => address.isReady,
    check: () => address.checks.push(nowMs()),
    announce: () => address.announcements.push(nowMs()),
    release: assert.unreachable,
  };
  const actor = startRoot(addressMachine, { id: 'address', clock: services.clock, input });
  address.send(duty);
  return address;
}

test('a check whose result was not recorded is repeated five seconds after its end', () => {
  const address = addressWith('check');
  address.run(7_000);
  address.send('checked');
  address.run(60_000);
  assert.equal([address.checks, address.announcements], [[0, 12_000], []]);
});

test('a holder repeats its announcements every 30 s, but only while it is ready', () => {
  const address = addressWith('hold');
  address.run(29_000);
  assert.equal(address.announcements.splice(0), [0, 500, 1_500, 3_500, 7_000]);
  address.run(10_000);
  assert.equal(address.announcements.splice(0), [30_000, 30_500, 31_500, 33_500, 37_000]);
  address.isReady = false;
  address.run(60_000);
  assert.equal(address.announcements, []);
  address.isReady = true;
  address.run(15_000);
  assert.is(address.announcements.length, 5);
});

test.run();
