// Holds the vote on one block: reads it from every copy, decides each of its parts, and writes the result.

import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { unreadableHash } from '../../../cluster/objects/records/volumes/hash-table.ts';
import {
  decideBlock,
  lostWriteMessage,
  mayUseEntries,
  stillUnreadableMessage,
  withEntries,
} from '../../../cluster/objects/records/volumes/volume-votes.ts';
import type { Ballot, BlockOutcome } from '../../../cluster/objects/records/volumes/volume-votes.ts';
import type { VoteCall } from '../../../cluster/ports/replicated-storage.ts';
import { saveBlock } from './copy-file.ts';
import { attributeErrorsTo, EngineError } from './failure.ts';
import { readRange, request } from './nbd.ts';
import type { Remote } from './nbd.ts';
import { cut, merged, overlaps, within, without } from './ranges.ts';
import type { Range } from './ranges.ts';
import { hashOfBlock } from './survey.ts';
import { readRow } from './table-file.ts';

/** Its value is how to reach the copy. */
export interface Voter extends Ballot<Remote> {
  readonly unreadable: readonly Range[];
  /** The path of its table, if the volume has tables. */
  readonly table: string | undefined;
}

export interface BlockRules {
  /** What this node's store has seen written, if it has run without a break, and what the others have published. */
  readonly recent: readonly Range[];
  readonly recentOnOthers: readonly Range[];
  readonly savedIn: string;
  /** The start of the paths of temporary files. */
  readonly scratch: string;
}

interface Block {
  readonly block: number;
  readonly range: Range;
}

/** One copy's contents of a block. The parts that it can't read hold zeros. */
interface Held {
  readonly voter: Voter;
  readonly found: Buffer;
  readonly wanted: Buffer;
  readonly scratch: string;
  /** The parts that the vote gives it. */
  readonly changes: Range[];
}

const { voteBlockBytes, commandTimeoutMs } = volumeEngineLimits;
const zeros = Buffer.alloc(voteBlockBytes);

/** Lets the copies vote on a block. This node's copy comes first. */
export async function voteOnBlock(
  voters: readonly Voter[],
  subject: Block,
  call: VoteCall,
  rules: BlockRules,
  signal: AbortSignal,
): Promise<BlockOutcome> {
  const { block, range } = subject;
  const copies = await Promise.all(
    voters.map((voter, at) =>
      attributeErrorsTo(voter.node, read(voter, range, `${rules.scratch}-${at}`, call.stallMs)),
    ),
  );
  const { outvoted, undecidedBytes } = countVotes(copies, subject, call, rules);
  const mustSave = call.blocks !== null || (call.isFinal && (undecidedBytes > 0 || outvoted.length > 0));
  const rewritten: string[] = [];
  const unreadable: string[] = [];
  let isSaved = false;
  for (const copy of copies) {
    const { node, unreadable: all } = copy.voter;
    const bad = within(all, [range]);
    const mended = within(bad, copy.changes);
    if (mended.length > 0) rewritten.push(node);
    if (without(bad, mended).length > 0) unreadable.push(node);
    if (copy.changes.length === 0) continue;
    // Replacing only what can't be read destroys nothing, so that also works on a full disk.
    if (mustSave && without(copy.changes, bad).length > 0) {
      await writeFile(copy.scratch, copy.found);
      await saveBlock(copy.scratch, join(rules.savedIn, `${node}-at-${range.start}`));
      isSaved = true;
    }
    const writes = bad.length === 0 && call.onlyUnreadable !== true ? [range] : merged(copy.changes, 0);
    await attributeErrorsTo(node, write(copy, range, writes, call.stallMs, signal));
    if (mended.length > 0) await attributeErrorsTo(node, readBack(copy, range, mended, call.stallMs));
  }
  return { block, outvoted, undecidedBytes, isSaved, rewritten, unreadable };
}

