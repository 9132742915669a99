// How the copies of a replicated volume decide a block in which they differ.

import { replicatedLimits } from '../../../limits/replicated-volumes.ts';
import type { ComparisonResult, Verdict } from './replicated-volume.ts';

/** What one copy holds, as anything that is equal exactly if the contents are. */
export interface Ballot<Value> {
  readonly node: string;
  readonly value: Value;
  /** A copy that was made from a suspect one would only repeat that one's vote. */
  readonly abstains: boolean;
}

export interface VoteRules {
  /** The primary's store has run without a break, and has seen a write to this block that others may have lost. */
  readonly isRecent: boolean;
  /** Without a majority, the primary wins. */
  readonly isFinal: boolean;
}

/** The primary's ballot comes first. Without a `winner`, every copy keeps what it has. */
export function decideBlock<Value>(
  ballots: readonly Ballot<Value>[],
  { isRecent, isFinal }: VoteRules,
): { readonly winner: Ballot<Value> | undefined; readonly isUndecided: boolean } {
  const [primary] = ballots;
  if (isRecent || ballots.every(({ value }) => value === primary?.value))
    return { winner: primary, isUndecided: false };
  const winner = majorityOf(ballots);
  return { winner: winner ?? (isFinal ? primary : undefined), isUndecided: winner === undefined };
}

function majorityOf<Value>(ballots: readonly Ballot<Value>[]): Ballot<Value> | undefined {
  const cast = ballots.filter(({ abstains }) => !abstains);
  const needed = Math.max(2, Math.floor(cast.length / 2) + 1);
  return cast.find(({ value }) => cast.filter((other) => other.value === value).length >= needed);
}

/** By the number of a block. Blocks of zeros are left out. */
export type Hashes = Readonly<Record<number, string>>;

/** The leader recognizes this text in reports, also in those of other releases, so it must not change. */
export const damageMessage = 'data on its disk has changed without a write. Check that disk';

/** The blocks in which any of the copies differ, in order. */
export function differingBlocks(copies: readonly Hashes[]): number[] {
  const written = new Set(copies.flatMap((hashes) => Object.keys(hashes).map(Number)));
  return [...written]
    .filter((block) => copies.some((hashes) => hashes[block] !== copies[0]?.[block]))
    .sort((a, b) => a - b);
}

export interface Survey {
  /** The primary comes first. */
  readonly members: readonly Ballot<Hashes>[];
  /** Copies that are out of sync. They only break ties between members. */
  readonly witnesses: readonly Hashes[];
  /** The blocks that were written while the hashes were taken. */
  readonly skipped: ReadonlySet<number>;
  bytesIn(block: number): number;
}

export function judgeSurvey({ members, witnesses, skipped, bytesIn }: Survey): {
  readonly verdict: Verdict;
  readonly results: readonly ComparisonResult[];
} {
  const sizeOf = (blocks: readonly number[]): number => blocks.reduce((sum, block) => sum + bytesIn(block), 0);
  const differing = differingBlocks(members.map(({ value }) => value)).filter((block) => !skipped.has(block));
  const outvoted = new Set<string>();
  const undecided: number[] = [];
  for (const block of differing) {
    const ballots = members.map((member) => ({ ...member, value: member.value[block] }));
    // A new copy is all zeros, which says nothing about the block.
    const heard = witnesses.map((hashes) => ({ node: '', value: hashes[block], abstains: !(block in hashes) }));
    const winner = majorityOf(ballots) ?? majorityOf([...ballots, ...heard]);
    if (winner === undefined) undecided.push(block);
    else for (const { node, value } of ballots) if (value !== winner.value) outvoted.add(node);
  }
  const [primary, ...others] = members;
  const skippedBytes = sizeOf([...skipped]);
  return {
    verdict: {
      outvoted: [...outvoted].sort(),
      undecidedBytes: sizeOf(undecided),
      blocks: differing.slice(0, replicatedLimits.repairBlocksMax + 1),
      savedIn: null,
    },
    results: others.map(({ node, value }) => ({
      node,
      differingBytes: sizeOf(differing.filter((block) => value[block] !== primary?.value[block])),
      skippedBytes,
    })),
  };
}
