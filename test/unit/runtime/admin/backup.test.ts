// Backup files, keys, the schedule, and what a restore keeps.

import { createHash } from 'node:crypto';
import { mkdtempSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { backupResponse } from '../../../../actors/member/serving/routes/backups/backup.ts';
import { secretFromToken } from '../../../../cluster/join.ts';
import { createOp, newborn } from '../../../../cluster/objects/objects.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { everything } from '../../../../cluster/state/query.ts';
import { decodeState, encodeState, joined } from '../../../../cluster/state/snapshot.ts';
import { readForDrill } from '../../../../runtime/admin/backup/drill-state.ts';
import { readBackup, writeBackup } from '../../../../runtime/admin/backup/file.ts';
import { createKeyFile, readKeyFile } from '../../../../runtime/admin/backup/key.ts';
import { restoredState } from '../../../../runtime/admin/backup/restored-state.ts';
import { incompletePath } from '../../../../runtime/admin/backup/directory.ts';
import { createSchedule, IncompleteBackup } from '../../../../runtime/admin/backup/schedule.ts';
import { createApiWorld } from '../../cluster/api/api-world.ts';

const secret = Buffer.from('a passphrase for tests');
const refusal = (promise) =>
  promise.then(
    () => 'accepted',
    ({ message }) => message,
  );
const namesIn = (state) =>
  everything(state)
    .map(({ object }) => object.metadata.name)
    .sort();
let dir, path;

test.before.each(() => {
  dir = mkdtempSync(join(tmpdir(), 'shoal-backup-'));
  path = join(dir, 'file');
});
test.after.each(() => rmSync(dir, { recursive: true }));

function sample() {
  const world = createApiWorld();
  function put(resource, metadata, rest = {}) {
    const object = newborn({ apiVersion: 'v1', kind: 'Any', metadata, ...rest }, { uid: metadata.name, nowWallMs: 0 });
    assert.ok(world.write([createOp(resource, object)]).outcome.ok);
  }
  put('core/namespaces', { name: 'kube-system' });
  put('core/nodes', { name: 'old' });
  put('_shoal/secrets', { name: 'ca' });
  return { put, state: world.state() };
}

test('a backup is of one revision, and leaves out the private keys', () => {
  const { put, state } = sample(),
    { rest } = backupResponse(state, true);
  put('core/nodes', { name: 'later' });
  assert.equal(namesIn(decodeState(joined([...rest]))), ['kube-system', 'old']);
});

test('a file reads back, and any damage or another key is refused', async () => {
  const snapshot = encodeState(sample().state),
    random = createRandom(1);
  assert.equal(await writeBackup(path, secret, async () => [snapshot.subarray(0, 9), snapshot.subarray(9)]), {
    revision: 3,
    objects: 3,
  });
  assert.is(statSync(path).mode & 0o777, 0o600);
  assert.equal(encodeState((await readBackup(path, secret)).state), snapshot);
  assert.match(await refusal(readBackup(path, Buffer.from('another'))), 'wrong key');

  const good = readFileSync(path);
  const flipped = (at) => good.with(at, good[at] ^ (1 << random.below(8)));
  const damages = [
    flipped,
    (at) => good.subarray(0, at),
    (at) => Buffer.concat([good, good.subarray(at)]),
    (at) => Buffer.concat([good.subarray(0, at), good.subarray(at + 1)]),
  ];
  for (let n = 0; n < 400; n += 1) {
    writeFileSync(path, damages[n % damages.length](random.below(good.length)));
    assert.match(await refusal(readBackup(path, secret)), 'damaged');
  }
  // The time in the header, then the contents, each with a checksum to match.
  for (const at of [20, 80]) {
    const body = flipped(at).subarray(0, -32);
    writeFileSync(path, Buffer.concat([body, createHash('sha256').update(body).digest()]));
    assert.match(await refusal(readBackup(path, secret)), 'tampered');
  }
});

test('a drill checks every object, and keeps only those that describe claims', async () => {
  const { put, state } = sample();
  const namespace = 'kube-system';
  for (let n = 0; n < 9; n++)
    put('core/configmaps', { namespace, name: `big-${n}` }, { data: { n: '€'.repeat(50_000) } });
  for (const [name, volumes] of [
    ['db', [{ name: 'v', persistentVolumeClaim: { claimName: 'data' } }]],
    ['web', []],
  ])
    put('apps/deployments', { namespace, name }, { spec: { template: { spec: { containers: [], volumes } } } });
  const snapshot = Buffer.from(encodeState(state));
  await writeBackup(path, secret, async () => [snapshot], { claims: [] });
  const backup = await readForDrill(path, secret, 10_000);
  assert.equal(namesIn(backup.state), ['db', 'kube-system']);
  assert.equal(backup.contents, { claims: [] });
  assert.match(await refusal(readForDrill(path, secret, 100)), 'more memory');
  await writeBackup(path, secret, async () => [snapshot.with(snapshot.indexOf('big-5'), 0)]);
  assert.match(await refusal(readForDrill(path, secret)), "can't be restored");
  await writeBackup(path, secret, async () => [Buffer.from(snapshot.toString().replaceAll('big-8', 'big-0'))]);
  assert.match(await refusal(readForDrill(path, secret)), 'big-0 is in it twice');
});

test('a file written by release 0.2.0 still opens', async () => {
  const { state } = await readBackup(fileURLToPath(new URL('../../../data/format-1.backup', import.meta.url)), secret);
  assert.equal(namesIn(state), ['kept']);
});

test('a failed backup leaves the previous one, and no other kind of file is replaced', async () => {
  const snapshot = encodeState(sample().state);
  writeFileSync(path, 'shoal-backup 1');
  assert.match(await refusal(writeBackup(path, secret, async () => [snapshot.subarray(0, -1)])), 'only part');
  assert.equal([readdirSync(dir), readFileSync(path, 'utf8')], [['file'], 'shoal-backup 1']);
  writeFileSync(path, secret);
  assert.match(await refusal(writeBackup(path, secret, async () => [snapshot])), 'is not a backup');
  assert.match(await refusal(createKeyFile(path)), 'already exists');
});

test('a key is the same however its text was saved', async () => {
  const key = 'caf\u00e9 with a long passphrase',
    utf16 = () => Buffer.from(`\ufeff${key}\r\n`, 'utf16le');
  const read = (content) => {
    writeFileSync(path, content);
    return readKeyFile(path);
  };
  const forms = [
    key,
    `${key}\n`,
    `\ufeff${key}\r\n`,
    `# backups\n\n  ${key}\u00a0\n\n`,
    key.normalize('NFD'),
    utf16(),
    utf16().swap16(),
  ];
  for (const form of forms) assert.is(String(await read(form)), key);
  assert.equal(await read(Buffer.alloc(32, 0x80)), Buffer.alloc(32, 0x80));
  assert.match(await refusal(read('# nothing but a long comment\n')), 'at least 16');
  assert.match(await refusal(read('x'.repeat(5_000))), 'too large');
});

test('a key file gives the same secret as in earlier releases, whatever its bytes', async () => {
  const path = join(dir, 'pinned.key');
  const hex = (text, encoding = 'utf8') => Buffer.from(text, encoding).toString('hex');
  const key = '0123456789abcdef';
  const asItIs = (file) => [file, file];
  for (const [file, secret] of [
    [`fffe${hex(`${key}😀\r\n`, 'utf16le')}`, `${hex(key)}f09f9880`],
    [`efbbbfefbbbf${hex(key)}0a`, hex(key)],
    // The replacement character is text like any other.
    [`${hex(key)}efbfbd0a`, `${hex(key)}efbfbd`],
    // Without a byte order mark, UTF-16 is read as UTF-8.
    [hex(key, 'utf16le'), hex(key, 'utf16le')],
    // Latin-1, UTF-16 with an odd length or half a surrogate pair, and bad UTF-8 after its mark are no text.
    asItIs(`${hex(key)}e90a`),
    asItIs(`fffe${hex(key, 'utf16le')}0a`),
    asItIs(`fffe${hex(key, 'utf16le')}00d8`),
    asItIs(`efbbbf${hex(key)}ff`),
  ]) {
    writeFileSync(path, Buffer.from(file, 'hex'));
    assert.is((await readKeyFile(path)).toString('hex'), secret, file);
  }
});

test('the schedule survives a restart, and prunes only its own files, after a success', async () => {
  const at = (hour) => Date.UTC(2027, 0, 1, hour),
    file = (hour) => `a-20270101T0${hour}0000Z.backup`;
  const foreign = 'b-20200101T000000Z.backup';
  let fails = false;
  const start = () =>
    createSchedule({
      dir,
      prefix: 'a-',
      intervalMs: 7_200_000,
      keep: 2,
      log: () => undefined,
      save: async (to) => (fails ? Promise.reject(new Error('full')) : writeFileSync(to, '')),
    });
  for (const name of [foreign, `${file(0)}.1.partial`]) writeFileSync(join(dir, name), '');
  await start().check(at(0));
  const schedule = start();
  for (const hour of [1, 2, 3]) await schedule.check(at(hour));
  fails = true;
  await schedule.check(at(4));
  assert.equal(readdirSync(dir), [file(0), file(2), foreign]);
  assert.equal(
    schedule.metrics().map(({ samples }) => samples[0].value),
    [at(2) / 1000, 7_200, 1, 1],
  );
  fails = false;
  await schedule.check(at(5));
  assert.equal(readdirSync(dir), [file(2), file(5), foreign]);
});

test('an incomplete backup is a failure, also after a restart, and never pushes out a complete one', async () => {
  const at = (hour) => Date.UTC(2027, 0, 1, hour);
  const outcomes = [];
  async function save(to) {
    writeFileSync(outcomes.length === 0 ? to : incompletePath(to), '');
    if (outcomes.length > 0) throw new IncompleteBackup('restic is not installed');
  }
  const report = (_, { outcome }) => outcomes.push(outcome);
  const start = () => createSchedule({ dir, prefix: 'a-', intervalMs: 7_200_000, keep: 1, log() {}, save, report });
  for (const hour of [0, 2, 3, 4]) await start().check(at(hour));
  assert.equal(outcomes, ['complete', 'incomplete', 'incomplete']);
  assert.equal(readdirSync(dir), ['a-20270101T000000Z.backup', 'a-20270101T040000Z.incomplete.backup']);
  const restarted = start();
  await restarted.check(at(5));
  const metric = (suffix) => restarted.metrics().find(({ name }) => name.endsWith(suffix)).samples[0].value;
  assert.is(metric('last_success_timestamp_seconds'), at(0) / 1000);
  assert.is(metric('failing'), 1);
});

test('a restore drops what belonged to the old machines, and schedules pods again', () => {
  const { put, state } = sample(),
    namespace = 'kube-system';
  const token = secretFromToken({ id: 'abcdef', secret: '0123456789abcdef' }, 0);
  const ownerReferences = [{ apiVersion: 'batch/v1', kind: 'Job', name: 'job', uid: 'job', controller: true }];
  const pod = (metadata, phase = 'Running') =>
    put('core/pods', { namespace, ...metadata }, { spec: { nodeName: 'old', containers: [] }, status: { phase } });
  put('core/secrets', token.metadata, token);
  put('core/secrets', { namespace, name: 'password' });
  pod({ name: 'owned', ownerReferences });
  pod({ name: 'finished', ownerReferences }, 'Succeeded');
  pod({ name: 'bare' });
  pod({ name: 'pinned', managedFields: [{ fieldsV1: { 'f:spec': { 'f:nodeName': {} } } }] });
  const restored = restoredState(state, []),
    podNamed = (name) => restored.objects.get(`core/pods/${namespace}/${name}`);
  assert.equal(namesIn(restored), ['bare', 'finished', 'kube-system', 'old', 'owned', 'password', 'pinned', 'restore']);
  assert.not(restored.objects.get('core/nodes//old'));
  assert.equal([podNamed('bare').spec, podNamed('bare').status.phase], [{ containers: [] }, 'Pending']);
  assert.equal(podNamed('pinned').spec.nodeSelector, { 'kubernetes.io/hostname': 'old' });
  assert.is(restored.revision, 1_000_000_009);
});

test.run();
