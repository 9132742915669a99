// Both volumes adapters against the contract, and what only a real file system can show.

import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { volumeLimits } from '../../cluster/limits/volumes.ts';
import { createRandom } from '../../cluster/random.ts';
import { createVolumes, removePodVolumes } from '../../runtime/storage/volumes.ts';
import { mountsWithin, unmountWithin } from '../../runtime/storage/volumes/mounts.ts';
import { createSimStorage } from '../../sim/world/ports/volumes.ts';
import { until } from '../until.ts';
import { clientOf, empty, files, volumesContract } from './volumes.ts';

const read = (path) => (fs.existsSync(path) ? fs.readFileSync(path, 'utf8') : null);
const access = (path) =>
  `${(fs.statSync(path).mode & 0o7777).toString(8)} ${fs.statSync(path).uid}:${fs.statSync(path).gid}`;
const isTmpfs = (path) => fs.statfsSync(path).type === 0x01021994;
const dirs = [];

function realNode(options = {}) {
  // The mount table escapes the space.
  const dir = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'shoal volumes-')));
  const hostPath = join(dir, 'host');
  dirs.push(dir);
  fs.mkdirSync(hostPath);
  const open = (deliver) => createVolumes({ dir, deliver, log: () => {}, ...options });
  return { dir, hostPath, open, read, write: fs.writeFileSync, volumes: clientOf(open) };
}

test.after.each(async () => {
  for (const dir of dirs.splice(0)) {
    await removePodVolumes({ dir, log: assert.unreachable });
    await unmountWithin(dir);
    fs.rmSync(dir, { recursive: true });
  }
});

volumesContract(test, 'real', realNode);
volumesContract(test, 'real, without mounts', () => realNode({ engine: { sees: async () => false } }));
volumesContract(test, 'simulated', () => {
  const storage = createSimStorage({
    schedule: (_, work) => setImmediate(work),
    random: createRandom(1),
    faults: () => ({ failure: 0, delayMs: 0 }),
  });
  return {
    open: storage.open,
    hostPath: '/srv',
    read: (path) => storage.files.get(path) ?? null,
    write: (path, text) => storage.files.set(path, text),
  };
});

const mayMount = spawnSync('unshare', ['--mount', 'true']).status === 0;
if (!mayMount) console.log('SKIP mounts and ownership: they need root');
const rootTest = mayMount ? test : test.skip;

rootTest("the folder of an image's VOLUME is handed to the container's user, unless it holds files", async () => {
  const { volumes, hostPath: volumePath } = realNode();
  fs.chmodSync(volumePath, 0o777);
  for (const name of ['left', 'shared', 'used', 'plain']) fs.mkdirSync(join(volumePath, name), 0o755);
  fs.writeFileSync(join(volumePath, 'used/file'), '');
  async function accessAfter(subPath, forImageVolume) {
    await volumes.must({ call: 'sub-path', pod: 'a', name: subPath, volumePath, subPath, forImageVolume });
    return access(join(volumePath, subPath));
  }
  assert.is(await accessAfter('new', { owner: 999 }), '777 999:0');
  assert.is(await accessAfter('left', { owner: 999 }), '777 999:0');
  assert.is(await accessAfter('shared', { owner: undefined }), '777 0:0');
  assert.is(await accessAfter('used', { owner: 999 }), '755 0:0');
  assert.is(await accessAfter('plain', undefined), '755 0:0');
});

rootTest("the empty folder of an image's VOLUME gets the image's files, also after an interruption", async () => {
  const asked = [];
  async function unpack(image, path, folder) {
    asked.push(`${image} ${folder}`);
    fs.mkdirSync(join(path, 'lib'), 0o750);
    fs.writeFileSync(join(path, 'lib/index.js'), 'code', { mode: 0o640 });
    fs.chownSync(join(path, 'lib/index.js'), 33, 34);
    fs.symlinkSync('/etc/passwd', join(path, 'link'));
  }
  const { volumes, hostPath: volumePath } = realNode({ engine: { sees: async () => true, unpack } });
  async function filesAfter(subPath, ...present) {
    for (const path of present) fs.mkdirSync(join(volumePath, subPath, path), { recursive: true });
    const forImageVolume = { image: 'app:1', path: `/app/${subPath}`, owner: undefined };
    await volumes.must({ call: 'sub-path', pod: 'a', name: subPath, volumePath, subPath, forImageVolume });
    return fs.readdirSync(join(volumePath, subPath)).sort();
  }
  assert.equal(await filesAfter('new'), ['lib', 'link']);
  assert.equal(
    [access(join(volumePath, 'new/lib')), access(join(volumePath, 'new/lib/index.js'))],
    ['750 0:0', '640 33:34'],
  );
  assert.is(read(join(volumePath, 'new/lib/index.js')), 'code');
  assert.is(fs.readlinkSync(join(volumePath, 'new/link')), '/etc/passwd');
  assert.equal(await filesAfter('used', 'rows'), ['rows']);
  assert.equal(await filesAfter('half-copied', '.shoal-image-1/lib'), ['lib', 'link']);
  assert.equal(await filesAfter('half-moved', 'first', '.shoal-image/second'), ['first', 'second']);
  assert.equal(asked, ['app:1 /app/new', 'app:1 /app/half-copied']);
});

