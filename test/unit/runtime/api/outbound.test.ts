// Which servers an outbound call trusts, and how it reaches them. Every server and proxy here is on loopback.

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { createServer } from 'node:https';
import { connect, createServer as createTcpServer } from 'node:net';
import type { AddressInfo, Server, Socket } from 'node:net';
import * as asn from '@peculiar/asn1-x509';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { leafExtensions } from '../../../../cluster/api/certificates/leaf.ts';
import { newKeyPair } from '../../../../cluster/api/certificates/selfsigned.ts';
import { commonNameOid, extensionOf, nameOf, signCertificate } from '../../../../cluster/api/certificates/x509.ts';
import type { Signer, Template } from '../../../../cluster/api/certificates/x509.ts';
import type { OutboundDone, OutboundRequest } from '../../../../cluster/ports.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { createOutbound } from '../../../../runtime/api/outbound.ts';
import { proxyFor } from '../../../../runtime/host/http/proxy-settings.ts';
import type { Environment } from '../../../../runtime/host/http/proxy-settings.ts';

interface Issued extends Signer {
  readonly cert: string;
  readonly key: string;
}

const host = 'hooks.example.test',
  hourMs = 3_600_000;
const past = { notBefore: Date.now() - 2 * hourMs, notAfter: Date.now() - hourMs };
const caExtension = (more = {}) =>
  extensionOf(asn.id_ce_basicConstraints, new asn.BasicConstraints({ cA: true, ...more }));

function issue(name: string, issuer: Issued | null, more: Partial<Template>): Issued {
  const { secret, publicKey, pem } = newKeyPair(randomUUID);
  const self = {
    secret,
    publicKey,
    subject: nameOf(name === '' ? [] : [[commonNameOid, name]]),
    extensions: [],
    notBefore: Date.now() - hourMs,
    notAfter: Date.now() + hourMs,
    ...more,
  };
  return { ...self, cert: signCertificate(issuer ?? self, self, randomUUID()), key: pem };
}
const authority = (name: string, issuer: Issued | null = null, more = {}) =>
  issue(name, issuer, { extensions: [caExtension()], ...more });
const serving = (name: string, issuer: Issued, more = {}) =>
  issue(name, issuer, { extensions: leafExtensions(['server auth'], { dnsNames: [host] }), ...more });
const bundle = (...all: Issued[]) => Buffer.from(all.map(({ cert }) => cert).join('\n')).toString('base64');

async function listening<T>(server: Server, use: (port: number) => Promise<T>): Promise<T> {
  const sockets: Socket[] = [];
  await once(server.on('connection', (socket) => sockets.push(socket)).listen(0, '127.0.0.1'), 'listening');
  try {
    return await use((server.address() as AddressInfo).port);
  } finally {
    server.close();
    for (const socket of sockets) socket.destroy();
  }
}

async function call(
  request: Partial<OutboundRequest> & Pick<OutboundRequest, 'address' | 'caBundle'>,
  env: Environment = {},
) {
  const done = Promise.withResolvers<OutboundDone>(),
    port = createOutbound((event) => done.resolve(event as OutboundDone), env);
  port.call('a', {
    method: 'GET',
    serverName: host,
    authority: host,
    path: '/',
    headers: {},
    body: null,
    timeoutMs: 20_000,
    ...request,
  });
  const { result } = await done.promise;
  port.close();
  return result.ok ? 'ok' : result.failure.detail || result.failure.reason;
}

/** Calls a server that presents `chain`. */
function verdict(chain: readonly Issued[], trusted: readonly Issued[], serverName = host): Promise<string> {
  let requests = 0;
  const server = createServer({ cert: chain.map(({ cert }) => cert).join('\n'), key: chain[0]?.key }, (_, response) => {
    requests += 1;
    response.end();
  });
  return listening(server, async (port) => {
    const result = await call({ address: { host: '127.0.0.1', port }, caBundle: bundle(...trusted), serverName });
    assert.is(requests, result === 'ok' ? 1 : 0, 'only a trusted server sees the request');
    return result;
  });
}

const unknown = 'certificate signed by unknown authority',
  expired = 'certificate has expired or is not yet valid';

