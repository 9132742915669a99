// The one path for a block that Shoal overwrites although it may be the good version.
//
// A resync, a vote and the owner's acceptance of a loss all call `withDoubt`. The record then has a `doubt`, which is a
// problem until the owner dismisses it, or a passing warning if ordinary writes explain all of it. Each copy that may
// hold the good version saves that on its own disk, and is neither overwritten nor deleted before it has.

import { volumeEngineLimits } from '../../../limits/volume-engine.ts';
import type { Copy, Mismatch, VolumeRecord } from './replicated-volume.ts';

/**
 * - `resync`: a copy gets blocks from a primary that shows signs of damage.
 * - `untracked`: it gets blocks that are either damaged or newer, because the primary has no record of the writes.
 * - `vote`: copies that were known to differ had no majority after an unclean stop, so the primary won.
 * - `accepted-loss`: zeros replace unreadable sectors, of which a stale copy may have had the latest contents.
 */
export type DoubtCause = 'resync' | 'untracked' | 'vote' | 'accepted-loss';

/** All that has been in doubt since the owner last dismissed it. */
export interface Doubt {
  /** Changes with each further doubt, so that the owner dismisses only what they were shown. */
  readonly id: string;
  readonly causes: readonly DoubtCause[];
  /** The nodes whose disks may be at fault. */
  readonly suspects: readonly string[];
  readonly saved: readonly SavedBlocks[];
  /** More blocks were in doubt than a copy saves. */
  readonly exceedsLimit?: true;
  /** A resync had already overwritten some of the blocks when they came into doubt. */
  readonly hasLateFinding?: true;
  /** When it ends by itself, by the wall clock. Set while `untracked` is its only cause. */
  readonly endsAtMs?: number;
  /** The warning is over. The doubt only keeps its saved blocks, until the owner dismisses it. */
  readonly hasEnded?: true;
}

export interface SavedBlocks {
  readonly node: string;
  /** The id of the copy that held them. */
  readonly copy: string;
  /** That of the `SaveOrder`. */
  readonly name: string;
  readonly directory: string;
  readonly blocks: number;
  /** How many more the node could not save. */
  readonly missed: number;
  /** The copy has been retired, and its node has kept only these blocks. */
  readonly isRetired?: true;
  /** As in the `SaveOrder`. */
  readonly isPassing?: true;
}

/** What the attempts of one copy's resync have found so far: the latest `savedBlocksMax` doubtful blocks. */
export interface DoubtfulResync {
  readonly blocks: readonly number[];
  /** The copy holds data in this many of them, which come first. */
  readonly held: number;
  readonly isDamaged: boolean;
  /** The copy holds data in more doubtful blocks than it saves, and the owner has been told so. */
  readonly exceedsLimit?: true;
  readonly isDismissed?: true;
}

/** The blocks that a copy must save. Until the copy is overwritten, the list grows under one name. */
export interface SaveOrder {
  readonly name: string;
  readonly blocks: readonly number[];
  readonly isDone: boolean;
  /** Ordinary writes explain all of its blocks, so it gives way to those of a lasting doubt. */
  readonly isPassing?: true;
}

/** A node's answer to the `SaveOrder` with this name, when that listed `blocks + missed` blocks. */
export type SaveReport = Omit<SavedBlocks, 'node' | 'copy' | 'isRetired' | 'isPassing'>;

export interface NewDoubt {
  readonly cause: DoubtCause;
  readonly suspects: readonly string[];
  /** The most valuable come first, because only `savedBlocksMax` are saved. */
  readonly blocks: readonly number[];
  /** The copies that may hold the good version. */
  readonly holders: readonly Copy[];
  /** More than `savedBlocksMax` blocks are in doubt, although `blocks` lists no more than that. */
  readonly isPartial?: boolean;
  /** As in the `Doubt`. */
  readonly hasLateFinding?: boolean;
  /** Set if this doubt alone would end by itself. */
  readonly endsAtMs?: number;
}

const { savedBlocksMax, savedDoubtsMax } = volumeEngineLimits;

