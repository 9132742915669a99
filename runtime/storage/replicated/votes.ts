// Compares the copies of a volume by their published hashes, and holds votes on the blocks in which they differ.

import { join } from 'node:path';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { afterAgreement, allAgree } from '../../../cluster/objects/records/volumes/hash-table.ts';
import type { Row } from '../../../cluster/objects/records/volumes/hash-table.ts';
import {
  decideBlock,
  differingBlocks,
  hashesAmong,
  judgeSurvey,
  verdictOf,
  withEntries,
} from '../../../cluster/objects/records/volumes/volume-votes.ts';
import type { Ballot, BlockOutcome, Hashes } from '../../../cluster/objects/records/volumes/volume-votes.ts';
import type { CompareCall, Electorate, StorageResult, VoteCall } from '../../../cluster/ports/replicated-storage.ts';
import { voteOnBlock } from './block-vote.ts';
import type { BlockRules } from './block-vote.ts';
import { savedDirectory } from './copy-file.ts';
import { attributeErrorsTo, EngineError } from './failure.ts';
import { request, withKey } from './nbd.ts';
import type { Remote } from './nbd.ts';
import type { VolumePaths } from './paths.ts';
import { fetchPublication, ownPublication, partOf } from './publication.ts';
import type { Publication } from './publication.ts';
import { blockRange, blocksOf } from './ranges.ts';
import { requireStore, servedExport } from './store.ts';
import { changedRanges } from './survey.ts';
import { allOf, visitRows } from './table-file.ts';
import { fetchTable, tablePath } from './table.ts';
import type { Work } from './transfer-list.ts';

const { hashBlockBytes, outvotedBlocksMax, commandTimeoutMs } = volumeEngineLimits;

/** Its value is how to reach the copy. This node's comes first. */
type Voter = Ballot<Remote>;
type Rows = ReadonlyMap<number, readonly Row[]>;

/** Takes the place of the rows of a block that has been written since a member read it. */
const unhashed: readonly Row[] = [];

export function compare(paths: VolumePaths, call: CompareCall, work: Work): Promise<StorageResult> {
  return withKey(paths, call.key, async (keys) => {
    const { sizeBytes } = requireStore(paths);
    const voters = votersOf(paths, call, keys);
    const all = votersOf(paths, { ...call, targets: [...call.targets, ...call.witnesses] }, keys);
    const published = await publicationsOf(paths, all);
    const rows = await differingRows(paths, await tablesOf(paths, call, all), voters.length, work);
    const ballots = withHashes(published, rows);
    const written = [await changedRanges(paths, call.since, work), ...published.map(({ value }) => value.ranges ?? [])];
    const skipped = blocksOf(written.flat(), hashBlockBytes);
    for (const [block, each] of rows ?? []) if (each === unhashed) skipped.add(block);
    return judgeSurvey({
      members: ballots.slice(0, voters.length),
      witnesses: ballots.slice(voters.length).map(({ value }) => value),
      skipped,
      ...(rows && { rows }),
      bytesIn: (block) => blockRange(block, hashBlockBytes, sizeBytes).length,
    });
  });
}

export function vote(paths: VolumePaths, call: VoteCall, work: Work): Promise<StorageResult> {
  return withKey(paths, call.key, async (keys) => {
    const { sizeBytes, file, export: epoch } = requireStore(paths);
    const remotes = votersOf(paths, call, keys);
    const published = call.blocks === null || call.repairs ? await publicationsOf(paths, remotes) : [];
    const tables = await tablesOf(paths, call, remotes);
    const blocks = call.blocks ?? contestedBlocks(published, await differingRows(paths, tables, tables.length, work));
    const voters = remotes.map((voter, at) => ({
      ...voter,
      hasRestarted: call.repairs?.restarted.includes(voter.node) === true,
      unreadable: published[at]?.value.unreadable ?? [],
      table: tables[at],
    }));
    const rules: BlockRules = {
      recent: call.since === null || blocks.length === 0 ? [] : await changedRanges(paths, call.since, work),
      recentOnOthers: published.flatMap(({ value }) => value.ranges ?? []),
      savedIn: join(savedDirectory(file), epoch ?? ''),
      scratch: join(keys, 'block'),
    };
    const outcomes: BlockOutcome[] = [];
    for (const block of blocks) {
      work.signal.throwIfAborted();
      const range = blockRange(block, hashBlockBytes, sizeBytes);
      outcomes.push(await voteOnBlock(voters, { block, range }, call, rules, work.signal));
      work.advance(outcomes.length * hashBlockBytes, blocks.length * hashBlockBytes);
    }
    await Promise.all(
      voters.map(({ node, value }) => attributeErrorsTo(node, request(value, 'flush', commandTimeoutMs))),
    );
    return { verdict: verdictOf(outcomes, rules.savedIn) };
  });
}

