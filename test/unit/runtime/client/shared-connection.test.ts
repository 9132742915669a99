// The commands' requests share one HTTP/2 connection, and fail as they would over HTTP/1.1.

import { once } from 'node:events';
import { constants, createSecureServer } from 'node:http2';
import { createServer } from 'node:https';
import { text } from 'node:stream/consumers';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { projectClient } from '../../../../runtime/admin/deploy/live/client.ts';
import { untilChanged } from '../../../../runtime/admin/deploy/live/watching.ts';
import { createAuthority, issueServing } from '../../../../runtime/api/http/certificates.ts';
import { heldLayers } from '../../../../runtime/admin/images/push.ts';
import { http2Exchange } from '../../../../runtime/api/http/exchange.ts';
import { exchange } from '../../../../runtime/client/exchange.ts';
import { NoAnswer } from '../../../../runtime/client/no-answer.ts';
import { createHttpTransport } from '../../../../runtime/client/transport.ts';
import { freePort } from '../../../ports.ts';

const authority = await createAuthority('test');
const serving = await issueServing(authority, 'api', ['kubernetes'], ['127.0.0.1']);

async function withServer(answer, use, create = createSecureServer) {
  const sockets = [];
  const server = create(serving, answer).on('secureConnection', (socket) => sockets.push(socket));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const endpoint = {
    servers: [`https://127.0.0.1:${server.address().port}`],
    credentials: () => ({ ca: Buffer.from(authority.cert), token: 'secret' }),
  };
  const send = (request, options) =>
    createHttpTransport(endpoint, { isShared: true, ...options })
      .request({ method: 'GET', path: '/', ...request })
      .catch((error) => error);
  try {
    await use({ send, endpoint, sockets, server });
  } finally {
    server.close();
    for (const socket of sockets) socket.destroy();
  }
}

const echo = async (request, response) => response.end(`${request.headers.authorization} ${await text(request)}`);

test('requests that are sent side by side share one connection', () =>
  withServer(echo, async ({ send, sockets }) => {
    const bodies = Array.from({ length: 40 }, (_, count) => 'é'.repeat(count * 10_000));
    const answers = await Promise.all(bodies.map((body) => send({ method: 'DELETE', body })));
    assert.ok(answers.every(({ body }, count) => body === `Bearer secret ${bodies[count]}`));
    assert.is((await send()).status, 200);
    assert.is(sockets.length, 1);
  }));

test('a gateway without HTTP/2 gets HTTP/1.1', () =>
  withServer(
    echo,
    async ({ send }) => {
      for (const body of ['a', 'b']) assert.is((await send({ method: 'POST', body })).body, `Bearer secret ${body}`);
    },
    createServer,
  ));

test('a server with a certificate of another authority gets nothing', () =>
  withServer(assert.unreachable, async ({ send, endpoint }) => {
    const other = await createAuthority('other');
    endpoint.credentials = () => ({ ca: Buffer.from(other.cert), token: 'secret' });
    const error = await send();
    assert.equal([error instanceof NoAnswer, error.wasSent], [true, false]);
  }));

test('an answer that breaks off is no answer, and the next request works', async () => {
  const ends = {
    '/reset': ({ stream }) => stream.destroy(new Error('incomplete')),
    '/cut-off': ({ stream, headers, rawHeaders }) => http2Exchange(stream, headers, rawHeaders).destroy(),
    '/lost': (_, sockets) => sockets.at(-1).destroy(),
    '/silent': () => {},
  };
  let known;
  function answer(request, response) {
    if (request.url === '/') response.end('whole');
    else response.write('half', () => ends[request.url](request, known));
  }
  await withServer(answer, async ({ send, sockets }) => {
    known = sockets;
    for (const path of Object.keys(ends)) {
      const error = await send({ method: 'POST', path }, path === '/silent' ? { attemptMs: 300 } : {});
      assert.equal([path, error instanceof NoAnswer, error.wasSent], [path, true, true]);
      assert.is((await send()).body, 'whole');
    }
    assert.is(sockets.length, 3, 'only a lost or silent connection is replaced');
  });
});