test('a reader sees all of one version or all of the next', async () => {
  const { volumes } = realNode();
  const version = (n) => files({ first: `${n}`, 'sub/last': `${n}` });
  const path = await volumes.setUp('config', version(0));
  for (let n = 1; n <= 10; n += 1) {
    const update = volumes.setUp('config', version(n));
    do {
      const seen = ['first', 'sub/last', 'first'].map((name) => fs.readFileSync(join(path, name), 'utf8')).map(Number);
      assert.ok(n - 1 <= seen[0] && seen[0] <= seen[1] && seen[1] <= seen[2], String(seen));
    } while (!(await Promise.race([update, new Promise((resolve) => setImmediate(resolve))])));
  }
  assert.equal(fs.readdirSync(path).sort().slice(1), ['..data', 'first', 'sub']);
});

test("a touch changes the time of a volume's folder, wherever that is, and creates none", async () => {
  for (const options of [undefined, { engine: { sees: async (path) => !path.includes('/pods/') } }]) {
    const { volumes } = realNode(options);
    await volumes.must({ call: 'touch', pod: 'a', name: 'config' });
    assert.equal((await volumes.must({ call: 'list' })).pods, []);
    for (const memory of [false, true]) {
      const name = `config-${memory}`;
      const source = files({ key: 'value' }, { memory });
      const { path } = await volumes.must({ call: 'set-up', pod: 'a', name, source });
      fs.utimesSync(path, 0, 0);
      await volumes.must({ call: 'touch', pod: 'a', name });
      assert.ok(fs.statSync(path).mtimeMs > 0, name);
    }
  }
});

test('files are rewritten if they are damaged, and not otherwise', async () => {
  const { volumes } = realNode();
  const source = files({ key: 'value' }, { mountPoints: ['conf.d/extra'] });
  const path = await volumes.setUp('config', source);
  const version = fs.readlinkSync(join(path, '..data'));
  await volumes.setUp('config', source);
  assert.is(fs.readlinkSync(join(path, '..data')), version);
  fs.truncateSync(join(path, 'key'));
  await volumes.setUp('config', source);
  assert.equal([read(join(path, 'key')), fs.readdirSync(join(path, 'conf.d'))], ['value', ['extra']]);
});

test('links take neither a subPath nor a deletion out of the volume', async () => {
  const { volumes, hostPath } = realNode();
  fs.writeFileSync(join(hostPath, 'file'), 'kept');
  for (const source of [empty, { kind: 'local', handle: 'pvc-1' }]) {
    const path = await volumes.setUp('data', source);
    fs.mkdirSync(join(path, 'inside'), 0o555);
    const links = { absolute: hostPath, relative: '..', dangling: join(hostPath, 'new'), loop: 'loop', fine: 'inside' };
    for (const [name, target] of Object.entries(links)) fs.symlinkSync(target, join(path, name));
    for (const subPath of [
      'absolute',
      'absolute/file',
      'absolute/new/dir',
      'relative',
      'dangling',
      'dangling/dir',
      'loop',
    ]) {
      assert.not.ok((await volumes.subPath(path, subPath)).ok, subPath);
    }
    assert.ok((await volumes.subPath(path, 'fine')).ok);
    await volumes.tearDown();
  }
  await volumes.must({ call: 'delete-local', handle: 'pvc-1' });
  assert.not.ok((await volumes.call({ call: 'delete-local', handle: '../host' })).ok);
  assert.equal(fs.readdirSync(hostPath), ['file']);
});

