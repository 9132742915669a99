// On the leader: refuses the commands that would take the state beyond its limit, before they reach the log.
//
// A refusal is final. The leader passes every repeat of a command that is in its log, and refuses every repeat of one
// that it has refused.

import type { Index, PeerId } from '../../../cluster/ids.ts';
import { budgetLimits } from '../../../cluster/limits/budget.ts';
import { mebibytes, stateBytes, stateLimit } from '../../../cluster/state/capacity.ts';
import { withoutDeltas } from '../../../cluster/state/deltas.ts';
import { growthBy } from '../../../cluster/state/growth.ts';
import { contentsOf } from '../../../cluster/state/state.ts';
import type { CommandId } from '../../../cluster/state/types.ts';
import { wasApplied } from '../../../cluster/state/windows.ts';
import { decodeCommand, isRefusal } from '../../../cluster/wire.ts';
import type { Core } from '../../core/core.ts';
import type { Batch } from './commands.ts';

export interface GateHooks {
  /** Appends the batch, and returns the log's last index. */
  append(batch: Batch): Index;
  /** Whether this leader has applied everything that earlier ones committed. */
  isSettled(): boolean;
  /** Without a reason, the commands may be sent again. */
  refuse(from: PeerId | null, ids: readonly CommandId[], reason?: string): void;
}

/** Begins the reason of every refusal. Peers tell a final refusal by it. */
export const stateIsFull = "the cluster's state is full";

/** About the most that a command is charged for each byte of its length, which it takes short numbered keys to reach. */
const expansionMax = 24;

/** A batch that is in the log but not applied yet. */
interface Unapplied {
  readonly lastIndex: number;
  readonly batch: Batch;
  /** What it may add. */
  bytes: number;
  /** False while `bytes` is only a bound. */
  isWeighed: boolean;
}

/** Returns the function that proposes a batch. */
export function createGate(core: Pick<Core, 'state'>, hooks: GateHooks): (batch: Batch) => void {
  /** Oldest first. */
  const unapplied: Unapplied[] = [];
  let unappliedBytes = 0;
  const refused = new Set<string>();

  function propose(batch: Batch): void {
    while ((unapplied[0]?.lastIndex ?? Infinity) <= core.state.revision) {
      unappliedBytes -= unapplied.shift()?.bytes ?? 0;
    }
    const limit = stateLimit(core.state) ?? Infinity;
    const bytes = expansionMax * batch.data.reduce((sum, { length }) => sum + length, 0);
    // Far from the limit, nothing needs to be decoded.
    const fits = stateBytes(core.state) + unappliedBytes + bytes <= limit;
    if (fits && !(refused.size > 0 && batch.ids.some((id) => refused.has(textOf(id))))) append(batch, bytes, false);
    else sift(batch, limit);
  }

  function sift({ from, ids, data }: Batch, limit: number): void {
    weighUnapplied();
    const passed = { from, ids: [] as CommandId[], data: [] as Uint8Array[] };
    const held: CommandId[] = [];
    let bytes = 0;
    for (const [at, id] of ids.entries()) {
      const encoded = data[at] as Uint8Array;
      const added = refused.has(textOf(id)) ? null : roomFor(encoded, limit, unappliedBytes + bytes);
      if (added === null && !isInLog(id)) {
        held.push(id);
        continue;
      }
      bytes += added ?? 0;
      passed.ids.push(id);
      passed.data.push(encoded);
    }
    if (passed.ids.length > 0) append(passed, bytes, true);
    if (held.length === 0) return;
    if (!hooks.isSettled()) return hooks.refuse(from, held);
    for (const id of held) remember(id);
    hooks.refuse(from, held, fullReason(stateBytes(core.state), limit));
  }

  function weighUnapplied(): void {
    for (const entry of unapplied) {
      if (entry.isWeighed) continue;
      const bytes = entry.batch.data.reduce((sum, data) => sum + (roomFor(data, Infinity, 0) ?? 0), 0);
      unappliedBytes += bytes - entry.bytes;
      Object.assign(entry, { bytes, isWeighed: true });
    }
  }

  /** The bytes that the command adds, or null if they don't fit. */
  function roomFor(data: Uint8Array, limit: number, promisedBytes: number): number | null {
    const command = decodeCommand(data);
    if (isRefusal(command)) return 0;
    const { bytes, ceiling } = growthBy(core.state, withoutDeltas(core.state, command));
    return stateBytes(core.state) + promisedBytes + bytes <= limit * ceiling ? Math.max(0, bytes) : null;
  }

  function isInLog(id: CommandId): boolean {
    const isSame = ({ sequence, incarnation, origin }: CommandId): boolean =>
      sequence === id.sequence && incarnation === id.incarnation && origin === id.origin;
    return wasApplied(contentsOf(core.state).windows, id) || unapplied.some(({ batch }) => batch.ids.some(isSame));
  }

  function append(batch: Batch, bytes: number, isWeighed: boolean): void {
    unapplied.push({ lastIndex: hooks.append(batch), batch, bytes, isWeighed });
    unappliedBytes += bytes;
  }

  function remember(id: CommandId): void {
    const [oldest] = refused.add(textOf(id));
    if (refused.size > budgetLimits.refusalsKept && oldest !== undefined) refused.delete(oldest);
  }

  return propose;
}

const textOf = ({ origin, incarnation, sequence }: CommandId): string => `${origin}/${incarnation}/${sequence}`;

const fullReason = (bytes: number, limit: number): string =>
  `${stateIsFull}: it takes ${mebibytes(bytes)} of ${mebibytes(limit)}, and this write doesn't fit. ` +
  'Delete some objects, or give the smallest member more memory; `shoal status` names what takes the most';
