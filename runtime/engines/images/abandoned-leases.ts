// Frees the layers of a pull or an import during which containerd ended. Docker's newer image store needs that too.

import { stat } from 'node:fs/promises';
import { runTool } from '../../host/command.ts';

/** A pull or an import holds its layers by a lease. If containerd ended in the middle of it, that lasts another day. */
export async function endAbandonedLeases(socket: string, namespace: string): Promise<void> {
  const leases = ['--address', socket, '--namespace', namespace, 'leases'];
  // The list has whole seconds.
  const startedMs = Math.floor((await stat(socket)).mtimeMs / 1_000) * 1_000;
  for (const line of (await runTool('ctr', [...leases, 'list'])).output.split('\n')) {
    const [, id = '', createdAt = ''] = /^(\d+-\S{4}) +(\S+) +containerd\.io\/gc\.expire=[^,]+$/.exec(line) ?? [];
    if (Date.parse(createdAt) < startedMs) await runTool('ctr', [...leases, 'delete', id]);
  }
}