for (const [title, names] of Object.entries({
  distinct: ['root', 'mid', 'leaf'],
  equal: ['x', 'x', 'x'],
  empty: ['', '', ''],
})) {
  const [rootName = '', midName = '', leafName = ''] = names;
  const root = authority(rootName),
    mid = authority(midName, root),
    leaf = serving(leafName, mid),
    direct = serving(leafName, root);

  test(`with ${title} subjects, any certificate in the bundle is an anchor`, async () => {
    for (const anchor of [root, mid, leaf]) assert.is(await verdict([leaf, mid], [anchor]), 'ok');
    assert.is(await verdict([leaf], [leaf]), 'ok');
    assert.is(await verdict([direct], [authority(rootName), root]), 'ok');
    assert.is(await verdict([direct, root], [root]), 'ok');
  });

  test(`with ${title} subjects, a wrong authority, name, date or usage is refused`, async () => {
    assert.is(await verdict([direct, root], [authority(rootName)]), unknown);
    assert.is(await verdict([leaf], [root]), unknown);
    assert.is(await verdict([serving(leafName, direct), direct], [root]), unknown, 'a leaf is no CA');
    assert.is(await verdict([direct], [leaf]), unknown);
    for (const anchor of [root, direct]) {
      assert.is(
        await verdict([direct], [anchor], 'other.example.test'),
        'certificate is not valid for other.example.test',
      );
    }
    const old = serving(leafName, root, past),
      oldRoot = authority(rootName, null, past);
    assert.is(await verdict([old], [root]), expired);
    assert.is(await verdict([old], [old]), expired);
    assert.is(await verdict([serving(leafName, oldRoot)], [oldRoot]), expired);
    const client = serving(leafName, root, { extensions: leafExtensions(['client auth'], { dnsNames: [host] }) });
    assert.is(await verdict([client], [root]), 'certificate specifies an incompatible key usage');
  });

  test(`with ${title} subjects, a CA's constraints hold`, async () => {
    const shallow = authority(rootName, null, { extensions: [caExtension({ pathLenConstraint: 0 })] }),
      below = authority(midName, shallow);
    assert.is(await verdict([serving(leafName, shallow)], [shallow]), 'ok');
    assert.is(await verdict([serving(leafName, below), below], [shallow]), unknown);
    const permittedSubtrees = new asn.GeneralSubtrees([
      new asn.GeneralSubtree({ base: new asn.GeneralName({ dNSName: 'other.test' }) }),
    ]);
    const constraints = extensionOf(asn.id_ce_nameConstraints, new asn.NameConstraints({ permittedSubtrees }));
    const narrow = authority(rootName, null, { extensions: [caExtension(), constraints] });
    assert.is(await verdict([serving(leafName, narrow)], [narrow]), unknown);
  });
}

test('NO_PROXY is read as in Go', () => {
  const isDirect = (NO_PROXY: string, name: string, port = 443) =>
    proxyFor({ host: name, port }, { HTTPS_PROXY: 'p:1', NO_PROXY }) === null;
  for (const [list, name] of [
    ['*', 'a.test'],
    ['a.test', 'a.test'],
    ['a.test', 'b.A.test'],
    ['x, .A.test ', 'b.a.test'],
    ['*.a.test', 'b.a.test'],
    ['a.test:443', 'a.test'],
    ['10.0.0.0/8', '10.1.2.3'],
    ['10.1.2.3', '10.1.2.3'],
    ['10.1.2.3:443', '10.1.2.3'],
    ['fd00::/8', 'fd00::1'],
    ['fd00:0::1', 'fd00::1'],
    ['[fd00::1]:443', 'fd00::1'],
    ['', 'localhost'],
    ['', '127.0.0.9'],
    ['', '::1'],
  ] as const)
    assert.ok(isDirect(list, name), `${list} covers ${name}`);
  for (const [list, name] of [
    ['', 'a.test'],
    [',', 'a.test'],
    ['a.test', 'ba.test'],
    ['.a.test', 'a.test'],
    ['*.a.test', 'a.test'],
    ['a.test:80', 'a.test'],
    ['10.0.0.0/8', '11.0.0.1'],
    ['10.0.0.0/99', '10.0.0.1'],
    ['2.3', '10.1.2.3'],
    [':443', 'a.test'],
  ] as const)
    assert.not(isDirect(list, name), `${list} doesn't cover ${name}`);

  const random = createRandom(1),
    parts = ['*', '.', ':', '/', '[', ']', '::1', '10.0.0.1', '8', '999', 'a', ',', '%', ' '];
  for (let round = 0; round < 2_000; round++) {
    const list = Array.from({ length: random.between(1, 6) }, () => parts[random.below(parts.length)]).join('');
    for (const name of ['z.test', '192.0.2.1', 'fd00::1']) assert.not.throws(() => isDirect(list, name), list);
  }
});