export function withDoubt(record: VolumeRecord, added: NewDoubt): VolumeRecord {
  const { cause, suspects, blocks, holders, isPartial, hasLateFinding, endsAtMs } = added;
  const doubt = standingDoubt(record);
  const isPassing = endsAtMs !== undefined && (!doubt || doubt.endsAtMs !== undefined);
  const serial = record.serial + 1;
  const id = `doubt-${serial}`;
  const isHolder = (copy: Copy): boolean => holders.some((holder) => holder.id === copy.id);
  const wanted = { name: id, blocks, isDone: false, ...(endsAtMs !== undefined && { isPassing: true as const }) };
  const copies = record.copies.map((copy) =>
    isHolder(copy) && blocks.length > 0 ? { ...copy, toSave: mergedOrder(copy.toSave ?? null, wanted) } : copy,
  );
  const isCut = ({ toSave }: Copy): boolean => union(toSave?.blocks ?? [], blocks).length > savedBlocksMax;
  const exceedsLimit = isPartial || blocks.length > savedBlocksMax || record.copies.filter(isHolder).some(isCut);
  return {
    ...record,
    serial,
    copies,
    doubt: {
      id,
      causes: union(doubt?.causes ?? [], [cause]),
      suspects: union(doubt?.suspects ?? [], suspects).slice(-savedDoubtsMax),
      saved: record.doubt?.saved ?? [],
      ...((doubt?.exceedsLimit ?? exceedsLimit) && { exceedsLimit: true }),
      ...((doubt?.hasLateFinding ?? hasLateFinding) && { hasLateFinding: true }),
      ...(isPassing && { endsAtMs }),
    },
  };
}

const standingDoubt = ({ doubt }: VolumeRecord): Doubt | null => (doubt && !doubt.hasEnded ? doubt : null);

/** If a lasting doubt's blocks don't fit, they get a new order. Only unsaved blocks of another such doubt come first. */
function mergedOrder(known: SaveOrder | null, wanted: SaveOrder): SaveOrder {
  const all = union(known?.blocks ?? [], wanted.blocks);
  if (known === null || ((known.isDone || known.isPassing) && !wanted.isPassing && all.length > savedBlocksMax))
    return { ...wanted, blocks: union(wanted.blocks, known?.isDone === false ? all : []).slice(0, savedBlocksMax) };
  const blocks = all.slice(0, savedBlocksMax);
  const isPassing = known.isPassing && wanted.isPassing;
  const isDone = known.isDone && blocks.length === known.blocks.length && isPassing === known.isPassing;
  return { name: known.name, blocks, isDone, ...(isPassing && { isPassing }) };
}

/** The copies that have once been complete, and that nothing is changing. In a blocked epoch, some are still in sync. */
export const idleHolders = ({ copies }: VolumeRecord): readonly Copy[] =>
  copies.filter(({ role, lastMark }) => role === 'idle' && lastMark > 0);

export const staleHolders = (record: VolumeRecord): readonly Copy[] =>
  idleHolders(record).filter(({ inSync }) => !inSync);

export const mustSave = ({ toSave }: Copy): boolean => toSave?.isDone === false;

/**
 * Whether a learner may get blocks in doubt that its full list doesn't name. Its resync relies on the doubt for blocks
 * beyond its list, and reports nothing if it is interrupted. So the doubt must stay.
 */
export const mayGetUnlisted = ({ role, session, doubted }: Copy): boolean =>
  role === 'learner' && session !== null && !doubted?.isDismissed && (doubted?.blocks.length ?? 0) >= savedBlocksMax;

export const answers = (report: SaveReport | undefined, order: SaveOrder): report is SaveReport =>
  report?.name === order.name && report.blocks + report.missed === order.blocks.length;

/** Takes in what the nodes have saved. */
export const withSavedBlocks = (record: VolumeRecord): VolumeRecord =>
  withAnswers(record, ({ report }) => report?.saved);

/**
 * For copies that are overwritten before they have saved all. Whatever they save from now on is no longer their version,
 * so their orders end, and a later doubt has them save anew.
 */
export function withSavesMissed(record: VolumeRecord, holders: readonly Copy[]): VolumeRecord {
  const late = holders.filter(mustSave).map(({ id }) => id);
  const next = withAnswers(record, ({ id, toSave }) => {
    if (!toSave || !late.includes(id)) return undefined;
    const earlier = record.doubt?.saved.find(({ copy, name }) => copy === id && name === toSave.name);
    const { directory = '', blocks = 0 } = earlier ?? {};
    return { name: toSave.name, directory, blocks, missed: toSave.blocks.length - blocks };
  });
  return { ...next, copies: next.copies.map((copy) => (late.includes(copy.id) ? withoutSaveOrder(copy) : copy)) };
}

function withAnswers(record: VolumeRecord, answerOf: (copy: Copy) => SaveReport | undefined): VolumeRecord {
  if (!record.doubt || !record.copies.some(mustSave)) return record;
  let { saved } = record.doubt;
  const copies = record.copies.map((copy) => {
    const { node, id, toSave } = copy;
    const report = answerOf(copy);
    if (toSave?.isDone !== false || !answers(report, toSave)) return copy;
    const { name, directory, blocks, missed } = report;
    const others = saved.filter((each) => each.copy !== id || each.name !== name);
    const entry = {
      node,
      copy: id,
      name,
      directory,
      blocks,
      missed,
      ...(toSave.isPassing && { isPassing: true as const }),
    };
    saved = [...withRoomFor(entry, others, record.copies), entry];
    return { ...copy, toSave: { ...toSave, isDone: true } };
  });
  const dropped = record.doubt.saved.filter((each) => !saved.includes(each));
  return { ...retiringAgain(record, dropped), copies, doubt: { ...record.doubt, saved } };
}

