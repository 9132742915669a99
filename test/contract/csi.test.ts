// The CSI port, against a stand-in driver that speaks gRPC.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { GrpcError } from '../../runtime/host/grpc/service.ts';
import { createCsi } from '../../runtime/storage/csi.ts';
import { findCsiLeftovers } from '../../runtime/storage/csi/removal.ts';
import { shareMounts } from '../../runtime/storage/volumes/kubelet-root.ts';
import { unmountWithin } from '../../runtime/storage/volumes/mounts.ts';
import { standInName, startStandIn } from '../csi-driver.ts';
import { until } from '../e2e/cluster.ts';

const canMount = process.getuid?.() === 0 && spawnSync('unshare', ['--mount', 'true']).status === 0;
if (!canMount) console.log('SKIP the bind mounts of a CSI driver: they need root');

const volume = { driver: standInName, handle: 'disk-1' },
  staged = { volume, pod: null, name: 'pv' },
  published = { ...staged, pod: 'uid-1' };
const access = { mode: 'SINGLE_NODE_WRITER', fileSystem: { type: 'ext4', options: ['noatime'], group: '' } };
const mount = (id, more = {}) => ({
  call: 'mount',
  mount: id,
  isInline: false,
  access,
  readOnly: false,
  volumeContext: {},
  publishContext: {},
  secrets: {},
  ...more,
});

async function withNode(body) {
  const dir = realpathSync(mkdtempSync(join(tmpdir(), 'shoal-csi-'))),
    root = join(dir, 'kubelet'),
    waiting = new Map(),
    lines = [];
  for (const path of [join(root, 'plugins_registry'), join(dir, 'pods')]) mkdirSync(path, { recursive: true });
  let port,
    registered,
    ops = 0;
  const node = {
    dir,
    root,
    lines,
    driver: await startStandIn(root, join(dir, 'data'), canMount),
    call: (request) =>
      new Promise((resolve) => {
        waiting.set(String((ops += 1)), resolve);
        port.call(String(ops), request);
      }),
    ok: async (request) => assert.equal(await node.call(request), { ok: true }),
    mounts: async () =>
      (await node.call({ call: 'list' })).mounts
        .map(({ pod, isIntact }) => `${pod} ${isIntact ? 'intact' : 'unsure'}`)
        .sort(),
    drivers: (count) => until(`${count} drivers`, async () => registered?.length === count && registered, 60_000),
    restart() {
      port?.close();
      registered = undefined;
      const deliver = ({ op, event }) => (op === undefined ? (registered = event.registered) : waiting.get(op)(event));
      port = createCsi({ dir, kubeletRoot: root, deliver, log: (line) => lines.push(line) });
    },
  };
  node.restart();
  try {
    await node.drivers(1);
    await body(node);
  } finally {
    port.close();
    node.driver.stop();
    await unmountWithin(dir);
    rmSync(dir, { recursive: true });
  }
}

test('a volume is staged, published and expanded at the paths of a kubelet, and leaves nothing behind', () =>
  withNode(async (node) => {
    assert.equal(await node.drivers(1), [
      {
        name: standInName,
        nodeId: 'node-id',
        volumesMax: 4,
        topology: { 'csi.test/rack': 'a' },
        capabilities: ['STAGE_UNSTAGE_VOLUME', 'EXPAND_VOLUME'],
      },
    ]);
    await node.ok(mount(staged));
    await node.ok(
      mount(published, {
        readOnly: true,
        secrets: { key: 'hidden' },
        publishContext: { device: 'sdb' },
        volumeContext: { tier: 'fast' },
      }),
    );
    await node.ok({ call: 'expand', mount: published, access, bytes: 2 ** 40, secrets: {} });

    const [stage, publish, expand] = node.driver.calls.map(({ request }) => request),
      { stagingPath } = stage;
    const targetPath = join(node.root, 'pods/uid-1/volumes/kubernetes.io~csi/pv/mount');
    assert.match(stagingPath, /kubelet\/plugins\/kubernetes.io\/csi\/stand-in.csi.test\/[0-9a-f]{64}\/globalmount$/);
    assert.equal(publish, {
      volumeId: 'disk-1',
      stagingPath,
      targetPath,
      readOnly: true,
      secrets: { key: 'hidden' },
      publishContext: { device: 'sdb' },
      volumeContext: { tier: 'fast' },
      capability: { block: null, mount: { fsType: 'ext4', flags: ['noatime'], group: '' }, accessMode: { mode: 1 } },
    });
    assert.equal(
      [expand.volumePath, expand.stagingPath, expand.capacity],
      [targetPath, stagingPath, { requiredBytes: 2 ** 40 }],
    );
    assert.is(JSON.parse(readFileSync(join(dirname(targetPath), 'vol_data.json'), 'utf8')).volumeHandle, 'disk-1');
    for (const file of readdirSync(join(node.dir, 'runtime/csi')))
      assert.not.match(readFileSync(join(node.dir, 'runtime/csi', file), 'utf8'), 'hidden');

    writeFileSync(join(targetPath, 'row'), 'kept');
    for (const id of [published, staged, staged]) await node.ok({ call: 'unmount', mount: id });
    assert.equal(
      node.driver.calls.slice(3).map(({ method }) => method),
      ['unpublish', 'unstage'],
    );
    for (const path of ['kubelet/pods', `kubelet/plugins/kubernetes.io/csi/${standInName}`, 'runtime/csi'])
      assert.equal(readdirSync(join(node.dir, path)), []);
    assert.is(readFileSync(join(node.dir, 'data/disk-1/row'), 'utf8'), 'kept');
  }));

