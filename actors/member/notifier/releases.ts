// Decides which deployments and rollbacks the webhook has yet to hear of.

import { resources } from '../../../cluster/objects/objects.ts';
import type { Sent } from '../../../cluster/objects/records/notifications.ts';
import type { ReleaseEvent } from '../../../cluster/objects/records/projects/release-events.ts';
import { hashText } from '../../../cluster/random.ts';
import { releaseEventsOf } from '../../../cluster/state/projects/release-events.ts';
import { list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';

export interface ReleaseNotice extends ReleaseEvent {
  readonly namespace: string;
}

export interface ReleaseNews {
  readonly notices: readonly ReleaseNotice[];
  /** What to remember once they are in a message. */
  readonly announced: NonNullable<Sent['announced']>;
}

/** An event is dated by the deployer's clock. */
const clockSkewMs = 5 * 60_000;

const markOf = ({ at, kind, release }: ReleaseEvent): number => hashText(`${at} ${kind} ${release}`);

/** Without `announced`, the owner has only just asked for releases, and what came before is no news. */
export function releaseNews(state: State, announced: Sent['announced']): ReleaseNews {
  const notices: ReleaseNotice[] = [];
  const marks: Record<string, number> = {};
  for (const { metadata } of list(state, resources.namespaces)) {
    const events = releaseEventsOf(state, metadata.name);
    const last = events.at(-1);
    if (last === undefined) continue;
    marks[metadata.uid] = markOf(last);
    if (announced === undefined) continue;
    const known = events.findLastIndex((event) => markOf(event) === announced[metadata.uid]);
    // A project that is new, or was restored from a backup, may bring a history with it.
    const sinceMs = Date.parse(metadata.creationTimestamp ?? '') - clockSkewMs;
    const fresh = known < 0 ? events.filter(({ at }) => Date.parse(at) >= sinceMs) : events.slice(known + 1);
    notices.push(...fresh.map((event) => ({ ...event, namespace: metadata.name })));
  }
  return { notices, announced: marks };
}
