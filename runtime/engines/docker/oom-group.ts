// Makes an out-of-memory kill end all of a container's processes on cgroup v2, as the kubelet does.
//
// Otherwise a container stays Running without the worker that was killed. Docker has no option for this.

import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type Dockerode from 'dockerode';
import { cgroupRoot } from '../shared/host-cgroups.ts';

/** Does nothing on cgroup v1, for an engine on another host, or for a peer that may not write to the cgroup. */
export async function setOomGroup(
  { Id: id, State: { Pid: pid, Running: running } }: Dockerode.ContainerInspectInfo,
  root: string = '/',
): Promise<void> {
  if (!running) return;
  const cgroups = await readFile(join(root, 'proc', String(pid), 'cgroup'), 'utf8').catch(() => '');
  // The process may have moved to a group below the container's, as systemd does.
  const segments = /^0::(.*)$/m.exec(cgroups)?.[1]?.split('/') ?? [],
    own = segments.findIndex((name) => name.includes(id));
  if (own < 0) return;
  await writeFile(join(root, cgroupRoot, ...segments.slice(0, own + 1), 'memory.oom.group'), '1', { flag: 'r+' }).catch(
    () => undefined,
  );
}
