// What each release stored still opens: the data directories of three members, and a backup.
// test/data/releases/README.md describes the samples.

import { partialDeepStrictEqual } from 'node:assert';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { until } from '../until.ts';
import { patienceMs } from './host-cluster.ts';
import { needingHosts } from './hosts.ts';
import { inParallel, samplesDir, withSample } from './stored/sample.ts';

const minorOf = (version) => Number(version.split('.')[1]);
const versions = readdirSync(samplesDir)
  .flatMap((name) => /^([\d.]+)\.tar\.gz$/.exec(name)?.[1] ?? [])
  .sort((a, b) => minorOf(a) - minorOf(b));
const members = ['peer-1', 'peer-2', 'peer-3'];
const writtenToday = '/api/v1/namespaces/shop/configmaps/written-today';

test('there is a sample of every earlier release', () => {
  const { version } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));
  const earlier = Array.from({ length: minorOf(version) - 1 }, (_, index) => `0.${index + 1}.0`);
  assert.equal(versions.slice(0, earlier.length), earlier);
});

inParallel(
  needingHosts(test, false),
  versions,
  2,
  (version) =>
    `the data of ${version} opens without one of three members, which returns later, and its backup is restored`,
  (version, index) =>
    withSample(version, {}, async (sample) => {
      await openDirectories(sample, version, members[index % members.length]);
      // Backups began with 0.2.0.
      if (version !== '0.1.0') await restoreBackup(sample);
    }),
);

async function openDirectories(sample, version, missing) {
  const present = members.filter((name) => name !== missing);
  await Promise.all(present.map((name) => sample.start(name)));
  await write(sample, present[0]);
  await assertObjectsKept(sample, present[1]);

  await sample.start(missing);
  const ask = (...args) => until(args.join(' '), () => sample.kubectl(missing, '-n', 'shop', ...args), patienceMs);
  await until('the write to arrive', () => sample.api(missing).json('GET', writtenToday), patienceMs);
  if (minorOf(version) >= 2) assert.is(await ask('exec', 'ledger-0', '--', 'cat', '/mnt/note'), 'kept');
  if (minorOf(version) >= 3) {
    assert.is(await ask('exec', 'vault-0', '--', 'cat', '/mnt/note'), 'thrice');
    assert.match(await sample.shoal(missing, 'image', 'list'), /^greeting:1 .* peer-/m);
  }
  await Promise.all(members.map((name) => sample.stop(name, 'SIGKILL')));
}

async function restoreBackup(sample) {
  const keyFile = join(sample.dir, 'backup.key');
  writeFileSync(keyFile, 'a throwaway passphrase\n');
  const backup = join(sample.dir, 'cluster.backup');
  await sample.start('restored', ['restore', backup, '--key-file', keyFile, '--runtime', 'process']);
  await write(sample, 'restored');
  await assertObjectsKept(sample, 'restored');
}

/** Retries while the peers elect a leader and raise their level. */
async function write(sample, peer) {
  const object = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'written-today', namespace: 'shop' } };
  await until('a write', () => sample.api(peer).json('PATCH', `${writtenToday}?fieldManager=test`, object), patienceMs);
}

/** Compares with what the sample's own release listed. Later releases may add defaults. */
async function assertObjectsKept(sample, peer) {
  const file = join(sample.dir, 'objects.yaml');
  const stored = parse(readFileSync(file, 'utf8')).items;
  const { items } = JSON.parse(await sample.kubectl(peer, 'get', '-f', file, '-o', 'json'));
  for (const [index, { kind, metadata, spec, data }] of stored.entries()) {
    const { name, uid, creationTimestamp, labels } = metadata;
    // A restored cluster has a CA of its own.
    if (name === 'kube-root-ca.crt') continue;
    const expected = JSON.parse(
      JSON.stringify({ kind, metadata: { name, uid, creationTimestamp, labels }, spec, data }),
    );
    partialDeepStrictEqual(items[index], expected);
  }
}

test.run();
