// The rules of the table of hashes beside each copy of a replicated volume. The real and the simulated engine share them.
//
// A table has a row for each block, and speaks only of its own copy. The store tracks every write in a bitmap, and a
// *fold* moves that bitmap into the rows and starts the table's next generation. Every use of a table begins with a fold.

import { volumeEngineLimits } from '../../../limits/volume-engine.ts';

/**
 * - `none`: the block has never had an entry on this copy, so it may have been copied here unchecked.
 * - `valid`: the block has not been written since it last matched its entry.
 * - `unproven`: the store has lost its bitmap since, so a block that fails its entry is either damaged or newer.
 * - `written`: a write has ended the entry.
 */
export const rowStates = ['none', 'valid', 'unproven', 'written'] as const;

export interface Row {
  readonly state: (typeof rowStates)[number];
  /** The hash on which the current copies agreed. Set while the state is `valid` or `unproven`. */
  readonly entry: string | null;
  /** In the state `written`: the entry that the write has ended. It never says what the block should hold. */
  readonly endedEntry: string | null;
  /** The hash of the last read. Null if the block may have been written since. */
  readonly found: string | null;
  /** Two reads have differed without a write between them. */
  readonly hasChanged: boolean;
  /** The generations in which its last read began and its last write was folded, or 0. */
  readonly readAt: number;
  readonly writtenAt: number;
}

/** How a call uses the local copy's table. What it has read stays there if it is aborted. */
export interface TableUse {
  /** A table with another id is discarded. */
  readonly id: string;
  /** Only reads since the first call with this name count. A resync applies that to the blocks that it would send. */
  readonly round?: string;
  /** These blocks are read in any case. */
  readonly unreadable: readonly number[];
}

/** The generation in which each of the latest rounds began. See `TableUse.round`. */
export type Rounds = readonly (readonly [name: string, generation: number])[];

/** Takes the place of the hash of a block that has an unreadable part. */
export const unreadableHash = 'unreadable';
export const zerosHash = 'zeros';
export const blankRow: Row = {
  state: 'none',
  entry: null,
  endedEntry: null,
  found: null,
  hasChanged: false,
  readAt: 0,
  writtenAt: 0,
};

const isKnown = ({ found }: Row): boolean => found !== null && found !== unreadableHash;
export const holdsData = (row: Row): boolean => isKnown(row) && row.found !== zerosHash;
export const allAgree = (rows: readonly Row[]): boolean =>
  rows.every((row) => isKnown(row) && row.found === rows[0]?.found);
export const lacksEntry = (row: Row): boolean => isKnown(row) && row.found !== row.entry;

const isDamaged = (row: Row): boolean => (row.state === 'valid' ? lacksEntry(row) : row.hasChanged);
const hasSeenWrite = ({ state, writtenAt }: Row): boolean => state === 'written' || (state === 'none' && writtenAt > 0);

export function afterWrite(row: Row, generation: number): Row {
  const { state, entry, readAt } = row;
  // A write to a block that fails its entry may be a repair, and so explains no later difference.
  const endedEntry = entry !== null && row.found !== null && row.found !== entry ? null : (entry ?? row.endedEntry);
  return { ...blankRow, state: state === 'none' ? 'none' : 'written', endedEntry, readAt, writtenAt: generation };
}

/** `generation` is the one in which the read began. */
export function afterRead(row: Row, found: string, generation: number): Row {
  if (row.writtenAt > generation) return row;
  const endedEntry = found === row.endedEntry ? null : row.endedEntry;
  const read = { ...row, found, endedEntry, readAt: Math.max(row.readAt, generation) };
  if (found === row.entry) return { ...read, state: 'valid', hasChanged: false };
  return isKnown(row) && isKnown(read) && found !== row.found ? { ...read, hasChanged: true } : read;
}

/** Damage often reads as zeros, so an entry of zeros that may be outdated could favour the damaged copy. */
export function afterUncleanStop({ state, entry, endedEntry }: Row): Row {
  if (entry === zerosHash) return { ...blankRow, state: 'written' };
  return { ...blankRow, entry, endedEntry, state: entry === null ? state : 'unproven' };
}

/**
 * Makes an entry if all current copies agree. While a copy is out of sync (`isComplete` is false), it may hold the only
 * good version. Copies that may have got theirs from each other then prove nothing by agreeing.
 */
export function afterAgreement(own: Row, others: readonly Row[], isComplete: boolean): Row {
  const all = [own, ...others];
  if (others.length === 0 || !lacksEntry(own) || !allAgree(all)) return own;
  if (!isComplete && !areIndependent(all)) return own;
  return { ...own, state: 'valid', entry: own.found, endedEntry: null, hasChanged: false };
}