/**
 * The oldest stay, because they have the versions from before the damage. So do those of the copies' present orders.
 * Warnings have places of their own, so that they never push out the blocks of a lasting doubt.
 */
function withRoomFor(
  entry: SavedBlocks,
  saved: readonly SavedBlocks[],
  copies: readonly Copy[],
): readonly SavedBlocks[] {
  const rivals = saved.filter(({ isPassing }) => isPassing === entry.isPassing);
  if (rivals.length < savedDoubtsMax) return saved;
  const past = rivals.filter(
    ({ copy, name }) => !copies.some(({ id, toSave }) => id === copy && toSave?.name === name),
  );
  const dropped = past.at(-1) ?? rivals.at(-1);
  return saved.filter((each) => each !== dropped);
}

/** Tells the nodes to delete these copies. They keep the saved blocks for as long as the doubt names them. */
export function withRetiredCopies(record: VolumeRecord, copies: VolumeRecord['retired']): VolumeRecord {
  const { doubt } = record;
  const retired = [...record.retired, ...copies.map(({ node, id }) => ({ node, id }))];
  if (!doubt) return { ...record, retired };
  const saved = doubt.saved.map((each): SavedBlocks =>
    copies.some(({ id }) => id === each.copy) ? { ...each, isRetired: true } : each,
  );
  return { ...record, retired, doubt: { ...doubt, saved } };
}

/** A node deletes what a retired copy has saved once that copy is retired again, and the doubt no longer names it. */
function retiringAgain(record: VolumeRecord, dropped: readonly SavedBlocks[]): VolumeRecord {
  const retired = [...record.retired];
  for (const { node, copy: id, isRetired } of dropped)
    if (isRetired && !retired.some((each) => each.id === id)) retired.push({ node, id });
  return { ...record, retired };
}

/** For a copy that has been overwritten, and so no longer holds what it was to save. */
export const withoutSaveOrder = (copy: Copy): Copy => (copy.toSave ? { ...copy, toSave: null } : copy);

/** For a dismissal, an expiry or the volume's deletion. The saved files may now go, so a later doubt has them saved anew. */
export const withoutDoubt = (record: VolumeRecord): VolumeRecord => ({
  ...retiringAgain(record, record.doubt?.saved ?? []),
  doubt: null,
  copies: record.copies
    .map(withoutSaveOrder)
    .map((copy) => (copy.doubted ? { ...copy, doubted: { ...copy.doubted, isDismissed: true } } : copy)),
});

/** Ends a warning. Blocks that would go with their copy may be the last good version, so they keep the doubt on record. */
export function withWarningEnded(record: VolumeRecord, doubt: Doubt): VolumeRecord {
  const isStaying = (copy: string): boolean => record.copies.some(({ id, inSync }) => id === copy && inSync);
  if (doubt.saved.every(({ copy, blocks }) => blocks === 0 || isStaying(copy))) return withoutDoubt(record);
  return { ...withoutDoubt({ ...record, doubt: null }), doubt: { ...doubt, hasEnded: true } };
}

/**
 * Whether a resync must copy nothing, and report its doubtful blocks first. The leader answers each refusal by adding
 * the finding to the copy's `doubted`, and starts the next attempt only once the copy has saved. So the same finding is
 * never refused twice in a row, unless the owner dismisses in between a doubt that couldn't list all of it.
 *
 * An attempt that goes ahead may be interrupted before it reports anything. So each block that it overwrites must
 * already be saved, or listed and dismissed, or covered by a standing notice that the limit was exceeded.
 */
export function mustReportFirst(
  mismatch: Mismatch,
  { sendsDoubtful, doubted }: { readonly sendsDoubtful: boolean; readonly doubted?: DoubtfulResync | null },
): boolean {
  if (mismatch.doubtfulBlocks === 0) return false;
  if (!sendsDoubtful || doubted === null) return true;
  if (doubted === undefined) return false;
  if (mismatch.isDamaged && !doubted.isDamaged) return true;
  if (doubted.isDismissed && isNews(mismatch, doubted)) return true;
  // Nothing more can be saved until a dismissal makes room. Holding the resync back would leave the volume short of copies.
  if (doubted.exceedsLimit && !doubted.isDismissed) return false;
  // Where the target is empty, an absent copy may still hold the good version.
  const isUnlisted = (block: number): boolean => !doubted.blocks.includes(block);
  if (doubted.blocks.length < savedBlocksMax && mismatch.listed?.blocks.some(isUnlisted)) return true;
  return furtherHeldBlocks(doubted, mismatch).length > 0 || hasUnlistedData(mismatch);
}

