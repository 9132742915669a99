// How the copies of a replicated volume decide a block in which they differ.

import { replicatedLimits } from '../../../limits/replicated-volumes.ts';
import { volumeEngineLimits } from '../../../limits/volume-engine.ts';
import { blankRow, favouredHash, isCopiedDamage, unreadableHash, zerosHash } from './hash-table.ts';
import type { Row } from './hash-table.ts';
import type { ComparisonResult, Verdict, Vote } from './replicated-volume.ts';

/** What one copy holds, as anything that is equal exactly if the contents are. */
export interface Ballot<Value> {
  readonly node: string;
  readonly value: Value;
  /** A copy that was made from a suspect one would only repeat that one's vote. */
  readonly abstains: boolean;
  /** The copy can't read this block, so `value` means nothing. */
  readonly isUnreadable?: boolean;
  /** Its store has restarted under the mounted file system, so it may lack writes that were not yet flushed. */
  readonly hasRestarted?: boolean;
  /** The entries favour what it holds in this block. */
  readonly matchesEntry?: boolean;
}

export interface VoteRules {
  /** The primary's store has run without a break, and has seen a write to this block that others may have lost. */
  readonly isRecent: boolean;
  /** Without a majority, the primary wins. */
  readonly isFinal: boolean;
  /** Without a majority, a copy that matches its entry wins. That comes before `isFinal`. */
  readonly usesEntries?: boolean;
}

export interface Decision<Value> {
  /** Without one, every copy keeps what it has. */
  readonly winner: Ballot<Value> | undefined;
  readonly isUndecided: boolean;
  /** `everywhere`: no copy can read the block. `recent-write`: only copies that may lack its last write can. */
  readonly unreadable?: 'everywhere' | 'recent-write';
}

export const unreadableSourceMessage =
  "this node's copy has unreadable sectors, and the other may be out of date there";
export const doubtfulBlocksMessage = "this node's copy may be damaged in blocks that the other needs";
export const stillUnreadableMessage = "its disk can't read back the sectors that were just rewritten";
export const lostWriteMessage = "its disk can't read a recent write, which the other copies may have lost";

/** The primary's ballot comes first. If it can't read the block, the next copy that can takes its place. */
export function decideBlock<Value>(
  all: readonly Ballot<Value>[],
  { isRecent, isFinal, usesEntries }: VoteRules,
): Decision<Value> {
  const ballots = all.filter(({ isUnreadable }) => isUnreadable !== true);
  const [primary] = ballots;
  if (primary === undefined) return { winner: undefined, isUndecided: false, unreadable: 'everywhere' };
  if (isRecent && primary !== all[0]) {
    const winner = ballots.find(({ hasRestarted }) => hasRestarted !== true);
    return { winner, isUndecided: false, ...(winner === undefined && { unreadable: 'recent-write' }) };
  }
  if (isRecent || ballots.every(({ value }) => value === primary.value)) return { winner: primary, isUndecided: false };
  const winner = majorityOf(ballots) ?? ballots.find(({ matchesEntry }) => usesEntries && matchesEntry);
  return { winner: winner ?? (isFinal ? primary : undefined), isUndecided: winner === undefined };
}

/** After an unclean stop, entries wait for the final vote, because an absent copy may yet make a majority. */
export const mayUseEntries = ({ blocks, isFinal }: Vote): boolean => blocks !== null || isFinal;

/** Adds what the copies' rows say about one block. Against an entry, damage that was copied abstains. */
export function withEntries<Each extends Ballot<unknown>>(
  ballots: readonly Each[],
  rows: readonly Row[],
): readonly Each[] {
  const hash = favouredHash(rows);
  if (hash === null) return ballots;
  return ballots.map((ballot, at) => {
    if (rows[at]?.found === hash) return { ...ballot, matchesEntry: true };
    return isCopiedDamage(rows[at] ?? blankRow, rows) ? { ...ballot, abstains: true } : ballot;
  });
}

/** What a vote has done about one block. The lists hold nodes. */
export interface BlockOutcome {
  readonly block: number;
  readonly outvoted: readonly string[];
  readonly undecidedBytes: number;
  /** What was overwritten has been saved. */
  readonly isSaved: boolean;
  /** Their copies had unreadable parts, which have been rewritten. */
  readonly rewritten: readonly string[];
  /** Their copies still have some. */
  readonly unreadable: readonly string[];
}

export function verdictOf(outcomes: readonly BlockOutcome[], savedIn: string): Verdict {
  const rewritten: Record<string, number> = {};
  const unreadable: Record<string, number[]> = {};
  for (const outcome of outcomes) {
    for (const node of outcome.rewritten) rewritten[node] = (rewritten[node] ?? 0) + 1;
    for (const node of outcome.unreadable) (unreadable[node] ??= []).push(outcome.block);
  }
  return {
    outvoted: [...new Set(outcomes.flatMap(({ outvoted }) => outvoted))].sort(),
    undecidedBytes: outcomes.reduce((sum, { undecidedBytes }) => sum + undecidedBytes, 0),
    blocks: outcomes
      .filter(({ undecidedBytes }) => undecidedBytes > 0)
      .map(({ block }) => block)
      .slice(0, volumeEngineLimits.savedBlocksMax + 1),
    savedIn: outcomes.some(({ isSaved }) => isSaved) ? savedIn : null,
    ...(Object.keys(rewritten).length > 0 && { rewritten }),
    ...(Object.keys(unreadable).length > 0 && { unreadable }),
  };
}

