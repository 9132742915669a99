// `shoal add` saves a cluster in the user's kubeconfig, and leaves the rest of it alone.

import { lstatSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { chooseServers } from '../../../../runtime/admin/ssh/api-servers.ts';
import { kubeconfigPath, readSavedCluster, saveCluster } from '../../../../runtime/admin/ssh/user-kubeconfig.ts';
import { createAuthority } from '../../../../runtime/api/http/certificates.ts';

const ca = Buffer.from((await createAuthority('test')).cert).toString('base64');
const entries = (...nodes) => ({
  ca,
  user: { cert: 'Y2VydA==', key: 'a2V5' },
  servers: new Map(
    ['shoal', ...nodes.map((node) => `shoal/${node}`)].map((name) => [name, { url: 'https://192.0.2.1:6443' }]),
  ),
});
const theirs = `# My clusters
apiVersion: v1
kind: Config
current-context: work
clusters:
- name: work # the office
  cluster:
    server: https://work.example.com
    insecure-skip-tls-verify: true
contexts:
- name: work
  context:
    cluster: work
    user: admin
users:
- name: admin
  user:
    token: "007"
    expiry: 2030-01-01T00:00:00Z
`;

let dir, path;
test.before.each(() => {
  dir = mkdtempSync(join(tmpdir(), 'shoal-kubeconfig-'));
  path = join(dir, 'config');
});
test.after.each(() => rmSync(dir, { recursive: true }));

test("every line of the user's stays, and so do their current context and their link", () => {
  writeFileSync(join(dir, 'real'), theirs);
  symlinkSync('real', path);
  assert.is(saveCluster(path, 'shoal', entries('a')), false);
  const text = readFileSync(path, 'utf8'),
    kept = text.replace(/^- name: "shoal.*\n( .*\n)+/gm, '');
  assert.equal([kept, lstatSync(path).isSymbolicLink(), statSync(path).mode & 0o777], [theirs, true, 0o600]);
  saveCluster(path, 'shoal', entries('a'));
  assert.is(readFileSync(path, 'utf8'), text);
});

test('a file works as people and programs save it', () => {
  const emptied =
    'apiVersion: v1\nclusters: null\ncontexts: []\ncurrent-context: ""\nkind: Config\npreferences: {}\nusers:\n';
  for (const [saved, names] of [
    ['', []],
    ['# nothing\n', []],
    [emptied, []],
    [JSON.stringify(parse(theirs), null, '\t'), ['work']],
    [`---\n${theirs}`, ['work']],
    [`\ufeff${theirs.replaceAll('\n', '\r\n')}`, ['work']],
    [Buffer.from(`\ufeff${theirs}`, 'utf16le'), ['work']],
  ]) {
    writeFileSync(path, saved);
    assert.is(saveCluster(path, 'shoal', entries()), names.length === 0);
    const config = parse(readFileSync(path, 'utf8'));
    assert.equal([config.kind, config.contexts.map(({ name }) => name)], ['Config', [...names, 'shoal']]);
    if (names.length > 0)
      assert.equal([config.clusters[0], config.users[0]], [parse(theirs).clusters[0], parse(theirs).users[0]]);
  }
});

test('a file that is broken, or uses the name for something else, is not touched', () => {
  for (const saved of [
    'clusters: [',
    'a: 1\n---\nb: 2',
    theirs.replaceAll('admin', 'shoal'),
    theirs.replaceAll(/: work\b/g, ': shoal'),
    theirs.replace('- name: work\n', '- name: shoal\n'),
    theirs.replace('name: admin', 'name: shoal'),
    theirs.replace('name: work\n  context:\n    cluster: work', 'name: shoal\n  context:\n    cluster: elsewhere'),
  ]) {
    writeFileSync(path, saved);
    assert.throws(
      () => saveCluster(path, 'shoal', entries()),
      (error) => error.message.includes(path),
      saved,
    );
    assert.is(readFileSync(path, 'utf8'), saved);
  }
});

test('members that have left are dropped, and what the user has added stays', () => {
  saveCluster(path, 'shoal', entries('a', 'b', 'c'));
  const config = parse(readFileSync(path, 'utf8'));
  config.contexts[0].context.namespace = 'apps';
  config.contexts.push({ name: 'mine', context: { cluster: 'shoal/c', user: 'shoal' } });
  writeFileSync(path, JSON.stringify({ ...config, 'current-context': 'shoal/b' }));
  saveCluster(path, 'shoal', { ...entries('a'), user: null });
  const { contexts, clusters, users, 'current-context': current } = parse(readFileSync(path, 'utf8'));
  assert.equal(
    [contexts, clusters].map((list) => list.map(({ name }) => name)),
    [
      ['shoal', 'shoal/a', 'mine'],
      ['shoal', 'shoal/a', 'shoal/c'],
    ],
  );
  assert.equal([contexts[0].context.namespace, users, current], ['apps', config.users, 'shoal']);
  assert.is(readSavedCluster(path, 'other'), null);
});

test('of several files, the one with the cluster is used, and never one that a peer rewrites', () => {
  const other = join(dir, 'other'),
    dev = join(dir, 'dev', 'kubeconfig');
  mkdirSync(join(dir, 'dev', 'peer-1'), { recursive: true });
  writeFileSync(other, theirs);
  assert.is(kubeconfigPath('shoal', { KUBECONFIG: `${path}:${other}` }), other);
  saveCluster(path, 'shoal', entries());
  assert.is(kubeconfigPath('shoal', { KUBECONFIG: `${other}:${path}` }), path);
  assert.is(kubeconfigPath('shoal', { KUBECONFIG: dev }), join(homedir(), '.kube', 'config'));
});

test('a member that is out of reach at its own address is reached where ssh found it', async () => {
  const urls = new Map([
    ['a', 'https://10.0.0.1:6443'],
    ['b', 'https://10.0.0.2:6443'],
  ]);
  const members = [{ hostname: 'a.example.com', access: { ca, name: 'a', urls } }],
    bySsh = { url: 'https://a.example.com:6443', tlsName: 'kubernetes' };
  assert.equal(
    Object.fromEntries(await chooseServers('shoal', members, null, async ({ url }) => url.includes('example'))),
    { shoal: bySsh, 'shoal/a': bySsh, 'shoal/b': { url: urls.get('b') } },
  );
  const saved = { servers: new Map([['shoal', { url: urls.get('b') }]]) };
  assert.equal((await chooseServers('shoal', members, saved, async () => true)).get('shoal'), { url: urls.get('b') });
});

test("a context follows its node's address, even if another member answers at the old one", async () => {
  const urls = new Map(['a', 'b'].map((name, index) => [name, `https://10.0.0.${index + 1}:6443`]));
  const named = { url: 'https://b.example.com:6443' };
  const saved = {
    servers: new Map([
      ['shoal/a', { url: urls.get('b') }],
      ['shoal/b', named],
    ]),
  };
  const servers = await chooseServers(
    'shoal',
    [{ hostname: '', access: { ca, name: 'a', urls } }],
    saved,
    async () => true,
  );
  assert.equal([servers.get('shoal/a'), servers.get('shoal/b')], [{ url: urls.get('a') }, named]);
});

test.run();
