// Frees the layers of a pull or an import during which containerd ended. Docker's newer image store needs that too.

import { stat } from 'node:fs/promises';
import { uptime } from 'node:os';
import { runTool } from '../../host/command.ts';

/** A pull or an import holds its layers by a lease. If containerd ended in the middle of it, that lasts another day. */
export async function endAbandonedLeases(socket: string, namespace: string): Promise<void> {
  const leases = ['--address', socket, '--namespace', namespace, 'leases'];
  const { output } = await runTool('ctr', [...leases, 'list']);
  // A machine without a battery boots with a clock that is behind, so its socket may seem older than the last boot's leases.
  // A pull that runs across a step of the clock may lose its lease and fail, which is better than a torn layer.
  const nowMs = Date.now();
  const startedMs = Math.max((await stat(socket)).mtimeMs, nowMs - uptime() * 1_000);
  for (const id of leasesOutside(output, startedMs, nowMs)) await runTool('ctr', [...leases, 'delete', id]);
}

/** The ids of the temporary leases in `ctr`'s listing that weren't created between these times. */
export function leasesOutside(listing: string, fromMs: number, toMs: number): string[] {
  // The time has whole seconds. The id has the nanoseconds of a moment earlier, so their sum may be a second too late.
  const leases = listing.matchAll(/^((\d+)-\S{4}) +(\S+) +containerd\.io\/gc\.expire=[^,\n]+$/gm);
  return [...leases].flatMap(([, id = '', nanoseconds, second = '']) => {
    const createdMs = Date.parse(second) + Number(nanoseconds) / 1e6;
    return createdMs < fromMs || createdMs > toMs + 1_000 ? [id] : [];
  });
}
