// Where Docker keeps images, and what a container takes of which disk.

import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { dockerStorage, imageStoreOf } from '../../../../runtime/engines/shared/runtime-storage.ts';
import { createPressure } from '../../../../runtime/host/pressure.ts';

const mib = 2 ** 20,
  dir = fs.mkdtempSync(join(tmpdir(), 'shoal-storage-'));
test.after(() => fs.rmSync(dir, { recursive: true }));

function write(path, data) {
  fs.mkdirSync(join(dir, path, '..'), { recursive: true });
  fs.writeFileSync(join(dir, path), data);
  return join(dir, path);
}

test("with the containerd image store, images are under containerd's root", async () => {
  const config = write(
    'config.toml',
    `version = 3\n# root = "/old"\nroot = "${dir}"\n[plugins.x]\n  root = "/other"\n`,
  );
  const classic = { DockerRootDir: '/data/docker', DriverStatus: [['Backing Filesystem', 'extfs']] };
  const store = (Address) => ({
    ...classic,
    DriverStatus: [['driver-type', 'io.containerd.snapshotter.v1']],
    Containerd: { Address },
  });
  const engines = [
    classic,
    store('/run/containerd/containerd.sock'),
    store('/var/run/docker/containerd/containerd.sock'),
  ];
  assert.equal(await Promise.all(engines.map((info) => imageStoreOf(info, config))), [
    '/data/docker',
    dir,
    '/data/docker',
  ]);
});

test("a container's layer, log, termination message and VOLUMEs count, but not holes or host paths", async () => {
  const data = Buffer.alloc(mib, 'incompressible?').map((byte, at) => byte * at * 31 + (at >> 8));
  fs.truncateSync(write('upper/sparse', ''), 500 * mib);
  for (const path of ['upper/file', 'volume/file', 'host/file']) write(path, data);
  const container = {
    LogPath: write('logs/json.log', data),
    SizeRw: 501 * mib,
    GraphDriver: { Data: { UpperDir: join(dir, 'upper') } },
    Mounts: [
      { Type: 'volume', Source: join(dir, 'volume') },
      { Type: 'bind', Source: join(dir, 'host') },
      { Type: 'bind', Source: write('runtime/messages/shoal_main', data) },
    ],
  };
  const storage = dockerStorage({ getContainer: () => ({ inspect: async () => container }) }, join(dir, 'runtime'));
  assert.is(Math.round((await storage.usedBytes('id')) / mib), 4);
});

(fs.existsSync('/dev/shm') ? test : test.skip)('a reading tells disks apart', async () => {
  const storage = {
    root: async () => '/dev/shm',
    shares: async () => [
      { path: null, amount: 5 },
      { path: dir, amount: 7 },
    ],
  };
  const measure = Promise.withResolvers(),
    port = createPressure({ dir, storage, deliver: ({ op, event }) => op(event) });
  await new Promise((done) => port.measure(done, []));
  port.measure(measure.resolve, ['id']);
  const {
    disks: { nodefs, imagefs },
    diskBytes,
  } = await measure.promise;
  assert.equal([nodefs.bytes, imagefs.bytes, diskBytes], [{ id: 7 }, { id: 5 }, { id: 12 }]);
  assert.equal(
    [nodefs.holdsPods, nodefs.holdsImages, imagefs.holdsPods, imagefs.holdsImages],
    [true, false, false, true],
  );
});

test.run();
