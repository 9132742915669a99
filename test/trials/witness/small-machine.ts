// Makes a test host like a Raspberry Pi in another country: 512 MB of memory, an SD card and a round trip of 60 ms.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, rmdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { slowLinks } from '../hosts/slow-links.ts';
import { createCgroups } from '../storms/cgroups.ts';

const memoryMegabytes = 512;
const roundTripMs = 60;
const writesPerSecond = 20;

/** `diskDir` is where the host's own loop device is mounted. It starts out slow and far. */
export async function makeSmall(router, host, diskDir) {
  const port = basename(host.dir);
  const memory = createCgroups(['witness'], memoryMegabytes);
  const isV1 = existsSync('/sys/fs/cgroup/blkio');
  const io = isV1 ? `/sys/fs/cgroup/blkio/shoal-witness-${process.pid}` : memory.pathOf('witness');
  const device = execFileSync('findmnt', ['-no', 'MAJ:MIN', diskDir], { encoding: 'utf8' }).trim();
  mkdirSync(io, { recursive: true });
  let link;

  async function setSlow(isSlow) {
    if (isV1) writeFileSync(join(io, 'blkio.throttle.write_iops_device'), `${device} ${isSlow ? writesPerSecond : 0}`);
    else writeFileSync(join(io, 'io.max'), `${device} wiops=${isSlow ? writesPerSecond : 'max'}`);
    await link?.remove();
    // Only this host's link is slow, and that is half of the path that `slowLinks` expects.
    [link] = isSlow ? await slowLinks({ router, peers: [{ name: port }] }, 2 * roundTripMs, 0) : [];
  }
  await setSlow(true);
  return {
    setSlow,
    /** A shell command that confines this process and its future children. */
    confine: (pid) => `echo ${pid} >${memory.pathOf('witness')}/cgroup.procs; echo ${pid} >${io}/cgroup.procs`,
    /** Call it once the host's processes have ended. */
    async remove() {
      await memory.remove();
      if (isV1) rmdirSync(io);
    },
  };
}