/**
 * Adds an attempt's finding to those before it. A block that the pod is writing to may be missing from one finding, and
 * back in the next. The result stays dismissed if the attempt has found nothing new. Otherwise the earlier findings are
 * forgotten, because what was saved of them may have been deleted.
 */
export function withFinding(known: DoubtfulResync | null, mismatch: Mismatch): DoubtfulResync {
  const { listed = { blocks: [], held: 0 }, isDamaged } = mismatch;
  const found = { ...listed, isDamaged, ...(hasUnlistedData(mismatch) && { exceedsLimit: true as const }) };
  if (known === null || (known.isDismissed && isNews(mismatch, known))) return found;
  const held = union(heldBlocks(found), heldBlocks(known));
  return {
    ...known,
    blocks: union(held, [...found.blocks, ...known.blocks]).slice(0, savedBlocksMax),
    held: Math.min(held.length, savedBlocksMax),
    isDamaged: known.isDamaged || isDamaged,
    ...((found.exceedsLimit ?? held.length > savedBlocksMax) && { exceedsLimit: true }),
  };
}

/** Blocks for which a list had no room can't be told from further ones, so they always count as new. */
function isNews({ isDamaged, doubtfulBlocks, listed }: Mismatch, known: DoubtfulResync): boolean {
  const repeated = listed?.blocks.filter((block) => known.blocks.includes(block)) ?? [];
  return repeated.length < doubtfulBlocks || (isDamaged && !known.isDamaged);
}

/** Whether the target may hold data in doubtful blocks for which the finding's list had no room. */
const hasUnlistedData = ({ listed, doubtfulBlocks }: Mismatch): boolean =>
  listed !== undefined && listed.held >= savedBlocksMax && doubtfulBlocks > listed.held;

/** The finding's blocks in which the target holds data, and was not known to. */
export function furtherHeldBlocks(known: DoubtfulResync | null, { listed }: Mismatch): readonly number[] {
  const before = known === null ? [] : heldBlocks(known);
  return listed === undefined ? [] : heldBlocks(listed).filter((block) => !before.includes(block));
}

export const heldBlocks = ({ blocks, held }: NonNullable<Mismatch['listed']>): readonly number[] =>
  blocks.slice(0, held);

const causeTexts: Readonly<Record<DoubtCause, (nodes: string) => string>> = {
  resync: (nodes) => `Blocks that may be damaged on ${nodes} replace those of another copy.`,
  untracked: (nodes) =>
    `${nodes} has no record of what was written while a copy was away, because it restarted or was itself out of date. ` +
    "Blocks that differ there replace that copy's. They are most likely those writes, but damage would look the same.",
  vote: (nodes) =>
    `Copies that were known to differ had no majority after an unclean stop, so the version on ${nodes} was kept.`,
  'accepted-loss': (nodes) =>
    `Zeros replace sectors that ${nodes} can't read, also on copies that were out of date and may have held them.`,
};

/** Says what has happened, and where the other versions are. */
export function doubtText(doubt: Doubt, copies: readonly Copy[]): string {
  const { causes, suspects, saved, exceedsLimit, hasLateFinding, hasEnded } = doubt;
  if (hasEnded)
    return ['Blocks of an earlier warning are kept until `shoal volume dismiss`.', ...saved.map(savedText)].join(' ');
  const awaited = copies.filter(mustSave).map(({ node }) => `The copy on ${node} has yet to save its version.`);
  const places = [...saved.map(savedText), ...awaited];
  return [
    ...causes.map((cause) => causeTexts[cause](suspects.join(' or '))),
    ...(places.length > 0 ? places : ['No other version of them could be saved.']),
    ...(exceedsLimit
      ? [`More blocks were in doubt than the ${savedBlocksMax} that a copy saves, and the rest are replaced unsaved.`]
      : []),
    ...(hasLateFinding ? ['Some blocks had already been replaced when this doubt arose, and are not saved.'] : []),
  ].join(' ');
}

function savedText({ node, directory, blocks, missed }: SavedBlocks): string {
  if (blocks === 0) return `${node} could not save its version.`;
  const rest = missed > 0 ? ` It could not save ${missed} more.` : '';
  return `What ${node} held in ${blocks === 1 ? '1 block' : `${blocks} blocks`} is saved on ${node} in ${directory}.${rest}`;
}

const union = <Item>(first: readonly Item[], second: readonly Item[]): Item[] => [...new Set([...first, ...second])];
