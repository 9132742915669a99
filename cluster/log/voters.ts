// Who should vote: quorum arithmetic, and the next step from the membership as it is towards what it should
// be. Pure decisions: the leader's owner asks after every change of members or liveness, and proposes the
// answer; when that is committed, it asks again.
//
// One voter for one or two members, three for three or four, five from five on. A voter that is lost is
// replaced by a live learner; one that is lost while nobody can take its place stays. Between three and five
// lies four, for the time of one commit. What always holds: after each step a quorum of the voters is
// alive (if one was before), as many voters can be lost for good as before while one is replaced, the leader
// stays a voter, and one member changes at a time, except that a sole voter promotes two (`growsFromOne`).
//
// Servers vote before witnesses. One witness counts towards the number of voters, and any others stand by for it. Some
// server always votes.

import type { Index, PeerId } from '../ids.ts';
import { limits } from '../limits.ts';
import { connectivity, connectivityAmong, wellConnected } from './connectivity.ts';
import type { NatSites } from './connectivity.ts';
import { byCrowding, improvesSpread } from './domains.ts';
import type { Domains } from './domains.ts';
import { compareIds, sortMembers } from './members.ts';
import type { LogMember } from '../protocol/log.ts';

/** What of each live member is applied, by its beats: who is best fit to vote. */
export type CaughtUp = ReadonlyMap<PeerId, Index>;

/**
 * The membership to propose next, or null if it is right as it is. `leader` is the peer that asks, which is
 * alive whatever `live` says. It prefers a server, then the better connected, then the emptier failure domain, then the more caught up,
 * then the lower id. Only the well connected count towards the number of voters.
 */
export function nextChange(
  members: readonly LogMember[], live: ReadonlySet<PeerId>, caughtUp: CaughtUp, leader: PeerId,
  domains: Domains = new Map(), sites: NatSites = new Map(), hasNode: (member: LogMember) => boolean = () => true,
): LogMember[] | null {
  const sorted = sortMembers(members);
  const alive = (member: LogMember): boolean => member.id === leader || live.has(member.id);
  const voters = sorted.filter((each) => each.voter);
  if (!voters.some((each) => each.id === leader)) return null;
  const eligible = wellConnected(sorted, sites), wanted = votersAmong(eligible), rank = rankAmong(sorted, sites);
  const byRank = (list: readonly LogMember[]): readonly LogMember[] => list.toSorted((a, b) => rank(a) - rank(b));
  const learners = byFitness(eligible.filter((each) => !each.voter && alive(each)), caughtUp);
  const ranked = byRank(byCrowding(learners.filter(fitness(sorted, caughtUp)), voters.filter(alive), domains));
  const witness = [...voters.filter(alive), ...ranked].find((each) => each.witness);
  const fit = ranked.filter((each) => !each.witness || each === witness);
  const candidate = fit[0] ?? null;
  const lost = voters.filter((each) => !alive(each));
  // The voter to do without: a lost one, else the worst connected, most crowded and least caught up; never the leader.
  const spare = lost.length > 0 ? byFitness(lost, caughtUp).at(-1) ?? null
    : byRank(byCrowding(byFitness(voters.filter((each) => each.id !== leader), caughtUp), voters, domains)).at(-1) ?? null;
  const liveVoters = voters.length - lost.length;
  const quorate = (live: number, all: number): boolean => live >= quorum(all);
  const demote = (member: LogMember | null): LogMember[] | null => {
    if (member === null || voters.length === 1) return null;
    const left = liveVoters - (lost.includes(member) ? 0 : 1);
    const next = withVoter(sorted, member, false);
    return quorate(left, voters.length - 1) && hasServerVote(next) ? next : null;
  };

  if (voters.length > wanted) return demote(spare);
  if (candidate !== null && voters.length < wanted) {
    if (voters.length === 1) {
      const [second] = byRank(byCrowding(fit.slice(1), [...voters, candidate], domains));
      return second === undefined ? null : withVoter(withVoter(sorted, candidate, true), second, true);
    }
    const odd = voters.length % 2 === 1;
    // Two at once, so that the number is odd again; a single newcomer only replaces a lost voter.
    if (!odd || (fit.length >= 2 && lost.length === 0)) return withVoter(sorted, candidate, true);
  }
  // First the newcomer, then the lost one goes: it may yet come back with all it had, and the vote that would
  // be missed otherwise may be the next one to be lost for good.
  if (candidate !== null && lost.length > 0) return withVoter(sorted, candidate, true);
  // One voter too many for a moment: the next step demotes a witness, the worst connected, or the most crowded.
  if (candidate !== null && voters.length === wanted && voters.some((each) => rank(each) > rank(candidate))) return withVoter(sorted, candidate, true);
  // A member's domain is unknown until it has registered its Node, and would pass for an unused one.
  if (domains.size > 0 && voters.length === wanted && voters.every(hasNode)) {
    const better = fit.filter(hasNode).find((learner) => rank(learner) === connectivity.reachable && improvesSpread(learner, voters, leader, domains));
    if (better !== undefined) return withVoter(sorted, better, true);
  }
  const even = voters.length % 2 === 0 && voters.length > 2;
  return even && candidate === null ? demote(spare) : null;
}

