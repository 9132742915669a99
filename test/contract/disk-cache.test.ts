// The test disks' volatile cache: what a power cut takes, what it keeps, and which file systems it refuses to stop.

import { spawnSync } from 'node:child_process';
import { constants, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { mountsOf, powerCutCommand } from '../../runtime/rig/power-cut.ts';
import { needingHosts } from '../e2e/hosts.ts';
import { mountNewDisk } from '../trials/hosts/disks.ts';

const onHosts = needingHosts(test);
const { O_CREAT, O_DIRECT, O_DSYNC, O_SYNC, O_WRONLY } = constants;
/** 1 MiB, aligned as direct writes need. */
const block = Buffer.from(new WebAssembly.Memory({ initial: 16 }).buffer);

function withDisks(names, use) {
  const root = mkdtempSync(join(tmpdir(), 'shoal-cache-'));
  const disks = [];
  try {
    for (const name of names) {
      const image = join(root, `${name}.img`);
      disks.push({ ...mountsOf(image), ...mountNewDisk(image, join(root, name), '64M') });
    }
    use(...disks);
  } finally {
    for (const disk of disks) disk.unmount();
    rmSync(root, { recursive: true });
  }
}

onHosts('a power cut tears unflushed writes page by page, direct or buffered, and keeps flushed ones', async () =>
  withDisks(['disk'], (disk) => {
    const flags = { synced: O_DSYNC, direct: O_DIRECT, buffered: 0 };
    const write = (name, letter, flag) =>
      writeFileSync(join(disk.dir, name), block.fill(letter), { flag: O_WRONLY | flag });
    const read = (name) => readFileSync(join(disk.dir, name), 'latin1');
    const torn = new Set();
    for (let cut = 0; cut < 40 && torn.size < 2; cut++) {
      for (const name of Object.keys(flags)) write(name, 'o', O_CREAT | O_SYNC);
      for (const [name, flag] of Object.entries(flags)) write(name, 'n', flag);
      disk.cutPower();
      disk.powerOn();
      assert.ok(read('synced') === 'n'.repeat(block.length));
      for (const name of Object.keys(flags)) if (read(name).split('on').length > 20) torn.add(name);
    }
    assert.equal([...torn].sort(), ['buffered', 'direct']);
  }),
);

onHosts('a power cut refuses a layer that is not of its disk, and then stops nothing', async () =>
  withDisks(['good', 'victim', 'bystander'], (good, victim, bystander) => {
    function assertRefused(mistake, reason) {
      const [program, ...args] = powerCutCommand([good, { ...victim, ...mistake }]);
      const { status, stderr } = spawnSync(program, args, { encoding: 'utf8' });
      assert.is(status, 1);
      assert.match(stderr, reason);
      for (const { dir } of [good, victim, bystander]) writeFileSync(join(dir, 'file'), 'text', { flush: true });
    }
    for (const part of ['image', 'cache', 'files'])
      assertRefused({ [part]: bystander[part] }, 'is not on the loop device of');
    assertRefused({ files: victim.cache }, 'is not on the loop device of the image inside');

    const inner = join(victim.cache, victim.image);
    renameSync(inner, `${inner}~`);
    symlinkSync(join(bystander.cache, bystander.image), inner);
    assertRefused({ files: bystander.files }, 'symbolic links');
  }),
);

test.run();
