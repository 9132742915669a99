// Membership as the log holds it: the members after each config entry, newest last, so that a truncated
// config entry gives back the one before it, and a snapshot at any index held knows its members.
// What always holds: the list has at least one config, whose index is at or below what is forgotten; a config
// is in force from the moment its entry is appended.

import { assert } from '../assert.ts';
import { sameContent } from '../canonical.ts';
import type { Index, PeerId } from '../ids.ts';
import { limits } from '../limits.ts';
import type { LogMember } from '../protocol/log.ts';

export interface Config {
  readonly index: Index;
  readonly members: readonly LogMember[];
  /** Sorted. */
  readonly voters: readonly PeerId[];
  /** Those of the voters that are witnesses. */
  readonly witnesses: readonly PeerId[];
  /** Its entry moved an existing cluster to a new feature level. */
  readonly raisesLevel?: true;
}

export function createConfig(index: Index, members: readonly LogMember[]): Config {
  const sorted = sortMembers(members);
  const voters = sorted.filter((each) => each.voter);
  const witnesses = voters.filter((each) => each.witness).map((each) => each.id);
  return { index, members: sorted, voters: voters.map((each) => each.id), witnesses };
}

export function sortMembers(members: readonly LogMember[]): LogMember[] {
  return [...members].sort((a, b) => compareIds(a.id, b.id));
}

export const compareIds = (a: PeerId, b: PeerId): number => (a < b ? -1 : a > b ? 1 : 0);

/** The config at `index`: the last one at or below it. */
export function configAt(configs: readonly Config[], index: number): Config {
  const found = configs.findLast((each) => each.index <= index);
  assert(found !== undefined, `log: no membership is known at ${index}`);
  return found;
}

/** The config in force. */
export function lastConfig(configs: readonly Config[]): Config {
  const config = configs.at(-1);
  assert(config !== undefined, 'log: no membership');
  return config;
}

/** Drops configs that a log forgotten up to `base` has no more use for. */
export function forgetConfigs(configs: readonly Config[], base: number): Config[] {
  const keepFrom = configs.findLastIndex((each) => each.index <= base);
  return configs.slice(Math.max(0, keepFrom));
}

/**
 * Whether a sole voter promotes two learners and changes nothing else. This skips two voters, where the cluster
 * would depend on both. The old quorum and a new one need not overlap, so the sole voter must have the entry on disk
 * before anyone else sees it, and never takes it back. From then on no peer can act on the old membership.
 */
export function growsFromOne(before: readonly LogMember[], after: readonly LogMember[]): boolean {
  const voters = (members: readonly LogMember[]): number => members.filter(({ voter }) => voter).length;
  return voters(before) === 1 && voters(after) === 3 && after.length === before.length
    && changesBetween(before, after) === 2;
}

/** Null if the whole membership should be logged: it is small, or a voter changes. */
export function learnerChanges(
  before: readonly LogMember[], after: readonly LogMember[],
): { readonly changed: readonly LogMember[]; readonly removed: readonly PeerId[] } | null {
  if (after.length <= limits.wholeMembershipMax) return null;
  const old = new Map(before.map((each) => [each.id, each])), kept = new Set(after.map(({ id }) => id));
  const changed = sortMembers(after.filter((each) => !sameContent(each, old.get(each.id))));
  const removed = before.filter(({ id }) => !kept.has(id));
  const changesVote = removed.some(({ voter }) => voter) || changed.some(({ id, voter }) => voter !== (old.get(id)?.voter ?? false));
  return changesVote ? null : { changed, removed: removed.map(({ id }) => id) };
}

/** How many members' existence or voter flag differ between two memberships. */
export function changesBetween(before: readonly LogMember[], after: readonly LogMember[]): number {
  const old = new Map(before.map((each) => [each.id, each.voter]));
  let changes = 0;
  for (const { id, voter } of after) {
    if (old.get(id) !== voter) changes += 1;
    old.delete(id);
  }
  return changes + old.size;
}