/** Whether the leader is the voter to do without. It can't demote itself, so it hands over before any other step. */
export function shouldHandOver(members: readonly LogMember[], live: ReadonlySet<PeerId>, leader: PeerId, sites: NatSites): boolean {
  if (!sites.has(leader)) return false;
  const others = members.filter(({ id, voter }) => voter && id !== leader), rank = rankAmong(members, sites);
  const self = members.find(({ id }) => id === leader) ?? { id: leader };
  return others.length >= votersAmong(wellConnected(members, sites))
    && others.every((each) => live.has(each.id) && rank(each) < rank(self));
}

/** Lower votes first: servers by their connectivity, then witnesses by theirs, and last the members that need a relay. */
function rankAmong(members: readonly LogMember[], sites: NatSites): (member: Pick<LogMember, 'id' | 'witness'>) => number {
  const connectivityOf = connectivityAmong(members, sites);
  return (member) => {
    const rank = connectivityOf(member);
    return member.witness || rank === connectivity.relayed ? rank + connectivity.relayed : rank;
  };
}

/** How many of these members should vote. With a second witness, the servers alone might be no quorum. */
export function votersAmong(members: readonly Pick<LogMember, 'witness'>[]): number {
  const servers = members.filter(({ witness }) => !witness).length;
  return votersFor(Math.min(members.length, servers + 1));
}

/** Witnesses never vote alone: the cluster would then depend on its weakest machine. */
export const hasServerVote = (members: readonly LogMember[]): boolean => members.some(({ voter, witness }) => voter && !witness);

/** How many of `members` should vote. */
export function votersFor(members: number): number {
  return Math.min(members < 3 ? 1 : members < 5 ? 3 : 5, limits.votersMax);
}

/** The smallest number of `voters` of which any two sets share one. */
export const quorum = (voters: number): number => Math.floor(voters / 2) + 1;

/** The greatest value that a quorum of the voters has reached. */
export function reachedByQuorum(values: number[]): number {
  // This runs for every event, and with so few voters counting is faster than sorting.
  let best = values.length === 0 ? 0 : -Infinity;
  // Indexed loops, because an iterator would allocate each number.
  for (let at = 0; at < values.length; at++) {
    const value = values[at] as number;
    let reached = 0;
    for (let other = 0; other < values.length; other++) if ((values[other] as number) >= value) reached += 1;
    if (value > best && reached >= quorum(values.length)) best = value;
  }
  return best;
}

/** How many more voters may fail at once with a quorum left; -1 where there is none even now. */
export function failuresSurvived(members: readonly LogMember[], live: ReadonlySet<PeerId>): number {
  const voters = members.filter((each) => each.voter);
  return Math.max(-1, voters.filter((each) => live.has(each.id)).length - quorum(voters.length));
}

/** Whether enough of the voters among `members` are alive. */
export function isQuorate(members: readonly LogMember[], live: ReadonlySet<PeerId>): boolean {
  const voters = members.filter((each) => each.voter);
  return voters.length > 0 && voters.filter((each) => live.has(each.id)).length >= quorum(voters.length);
}

/** The live learner that is fittest to be the only voter; null where none is fit. */
export function successor(
  members: readonly LogMember[], live: ReadonlySet<PeerId>, caughtUp: CaughtUp,
): LogMember | null {
  const sorted = sortMembers(members), learners = sorted.filter((each) => !each.voter && !each.witness && live.has(each.id));
  return byFitness(learners.filter(fitness(sorted, caughtUp)), caughtUp)[0] ?? null;
}

function byFitness(members: readonly LogMember[], caughtUp: CaughtUp): LogMember[] {
  const at = (member: LogMember): number => caughtUp.get(member.id) ?? 0;
  return [...members].sort((a, b) => at(b) - at(a) || compareIds(a.id, b.id));
}

/** A peer that has nothing yet knows no members and votes for nobody; one far behind holds up commits. */
function fitness(members: readonly LogMember[], caughtUp: CaughtUp): (member: LogMember) => boolean {
  const best = members.reduce((most, each) => Math.max(most, caughtUp.get(each.id) ?? 0), 0);
  return ({ id }) => {
    const applied = caughtUp.get(id) ?? 0;
    return applied > 0 && best - applied <= limits.promotionLagMax;
  };
}

export function withVoter(members: readonly LogMember[], changed: LogMember, voter: boolean): LogMember[] {
  return members.map((each) => (each.id === changed.id ? { ...each, voter } : each));
}