function majorityOf<Value>(ballots: readonly Ballot<Value>[]): Ballot<Value> | undefined {
  const cast = ballots.filter(({ abstains }) => !abstains);
  const needed = Math.max(2, Math.floor(cast.length / 2) + 1);
  return cast.find(({ value }) => cast.filter((other) => other.value === value).length >= needed);
}

/** By the number of a block. Blocks of zeros are left out. */
export type Hashes = Readonly<Record<number, string>>;

/** The hashes of the copy whose rows are at this index. */
export function hashesAmong(rows: ReadonlyMap<number, readonly Row[]>, index: number): Hashes {
  const hashes: Record<number, string> = {};
  for (const [block, { [index]: row }] of rows) if (row?.found && row.found !== zerosHash) hashes[block] = row.found;
  return hashes;
}

export const unreadableAmong = (hashes: Hashes): number[] =>
  Object.keys(hashes)
    .map(Number)
    .filter((block) => hashes[block] === unreadableHash);

/** The leader recognizes this text in reports, also in those of other releases, so it must not change. */
export const damageMessage = 'data on its disk has changed without a write. Check that disk';

/** The blocks in which any of the copies differ, in order. An unreadable block equals no other. */
export function differingBlocks(copies: readonly Hashes[]): number[] {
  const written = new Set(copies.flatMap((hashes) => Object.keys(hashes).map(Number)));
  return [...written]
    .filter((block) => copies.some((hashes) => differ(hashes[block], copies[0]?.[block])))
    .sort((a, b) => a - b);
}

const differ = (a: string | undefined, b: string | undefined): boolean => a !== b || a === unreadableHash;

export interface Survey {
  /** The primary comes first. */
  readonly members: readonly Ballot<Hashes>[];
  /** Copies that are out of sync. They only break ties between members. */
  readonly witnesses: readonly Hashes[];
  /** The blocks that were written while the hashes were taken. */
  readonly skipped: ReadonlySet<number>;
  /** By block, the rows of the members' tables, and then any others. */
  readonly rows?: ReadonlyMap<number, readonly Row[]>;
  bytesIn(block: number): number;
}

export function judgeSurvey({ members, witnesses, skipped, rows, bytesIn }: Survey): {
  readonly verdict: Verdict;
  readonly results: readonly ComparisonResult[];
} {
  const sizeOf = (blocks: readonly number[]): number => blocks.reduce((sum, block) => sum + bytesIn(block), 0);
  const differing = differingBlocks(members.map(({ value }) => value)).filter((block) => !skipped.has(block));
  const outvoted = new Set<string>();
  const undecided: number[] = [];
  const contested: number[] = [];
  let hasMatch = false;
  let needsThirdCopy = false;
  for (const block of differing) {
    const cast = members.map((member) => ({ ...member, value: member.value[block] }));
    const ballots = withEntries(cast, rows?.get(block)?.slice(0, members.length) ?? []).filter(
      ({ value }) => value !== unreadableHash,
    );
    if (ballots.every(({ value }) => value === ballots[0]?.value)) continue;
    contested.push(block);
    // A new copy is all zeros, which says nothing about the block.
    const heard = witnesses.map(({ [block]: value }) => ({
      node: '',
      value,
      abstains: value === undefined || value === unreadableHash,
    }));
    const amongMembers = decideBlock(ballots, { isRecent: false, isFinal: false, usesEntries: true }).winner;
    const winner = amongMembers ?? majorityOf([...ballots, ...heard]);
    hasMatch ||= amongMembers?.matchesEntry === true;
    needsThirdCopy ||= winner !== undefined && amongMembers?.matchesEntry !== true;
    if (winner === undefined) undecided.push(block);
    else for (const { node, value } of ballots) if (value !== winner.value) outvoted.add(node);
  }
  const [primary, ...others] = members;
  const skippedBytes = sizeOf([...skipped]);
  const unreadable = members
    .map(({ node, value }) => [node, unreadableAmong(value)] as const)
    .filter(([, blocks]) => blocks.length > 0);
  return {
    verdict: {
      outvoted: [...outvoted].sort(),
      undecidedBytes: sizeOf(undecided),
      blocks: contested.slice(0, replicatedLimits.repairBlocksMax + 1),
      savedIn: null,
      ...(hasMatch && !needsThirdCopy && { isDecidedByEntries: true }),
      ...(unreadable.length > 0 && { unreadable: Object.fromEntries(unreadable) }),
    },
    results: others.map(({ node, value }) => ({
      node,
      differingBytes: sizeOf(differing.filter((block) => differ(value[block], primary?.value[block]))),
      skippedBytes,
    })),
  };
}