/** Against an entry, only rows without a tracked write count, because that write may have been a resync's. */
function areIndependent(rows: readonly Row[]): boolean {
  if (rows.some(({ entry, found }) => entry === found)) return true;
  if (rows.some(isDamaged)) return false;
  const hasEntry = rows.some(({ entry }) => entry !== null);
  return rows.filter(({ state, writtenAt }) => state !== 'none' && !(hasEntry && writtenAt > 0)).length > 1;
}

export function withRound(rounds: Rounds, { round }: TableUse, generation: number): Rounds {
  if (round === undefined || rounds.some(([name]) => name === round)) return rounds;
  return [...rounds, [round, generation] as const].slice(-volumeEngineLimits.tableRoundsMax);
}

/** Whether a publication, or a resync to the copy with the row `target`, must read the block. */
export function needsRead(row: Row, block: number, use: TableUse, rounds: Rounds, target?: Row): boolean {
  if (!isKnown(row) || use.unreadable.includes(block)) return true;
  const [, startedAt = 0] = rounds.find(([name]) => name === use.round) ?? [];
  return row.readAt < startedAt && row.found !== target?.found;
}

/** A resync without a limit holds up writes. It checks what it has sent only if it relies on an earlier attempt's reads. */
export const wantsRecheck = (
  call: { readonly ranges: { readonly table: TableUse }; readonly bytesPerSecond: number | null },
  before: Rounds,
): boolean => call.bytesPerSecond !== null || before.some(([name]) => name === call.ranges.table.round);

/** After a resync has copied: whether the source should read the block again, to see that it has sent what it had read. */
export const needsRecheck = (row: Row, target: Row): boolean => isKnown(row) && row.found !== target.found;

/** Whether a refresh should read the block. `refreshedAt` is the generation of the refresh before it. */
export const hasCooled = ({ found, writtenAt }: Row, refreshedAt: number): boolean =>
  found === null && writtenAt <= refreshedAt;

/**
 * The hash that the entries of in-sync copies favour, where `found` is what each holds now. Entries count for nothing
 * against a copy that has seen a write since, because the matching copy may have lost that write.
 */
export function favouredHash(rows: readonly Row[]): string | null {
  const matches = (row: Row): boolean =>
    isKnown(row) && rows.some(({ entry, state }) => entry === row.found && (state === 'valid' || !hasSeenWrite(row)));
  const matching = rows.filter(matches);
  const hash = matching[0]?.found ?? null;
  const isOutdated = rows.some((row) => hasSeenWrite(row) && row.found !== hash && !isCopiedDamage(row, rows));
  return allAgree(matching) && !isOutdated ? hash : null;
}

/** Two disks don't rot alike. So a block that equals another copy's damage, and didn't change by itself, came from there. */
export const isCopiedDamage = (row: Row, rows: readonly Row[]): boolean =>
  !isDamaged(row) &&
  row.found !== row.entry &&
  rows.some((other) => other.state === 'valid' && isDamaged(other) && other.found === row.found);

export interface BlockPlan {
  readonly isSent: boolean;
  /** The source's block has changed without a write. */
  readonly isDamaged: boolean;
  /** It is sent, although the target's version may be the better one. */
  readonly isDoubtful: boolean;
}

export interface ResyncFacts {
  /** The source has tracked a write to the block since the target was last in sync. */
  readonly isWritten: boolean;
  /** The copies are known to differ somewhere without a majority. */
  readonly isDisputed: boolean;
  /** A further copy is away, and may be deleted once the target has taken its place. */
  readonly hasAbsentCopy: boolean;
}

/** What a resync does about one block. A target that matches the source's valid entry is current, however stale it is. */
export function planBlock(source: Row, target: Row, facts: ResyncFacts): BlockPlan {
  const isValid = source.state === 'valid';
  const isCurrent = isValid && target.found === source.entry;
  // An empty copy takes over a block that has rotted to zeros, although nothing differs.
  const isErased = facts.hasAbsentCopy && source.found === zerosHash && source.entry !== null && lacksEntry(source);
  if (isCurrent || (allAgree([source, target]) && !isErased))
    return { isSent: false, isDamaged: isDamaged(source), isDoubtful: false };
  const isDoubtful = isDamaged(source) || (!isValid && mayBeDamaged(source, target, facts));
  return { isSent: true, isDamaged: isDamaged(source), isDoubtful };
}

function mayBeDamaged(source: Row, target: Row, { isWritten, isDisputed, hasAbsentCopy }: ResyncFacts): boolean {
  if (isWritten || !isKnown(source)) return false;
  if (!holdsData(target)) return hasAbsentCopy && source.state === 'unproven';
  const matchesEntry = target.found !== source.endedEntry && [source.entry, target.entry].includes(target.found);
  return matchesEntry || isDisputed;
}
