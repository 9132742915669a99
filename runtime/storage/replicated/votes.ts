// Compares the copies of a volume by their published hashes, and holds votes on the blocks in which they differ.

import { join } from 'node:path';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import {
  decideBlock,
  differingBlocks,
  judgeSurvey,
  verdictOf,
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
import type { Work } from './transfer-list.ts';

const { hashBlockBytes, outvotedBlocksMax, commandTimeoutMs } = volumeEngineLimits;

/** Its value is how to reach the copy. This node's comes first. */
type Voter = Ballot<Remote>;

export function compare(paths: VolumePaths, call: CompareCall, work: Work): Promise<StorageResult> {
  return withKey(paths, call.key, async (keys) => {
    const { sizeBytes } = requireStore(paths);
    const members = await publicationsOf(paths, votersOf(paths, call, keys));
    const witnesses: Hashes[] = [];
    for (const witness of call.witnesses) {
      const published = await attributeErrorsTo(
        witness.node,
        fetchPublication({ ...witness, keys }, sizeBytes, commandTimeoutMs),
      );
      witnesses.push(partOf(published, 'hashes'));
    }
    const written = [await changedRanges(paths, call.since, work), ...members.map(({ value }) => value.ranges ?? [])];
    return judgeSurvey({
      members: members.map(withHashes),
      witnesses,
      skipped: blocksOf(written.flat(), hashBlockBytes),
      bytesIn: (block) => blockRange(block, hashBlockBytes, sizeBytes).length,
    });
  });
}

export function vote(paths: VolumePaths, call: VoteCall, work: Work): Promise<StorageResult> {
  return withKey(paths, call.key, async (keys) => {
    const { sizeBytes, file, export: epoch } = requireStore(paths);
    const remotes = votersOf(paths, call, keys);
    const published = call.blocks === null || call.repairs ? await publicationsOf(paths, remotes) : [];
    const blocks = call.blocks ?? contestedBlocks(published.map(withHashes));
    const voters = remotes.map((voter, at) => ({
      ...voter,
      hasRestarted: call.repairs?.restarted.includes(voter.node) === true,
      unreadable: published[at]?.value.unreadable ?? [],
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
function contestedBlocks(members: readonly Ballot<Hashes>[]): number[] {
  const blocks = differingBlocks(members.map(({ value }) => value));
  const defeats = new Map<string, number>();
  for (const block of blocks) {
    const ballots = members.map((member) => ({ ...member, value: member.value[block] }));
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

const withHashes = (ballot: Ballot<Publication>): Ballot<Hashes> => ({
  ...ballot,
  value: partOf(ballot.value, 'hashes'),
});
