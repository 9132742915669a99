// The command line and the library read the kubeconfigs that kubectl reads.

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer as createProxy } from 'node:http';
import { createServer } from 'node:https';
import { connect as dial, createServer as createListener } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { newAuthority } from '../../../../cluster/api/certificates/selfsigned.ts';
import { createAuthority, issueClient, issueServing } from '../../../../runtime/api/http/certificates.ts';
import { writeKubeconfig } from '../../../../runtime/api/http/kubeconfig.ts';
import { findCredentials, openCredentials } from '../../../../runtime/cli/certs/credentials.ts';
import { connect } from '../../../../runtime/client/connect.ts';
import { endpointOf } from '../../../../runtime/client/kubeconfig.ts';
import { proxyForUrl } from '../../../../runtime/host/http/proxy-settings.ts';
import { openClient } from '../../../../runtime/client/requests.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-kubeconfig-'));
const authority = await createAuthority('test'),
  base64 = (text) => Buffer.from(text).toString('base64');
const server = createServer(await issueServing(authority, 'api', [], ['127.0.0.1']), ({ url, headers }, response) => {
  response
    .writeHead(headers.authorization === 'Bearer run-1' && url === '/strict' ? 401 : 200, { connection: 'close' })
    .end(
      JSON.stringify({
        url,
        headers,
        resources: [{ kind: 'Pod', name: 'pods', namespaced: true }],
        items: [],
        metadata: {},
      }),
    );
}).listen(0, '127.0.0.1');
await once(server, 'listening');
const address = `https://127.0.0.1:${server.address().port}`;

function save(name, content) {
  mkdirSync(dirname(join(dir, name)), { recursive: true });
  writeFileSync(
    join(dir, name),
    typeof content === 'string' || Buffer.isBuffer(content) ? content : JSON.stringify(content),
    { mode: 0o700 },
  );
  return join(dir, name);
}
const config = (user, cluster = {}) => ({
  'current-context': 'x',
  contexts: [{ name: 'x', context: { cluster: 'c', user: 'u' } }],
  clusters: [
    { name: 'c', cluster: { server: address, 'certificate-authority-data': base64(authority.cert), ...cluster } },
  ],
  users: [{ name: 'u', user }],
});
const seen = (...args) =>
  openClient({ kubeconfig: save('config', config(...args)), anyCluster: true }).json('GET', '/x');
function merging(...files) {
  process.env.KUBECONFIG = files
    .map((content, n) => (content === null ? join(dir, 'missing') : save(`merged-${n}/config`, content)))
    .join(':');
  return {};
}
const utf16 = (text) => Buffer.from(`\ufeff${text}`, 'utf16le');

test.after(() => {
  server.close();
  rmSync(dir, { recursive: true });
});

test('tokens, token files, basic authentication and impersonation', async () => {
  assert.is((await seen({ token: 't' })).headers.authorization, 'Bearer t');
  save('token', utf16('from-file\r\n'));
  assert.is((await seen({ tokenFile: 'token' })).headers.authorization, 'Bearer from-file');
  assert.is(
    (await seen({ 'auth-provider': { name: 'oidc', config: { 'id-token': 'id' } } })).headers.authorization,
    'Bearer id',
  );
  assert.is((await seen({ username: 'a', password: 'b' })).headers.authorization, `Basic ${base64('a:b')}`);
  const { headers } = await seen({ token: 't', as: 'ann', 'as-groups': ['g', 'h'], 'as-user-extra': { 'a/b': ['c'] } });
  assert.equal(
    [headers['impersonate-user'], headers['impersonate-group'], headers['impersonate-extra-a%2fb']],
    ['ann', 'g, h', 'c'],
  );
  assert.is(findCredentials({ kubeconfig: join(dir, 'config') }), null);
});

test('a server with a path, a CA in a file, no verification, and a proxy', async () => {
  assert.is((await seen({}, { server: `${address}/k8s/one/` })).url, '/k8s/one/x');
  save('ca.crt', authority.cert.replaceAll('\n', '\r\n'));
  await seen({}, { 'certificate-authority-data': '', 'certificate-authority': 'ca.crt' });
  assert.match((await seen({}, { 'certificate-authority-data': '' }).catch((error) => error)).message, 'certificate');
  await seen({}, { 'certificate-authority-data': '', 'insecure-skip-tls-verify': true });

  const tunnels = [];
  const proxy = createProxy()
    .listen(0, '127.0.0.1')
    .on('connect', ({ url }, socket) => {
      tunnels.push(`https://${url}`);
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      socket
        .on('error', () => {})
        .pipe(dial(server.address().port, '127.0.0.1').on('error', () => {}))
        .pipe(socket);
    });
  await once(proxy, 'listening');
  await seen({}, { 'proxy-url': `http://127.0.0.1:${proxy.address().port}` }).finally(() => proxy.close());
  assert.equal(tunnels, [address]);
});

