// Which of the kubelet's directories a peer takes, what it puts there, and what it leaves behind.

import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { releaseKubeletDirs } from '../../../../runtime/admin/machine/kubelet-dirs.ts';
import { createPodLogs } from '../../../../runtime/engines/shared/pod-logs.ts';
import { openKubeletRoot, openLogDirs } from '../../../../runtime/host/kubelet-dirs.ts';
import { defaultSettings, writeSettings } from '../../../../runtime/peer/settings.ts';
import { createVolumes } from '../../../../runtime/storage/volumes.ts';

const test = suite('kubelet directories');
let host, defaults, lines;

test.before.each(() => {
  host = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'shoal-kubelet-')));
  defaults = { kubeletRootDir: join(host, 'lib/kubelet'), podLogsDir: join(host, 'log/pods') };
  lines = [];
});
test.after.each(() => fs.rmSync(host, { recursive: true }));

function peer(name, settings = {}) {
  const dir = join(host, name);
  writeSettings(dir, defaultSettings());
  return { dir, settings, defaults, log: (line) => lines.push(line) };
}

function put(path, text = '') {
  fs.mkdirSync(join(host, path, '..'), { recursive: true });
  fs.writeFileSync(join(host, path), text);
}

const filesIn = (path) => fs.readdirSync(join(host, path), { recursive: true }).sort();
const failure = (work) =>
  work.then(
    () => 'no error',
    (error) => error.message,
  );

test('the first peer takes the free defaults and keeps them; a second one uses its own directory and says so', async () => {
  const first = peer('first'),
    second = peer('second');
  for (let start = 0; start < 2; start++) {
    assert.is(await openKubeletRoot(first), defaults.kubeletRootDir);
    const { pods, containers } = await openLogDirs(first);
    assert.equal({ pods, containers }, { pods: defaults.podLogsDir, containers: join(host, 'log/containers') });
    put('lib/kubelet/plugins/driver/state');
  }
  assert.equal(lines, []);
  assert.is(await openKubeletRoot(second), join(host, 'second/kubelet'));
  assert.is((await openLogDirs(second)).pods, join(host, 'second/kubelet/logs/pods'));
  assert.match(
    lines[0],
    `${defaults.kubeletRootDir} belongs to the peer in ${first.dir}, so this peer uses ${second.dir}/kubelet;`,
  );
  assert.match(lines[1], '--pod-logs-dir');

  assert.ok(await releaseKubeletDirs(second.dir, second.log));
  assert.ok(fs.existsSync(join(host, 'lib/kubelet/plugins/driver/state')));
  put('log/pods/notes.txt');
  assert.ok(await releaseKubeletDirs(first.dir, first.log));
  assert.equal(
    [filesIn('lib'), filesIn('log'), filesIn('second')],
    [[], ['pods', 'pods/notes.txt'], ['settings.json']],
  );
});

test("a kubelet's directories are left alone, and refused if a flag names them", async () => {
  put('lib/kubelet/config.yaml');
  put('log/containers/web_default_main-1.log');
  const options = peer('peer'),
    before = [filesIn('lib'), filesIn('log')];
  assert.is(await openKubeletRoot(options), join(host, 'peer/kubelet'));
  assert.is((await openLogDirs(options)).containers, join(host, 'peer/kubelet/logs/containers'));
  assert.is(
    await failure(openKubeletRoot({ ...options, settings: defaults })),
    `${defaults.kubeletRootDir} is in use by another program (it holds config.yaml); choose another --kubelet-root-dir`,
  );
  assert.match(
    await failure(openLogDirs({ ...options, settings: { podLogsDir: join(host, 'lib/kubelet/config.yaml') } })),
    /can't be used \(ENOTDIR.*choose another --pod-logs-dir/,
  );
  await releaseKubeletDirs(options.dir, options.log);
  assert.equal([filesIn('lib'), filesIn('log')], before);
});

