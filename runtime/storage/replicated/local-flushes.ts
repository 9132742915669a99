// Lets the front (the daemon that provides a volume's block device) acknowledge flushes without forwarding them to the
// stores (the daemons that serve the volume's copies). This applies only to a FUSE front in write-through mode.
//
// Its file system must keep its barriers. If the front dies during a write, the loop driver of some kernels reports
// the write as complete, and only the failure of the next flush tells the program. But the stores have already synced
// every write, so sending that flush on would cost a round trip to each of them for nothing.
//
// QEMU has no option for this: its NBD client sends flushes even with `cache.no-flush`. So the front uses a quorum in
// which one success is enough, and whose two children each refuse what is meant for the other:
//
//     export → switch → quorum ─┬─ refuses flushes → the writer
//                               └─ refuses all but flushes → nothing

import { hasNode, nodesOf, refusing } from './block-nodes.ts';
import type { Monitor } from './qmp.ts';

const switchNode = { driver: 'raw', 'node-name': 'switch' } as const;

/**
 * Adds the block nodes of the diagram above on top of `writerNode`. Resolves to the node to export, or to null if this
 * QEMU lacks a driver.
 */
export async function answerFlushes(monitor: Monitor, writerNode: string): Promise<string | null> {
  const nodes = await nodesOf(monitor);
  const size = nodes.find((node) => node['node-name'] === writerNode)?.image['virtual-size'];
  const children = [
    refusing(['flush'], writerNode),
    refusing(['read', 'write', 'write-zeroes', 'discard'], { driver: 'null-co', size }),
  ];
  const quorum = { driver: 'quorum', 'vote-threshold': 1, 'read-pattern': 'fifo', children };
  return monitor.execute('blockdev-add', { ...switchNode, file: quorum }).then(
    () => switchNode['node-name'],
    () => null,
  );
}

/**
 * Sends all further requests, flushes included, through a new `connection`. The quorum node's connection can't be
 * shared.
 */
export async function forwardFlushes(monitor: Monitor, connection: object): Promise<void> {
  if (!(await hasNode(monitor, 'direct')))
    await monitor.execute('blockdev-add', { ...connection, 'node-name': 'direct' });
  await monitor.execute('blockdev-reopen', { options: [{ ...switchNode, file: 'direct' }] });
}
