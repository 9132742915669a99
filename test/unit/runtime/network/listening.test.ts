// Tests which of a pod's sockets count as clients.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { mayServe } from '../../../../runtime/network/connections/listening.ts';

const listeners = ['tcp LISTEN 0 4096 *:8080 *:*', 'tcp LISTEN 0 511 127.0.0.1:9000 0.0.0.0:*'];
const servesWith = (line) => mayServe([...listeners, line, ''].join('\n'));

test('a connection to a listening port counts until its answer has been delivered', () => {
  const client = (state) => `tcp ${state} 0 0 [::ffff:10.1.0.2]:8080 [::ffff:10.1.1.7]:40000`;
  const states = ['SYN-RECV', 'ESTAB', 'CLOSE-WAIT', 'FIN-WAIT-1', 'LAST-ACK', 'FIN-WAIT-2', 'TIME-WAIT'];
  assert.equal(states.map(client).map(servesWith), [true, true, true, true, true, false, false]);
});

test("the pod's own connections, to others or to itself, don't count", () => {
  const own = [
    '',
    'tcp ESTAB 0 0 10.1.0.2:41000 10.96.0.9:8080',
    'tcp ESTAB 0 0 127.0.0.1:9000 127.0.0.1:42000',
    'tcp ESTAB 0 0 [::ffff:127.0.0.1]:8080 [::ffff:127.0.0.1]:42000',
    'udp ESTAB 0 0 10.1.0.2:43000 10.1.0.1:53',
    'udp UNCONN 0 0 127.0.0.53%lo:53 0.0.0.0:*',
  ];
  assert.equal(own.filter(servesWith), []);
});

test('an open UDP port counts', () => assert.ok(servesWith('udp UNCONN 0 0 0.0.0.0:5353 0.0.0.0:*')));

test.run();