test("folders that plugins' volumes created count as free, and a root that the engine can't see doesn't", async () => {
  for (const folder of ['device-plugins', 'plugins/driver', 'pods'])
    fs.mkdirSync(join(defaults.kubeletRootDir, folder), { recursive: true });
  const options = peer('peer');
  assert.is(await openKubeletRoot(options), defaults.kubeletRootDir);
  assert.is(await openKubeletRoot(options, async () => false), join(host, 'peer/kubelet'));
  assert.match(lines[0], "the container engine can't see");
});

test("new pods' volumes go into the root, running pods' stay, and a CSI volume outlasts the tear-down", async () => {
  const options = peer('peer'),
    path = await openKubeletRoot(options),
    [old, young] = [randomUUID(), randomUUID()];
  const call = (kubeletRoot, request) =>
    new Promise((resolve) =>
      createVolumes({ ...options, kubeletRoot, deliver: ({ event }) => resolve(event) }).call('op', request),
    );
  const setUp = async (root, pod) =>
    (await call(root, { call: 'set-up', pod, name: 'data', source: { kind: 'empty', memory: false } })).path;
  const root = { path, holdsVolumes: true },
    inRoot = `lib/kubelet/pods/${young}/volumes`;
  const places = [join(host, `peer/pods/${old}/volumes/data`), join(host, inRoot, 'kubernetes.io~empty-dir/data')];
  assert.equal([await setUp(undefined, old), await setUp(root, young)], places);
  assert.equal([await setUp(root, old), await setUp(undefined, young)], places);
  put(`${inRoot}/kubernetes.io~empty-dir/data/file`, 'x'.repeat(50_000));
  assert.ok((await call(root, { call: 'measure', pod: young, names: ['data'] })).bytes.data >= 50_000);
  put(`${inRoot}/kubernetes.io~csi/claim/mount/rows`);
  for (const pod of [old, young]) assert.ok((await call(undefined, { call: 'tear-down', pod })).ok);
  assert.equal([fs.readdirSync(join(host, inRoot)), filesIn('peer/pods')], [['kubernetes.io~csi'], []]);
});

test("a backup agent finds a claim under its volume's name, and the tear-down spares the data", async () => {
  const options = peer('peer'),
    kubeletRoot = { path: await openKubeletRoot(options), holdsVolumes: true },
    pod = randomUUID();
  const call = (request) =>
    new Promise((resolve) =>
      createVolumes({ ...options, kubeletRoot, deliver: ({ event }) => resolve(event) }).call('op', request),
    );
  for (const disk of ['old', 'new', 'new']) {
    put(`${disk}/rows`, disk);
    const source = { kind: 'host', path: join(host, disk), type: 'Directory' };
    assert.ok((await call({ call: 'set-up', pod, name: 'data', source, alias: 'pvc-1/mount' })).ok);
    const found = fs.globSync(join(kubeletRoot.path, 'pods', pod, 'volumes/*/pvc-1/mount'));
    assert.equal(
      found.map((path) => fs.readFileSync(join(path, 'rows'), 'utf8')),
      [disk],
    );
  }
  assert.ok((await call({ call: 'tear-down', pod })).ok);
  assert.equal([filesIn('lib/kubelet/pods'), filesIn('new')], [[], ['rows']]);
});

