// Encodes a stretch of changes to the shared objects once, for all workers that lack it.

import { workerLimits } from '../limits/workers.ts';
import { countVisits } from '../state/work.ts';
import { deflated } from './deflate.ts';
import { chunksOf } from './lines.ts';
import type { Line } from './lines.ts';
import { sharedLineText } from './shared-set.ts';

/** `patched` is deflated too. */
export type Encoding = 'deflated' | 'patched';

/** Whether the member has the time to compress so many bytes for a single worker. If so, they count as spent. */
export type DeflateBudget = (bytes: number) => boolean;

export function createDeflateBudget(nowMs: () => number): DeflateBudget {
  let sinceMs = -Infinity;
  let spentBytes = 0;
  return (bytes) => {
    if (nowMs() - sinceMs >= 1_000) [sinceMs, spentBytes] = [nowMs(), 0];
    if (spentBytes >= workerLimits.deflatedBytesPerSecond) return false;
    spentBytes += bytes;
    return true;
  };
}

/** Encodes each chunk for its first reader, and keeps it for the others. Workers read plain and deflated chunks alike. */
export function encode(lines: Iterable<Line>, mayDeflate: DeflateBudget): Iterable<Uint8Array> {
  const source = chunksOf(lines, countedText);
  const chunks: { readonly data: Uint8Array; readonly isFinal: boolean }[] = [];
  let readers = 0;

  function chunkAt(at: number): Uint8Array | undefined {
    if (chunks[at]?.isFinal) return chunks[at].data;
    const plain = chunks[at]?.data ?? source.next().value;
    if (plain === undefined) return undefined;
    const deflates = readers >= workerLimits.stretchReadersMin || mayDeflate(plain.length);
    if (deflates) countVisits(Math.ceil(plain.length / workerLimits.deflatedBytesPerVisit));
    chunks[at] = { data: deflates ? deflated(plain) : plain, isFinal: deflates };
    return chunks[at].data;
  }

  return {
    *[Symbol.iterator]() {
      readers += 1;
      for (let at = 0; ; at += 1) {
        const chunk = chunkAt(at);
        if (chunk === undefined) return;
        yield chunk;
      }
    },
  };
}

function countedText(line: Line): string {
  countVisits(workerLimits.visitsPerSharedLine);
  return sharedLineText(line);
}