test('a slow reader gets all of an answer that arrived before the connection closed', () => {
  const bytes = 2 ** 20;
  const sent = Promise.withResolvers();
  function answer({ stream }, response) {
    // The reply to a ping follows all that was written before it.
    const { session } = stream;
    stream.once('close', () => session.ping(sent.resolve));
    response.end(Buffer.alloc(bytes, 'x'));
  }
  return withServer(answer, async ({ endpoint, sockets, send }) => {
    const response = await exchange(endpoint, endpoint.servers[0], { method: 'GET', path: '/' }, { isShared: true });
    await sent.promise;
    sockets[0].destroy();
    // By the end of a request on the next connection, the client has seen the first one close.
    await send();
    assert.is((await text(response)).length, bytes);
  });
});

test('the layers that the cluster holds are asked of the next peer if the first is down', () => {
  const layers = [{ digest: 'sha256:a', size: 1 }];
  return withServer(
    (_, response) => response.end(JSON.stringify({ layers })),
    async ({ endpoint }) => {
      const servers = [`https://127.0.0.1:${await freePort()}`, ...endpoint.servers];
      assert.equal(await heldLayers({ ...endpoint, servers }, 'app', undefined, ['sha256:a']), layers);
    },
    createServer,
  );
});

test('a refused stream and a refused connection count as not sent', () =>
  withServer(
    ({ stream }) => stream.close(constants.NGHTTP2_REFUSED_STREAM),
    async ({ send, server, endpoint }) => {
      assert.is((await send({ method: 'POST' })).wasSent, false);
      server.close();
      endpoint.credentials = () => ({ token: '' });
      const { wasSent, isRefused } = await send({ method: 'POST' });
      assert.equal([wasSent, isRefused], [false, true]);
    },
  ));

test('a server that dismisses the connection finishes its answer, and the next request connects again', () =>
  withServer(
    ({ stream }, response) => {
      stream.session.close();
      response.end('last');
    },
    async ({ send, sockets }) => {
      assert.equal([(await send()).body, (await send()).body, sockets.length], ['last', 'last', 2]);
    },
  ));

test("a write that crosses the server's GOAWAY is sent on another connection, and acts once", () => {
  let session;
  let writes = 0;
  function answer({ method, stream }, response) {
    session = stream?.session;
    if (method === 'POST') writes += 1;
    response.end('done');
  }
  return withServer(
    answer,
    async ({ send }) => {
      await send();
      session.close();
      assert.equal([(await send({ method: 'POST' })).body, writes], ['done', 1]);
    },
    (options, listener) => createSecureServer({ ...options, allowHTTP1: true }, listener),
  );
});

const pod = { apiVersion: 'v1', kind: 'Pod', namespace: 'shop', name: 'web' };

test('a change ends the pause of a wait, whose watch is then closed', async () => {
  let watch;
  function answer(request, response) {
    watch = { url: request.url, closed: once(request.stream, 'close') };
    response.write('{"type":"ADDED"}\n');
  }
  await withServer(answer, async ({ endpoint }) => {
    await untilChanged(projectClient(endpoint), [pod], { pollMs: 3_600_000 }, () => watch !== undefined);
    assert.match(watch.url, '/api/v1/namespaces/shop/pods?watch=true&fieldSelector=metadata.name%3Dweb');
    await watch.closed;
  });
});

test('a wait whose watch is refused goes on by polling, and asks for no other', () => {
  let refusals = 0;
  let checksSince = 0;
  return withServer(
    (_, response) => response.writeHead(403).end(`${++refusals}`),
    async ({ endpoint }) => {
      await untilChanged(projectClient(endpoint), [pod], { pollMs: 1 }, () => refusals > 0 && ++checksSince > 20);
      assert.is(refusals, 1);
    },
  );
});

test.run();
