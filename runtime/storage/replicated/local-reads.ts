// Keeps a volume's reads away from the copies that don't serve them.
//
// Before each read, QEMU's NBD server asks where the holes are, and the quorum driver puts that question to every copy
// in turn. A read of the local copy would therefore take a round trip to each of the others. QEMU has no option against this,
// so the writer has a second export, of its first store alone, and the front sends its reads there:
//
//     device → quorum ─┬─ refuses all but reads → the writer's `reads`, which refuses them too → the first store
//                      └─ the writer's usual export → all stores
//
// One success is enough for this quorum, and it waits for both children. The first refuses every change, so a change
// succeeds only once all stores have it.
//
// Flushes need care. QEMU skips the flush of a node that is read-only or has never been sent a write, and reports
// success. So the first child stays writable: once it has been sent a write, even one that it refused, it refuses
// flushes too. A flush before the first write may succeed there, which is harmless because it has nothing to make durable.

import { refusing } from './block-nodes.ts';
import type { Monitor } from './qmp.ts';

const readExport = 'reads';

const onlyReading = (image: string | object): object => refusing(['write', 'write-zeroes', 'discard', 'flush'], image);

/** The options of a block node that reads through the writer's `reads`, and sends the rest through `connection`. */
export const withLocalReads = (connection: object): object => ({
  driver: 'quorum',
  'vote-threshold': 1,
  'read-pattern': 'fifo',
  children: [onlyReading({ ...connection, export: readExport }), connection],
});

/**
 * Adds the writer's export for reads. A front waits for that export for ever, so a QEMU that can't guard the first store
 * against changes serves all stores under the same name.
 */
export async function exportReads(
  monitor: Monitor,
  nodes: { readonly firstStore: string; readonly allStores: string },
): Promise<void> {
  const node = await monitor
    .execute('blockdev-add', { ...onlyReading(nodes.firstStore), 'node-name': readExport })
    .then(
      () => readExport,
      () => nodes.allStores,
    );
  await monitor.execute('block-export-add', {
    type: 'nbd',
    id: readExport,
    name: readExport,
    'node-name': node,
    writable: true,
  });
}

/** Whether a front failed to start because its QEMU lacks the driver that refuses requests. */
export const lacksRefusals = ({ message }: Error): boolean => message.includes("'blkdebug'");
