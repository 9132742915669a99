// Estimates containers' memory from their processes, for hosts whose cgroups don't count it.
//
// Without figures, eviction can't tell which pod leaks. Pages that a container's processes share count once for each.

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';

/** Bytes by container id. A container whose processes this peer can't see is left out. */
export async function residentMemory(ids: readonly string[], proc: string = '/proc'): Promise<Map<string, number>> {
  const bytes = new Map<string, number>();
  if (ids.length === 0) return bytes;
  const read = (pid: string, file: string): Promise<string> =>
    readFile(join(proc, pid, file), 'latin1').catch(() => '');
  for (const pid of await readdir(proc).catch(() => [])) {
    if (!/^\d+$/.test(pid)) continue;
    // Every engine names a container's cgroup after its id.
    const cgroups = await read(pid, 'cgroup'),
      id = ids.find((each) => cgroups.includes(each));
    if (id === undefined) continue;
    const kibibytes = Number(/^VmRSS:\s*(\d+) kB$/m.exec(await read(pid, 'status'))?.[1] ?? 0);
    bytes.set(id, (bytes.get(id) ?? 0) + kibibytes * 1024);
  }
  return bytes;
}

/** Replaces each `memoryBytes` of 0, which no running container has where memory is counted, with the estimate. */
export async function withResidentMemory<Usage extends { readonly id: string; readonly memoryBytes: number }>(
  containers: readonly Usage[],
): Promise<Usage[]> {
  const resident = await residentMemory(containers.filter(({ memoryBytes }) => memoryBytes === 0).map(({ id }) => id));
  return containers.map((usage) => ({ ...usage, memoryBytes: resident.get(usage.id) ?? usage.memoryBytes }));
}