test('logs have the names that collectors read, even with the longest names, and go with their containers', async () => {
  const options = peer('peer'),
    dirs = await openLogDirs(options),
    logs = createPodLogs(dirs, options.log);
  const container = (id, name, pod) => ({ id: id.repeat(64), name, attempt: 2, pod: { ...pod, uid: randomUUID() } });
  const web = container('a', 'main', { namespace: 'shop', name: 'web' });
  const long = container('b', 'c'.repeat(63), { namespace: 'n'.repeat(63), name: 'p'.repeat(253) });
  put('engine/web.json', 'a line\n');
  logs.publish(web, join(host, 'engine/web.json'));
  await logs.ready();
  fs.writeFileSync(logs.prepare(long), '');
  logs.publish(long, logs.prepare(long));
  await logs.ready();
  const link = join(dirs.containers, `web_shop_main-${web.id}.log`);
  assert.is(fs.readlinkSync(link), join(dirs.pods, `shop_web_${web.pod.uid}/main/2.log`));
  assert.is(fs.readFileSync(link, 'utf8'), 'a line\n');
  logs.sweep([]);
  await logs.ready();
  assert.is(filesIn('log/containers').length, 3, 'a list may lack a new container');

  for (const folder of [dirs.pods, dirs.containers])
    for (const name of fs.readdirSync(folder)) fs.lutimesSync(join(folder, name), 1, 1);
  const restarted = createPodLogs(dirs, options.log);
  restarted.sweep([web]);
  await restarted.ready();
  assert.is(filesIn('log/containers').length, 2);
  logs.withdraw(web.id);
  await logs.ready();
  assert.equal(
    [filesIn('log/pods'), filesIn('log/containers'), filesIn('engine'), lines],
    [['.shoal-owner'], ['.shoal-owner'], ['web.json'], []],
  );
});

for (const [deed, clean] of Object.entries({ emptied: fs.truncateSync, deleted: fs.rmSync })) {
  test(`a peer keeps its log directories after a cleaner has ${deed} the marks, and others don't take them`, async () => {
    const options = peer('peer'),
      dirs = await openLogDirs(options);
    put('log/pods/shop_web_1/main/0.log');
    for (const folder of [dirs.pods, dirs.containers]) clean(join(folder, '.shoal-owner'));
    assert.is.not((await openLogDirs(peer('second'))).pods, defaults.podLogsDir);
    assert.is((await openLogDirs(options)).pods, defaults.podLogsDir);
    assert.is(fs.readFileSync(join(dirs.pods, '.shoal-owner'), 'utf8'), `${options.dir}\n`);
  });
}

test("a directory that another program has made in place of the peer's is not the peer's", async () => {
  const options = peer('peer');
  await openLogDirs(options);
  fs.renameSync(join(host, 'log'), join(host, 'old'));
  put('log/pods/shop_web_1/main/0.log');
  assert.is((await openLogDirs(options)).pods, join(host, 'peer/kubelet/logs/pods'));
});

test('deleted links, directories and marks return while the peer runs', async () => {
  const options = peer('peer'),
    logs = createPodLogs(await openLogDirs(options), options.log);
  const web = { id: 'a'.repeat(64), name: 'main', attempt: 0, pod: { namespace: 'shop', name: 'web', uid: '1' } };
  put('engine/web.json');
  logs.publish(web, join(host, 'engine/web.json'));
  await logs.ready();
  const before = filesIn('log');
  fs.rmSync(join(host, 'log'), { recursive: true });
  logs.publish(web, join(host, 'engine/web.json'));
  await logs.ready();
  assert.equal(filesIn('log'), before);
  assert.is((await openLogDirs(options)).pods, defaults.podLogsDir);
});

test('a pending removal is over before a new log takes the same path', async () => {
  const options = peer('peer');
  const logs = createPodLogs(await openLogDirs(options), options.log);
  const run = { name: 'main', attempt: 0, pod: { namespace: 'shop', name: 'web', uid: '1' } };
  logs.publish({ ...run, id: 'a' }, logs.prepare(run));
  logs.withdraw('a');
  await logs.ready();
  const path = logs.prepare(run);
  fs.writeFileSync(path, 'a line');
  logs.publish({ ...run, id: 'b' }, path);
  await logs.ready();
  assert.equal(filesIn('log/containers'), ['.shoal-owner', 'web_shop_main-b.log']);
  assert.is(fs.readFileSync(path, 'utf8'), 'a line');
});

test.run();