test('hostPath types are checked, and create only what they promise', async () => {
  const { volumes, hostPath } = realNode();
  const cases = [
    ['a/b', 'Directory', 'is not a directory'],
    ['a/b', 'FileOrCreate', 'ENOENT'],
    ['a/b', 'DirectoryOrCreate'],
    ['a/b', 'File', 'is not a file'],
    ['a/f', 'FileOrCreate'],
    ['a/f', ''],
    ['a/f', 'Socket', 'is not a socket file'],
    ['a/f', 'DirectoryOrCreate', 'is not a directory'],
    ['c', ''],
    ['c', 'Directory'],
  ];
  for (const [name, type, expected = 'ok'] of cases) {
    const source = { kind: 'host', path: join(hostPath, name), type };
    assert.match((await volumes.call({ call: 'set-up', pod: 'a', name: 'host', source })).message ?? 'ok', expected);
  }
});

test('a peer that has to keep Secrets on disk says so once', async () => {
  const lines = [];
  const { volumes } = realNode({ engine: { sees: async () => false }, log: (line) => lines.push(line) });
  for (const name of ['one', 'two']) await volumes.setUp(name, files({ key: '1' }, { memory: true }));
  assert.equal(
    lines.map((line) => line.includes('are kept on disk')),
    [true],
  );
});

test("a container's edit of resolv.conf lasts as long as its sandbox", async () => {
  const { volumes, open } = realNode();
  const write = async (text, sandbox, client = volumes) =>
    read((await client.must({ call: 'write-file', pod: 'a', name: 'resolv.conf', text, sandbox })).path);
  const { path } = await volumes.must({
    call: 'write-file',
    pod: 'a',
    name: 'resolv.conf',
    text: 'one',
    sandbox: 's1',
  });
  assert.is(await write('two', 's1'), 'two');
  for (const edit of ['nameserver 127.0.0.1\n', '']) {
    fs.writeFileSync(path, edit);
    assert.equal([await write('three', 's1'), await write('four', undefined, clientOf(open))], [edit, edit]);
  }
  assert.is(await write('five', 's2'), 'five');
  // As an earlier release left it.
  for (const [found, expected] of [
    ['search a\nnameserver 1\n', 'search a\nnameserver 2\n'],
    ['nameserver 1\n', 'nameserver 1\n'],
  ]) {
    fs.rmSync(join(path, '../.resolv.conf.written'));
    fs.writeFileSync(path, found);
    assert.is(await write('search a\nnameserver 2\n'), expected);
  }
});

test('mount points match what is mounted, and cause no rewrite of the files', async () => {
  const { volumes, hostPath } = realNode();
  const source = files({ 'sub/key': 'value' }),
    volumePath = await volumes.setUp('config', source);
  const version = fs.readlinkSync(join(volumePath, '..data')),
    file = join(volumePath, 'sub/key');
  const points = { 'a/dir': hostPath, 'b/file': file, 'sub/inner': file, 'sub/key': file, log: undefined };
  for (const [path, from] of Object.entries(points))
    await volumes.must({ call: 'mount-point', pod: 'a', volumePath, path, source: from });
  await volumes.setUp('config', source);
  assert.equal(
    Object.keys(points).map((path) => fs.statSync(join(volumePath, path)).isDirectory()),
    [true, false, false, false, false],
  );
  assert.equal([fs.readlinkSync(join(volumePath, '..data')), read(file)], [version, 'value']);
});

test('hung calls are reported, and hold up neither other pods nor the threads of the peer', async () => {
  const lines = [],
    { volumes, dir } = realNode({ stallMs: 1_500, log: (line) => lines.push(line) });
  const pods = Array.from({ length: volumeLimits.workerCallsMax + 6 }, (_, at) => `pod-${at}`);
  // Opening a pipe that has no writer blocks a thread, as a frozen file system does.
  const pipe = join(dir, 'pipe'),
    write = (pod) => volumes.call({ call: 'write-file', pod, name: 'hosts', text: 'text' });
  execFileSync('mkfifo', [pipe]);
  for (const pod of pods) {
    fs.mkdirSync(join(dir, 'pods', pod, 'etc'), { recursive: true });
    fs.symlinkSync(pipe, join(dir, 'pods', pod, 'etc/.hosts.written'));
  }
  const responds = (pod: string): Promise<true> => until(`${pod} responds`, async () => (await write(pod)).ok);
  try {
    for (const reply of await Promise.all(pods.map(write))) assert.match(reply.message, 'has not responded');
    assert.match((await volumes.call({ call: 'tear-down', pod: pods[0] })).message, 'has not responded');
    await fs.promises.writeFile(join(dir, 'log'), 'entry');
    await responds('healthy');
    assert.is(lines.filter((line) => /of pod pod-\d+ has not responded/.test(line)).length, pods.length);
  } finally {
    for (const pod of pods) fs.unlinkSync(join(dir, 'pods', pod, 'etc/.hosts.written'));
    fs.closeSync(fs.openSync(pipe, 'r+'));
  }
  await Promise.all(pods.map(responds));
  assert.ok(lines.includes('the directory of pod pod-0 responds again'));
});

