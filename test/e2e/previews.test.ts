// Each limit of a grant for previews that the API enforces, through kubectl and the grant's own kubeconfig. Those of the
// network and the disks need test hosts, and are in the trial `upgrade-team`.

import { spawnSync } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { pack } from 'tar-stream';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { withAt } from '../../cluster/objects/fields.ts';
import { claim, fixed, namespace, object, own, pod, refusables, terms } from '../scenario/api/preview-limits.ts';
import { clusterTests, command, shoalCommand, until } from './cluster.ts';

const hasKubectl = spawnSync('kubectl', ['version', '--client']).status === 0;
if (!hasKubectl) console.log('SKIP kubectl is not installed');
const step = clusterTests(test, { peers: 1, runtime: 'process' }, hasKubectl ? test : test.skip);

let dir;
const kubectl = (...args) =>
  command('kubectl', ['--kubeconfig', join(dir, 'grant'), '--cache-dir', join(dir, 'grant-cache'), ...args]);
const open = (name) => kubectl('replace', '--validate=false', '--raw', `/shoal/v1/previews/${name}`, '-f', '/dev/null');
const many = (count, make) => Array.from({ length: count }, (_, index) => make(`item-${index}`));
const unscheduled = (name, container) => pod(name, container, { nodeSelector: { no: 'node' } });
const create = ['create', '--validate=false'];

/** Runs kubectl on all objects, and expects one error for each pattern. */
async function expectErrors(words, items, patterns) {
  const file = join(dir, 'objects.json');
  writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  const { stderr } = await kubectl(...words, '-f', file);
  const errors = stderr.match(/^error.*/gim) ?? [];
  assert.is(errors.length, patterns.length, stderr);
  for (const [index, pattern] of patterns.entries()) assert.match(errors[index], pattern, errors[index]);
}

step('a grant opens only so many previews of its pattern, and reaches no other namespace', async (cluster) => {
  const peer = cluster.peer(1);
  dir = peer.dir;
  const sizes = ['domains', 'cpus', 'memory', 'storage'].map((name) => `--preview-${name}=${terms[name]}`);
  const flags = [`--previews=${terms.pattern}`, '--max-previews=1', ...sizes, `--out=${join(dir, 'grant')}`];
  const granted = await shoalCommand('access', 'grant', 'ci', ...flags, '--kubeconfig', peer.kubeconfig);
  assert.is(granted.code, 0, granted.stderr);
  await peer.kubectlOk('create', 'namespace', 'shop-pr-manual');
  assert.is((await open(own)).stderr, '');
  assert.match((await open('shop')).stderr, 'covers only shop-pr-*');
  assert.match((await open('shop-pr-2')).stderr, 'allows 1 at a time');
  assert.match((await open('shop-pr-manual')).stderr, 'not created under your grant');
  assert.match((await kubectl('-n', 'shop-pr-manual', 'get', 'secrets')).stderr, 'cannot list');
  await expectErrors(create, [namespace('shop-pr-2')], [/cannot create/]);
});

step("the holder can't lift the limits or the expiry", async () => {
  for (const words of [['annotate', 'shoal.dev/keep-preview=true'], ['delete']])
    for (const each of fixed) await expectErrors(words, [each], [/forbidden/i]);
});

step('a preview is confined, and gets only its share', async (cluster) => {
  await until('its account', () => cluster.peer(1).kubectlOk('-n', own, 'get', 'serviceaccount', 'default'));
  await expectErrors(create, [unscheduled('plain'), claim('first', '600Mi')], []);
  await expectErrors(
    create,
    refusables.map(([each]) => each),
    refusables.map(([, pattern]) => pattern),
  );
  const tiny = { resources: { limits: { cpu: '1m', memory: '8Mi', 'ephemeral-storage': '1Mi' } } };
  await expectErrors(
    create,
    many(30, (name) => unscheduled(name, tiny)),
    [/limited: pods=30/],
  );
  await expectErrors(
    create,
    many(20, (name) => claim(name, '1Mi')),
    [/limited: persistentvolumeclaims=20/],
  );
  const data = { text: 'x'.repeat(1_000_000) };
  await expectErrors(
    create,
    many(17, (name) => object('v1', 'ConfigMap', name, { data })),
    [/at most 16 MiB/],
  );
});

step("a preview can't leave volumes behind, or store more images than its grant allows", async (cluster) => {
  const peer = cluster.peer(1);
  const flags = [`--previews=${terms.pattern}`, '--max-previews=2', '--preview-storage=64Mi'];
  rmSync(join(dir, 'grant'));
  await shoalCommand('access', 'grant', 'ci', ...flags, `--out=${join(dir, 'grant')}`, '--kubeconfig', peer.kubeconfig);
  const small = 'shop-pr-2';
  assert.is((await open(small)).stderr, '');

  const keeping = { provisioner: 'example.com/disks', reclaimPolicy: 'Retain' };
  writeFileSync(join(dir, 'class.json'), JSON.stringify(object('storage.k8s.io/v1', 'StorageClass', 'keep', keeping)));
  await peer.kubectlOk(...create, '-f', join(dir, 'class.json'));
  const kept = withAt(claim('kept', '1Mi', { namespace: small }), 'spec.storageClassName', 'keep');
  await expectErrors(create, [kept], [/keeps deleted volumes/]);

  // kubectl can't push an image.
  const archive = pack();
  const layer = randomBytes(65 * 2 ** 20);
  const rootfs = { type: 'layers', diff_ids: [`sha256:${hash('sha256', layer)}`] };
  archive.entry({ name: 'config.json' }, JSON.stringify({ os: 'linux', architecture: 'amd64', rootfs }));
  archive.entry({ name: 'layer.tar' }, layer);
  archive.entry(
    { name: 'manifest.json' },
    JSON.stringify([{ Config: 'config.json', RepoTags: ['app:1'], Layers: ['layer.tar'] }]),
  );
  archive.finalize();
  writeFileSync(join(dir, 'image.tar'), await buffer(archive));
  const pushed = await shoalCommand(
    'image',
    'push',
    join(dir, 'image.tar'),
    '-n',
    small,
    '--kubeconfig',
    join(dir, 'grant'),
  );
  assert.match(pushed.stderr, 'would take more than its 64Mi', pushed.stderr);
});

test.run();
