// The client for URLs outside the cluster, against servers and proxies on loopback.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { connect } from 'node:net';
import type { AddressInfo, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createAuthority, issueServing } from '../../../../../runtime/api/http/certificates.ts';
import { fetchUrl } from '../../../../../runtime/host/http/fetch.ts';
import type { FetchOptions } from '../../../../../runtime/host/http/fetch.ts';

const authority = await createAuthority('test'),
  serving = await issueServing(authority, 'localhost', ['id.example.test'], ['127.0.0.1']);

async function answer(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
  const { method, url = '', headers } = request,
    { pathname, searchParams } = new URL(url, 'http://any');
  if (pathname === '/silent') return;
  if (pathname === '/stalled') return response.write('some');
  if (pathname === '/large') return response.end(Buffer.alloc(2_000));
  if (!/^\/3\d\d$/.test(pathname))
    return response.end(JSON.stringify({ method, url, headers, body: await text(request) }));
  return response.writeHead(Number(pathname.slice(1)), { location: searchParams.get('to') ?? url }).end();
}

const servers: Server[] = [];
async function listen(server: Server): Promise<number> {
  servers.push(server.listen(0, '127.0.0.1'));
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}
const securePort = await listen(createTlsServer(serving, answer)),
  secure = `https://127.0.0.1:${securePort}`,
  plain = `http://127.0.0.1:${await listen(createServer(answer))}`;
test.after(() => servers.forEach((server) => server.close().closeAllConnections()));

const get = (url: string, options: FetchOptions = {}) => fetchUrl(url, { ca: authority.cert, env: {}, ...options });
const seen = async (url: string, options?: FetchOptions) => JSON.parse((await get(url, options)).body.toString());
const failure = (url: string, options?: FetchOptions) =>
  get(url, options).then(
    () => 'no failure',
    (error) => error.message,
  );

test("a request has a User-Agent, its body's length, and the URL's login", async () => {
  const { headers, body } = await seen(secure.replace('//', '//me:p%40ss@'), { method: 'POST', body: 'Köln' });
  assert.match(headers['user-agent'], /^shoal\/v\d/);
  assert.is(headers['content-length'], '5');
  assert.is(headers.authorization, `Basic ${btoa('me:p@ss')}`);
  assert.is(body, 'Köln');
});

test('redirects are followed, but not endlessly, not to plain http, and without credentials to other origins', async () => {
  const post = { method: 'POST', body: 'x', headers: { authorization: 'secret' } };
  const repeated = await seen(`${secure}/308?to=/new`, post);
  assert.is(
    `${repeated.method} ${repeated.url} ${repeated.body} ${repeated.headers.authorization}`,
    'POST /new x secret',
  );
  const elsewhere = await seen(`${plain}/302?to=${secure}`, post);
  assert.is(`${elsewhere.method} ${elsewhere.body}`, 'GET ');
  assert.is(elsewhere.headers.authorization, undefined);
  assert.is(await failure(`${secure}/301`), 'stopped after 10 redirects');
  assert.is(await failure(`${secure}/301?to=${plain}`), 'redirected from https to http');
  assert.match(await failure(`${plain}/301?to=file:///x`), 'not an http or https URL');
  assert.is((await get(`${secure}/301`, { redirectsMax: 0 })).status, 301);
});

test('time and size are bounded', async () => {
  assert.is(await failure(`${secure}/silent`, { timeoutMs: 200 }), 'no answer in time');
  assert.is(await failure(`${plain}/stalled`, { timeoutMs: 200 }), 'no answer in time');
  assert.is(await failure(`${secure}/large`, { bodyBytesMax: 1_999 }), 'the answer is larger than 1999 bytes');
  assert.match(await failure(plain, { signal: AbortSignal.abort() }), 'aborted');
});

test("a server's own certificate may be the CA, and without a CA the host's store decides", async () => {
  assert.is((await get(secure, { ca: serving.cert })).status, 200);
  assert.match(await failure(secure, { ca: undefined }), "the server's certificate is not valid");
  const dir = mkdtempSync(join(tmpdir(), 'shoal-fetch-'));
  writeFileSync(join(dir, 'ca.crt'), authority.cert);
  const script = `const { fetchUrl } = await import('${import.meta.resolve('../../../../../runtime/host/http/fetch.ts')}');
    console.log((await fetchUrl('${secure}')).status);`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script], {
    env: { SSL_CERT_FILE: join(dir, 'ca.crt') },
  }).finally(() => rmSync(dir, { recursive: true }));
  assert.is(stdout, '200\n');
});

test('https is tunnelled through HTTPS_PROXY, and http is forwarded by HTTP_PROXY', async () => {
  const port = await listen(
    createServer(answer).on('connect', (_, client: Socket) => {
      client.on('error', () => undefined).write('HTTP/1.1 200 OK\r\n\r\n');
      client.pipe(connect(securePort, '127.0.0.1').on('error', () => undefined)).pipe(client);
    }),
  );
  const proxy = `me:pw@127.0.0.1:${port}`;
  const tunnelled = await seen('https://id.example.test/a', { env: { HTTPS_PROXY: proxy } });
  assert.is(tunnelled.headers.host, 'id.example.test');
  assert.is(tunnelled.headers['proxy-authorization'], undefined);
  const forwarded = await seen('http://id.example.test/a?b', { env: { http_proxy: proxy } });
  assert.is(forwarded.url, 'http://id.example.test/a?b');
  assert.is(forwarded.headers['proxy-authorization'], `Basic ${btoa('me:pw')}`);
});

test('a silent proxy is hung up on', async () => {
  const closed = Promise.withResolvers<unknown>();
  const port = await listen(
    createServer().on('connect', (_, client: Socket) =>
      client.resume().on('end', () => closed.resolve(client.destroy())),
    ),
  );
  const env = { HTTPS_PROXY: `127.0.0.1:${port}` };
  assert.is(await failure('https://id.example.test', { env, timeoutMs: 1_000 }), 'no answer in time');
  await closed.promise;
});

test.run();
