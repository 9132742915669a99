// Keeps an import into a local claim from filling the disk that the claim shares with the node's other pods.

import { textAt } from '../../../cluster/objects/fields.ts';
import { quantityValue } from '../../../cluster/objects/quantity.ts';
import { mebibytes } from '../../../cluster/objects/values/amounts.ts';
import { ApiError } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';
import { floorOf } from '../../storage/room.ts';
import type { Place, Usage } from './places.ts';

/** The size of the node's disk. Infinity if the user may not read nodes, so that the largest reserve applies. */
export async function diskBytesOf(client: Client, node: string): Promise<number> {
  const found = await client
    .get({ apiVersion: 'v1', kind: 'Node', metadata: { name: node } })
    .catch((error: unknown) => {
      if (error instanceof ApiError && error.code === 403) return null;
      throw error;
    });
  return quantityValue(textAt(found, 'status.capacity.ephemeral-storage')) || Infinity;
}

/**
 * The same place, which counts only the room above the disk's floor as free, and unpacks no more than that. The node
 * erases `erasableBytes` of deleted data as the disk fills.
 */
export function sparingDisk(place: Place, diskBytes: number, erasableBytes = 0): Place {
  const floor = floorOf(diskBytes, undefined);
  let lastFreeBytes: number | undefined;

  async function measure(): Promise<Usage | null> {
    const usage = await place.measure();
    if (usage === null) return null;
    lastFreeBytes = Math.max(0, usage.freeBytes + erasableBytes - floor);
    return { ...usage, freeBytes: lastFreeBytes };
  }

  async function unpack(input: AsyncIterable<Buffer>, signal: AbortSignal): Promise<void> {
    const roomBytes = lastFreeBytes ?? (await measure())?.freeBytes ?? Infinity;
    const full = new AbortController();
    async function* limited(): AsyncGenerator<Buffer> {
      let bytes = 0;
      for await (const chunk of input) {
        bytes += chunk.length;
        if (bytes > roomBytes) return full.abort();
        yield chunk;
      }
    }
    await place.unpack(limited(), AbortSignal.any([signal, full.signal])).catch((error: unknown) => {
      if (!full.signal.aborted) throw error;
    });
    if (full.signal.aborted)
      throw new Error(`it needs more than the ${mebibytes(roomBytes)} that the node's disk can spare; ${roomAdvice}`);
  }

  return { ...place, advice: { ...place.advice, full: roomAdvice }, measure, unpack };
}

const roomAdvice = 'free some space on the node';
