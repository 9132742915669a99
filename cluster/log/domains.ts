// Failure domains: the region, zone and rack of each member, and how well the voters are spread over them.

import type { PeerId } from '../ids.ts';
import type { LogMember } from '../protocol/log.ts';
import { domainLabels } from '../objects/kinds/failure-domains.ts';

export { domainLabels };

/** Each member's values for `domainLabels`. Members without a label count as sharing one domain. */
export type Domains = ReadonlyMap<PeerId, readonly string[]>;

/** More than the number of voters, so that sharing a wider domain outweighs sharing any number of narrower ones. */
const levelWeight = 16;

/** How much `member` shares domains with the other `voters`. Lower is better. */
export function crowding(member: LogMember, voters: readonly LogMember[], domains: Domains): number {
  const domainOf = ({ id }: LogMember, level: number): string => domains.get(id)?.[level] ?? '';
  let neighbours = voters.filter(({ id }) => id !== member.id);
  let score = 0;
  for (const level of domainLabels.keys()) {
    neighbours = neighbours.filter((other) => domainOf(other, level) === domainOf(member, level));
    score = score * levelWeight + neighbours.length;
  }
  return score;
}

/** The least crowded first; ties keep their order. */
export function byCrowding(
  members: readonly LogMember[],
  voters: readonly LogMember[],
  domains: Domains,
): readonly LogMember[] {
  if (domains.size === 0) return members;
  return members
    .map((member) => ({ member, score: crowding(member, voters, domains) }))
    .sort((a, b) => a.score - b.score)
    .map(({ member }) => member);
}

/** Whether the voters would be spread better with `learner` in place of one of them, other than the leader. */
export function improvesSpread(
  learner: LogMember,
  voters: readonly LogMember[],
  leader: PeerId,
  domains: Domains,
): boolean {
  const all = [...voters, learner];
  const own = crowding(learner, all, domains);
  return voters.some((voter) => voter.id !== leader && crowding(voter, all, domains) > own);
}