test('a server without a scheme, and a SOCKS proxy that resolves its name', async () => {
  await seen({}, { server: address.replace('https://', '') });
  const names = [];
  const proxy = createListener(async (socket) => {
    await once(
      socket.on('error', () => {}),
      'data',
    );
    socket.write(Buffer.from([5, 0]));
    const [request] = await once(socket, 'data');
    names.push(request.subarray(5, -2).toString());
    socket.write(Buffer.from([5, 0, 0, 1, 127, 0, 0, 1, 0, 0]));
    socket.pipe(dial(server.address().port, '127.0.0.1').on('error', () => {})).pipe(socket);
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  const cluster = {
    server: 'https://localhost:1',
    'insecure-skip-tls-verify': true,
    'proxy-url': `socks5://127.0.0.1:${proxy.address().port}`,
  };
  await seen({}, cluster).finally(() => proxy.close());
  assert.equal(names, ['localhost']);
});

test('$HTTPS_PROXY applies unless the server is local or exempt', () => {
  const env = { https_proxy: 'proxy:3128', NO_PROXY: '10.0.0.0/8, .internal,example.com:6443,bad/99' };
  const hosts = ['127.0.0.1', '[::1]', '10.1.2.3', 'api.internal', 'a.example.com:6443', 'example.com', '11.0.0.1'];
  assert.equal(
    hosts.map((host) => proxyForUrl(new URL(`https://${host}`), env)?.origin ?? ''),
    ['', '', '', '', '', 'http://proxy:3128', 'http://proxy:3128'],
  );
});

test('a credential plugin runs once, and again after a 401', async () => {
  save(
    'plugin',
    `#!/bin/sh
    echo "$1 $GREETING $KUBERNETES_EXEC_INFO" >> "$0.runs"
    echo '{"status": {"token": "run-'$(grep -c . "$0.runs")'"}}'`,
  );
  const exec = {
    apiVersion: 'client.authentication.k8s.io/v1',
    command: './plugin',
    args: ['one'],
    interactiveMode: 'Never',
    env: [{ name: 'GREETING', value: 'hello' }],
    provideClusterInfo: true,
  };
  const kubeconfig = save('config', config({ exec })),
    client = openClient({ kubeconfig });
  const token = async () => (await client.json('GET', '/x')).headers.authorization;
  assert.equal([await token(), await token()], ['Bearer run-1', 'Bearer run-1']);
  assert.is((await client.send('GET', '/strict')).status, 401);
  assert.is(await token(), 'Bearer run-2');
  await connect({ kubeconfig }).list({ apiVersion: 'v1', kind: 'Pod' });
  const runs = readFileSync(join(dir, 'plugin.runs'), 'utf8').trim().split('\n');
  assert.is(runs.length, 3);
  assert.match(
    runs[0],
    `one hello {"kind":"ExecCredential","apiVersion":"${exec.apiVersion}","spec":{"interactive":false,"cluster":{"server":"${address}"`,
  );

  const failure = async (fields) => (await seen({ exec: fields }).catch((error) => error)).message;
  assert.match(
    await failure({ command: './absent', installHint: 'Get it.' }),
    '"./absent" of user "u" is not installed. Get it.',
  );
  assert.match(await failure({ command: 'false' }), 'failed with exit code 1');
  assert.match(
    await failure({ command: 'echo', args: ['secret'] }),
    /printed no ExecCredential with a token or a certificate$/,
  );
});

test('the files of $KUBECONFIG are merged, and the first to define a name wins', () => {
  const whole = config({ token: 'late' }),
    token = (flags) => endpointOf(flags).credentials().token;
  assert.is(token(merging('contexts: null\nusers: null', null, '', whole)), 'late');
  assert.is(token(merging('current-context: x', { ...whole, 'current-context': 'other' })), 'late');
  save('merged-0/token', 'beside the file');
  assert.is(token(merging(utf16('users: [{name: u, user: {tokenFile: token}}]'), whole)), 'beside the file');
});

test('an incomplete kubeconfig gets a message that names the file and what it lacks', () => {
  const whole = config({});
  for (const [content, message] of [
    ['', 'has no contexts'],
    ['just text', 'is not a kubeconfig'],
    ['current-context: x', 'has no context "x"'],
    [{ ...whole, 'current-context': null }, 'has no current-context; choose one with --context: x'],
    [{ ...whole, clusters: null }, 'has no cluster "c"'],
    [{ ...whole, users: [null] }, 'has no user "u"'],
  ]) {
    assert.throws(
      () => openClient({ ...merging(content), anyCluster: true }),
      (error) => error.message.startsWith(`${dir}/merged-0/config ${message}`),
      message,
    );
  }
});

test('a token follows to other servers only under a CA of Shoal', async () => {
  const servers = ({ cert }) => {
    const whole = config({ token: 't' }, { 'certificate-authority-data': base64(cert) });
    const clusters = [{ name: 'd', cluster: { ...whole.clusters[0].cluster, server: 'https://127.0.0.2' } }];
    return endpointOf({
      ...merging(whole, { clusters, contexts: [{ name: 'y', context: { cluster: 'd', user: 'u' } }] }),
      anyCluster: true,
    }).servers;
  };
  assert.equal(servers(authority), [address, 'https://127.0.0.2']);
  assert.equal(servers(newAuthority('company', randomUUID, Date.now())), [address]);
});

test('a renewal edits the files that define the user and the cluster', async () => {
  const [old, renewed] = [await issueClient(authority, 'old', []), await issueClient(authority, 'new', [])];
  const { users, ...rest } = config({
    'client-certificate-data': base64(old.cert),
    'client-key-data': base64(old.key),
  });
  const flags = merging(rest, { users });
  openCredentials(flags).checkWritable();
  openCredentials(flags).replace('bundle', renewed);
  const { ca, cert } = endpointOf(flags).credentials();
  assert.equal([String(ca), String(cert)], ['bundle', renewed.cert]);
});

test('a node whose name YAML would read as a boolean or a number writes a usable kubeconfig', async () => {
  const user = await issueClient(authority, 'admin', []);
  for (const name of ['n', 'no', 'on', '010']) {
    const file = join(dir, `node-${name}`);
    writeKubeconfig(file, authority.cert, user, [{ name, server: 'https://127.0.0.1:1' }], name);
    assert.match(readFileSync(file, 'utf8'), `current-context: "${name}"`);
  }
});

test.run();
