// Which connections a peer keeps at its limit.

import { EventEmitter } from 'node:events';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createConnectionBudget } from '../../../../runtime/api/http/connection-budget.ts';

test('a newcomer replaces the longest unused connection, or is refused, and a crowd is disconnected', () => {
  let nowMs = 0;
  let remotePort = 0;
  const budget = createConnectionBudget(
    () => 8,
    () => nowMs,
  );
  function connect() {
    const socket = Object.assign(new EventEmitter(), { remotePort: remotePort++, destroyed: false });
    socket.destroy = () => Object.assign(socket, { destroyed: true }).emit('close');
    budget.add(socket);
    return socket;
  }
  const sockets = Array.from({ length: 8 }, connect);
  const ends = sockets.map(budget.use);
  nowMs = 60_000;
  ends[5]();
  ends[2]();
  const refused = connect();
  assert.equal([refused.destroyed, budget.use(refused), connect().destroyed], [false, null, true]);
  refused.destroy();
  nowMs += 2_000;
  assert.ok(budget.use(connect()));
  sockets[0].destroy();
  ends[0]();
  assert.ok(budget.use(connect()));
  assert.equal(
    sockets.filter(({ destroyed }) => destroyed),
    [sockets[0], sockets[5]],
  );
});

test.run();
