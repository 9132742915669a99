// When a member's relayed connection gives way to a direct one.

import { setImmediate as turn } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createDialler } from '../../../../runtime/replication/libp2p/dialler.ts';

function connection(direct, open, isAlive = true) {
  const made = { direct, timeline: { open }, isAlive, status: 'open', abort: () => (made.status = 'aborted') };
  return made;
}

const diallerWith = (options) =>
  createDialler({ hangUp: (each) => (each.status = 'closed'), answers: async ({ isAlive }) => isAlive, ...options });

test('the relay is left at once for an older direct connection that answers, and kept if that is dead', async () => {
  for (const isAlive of [true, false]) {
    const [direct, relayed] = [connection(true, Date.now() - 10, isAlive), connection(false, Date.now())];
    diallerWith().tend([direct, relayed]);
    await turn();
    assert.is(direct.status, isAlive ? 'open' : 'aborted');
    assert.is(relayed.status, isAlive ? 'closed' : 'open');
  }
});

test('a member that turns up behind a relay is dialled directly at once', () => {
  let dials = 0;
  const dialler = diallerWith({ direct: async () => connection(true, ++dials) });
  const relayed = connection(false, 0);
  dialler.connected(relayed);
  dialler.tend([relayed]);
  assert.is(dials, 1);
});

test("a direct dial doesn't wait for a relay that has died", async () => {
  const direct = connection(true, 1);
  const dialler = diallerWith({ direct: async () => direct, relayed: () => new Promise(() => {}) });
  dialler.connected(connection(false, 0));
  assert.is(await Promise.race([dialler.dial(), turn()]), direct);
});

test.run();
