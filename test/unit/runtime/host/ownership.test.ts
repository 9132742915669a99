// A peer deletes and overwrites only what it made.

import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { refuseForeignDevFiles } from '../../../../runtime/admin/machine/dev-host.ts';
import { checkDirectory } from '../../../../runtime/admin/doctor/directory.ts';
import { eraseIdentity, eraseSecrets } from '../../../../runtime/admin/machine/erase.ts';
import { removePeer } from '../../../../runtime/admin/machine/remove-peer.ts';
import { environmentText, isInstallersEnvironment } from '../../../../runtime/admin/service/service-unit.ts';
import { holdsPeer, refuseForeignFiles, takenPaths } from '../../../../runtime/host/ownership.ts';
import { keepAuthority } from '../../../../runtime/peer/authority.ts';
import { defaultSettings, writeSettings } from '../../../../runtime/peer/settings.ts';
import { openDisk } from '../../../../runtime/replication/disk.ts';
import { loadIdentity } from '../../../../runtime/replication/libp2p/identity.ts';
import { removePodVolumes } from '../../../../runtime/storage/volumes.ts';
import { beforeAll } from '../../../before-all.ts';

const uid = '0a1b2c3d-0000-4000-8000-000000000001';
const settings = { ...defaultSettings(), runtime: 'process' };
const { getuid } = process;
let dir;

// A peer without root leaves the host's network alone.
beforeAll(test, () => {
  process.getuid = () => 1000;
});
test.after(() => {
  process.getuid = getuid;
});
test.before.each(() => {
  dir = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'shoal-ownership-')));
});
test.after.each(() => fs.rmSync(dir, { recursive: true }));

function put(...paths) {
  for (const path of paths) {
    fs.mkdirSync(dirname(join(dir, path)), { recursive: true });
    fs.writeFileSync(join(dir, path), path.endsWith('.json') ? '{"theme": "dark"}' : 'mine');
  }
}

const files = () =>
  fs
    .readdirSync(dir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(dir, join(entry.parentPath, entry.name)))
    .sort();
const openLog = async (options) => (await openDisk(dir, () => {}, { segmentBytes: 2 ** 16, ...options })).close();

async function createPeer(more = {}) {
  writeSettings(dir, { ...settings, membership: 'member', ...more });
  await loadIdentity(dir);
  keepAuthority(dir, { cert: 'cert', key: 'key' });
  await openLog();
  put('kubeconfig', `pods/${uid}/etc/hosts`, `volumes/pvc-${uid}/data`, `runtime/containers/${'a'.repeat(64)}/log`);
}

const taken = [
  'pods/web.yaml',
  'tls/site.key',
  'log/app.log',
  'log',
  'log.new/x',
  'runtime/tool',
  'kubeconfig',
  'settings.json',
  'identity.key',
  'disk.key',
  'pid',
  'lock',
  `pods/${uid}/etc/hosts`,
];
for (const path of taken) {
  test(`no peer moves in beside ${path}, and reset leaves it`, async () => {
    put(path);
    assert.not(holdsPeer(dir));
    assert.throws(() => writeSettings(dir, settings), `${join(dir, path.split('/')[0])} belongs to no peer`);
    assert.is(checkDirectory(dir, settings).status, 'fail');
    await removePeer(dir, true, assert.unreachable);
    eraseSecrets(dir);
    eraseIdentity(dir);
    assert.equal(files(), [path]);
  });
}

test('a new peer accepts volumes, empty folders, other names and the files that its flags name', () => {
  put('volumes/photos/a.jpg', 'notes.txt', 'seccomp/audit.json', 'disk.key', 'log/audit/audit.log', 'tls/backup.key');
  fs.mkdirSync(join(dir, 'pods/lost+found'), { recursive: true });
  const flags = { encryptionKeyFile: `${dir}/disk.key`, audit: { logPath: `${dir}/log/audit/audit.log` } };
  assert.equal(takenPaths(dir, { ...flags, backup: { keyFile: `${dir}/tls/backup.key` } }), []);
  fs.renameSync(`${dir}/tls/backup.key`, `${dir}/tls/ca.key`);
  assert.equal(takenPaths(dir, { ...flags, backup: { keyFile: `${dir}/tls/ca.key` } }), [`${dir}/tls`]);
});

const added = [
  'pods/web.yaml',
  'pods/prod/volumes/pv.yaml',
  `pods/${uid}/notes`,
  'tls/site.key',
  'tls/ca.key.new',
  'log/app.log',
  'log/spare-parts',
  'log/my.snapshot.tmp',
  'log.old/000000000001.log',
  'runtime/tool',
  'runtime/containers/list.txt',
  'settings.json.new',
  'kubeconfig.new',
  'volumes/photos/a.jpg',
].sort();

test('files that are added later outlive a restart, the clean-up of pods, a new key and reset', async () => {
  await createPeer();
  put(...added);
  assert.is(checkDirectory(dir, settings).status, 'warn');
  assert.ok(await removePodVolumes({ dir, log: assert.unreachable }));
  assert.not(files().includes(`pods/${uid}/etc/hosts`));
  writeSettings(dir, { ...settings, membership: 'member', name: 'other' });
  const disk = await openDisk(dir, () => {}, { segmentBytes: 2 ** 16 });
  disk.port.saveFact('name', 'value');
  await disk.close();
  fs.writeFileSync(
    `${dir}/disk.key`,
    `${Buffer.alloc(32, 1).toString('base64')}\n${fs.readFileSync(`${dir}/disk.key`)}`,
  );
  await openLog();
  const lines = [];
  await removePeer(dir, true, (line) => lines.push(line));
  assert.equal(files(), added);
  assert.ok(lines.includes(`Kept ${dir}/log/app.log, which is not the peer's.`));
});

test('reset leaves only volumes, and a key that a flag names', async () => {
  await createPeer({ encryptionKeyFile: `${dir}/disk.key` });
  await removePeer(dir, false, () => {});
  assert.equal(files(), ['disk.key', `volumes/pvc-${uid}/data`]);
  assert.equal(fs.readdirSync(dir).sort(), ['disk.key', 'volumes']);
});

test('a peer that has left no longer owns the names of its keys', async () => {
  await createPeer({ membership: 'left' });
  eraseSecrets(dir);
  eraseIdentity(dir);
  assert.not.throws(() => refuseForeignFiles(dir));
  put('kubeconfig', 'tls/ca.key');
  assert.throws(() => writeSettings(dir, settings), /kubeconfig, .*tls belong to no peer/);
  await removePeer(dir, true, () => {});
  assert.equal(files(), ['kubeconfig', 'tls/ca.key']);
});

test('a peer that has lost its settings and its identity is known by its log', async () => {
  await openLog();
  assert.equal([holdsPeer(dir), takenPaths(dir)], [true, []]);
});

test('dev overwrites only its own kubeconfig, and uninstall deletes only its own environment', () => {
  put('kubeconfig');
  assert.throws(() => refuseForeignDevFiles(dir, []), /was not written by `shoal dev`/);
  fs.writeFileSync(join(dir, 'kubeconfig'), 'contexts:\n  - name: peer-1\n');
  assert.not.throws(() => refuseForeignDevFiles(dir, [join(dir, 'peer-1')]));
  const written = environmentText({ DOCKER_HOST: 'unix:///d' });
  assert.equal([written, `${written}HTTPS_PROXY=x\n`].map(isInstallersEnvironment), [true, false]);
});

test.run();