/** Decides each part of a block by itself: one part may be damaged on one copy while another was being written. */
function countVotes(
  copies: readonly Held[],
  { block, range }: Block,
  call: VoteCall,
  rules: BlockRules,
): Pick<BlockOutcome, 'outvoted' | 'undecidedBytes'> {
  const { isFinal, onlyUnreadable, repairs } = call;
  const voters = weighVoters(copies, { block, range });
  const recent = rules.recent.filter((each) => overlaps(each, range));
  const recentOnOthers = rules.recentOnOthers.filter((each) => overlaps(each, range));
  const outvoted = new Set<string>();
  let undecidedBytes = 0;
  for (const part of cut(range, voteBlockBytes)) {
    const touches = (ranges: readonly Range[]): boolean => ranges.some((each) => overlaps(each, part));
    const parts = copies.map(({ found }) => slice(found, range, part));
    const ballots = voters.map((voter, at) => ({
      ...voter,
      value: parts.find((each) => parts[at]?.equals(each)),
      isUnreadable: touches(voter.unreadable),
    }));
    const hasUnreadable = ballots.some(({ isUnreadable }) => isUnreadable);
    if (onlyUnreadable === true && !hasUnreadable) continue;
    // A write that was under way must not pass for a dispute, which would leave the part unreadable.
    const isRecent = touches(recent) || (hasUnreadable && touches(recentOnOthers));
    const { winner, isUndecided, unreadable } = decideBlock(ballots, {
      isRecent,
      isFinal,
      usesEntries: mayUseEntries(call),
    });
    if (unreadable === 'recent-write') throw new EngineError(null, lostWriteMessage, ballots[0]?.node);
    if (isUndecided) undecidedBytes += part.length;
    const contents = unreadable === 'everywhere' && repairs?.zeroed.includes(block) ? zeros : winner?.value;
    if (contents === undefined) continue;
    const losers = ballots.filter(({ value, isUnreadable }) => isUnreadable || value !== contents);
    for (const { node, isUnreadable } of losers) {
      const copy = copies.find(({ voter }) => voter.node === node) as Held;
      slice(copy.wanted, range, part).set(contents);
      copy.changes.push(part);
      if (!isUndecided && !isRecent && !isUnreadable) outvoted.add(node);
    }
  }
  return { outvoted: [...outvoted], undecidedBytes };
}

/** Entries are checked against what the vote has just read, and not against the tables' older reads. */
function weighVoters(copies: readonly Held[], { block, range }: Block): readonly Voter[] {
  const rows = copies.flatMap(({ voter: { table, unreadable }, found }) => {
    if (table === undefined) return [];
    const isWhole = !unreadable.some((each) => overlaps(each, range));
    return { ...readRow(table, block), found: isWhole ? hashOfBlock(found) : unreadableHash };
  });
  const voters = copies.map(({ voter }) => voter);
  return withEntries(voters, rows);
}

async function read(voter: Voter, block: Range, scratch: string, timeoutMs: number): Promise<Held> {
  const found = Buffer.alloc(block.length);
  for (const range of without([block], voter.unreadable)) {
    await readRange(voter.value, range, scratch, timeoutMs);
    slice(found, block, range).set(await readFile(scratch));
  }
  return { voter, found, wanted: Buffer.from(found), scratch, changes: [] };
}

async function write(
  { voter, wanted, scratch }: Held,
  block: Range,
  ranges: readonly Range[],
  timeoutMs: number,
  signal: AbortSignal,
): Promise<void> {
  for (const range of ranges) {
    await writeFile(scratch, slice(wanted, block, range));
    signal.throwIfAborted();
    await request(voter.value, `write -s ${scratch} ${range.start} ${range.length}`, timeoutMs);
  }
}

async function readBack(
  { voter, wanted, scratch }: Held,
  block: Range,
  ranges: readonly Range[],
  timeoutMs: number,
): Promise<void> {
  await request(voter.value, 'flush', commandTimeoutMs);
  for (const range of ranges) {
    await readRange(voter.value, range, scratch, timeoutMs).catch(({ message }: Error) => {
      throw new Error(`${stillUnreadableMessage}: ${message}`);
    });
    if (!slice(wanted, block, range).equals(await readFile(scratch))) throw new Error(stillUnreadableMessage);
  }
}

const slice = (contents: Buffer, block: Range, { start, length }: Range): Buffer =>
  contents.subarray(start - block.start, start - block.start + length);