test('HTTPS_PROXY is read as in Go', () => {
  const proxy = (env: Environment) => proxyFor({ host, port: 443 }, env)?.href;
  assert.is(proxy({ HTTP_PROXY: 'http://a' }), undefined);
  assert.is(proxy({ HTTPS_PROXY: 'a:3128', https_proxy: 'b' }), 'http://a:3128/');
  assert.is(proxy({ HTTPS_PROXY: '', https_proxy: 'https://b' }), 'https://b/');
  assert.is(proxy({ https_proxy: 'b', no_proxy: host }), undefined);
  assert.throws(() => proxy({ HTTPS_PROXY: 'ftp://me:secret@b' }), /^HTTPS_PROXY must be (?!.*secret)/);
});

const root = authority('root'),
  leaf = serving('leaf', root);
const outside = { address: { host, port: 8443 }, caBundle: bundle(root) };
const withServer = (use: (port: number) => Promise<void>) =>
  listening(
    createServer({ cert: leaf.cert, key: leaf.key }, (_, response) => response.end()),
    use,
  );

function relay(client: Socket, port: number): void {
  const server = connect(port, '127.0.0.1');
  for (const socket of [client, server]) socket.on('error', () => undefined);
  client.pipe(server).pipe(client);
}

test('an outside server is called through an HTTP proxy, and still verified', () =>
  withServer((port) => {
    const targets: unknown[] = [];
    const proxy = createHttpServer().on('connect', ({ url, headers }, client: Socket) => {
      targets.push(url);
      if (headers['proxy-authorization'] !== `Basic ${btoa('me:p@ss')}`)
        return void client.end('HTTP/1.1 407 Login Required\r\n\r\n');
      client.write('HTTP/1.1 200 OK\r\n\r\n');
      relay(client, port);
    });
    return listening(proxy, async (proxyPort) => {
      const env = { HTTPS_PROXY: `http://me:p%40ss@127.0.0.1:${proxyPort}` };
      assert.is(await call(outside, env), 'ok');
      assert.is(await call({ ...outside, caBundle: bundle(authority('other')) }, env), unknown);
      assert.is(
        await call(outside, { HTTPS_PROXY: `127.0.0.1:${proxyPort}` }),
        `proxyconnect 127.0.0.1:${proxyPort}: it answered 407 Login Required`,
      );
      assert.equal(targets, Array(3).fill(`${host}:8443`));
      // 0.0.0.0 reaches this host, but doesn't count as loopback.
      const endpoint = {
        address: { host: '0.0.0.0', port },
        caBundle: null,
        serverName: 'hooks.default.svc',
        unverified: true,
      } as const;
      assert.is(await call(endpoint, env), 'ok');
      assert.is(targets.length, 3, 'the endpoints of a Service are called directly');
    });
  }));

test('an outside server is called through a SOCKS5 proxy', () =>
  withServer((port) => {
    const heard: string[] = [];
    const proxy = createTcpServer(async (client) => {
      for (const reply of [
        [5, 2],
        [1, 0],
        [5, 0, 0, 1, 0, 0, 0, 0, 0, 0],
      ]) {
        const [data] = await once(client, 'data');
        heard.push(data.toString('latin1'));
        client.write(Uint8Array.from(reply));
      }
      relay(client, port);
    });
    return listening(proxy, async (proxyPort) => {
      assert.is(await call(outside, { HTTPS_PROXY: `socks5://me:pw@127.0.0.1:${proxyPort}` }), 'ok');
      assert.equal(heard, ['\x05\x02\x00\x02', '\x01\x02me\x02pw', `\x05\x01\x00\x03\x12${host}\x20\xfb`]);
    });
  }));

test('a cleartext call is plain HTTP, directly or through HTTP_PROXY', () => {
  const seen: string[] = [];
  const server = createHttpServer(({ url, headers }, response) => {
    seen.push(`${url} ${headers['user-agent']?.split('/')[0]}`);
    response.end();
  });
  return listening(server, async (port) => {
    const plain = { ...outside, cleartext: true, path: '/hook' } as const;
    assert.is(await call({ ...plain, address: { host: '127.0.0.1', port } }), 'ok');
    assert.is(await call(plain, { HTTP_PROXY: `127.0.0.1:${port}` }), 'ok');
    assert.equal(seen, ['/hook shoal', `http://${host}:8443/hook shoal`]);
  });
});

for (const scheme of ['http', 'socks5']) {
  test(`a silent ${scheme} proxy is hung up on when the call times out`, () => {
    const closed = Promise.withResolvers<unknown>();
    const proxy = createTcpServer((client) =>
      client
        .resume()
        .on('error', () => undefined)
        .on('close', closed.resolve),
    );
    return listening(proxy, async (proxyPort) => {
      assert.is(
        await call({ ...outside, timeoutMs: 500 }, { HTTPS_PROXY: `${scheme}://127.0.0.1:${proxyPort}` }),
        'timeout',
      );
      await closed.promise;
    });
  });
}

test.run();