test('mounts are known after a restart without their driver, but can not be unmounted until it is back', () =>
  withNode(async (node) => {
    await node.ok(mount(published));
    node.driver.stop();
    await node.drivers(0);
    writeFileSync(join(node.dir, 'runtime/csi', `${'0'.repeat(64)}.json`), '{');
    node.restart();
    assert.match(node.lines.join(), "can't read");
    assert.equal(await node.mounts(), ['uid-1 intact']);
    assert.match(
      (await node.call({ call: 'unmount', mount: published })).message,
      'not found in the list of registered CSI drivers',
    );
    node.driver = await startStandIn(node.root, join(node.dir, 'data'), canMount);
    await node.drivers(1);
    await node.ok({ call: 'unmount', mount: published });
    assert.equal(await node.mounts(), []);
  }));

test('a refusal leaves no record, a call that may still take effect does, and a hung call holds up only its volume', () =>
  withNode(async (node) => {
    assert.equal(await node.call(mount({ ...published, volume: { ...volume, handle: 'unknown' } })), {
      ok: false,
      code: 'NOT_FOUND',
      message: 'NodePublishVolume: rpc error: code = NotFound desc = no such volume',
    });
    assert.equal(await node.mounts(), []);

    const hang = Promise.withResolvers();
    node.driver.intercept = (method) => (method === 'stage' ? hang.promise : undefined);
    const hung = node.call(mount(staged));
    await until('the call', async () => node.driver.calls.length === 2, 60_000);
    assert.match((await node.call({ call: 'unmount', mount: staged })).message, 'has not finished');
    await node.ok(mount({ ...published, volume: { ...volume, handle: 'disk-2' } }));
    hang.reject(new GrpcError('ABORTED', 'busy'));
    assert.is((await hung).code, 'ABORTED');
    assert.equal(await node.mounts(), ['null unsure', 'uid-1 intact']);
  }));

(canMount ? test : test.skip)(
  'a mount that has vanished is not intact, and one that the driver leaves is not forgotten',
  () =>
    withNode(async (node) => {
      await node.ok(mount(published));
      const { targetPath } = node.driver.calls[0].request;
      await shareMounts(node.root);
      execFileSync('umount', [targetPath]);
      assert.equal(await node.mounts(), ['uid-1 unsure']);
      await node.ok(mount(published));
      execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', targetPath]);
      assert.match(
        (await node.call({ call: 'unmount', mount: published })).message,
        `the driver left ${targetPath} mounted`,
      );
      assert.equal(await node.mounts(), ['uid-1 unsure']);
    }),
);

test('removing a peer unmounts its volumes through their driver, or else without it', () =>
  withNode(async (node) => {
    for (const id of [staged, published]) await node.ok(mount(id));
    const leftovers = findCsiLeftovers(node.dir, (line) => node.lines.push(line));
    assert.equal([...leftovers.pods], ['uid-1']);
    node.driver.intercept = (method) => assert.is.not(method, 'unstage', 'broken');
    assert.is(await leftovers.unmount(), true);
    assert.equal(
      node.driver.calls.slice(2).map(({ method }) => method),
      ['unpublish', 'unstage'],
    );
    assert.match(node.lines.join(), 'unmounting volume pv without its CSI driver');
    assert.equal(readdirSync(join(node.dir, 'runtime/csi')), []);
  }));

test.run();
