// Shortens the list of problems for people. Metrics and notifications read all of it.

import type { PeerStatus, Problem } from '../../peer/status.ts';
import { problemKinds } from '../../../cluster/protocol/problem-kinds.ts';

/** More of one reason would bury the other problems. Sources list their worst first. */
const perReasonMax = 10;

export function abridged(status: PeerStatus): PeerStatus {
  const problems = [...Map.groupBy(status.problems, ({ reason }) => reason)].flatMap(([reason, all]): Problem[] => {
    const more = all.length - perReasonMax;
    if (more <= 1) return all;
    const rest = problemKinds[reason].rest ?? `problems have the reason ${reason}.`;
    const causes = new Set(all.slice(perReasonMax).map((each) => each.causedBy));
    const [causedBy] = causes;
    const cause = causes.size === 1 && causedBy !== undefined && { causedBy };
    return [...all.slice(0, perReasonMax), { reason, subject: 'more', message: `${more} more ${rest}`, ...cause }];
  });
  return { ...status, problems };
}
