// A new CA is trusted before it signs, and connections that are already open follow changes of trust.

import { once } from 'node:events';
import { Agent, get } from 'node:https';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ApiRequest } from '../../../../cluster/protocol/request.ts';
import type { Trust } from '../../../../cluster/api/certificates/trust.ts';
import { createAuthority, issueClient, issueServing } from '../../../../runtime/api/http/certificates.ts';
import type { KeyPair } from '../../../../runtime/api/http/certificates.ts';
import { revocationsOf } from '../../../../runtime/api/http/revocation.ts';
import { serveClients } from './serving-bench.ts';

test('a connection that was opened before its CA was known is judged again', async () => {
  const { clients, port, ca } = await serveClients(({ id, user }: ApiRequest) =>
    clients.respond(id, { status: user.name === 'alice' ? 200 : 401, headers: {}, body: '' }),
  );
  const next = await createAuthority('next'),
    alice = await issueClient(next, 'alice', []);
  const agent = new Agent({ keepAlive: true, maxSockets: 1 }),
    sockets = new Set();
  async function status(user: KeyPair = alice): Promise<number> {
    const [response] = await once(get({ host: '127.0.0.1', port, agent, ca: ca.cert, ...user }), 'response');
    sockets.add(response.socket);
    await once(response.resume(), 'end');
    return response.statusCode;
  }
  const trust = (more: Partial<Trust>) =>
    clients.revoke(revocationsOf({ authority: ca, previous: [], crossSigned: [], ...more }, [], []));
  try {
    trust({});
    assert.is(await status(), 401);
    trust({ upcoming: next.cert });
    assert.is(await status(), 200);
    assert.is(sockets.size, 1);
    assert.is(
      await status(await issueClient(await createAuthority('next'), 'alice', [])),
      401,
      'the same names, but another key',
    );
    assert.is(await status(await issueServing(next, 'alice', [], [])), 401, 'not for clients');
    trust({});
    assert.is(await status(), 401);
  } finally {
    agent.destroy();
    await clients.close();
  }
});

test.run();
