// kubectl gives up a whole port-forward when one of its connections ends with an error.

import { once } from 'node:events';
import { createServer } from 'node:net';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connectionFlow, reach } from '../../../../runtime/streams/flows/dial.ts';

test('a connection that the pod resets ends without an error', async () => {
  const server = createServer((socket) => socket.once('data', () => socket.resetAndDestroy()));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const socket = await reach('127.0.0.1', server.address().port);
  const end = await new Promise((resolve) => {
    const flow = connectionFlow(
      'flow',
      socket,
      1_024,
      (event) => event.type === 'flow-end' && resolve(event.end),
      () => {},
    );
    flow.input({ type: 'data', data: Buffer.from('a line\n') });
  });
  server.close();
  assert.equal([socket.errored.code, end], ['ECONNRESET', { type: 'closed' }]);
});

test.run();