rootTest('no claim is created, used or deleted while its disk is not mounted', async () => {
  const { dir, open, hostPath } = realNode(),
    disk = join(dir, 'volumes');
  for (const point of [disk, hostPath]) execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', point]);
  const volumes = clientOf(open),
    onHost = { kind: 'host', path: join(hostPath, 'db'), type: 'DirectoryOrCreate', persistent: true };
  await volumes.setUp('data', onHost);
  await until('both disks are recorded', () => fs.readdirSync(join(dir, 'runtime/disks')).length >= 2);
  for (const point of [disk, hostPath]) execFileSync('umount', [point]);
  const create = { call: 'set-up', pod: 'b', name: 'data', source: { kind: 'local', handle: 'pvc-1' } };
  for (const call of [create, { call: 'delete-local', handle: 'pvc-1' }, { ...create, source: onHost }]) {
    assert.match((await volumes.call(call)).message, /the disk that belongs at .*(volumes|host) is not mounted/);
  }
  assert.equal([fs.readdirSync(disk), fs.readdirSync(hostPath)], [[], []]);
  fs.rmSync((await volumes.call(create)).message.split('delete ')[1]);
  await volumes.must(create);
});

rootTest("only small Secrets share the host's tmpfs", async () => {
  const { volumes, dir } = realNode();
  const secret = (bytes) => files({ key: 'x'.repeat(bytes) }, { memory: true });
  const paths = [await volumes.setUp('a', secret(100_000)), await volumes.setUp('b', secret(100_000))];
  assert.equal([paths.map(isTmpfs), await mountsWithin(dir)], [[true, true], [paths[1]]]);
});

rootTest('memory volumes are on tmpfs, and stop at their size', async () => {
  const { volumes, dir } = realNode();
  assert.ok(isTmpfs(await volumes.setUp('secret', files({ key: '1' }, { memory: true }))));
  const path = await volumes.setUp('cache', { kind: 'empty', memory: true, sizeBytes: 2 ** 20 });
  assert.throws(() => fs.writeFileSync(join(path, 'big'), Buffer.alloc(2 ** 21)), /ENOSPC/);
  await volumes.tearDown();
  assert.equal(await mountsWithin(dir), []);
});

rootTest('a subPath keeps its directory when a link replaces that', async () => {
  const { volumes, hostPath } = realNode();
  const path = await volumes.setUp('data', empty);
  const pinned = (await volumes.subPath(path, 'dir')).path;
  fs.renameSync(join(path, 'dir'), join(path, 'moved'));
  fs.symlinkSync(hostPath, join(path, 'dir'));
  fs.writeFileSync(join(pinned, 'file'), 'inside');
  assert.equal([read(join(path, 'moved/file')), fs.readdirSync(hostPath), access(pinned)], ['inside', [], '777 0:0']);
});

rootTest('clean-up never crosses a mount', async () => {
  const { volumes, hostPath } = realNode();
  fs.writeFileSync(join(hostPath, 'file'), 'kept');
  for (const source of [
    { ...empty, shared: true },
    { kind: 'local', handle: 'pvc-1' },
  ]) {
    const point = join(await volumes.setUp(source.kind, source), 'mounted');
    fs.mkdirSync(point);
    execFileSync('mount', ['--bind', hostPath, point]);
  }
  await volumes.tearDown();
  assert.match((await volumes.call({ call: 'delete-local', handle: 'pvc-1' })).message, 'is mounted; unmount it');
  assert.equal([read(join(hostPath, 'file')), await volumes.pods()], ['kept', []]);
});

rootTest('tear-down also frees a second view of a volume that propagates mounts', async () => {
  const { volumes, dir, hostPath } = realNode();
  const pods = join(dir, 'pods');
  execFileSync('mount', ['--bind', '--make-shared', pods, pods]);
  execFileSync('mount', ['--bind', pods, hostPath]);
  const point = join(await volumes.setUp('shared', { ...empty, shared: true }), 'inner');
  fs.mkdirSync(point);
  execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', point]);
  await volumes.tearDown();
  assert.equal(await mountsWithin(hostPath), [hostPath]);
});

