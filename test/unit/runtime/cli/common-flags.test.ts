// The commands agree on how they choose a cluster, name it, and print JSON.

import { execFile } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { assumedLevel } from '../../../../cluster/release.ts';
import { createAuthority } from '../../../../runtime/api/http/certificates.ts';
import { shoalCommand } from '../../../e2e/cluster.ts';
import { beforeAll } from '../../../before-all.ts';

const folder = mkdtempSync(join(tmpdir(), 'shoal-flags-'));
const kubeconfig = join(folder, 'config');
const script = join(import.meta.dirname, '../../../../runtime/cli/shoal.ts');
const shoal = (words) => shoalCommand(...words.split(' '), '--kubeconfig', kubeconfig);

/** Each cluster serves one domain, which is named after it, and accepts every write. */
const servers = {};
const dates = { caExpiresAt: '2036-01-01T00:00:00Z', rotationEndsAt: null };

async function clusterEntry(name) {
  const items = [{ host: `${name}.example`, namespaces: ['default'], state: 'Serving', nodes: [], message: '' }];
  servers[name] = createServer(({ url }, response) =>
    response.end(
      JSON.stringify({ items: url.includes('domains') ? items : [], upgrade: { level: assumedLevel }, ...dates }),
    ),
  );
  await new Promise((resolve) => servers[name].listen(0, '127.0.0.1', resolve));
  const authority = Buffer.from((await createAuthority(name)).cert).toString('base64');
  const server = `http://127.0.0.1:${servers[name].address().port}`;
  return { name, cluster: { server, 'certificate-authority-data': authority } };
}

beforeAll(test, async () => {
  const clusters = await Promise.all(['shoal', 'staging'].map(clusterEntry));
  const contexts = clusters.map(({ name }) => ({ name, context: { cluster: name } }));
  writeFileSync(kubeconfig, JSON.stringify({ 'current-context': 'staging', clusters, contexts }));
});

test.after(() => {
  for (const server of Object.values(servers)) server.close();
  rmSync(folder, { recursive: true });
});

test('--cluster chooses the cluster, and a listing prints JSON and nothing else', async () => {
  const { stdout, stderr } = await shoal('ingress domains --cluster shoal -o json');
  assert.equal([JSON.parse(stdout)[0].host, stderr], ['shoal.example', '']);
});

test('`certs status` prints its dates as JSON', async () => {
  const { stdout } = await shoal('certs status -o json');
  assert.equal(JSON.parse(stdout), { kubeconfigExpiresAt: null, ...dates });
});

test('an unknown cluster is refused with the names that exist, and `table` means `text`', async () => {
  const { code, stderr } = await shoal('token list --cluster prod -o table');
  assert.is(code, 1);
  assert.match(stderr, 'has no cluster "prod"; choose one with --cluster: shoal, staging');
});

test('a command that changes a cluster names it once', async () => {
  const { stdout, stderr } = await shoal('token delete abcdef');
  assert.equal([stdout, stderr], ['token abcdef revoked\n', `Cluster: staging (${kubeconfig})\n`]);
});

test('only a reader turns from a stopped development cluster to the servers', async () => {
  for (const path of ['.kube', '.shoal/peer-1']) mkdirSync(join(folder, path), { recursive: true });
  for (const path of ['.kube/config', '.shoal/kubeconfig']) copyFileSync(kubeconfig, join(folder, path));
  const options = { cwd: folder, env: { ...process.env, HOME: folder, KUBECONFIG: '' } };
  const typed = (line) =>
    promisify(execFile)(process.execPath, [script, ...line.split(' ')], options).catch((error) => error);
  const lines = [
    'token delete abcdef',
    'compose -p shop down -v',
    'compose -p shop exec db true',
    'compose -p shop data export',
  ];
  for (const { stderr } of await Promise.all(lines.map(typed)))
    assert.match(stderr, 'nothing was changed, because the cluster in .shoal is not running');
  assert.match((await typed('ingress domains')).stderr, /^Using .*, because the cluster in .shoal is not running/);
  assert.match((await typed('token delete abcdef --cluster shoal')).stderr, /^Cluster: shoal /);
});

test('a chore keeps its default cluster, and warns that other commands choose another', async () => {
  // The machine's name is invalid, so nothing is contacted.
  const [byDefault, named] = await Promise.all([shoal('reboot a@'), shoal('upgrade a@ --context staging/a')]);
  assert.match(byDefault.stderr, 'works on the cluster "shoal", but `shoal status` would choose "staging"');
  assert.match(named.stderr, /^shoal: "a@" is not a machine/);
});

test.run();
