// On the leader: refuses the commands that would take the state beyond its limit, before they reach the log.
//
// A refusal is final. The leader passes every repeat of a command that is in its log, and refuses every repeat of one
// that it has refused.

import type { Index, PeerId } from '../../../cluster/ids.ts';
import { budgetLimits, reserves } from '../../../cluster/limits/budget.ts';
import { bytesText } from '../../../cluster/objects/values/amounts.ts';
import type { NoRoom } from '../../../cluster/protocol/not-appended.ts';
import { stateBytes, stateLimit } from '../../../cluster/state/capacity.ts';
import { withoutDeltas } from '../../../cluster/state/deltas.ts';
import { growthBy } from '../../../cluster/state/growth.ts';
import type { Growth } from '../../../cluster/state/growth.ts';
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
  /** Without `why`, the commands may be sent again. */
  refuse(from: PeerId | null, ids: readonly CommandId[], why?: NoRoom): void;
}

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
  /** What it takes beyond the limit, by party. */
  readonly drawn: ReadonlyMap<string, number> | null;
}

/** Returns the function that proposes a batch. */
export function createGate(core: Pick<Core, 'state'>, hooks: GateHooks): (batch: Batch) => void {
  /** Oldest first. */
  const unapplied: Unapplied[] = [];
  let unappliedBytes = 0;
  const refused = new Map<string, NoRoom>();

  function propose(batch: Batch): void {
    while ((unapplied[0]?.lastIndex ?? Infinity) <= core.state.revision) {
      unappliedBytes -= unapplied.shift()?.bytes ?? 0;
    }
    const limit = stateLimit(core.state) ?? Infinity;
    const bytes = expansionMax * batch.data.reduce((sum, { length }) => sum + length, 0);
    // Far from the limit, nothing needs to be decoded.
    const fits = stateBytes(core.state) + unappliedBytes + bytes <= limit;
    if (fits && !(refused.size > 0 && batch.ids.some((id) => refused.has(textOf(id))))) append(batch, bytes, null);
    else sift(batch, limit);
  }

  function sift({ from, ids, data }: Batch, limit: number): void {
    weighUnapplied();
    const passed = { from, ids: [] as CommandId[], data: [] as Uint8Array[] };
    const held: { readonly id: CommandId; readonly why: NoRoom }[] = [];
    const drawn = new Map<string, number>();
    let bytes = 0;
    for (const [at, id] of ids.entries()) {
      const encoded = data[at] as Uint8Array;
      const growth = growthIn(encoded);
      const size = stateBytes(core.state) + unappliedBytes + bytes + growth.bytes;
      const why = refused.get(textOf(id)) ?? lackOfRoom(growth, size, limit, drawn);
      if (why === null) {
        bytes += Math.max(0, growth.bytes);
        const beyond = Math.min(growth.bytes, size - limit);
        if (beyond > 0) for (const party of growth.parties) drawn.set(party, (drawn.get(party) ?? 0) + beyond);
      } else if (!isInLog(id)) {
        held.push({ id, why });
        continue;
      }
      passed.ids.push(id);
      passed.data.push(encoded);
    }
    if (passed.ids.length > 0) append(passed, bytes, drawn);
    const isFinal = hooks.isSettled();
    if (isFinal) for (const { id, why } of held) remember(id, why);
    for (const alike of Map.groupBy(held, ({ why }) => why.message).values()) {
      hooks.refuse(
        from,
        alike.map(({ id }) => id),
        isFinal ? alike[0]?.why : undefined,
      );
    }
  }

  /** `size` is the state's with this growth. `drawn` is what earlier commands of its batch take. */
  function lackOfRoom(growth: Growth, size: number, limit: number, drawn: ReadonlyMap<string, number>): NoRoom | null {
    const { bytes, reserve, parties } = growth;
    if (size <= limit) return null;
    if (size > limit * reserve.ceiling) return noRoom(stateBytes(core.state), limit);
    const { byParty } = contentsOf(core.state).usage.overdraft;
    const greedy = parties.find((party, at) => {
      const promised = unapplied.reduce((sum, entry) => sum + (entry.drawn?.get(party) ?? 0), drawn.get(party) ?? 0);
      const share = limit * reserve.share * (at === 0 ? 1 : budgetLimits.sharesPerNamespace);
      return (byParty.get(party) ?? 0) + promised + Math.min(bytes, size - limit) > share;
    });
    return greedy === undefined ? null : noRoom(stateBytes(core.state), limit, greedy);
  }

  function weighUnapplied(): void {
    for (const entry of unapplied) {
      if (entry.isWeighed) continue;
      const bytes = entry.batch.data.reduce((sum, data) => sum + Math.max(0, growthIn(data).bytes), 0);
      unappliedBytes += bytes - entry.bytes;
      Object.assign(entry, { bytes, isWeighed: true });
    }
  }

  function growthIn(data: Uint8Array): Growth {
    const command = decodeCommand(data);
    if (isRefusal(command)) return { bytes: 0, reserve: reserves.deletion, parties: [] };
    return growthBy(core.state, withoutDeltas(core.state, command));
  }

  function isInLog(id: CommandId): boolean {
    const isSame = ({ sequence, incarnation, origin }: CommandId): boolean =>
      sequence === id.sequence && incarnation === id.incarnation && origin === id.origin;
    return wasApplied(contentsOf(core.state).windows, id) || unapplied.some(({ batch }) => batch.ids.some(isSame));
  }

  function append(batch: Batch, bytes: number, drawn: Unapplied['drawn']): void {
    unapplied.push({ lastIndex: hooks.append(batch), batch, bytes, isWeighed: drawn !== null, drawn });
    unappliedBytes += bytes;
  }

  function remember(id: CommandId, why: NoRoom): void {
    const [oldest] = refused.set(textOf(id), why).keys();
    if (refused.size > budgetLimits.refusalsKept && oldest !== undefined) refused.delete(oldest);
  }

  return propose;
}

const textOf = ({ origin, incarnation, sequence }: CommandId): string => `${origin}/${incarnation}/${sequence}`;

function noRoom(bytes: number, limit: number, party?: string): NoRoom {
  const cause = party === undefined ? "this write doesn't fit" : `${party} has had its share of the reserve`;
  const message =
    `the cluster's state is full: it takes ${bytesText(bytes)} of ${bytesText(limit)}, and ${cause}. ` +
    'Delete some objects, or restart the smallest member with more memory; `shoal status` names what takes the most';
  return { code: party === undefined ? 'StateFull' : 'ShareUsed', message };
}