rootTest('fsGroup is applied once per pod, and follows no link', async () => {
  const { volumes, hostPath } = realNode();
  const local = { kind: 'local', handle: 'pvc-1' };
  const fsGroup = { id: 999, onRootMismatch: false };
  const path = await volumes.setUp('data', local);
  const file = Buffer.from(`${path}/not-utf8-\xff`, 'latin1');
  fs.writeFileSync(file, '', { mode: 0o600 });
  fs.symlinkSync(hostPath, join(path, 'link'));
  await volumes.setUp('data', local, { pod: 'b', fsGroup });
  assert.equal([access(path), access(file), fs.statSync(hostPath).gid], ['2777 0:999', '660 0:999', 0]);
  fs.chmodSync(file, 0o600);
  await volumes.setUp('data', local, { pod: 'b', fsGroup });
  await volumes.setUp('data', local, { pod: 'c', fsGroup: { ...fsGroup, onRootMismatch: true } });
  assert.is(access(file), '600 0:999');

  const token = { path: 'token', data: '', encoding: 'utf8', mode: 0o600, owner: 7 };
  assert.is(
    access(`${await volumes.setUp('token', { ...files({}), files: [token] }, { fsGroup })}/token`),
    '640 7:999',
  );
  assert.is(access(await volumes.setUp('scratch', empty, { fsGroup })), '2777 0:999');
});

rootTest('an NFS export is mounted once, and keeps its data', async () => {
  const { volumes, dir, hostPath } = realNode();
  // Stands in for the kernel's NFS client: records its arguments and binds a local directory.
  const { PATH } = process.env;
  fs.writeFileSync(
    join(dir, 'mount'),
    `#!/bin/sh
    PATH='${PATH}'; [ "$2" = nfs ] || exec mount "$@"
    echo "$1 $2 $3 $4 $5 $6" >> '${dir}/calls'; exec mount --bind '${hostPath}' "$7"`,
    { mode: 0o755 },
  );
  process.env.PATH = `${dir}:${PATH}`;
  try {
    const source = { kind: 'nfs', server: '::1', path: '/export', options: ['hard', 'nfsvers=4.1'] };
    await volumes.setUp('share', source);
    fs.writeFileSync(join(await volumes.setUp('share', source), 'file'), 'kept');
  } finally {
    process.env.PATH = PATH;
  }
  await volumes.tearDown();
  const address = fs.existsSync('/sbin/mount.nfs') ? '' : ',addr=::1';
  assert.equal(
    [read(join(dir, 'calls')), read(join(hostPath, 'file'))],
    [`-t nfs -o hard,nfsvers=4.1${address} -- [::1]:/export\n`, 'kept'],
  );
});

const hasLoopDevices = mayMount && spawnSync('losetup', ['--find']).status === 0;
if (!hasLoopDevices) console.log('SKIP local devices: they need a loop device');

/** `device` is a link to a blank disk. `swap` points it at another blank one. */
function deviceTest(title, body) {
  (hasLoopDevices ? test : test.skip)(title, async () => {
    const node = realNode();
    const device = join(node.hostPath, 'sdb');
    const loops = [];
    function swap() {
      const image = join(node.hostPath, `disk-${loops.length}`);
      fs.writeFileSync(image, '');
      fs.truncateSync(image, 16 * 2 ** 20);
      loops.push(execFileSync('losetup', ['--find', '--show', '--partscan', image], { encoding: 'utf8' }).trim());
      fs.rmSync(device, { force: true });
      fs.symlinkSync(loops.at(-1), device);
    }
    const sourceWith = (changes = {}) => ({
      kind: 'host',
      path: device,
      type: 'Directory',
      persistent: true,
      filesystem: { volumeUid: 'uid-1', type: '', options: [], mayFormat: true, ...changes },
    });
    const failure = async (source) =>
      (await node.volumes.call({ call: 'set-up', pod: 'z', name: 'data', source })).message;
    try {
      swap();
      await body({ ...node, device, swap, sourceWith, failure });
    } finally {
      for (const loop of loops) execFileSync('losetup', ['--detach', loop]);
    }
  });
}

/** An MBR with one Linux partition of 16,384 sectors at sector 2,048. */
function writePartitionTable(device) {
  const table = Buffer.alloc(512);
  table.write('00000000830000000008000000400000', 446, 'hex');
  table.write('55aa', 510, 'hex');
  fs.writeFileSync(device, table, { flag: 'r+', flush: true });
}