/** Writes wait for a vote, so a copy with widespread damage is left out, and is resynced in the background. */
function contestedBlocks(published: readonly Ballot<Publication>[], rows: Rows | null): number[] {
  const members = withHashes(published, rows);
  const blocks = rows === null ? differingBlocks(members.map(({ value }) => value)) : [...rows.keys()];
  const defeats = new Map<string, number>();
  for (const block of blocks) {
    const cast = members.map((member) => ({ ...member, value: member.value[block] }));
    const ballots = withEntries(cast, rows?.get(block) ?? []);
    const { winner } = decideBlock(ballots, { isRecent: false, isFinal: false });
    for (const { node, value } of ballots)
      if (winner !== undefined && value !== winner.value) defeats.set(node, (defeats.get(node) ?? 0) + 1);
  }
  const [node, count] = [...defeats].find(([, each]) => each > outvotedBlocksMax) ?? [];
  if (node !== undefined) throw new EngineError(null, `it differs from the other copies in ${count} blocks`, node);
  return blocks;
}

function votersOf(paths: VolumePaths, { node, targets, abstaining }: Electorate, keys: string): Voter[] {
  const remotes = [{ node, ...servedExport(paths) }, ...targets.map((target) => ({ ...target, keys }))];
  return remotes.map((remote) => ({ node: remote.node, value: remote, abstains: abstaining.includes(remote.node) }));
}

async function publicationsOf(paths: VolumePaths, voters: readonly Voter[]): Promise<Ballot<Publication>[]> {
  const { sizeBytes } = requireStore(paths);
  const found: Ballot<Publication>[] = [];
  for (const voter of voters) {
    const value =
      found.length === 0
        ? ownPublication(paths)
        : await attributeErrorsTo(voter.node, fetchPublication(voter.value, sizeBytes, commandTimeoutMs));
    found.push({ ...voter, value });
  }
  return found;
}

/** The paths of the voters' tables. Empty if the volume has none. */
async function tablesOf(paths: VolumePaths, { table }: Electorate, voters: readonly Voter[]): Promise<string[]> {
  if (table === undefined) return [];
  const tables = [tablePath(paths)];
  for (const { node, value } of voters.slice(1))
    tables.push(await attributeErrorsTo(node, fetchTable(paths, value, tables.length)));
  return tables;
}

/**
 * The rows of the blocks in which the first `members` tables differ, or null without tables. Where they agree, this
 * node's table gets entries, against which a resync then checks what it sends.
 */
async function differingRows(
  paths: VolumePaths,
  [own, ...tables]: readonly string[],
  members: number,
  work: Work,
): Promise<Rows | null> {
  if (own === undefined) return null;
  const rows = new Map<number, readonly Row[]>();
  await visitRows([own, ...tables], allOf(requireStore(paths)), work.signal, (row, block, others) => {
    const current = others.slice(0, members - 1);
    if ([row, ...current].some(({ found }) => found === null)) rows.set(block, unhashed);
    else if (!allAgree([row, ...current])) rows.set(block, [row, ...others]);
    return afterAgreement(row, current, false);
  });
  return rows;
}

const withHashes = (published: readonly Ballot<Publication>[], rows: Rows | null): Ballot<Hashes>[] =>
  published.map((ballot, at) => ({
    ...ballot,
    value: rows === null ? partOf(ballot.value, 'hashes') : hashesAmong(rows, at),
  }));
