// When the state is saved as a snapshot, so that the log before it can be forgotten. The disk asks for one
// piece after the other as it writes them, so that neither the peer falls silent meanwhile nor a second copy
// of the state is held in memory.
//
// What always holds: one snapshot is being saved at a time; it is of one revision, whatever is applied
// meanwhile; what is written for snapshots stays within a constant factor of what is written at all, for the
// next one is due when the log has grown by as much as the last one's size.

import { limits } from '../../../cluster/limits.ts';
import { memoryLimits } from '../../../cluster/limits/memory.ts';
import type { Index } from '../../../cluster/ids.ts';
import type { Entry, SnapshotMeta } from '../../../cluster/protocol/log.ts';
import { shareOf } from '../../../cluster/limits/budget.ts';
import { stateBytes, stateBytesMax, stateLimit } from '../../../cluster/state/capacity.ts';
import { encodeChunks } from '../../../cluster/state/snapshot.ts';
import { contentsOf } from '../../../cluster/state/state.ts';
import type { Core } from '../../core/core.ts';
import { storedLevelOf } from '../../../cluster/state/level.ts';

export interface Compaction {
  applied(entry: Entry): void;
  /** Between events: begins a snapshot if one is due. */
  review(): void;
  /** Little is being written: begins a snapshot early, so that the log's entries leave memory. */
  quiet(): void;
  /** The disk has the snapshot of this index. */
  saved(at: Index): void;
  /** The whole state was replaced by a snapshot, which is on disk. */
  replaced(bytes: number): void;
  /** The state is as large as it may become, in a cluster whose leader doesn't enforce a limit yet. */
  isFull(): boolean;
}

export function createCompaction(core: Core, entriesHeld: number, meta: () => SnapshotMeta): Compaction {
  const bounds = core.config.logBounds ?? {};
  const entriesKept = bounds.logEntriesKept ?? limits.logEntriesKept;
  const entriesMax = bounds.logEntriesBeforeSnapshot ?? limits.logEntriesBeforeSnapshot;
  const logBytesMax = shareOf('log', core.config.heapBytesMax);
  let entries = entriesHeld, bytes = 0, lastBytes = 0;
  /** The snapshot under way; another one, or none, takes its place when the state is replaced. */
  let under: SnapshotMeta | null = null;
  let savedLevel = storedLevelOf(core.state);

  const bytesMax = (): number => stateBytesMax(core.config.heapBytesMax);

  function due(): boolean {
    if (under !== null) return false;
    // The snapshot tells an older release why it can't open this directory any more.
    if (core.config.release !== undefined && storedLevelOf(core.state) > savedLevel) return true;
    // Near its end, how large it is has to be known better.
    if (lastBytes + bytes >= bytesMax() && bytes >= limits.logBytesBeforeSnapshot) return true;
    if (bytes < Math.min(lastBytes, stateBytes(core.state))) return false;
    return entries >= entriesMax || bytes >= logBytesMax;
  }

  function begin(): void {
    const of = meta(), chunks = core.once.pieces(contentsOf(core.state), () => encodeChunks(core.state, core.once.json));
    under = of;
    savedLevel = storedLevelOf(core.state);
    entries = 0;
    bytes = 0;
    lastBytes = 0;
    function* counted(): Generator<Uint8Array, void, void> {
      for (const chunk of chunks) {
        if (under === of) lastBytes += chunk.length;
        yield chunk;
      }
    }
    core.ports.disk.saveSnapshot(of, counted(), Math.max(0, of.index - entriesKept) as Index);
  }

  return {
    applied(entry) {
      entries += 1;
      bytes += entry.data.length;
    },
    review() { if (due()) begin(); },
    quiet() {
      const isLong = entries >= memoryLimits.quietLogEntries || bytes >= memoryLimits.quietLogBytes;
      if (under === null && isLong && entries >= core.state.objects.size) begin();
    },
    saved(at) { if (under?.index === at) under = null; },
    replaced(size) {
      under = null;
      entries = 0;
      bytes = 0;
      lastBytes = size;
      savedLevel = storedLevelOf(core.state);
    },
    isFull: () => Math.min(lastBytes, stateBytes(core.state)) >= bytesMax() && stateLimit(core.state) === null,
  };
}