deviceTest(
  'a blank device is formatted once, is shared by pods, and keeps its data',
  async ({ volumes, dir, sourceWith }) => {
    const source = sourceWith({ options: ['noatime'] });
    const fsGroup = { id: 999, onRootMismatch: false };
    const [a, b] = await Promise.all(['a', 'b'].map((pod) => volumes.setUp('data', source, { pod, fsGroup })));
    fs.writeFileSync(join(a, 'file'), 'kept');
    await volumes.setUp('data', source);
    assert.equal([read(join(b, 'file')), fs.statSync(b).gid, await mountsWithin(dir)], ['kept', 999, [a, b]]);
    assert.match(
      read('/proc/self/mountinfo'),
      new RegExp(`${basename(dir).split(' ')[1]}/pods/a/volumes/data \\S*noatime.* ext4 `),
    );
    for (const pod of ['a', 'b']) await volumes.tearDown(pod);
    assert.equal(await mountsWithin(dir), []);
    assert.is(read(join(await volumes.setUp('data', source, { pod: 'c' }), 'file')), 'kept');
  },
);

deviceTest(
  'a device is not formatted for a reader, or over other contents',
  async ({ device, hostPath, sourceWith, failure }) => {
    assert.match(await failure(sourceWith({ mayFormat: false })), 'has no file system');
    assert.match(await failure(sourceWith({ type: '../sh' })), 'is not the name of a file system');
    assert.match(await failure({ ...sourceWith({ options: ['noatime'] }), path: hostPath }), 'is not a block device');
    writePartitionTable(device);
    assert.match(await failure(sourceWith()), 'holds a partition table');
    fs.writeFileSync(device, Buffer.alloc(512), { flag: 'r+', flush: true });
    execFileSync('mkfs.ext2', ['-q', device]);
    assert.match(await failure(sourceWith({ type: 'ext4' })), "holds ext2, but the volume's fsType is ext4");
  },
);

deviceTest(
  "another disk under a device's name is neither formatted nor mounted",
  async ({ volumes, device, swap, sourceWith, failure }) => {
    await volumes.setUp('data', sourceWith());
    swap();
    assert.match(await failure(sourceWith()), "no longer holds this volume's file system");
    execFileSync('mkfs.ext4', ['-q', device]);
    const message = await failure(sourceWith());
    assert.match(message, "no longer holds this volume's file system");
    fs.rmSync(message.split('delete ')[1]);
    await volumes.setUp('data', sourceWith(), { pod: 'b' });
    // A new PersistentVolume starts afresh.
    swap();
    await volumes.setUp('data', sourceWith({ volumeUid: 'uid-2' }), { pod: 'c' });
  },
);

deviceTest('a blank partition is formatted', async ({ volumes, device, hostPath, sourceWith }) => {
  writePartitionTable(device);
  const loop = fs.realpathSync(device);
  // This fails if udev was quicker.
  spawnSync('addpart', [loop, '1', '2048', '16384']);
  const path = join(hostPath, 'sdb1');
  const numbers = read(`/sys/class/block/${basename(loop)}p1/dev`).trim();
  // A container's /dev gets no new entries.
  if (fs.existsSync(`${loop}p1`)) fs.symlinkSync(`${loop}p1`, path);
  else execFileSync('mknod', [path, 'b', ...numbers.split(':')]);
  assert.equal(fs.readdirSync(await volumes.setUp('data', { ...sourceWith(), path })), ['lost+found']);
});

deviceTest(
  "a volume's first pod doesn't get the disk of another volume when their names are swapped",
  async ({ volumes, device, hostPath, swap, sourceWith, failure }) => {
    await volumes.setUp('data', sourceWith());
    const second = { ...sourceWith({ volumeUid: 'uid-2' }), path: join(hostPath, 'sdc') };
    const byId = { ...sourceWith({ volumeUid: 'uid-3' }), path: join(hostPath, 'by-id') };
    for (const { path } of [second, byId]) fs.symlinkSync(fs.realpathSync(device), path);
    // A disk may have two names.
    await volumes.setUp('data', byId, { pod: 'b' });
    swap();
    const message = await failure(second);
    assert.match(message, `holds the file system of the volume at ${device}`);
    fs.rmSync(message.split('delete ')[1]);
    await volumes.setUp('data', second, { pod: 'c' });
  },
);

test.run();
