// Composes a worker's next update from what it was sent before. Every update brings all of the worker's objects to one
// revision, so a pod never arrives ahead of the policies, Services and Secrets that were stored before it.

import { sameContent } from '../../../cluster/canonical.ts';
import type { ObjectKey, Revision } from '../../../cluster/ids.ts';
import { epochOf } from '../../../cluster/log/recover.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { LogMember } from '../../../cluster/protocol/log.ts';
import type { IssuedToken, Reply, UpdateHead } from '../../../cluster/protocol/workers.ts';
import { contentsOf } from '../../../cluster/state/state.ts';
import type { Interests } from '../../../cluster/workers/interests.ts';
import { chunksOf } from '../../../cluster/workers/lines.ts';
import type { Line, Update } from '../../../cluster/workers/lines.ts';
import { hasView } from '../../../cluster/workers/own-set.ts';
import { patchBetween } from '../../../cluster/workers/patches.ts';
import type { SharedFeed, SharedVersion } from '../../../cluster/workers/shared-feed.ts';
import type { Core } from '../../core/core.ts';
import type { HealthFeed } from './health-feed.ts';

export interface Sources {
  readonly shared: SharedFeed;
  readonly interests: Interests;
  readonly health: HealthFeed;
  members(): readonly LogMember[];
}

/** The revision that an update leads to. All updates of a round have the same, so that they share their encoding. */
export interface Target extends Pick<UpdateHead, 'epoch' | 'revision' | 'level' | 'serviceCidr'> {
  readonly shared: SharedVersion;
}

export interface Outbox {
  /** The revision at which the worker held its objects when it attached. Null if it needs them all. */
  readonly resumesAt: Revision | null;
  /** Null before the first update. */
  sent: Sent | null;
  ownChanged: boolean;
  readonly replies: Reply[];
  readonly tokens: IssuedToken[];
}

interface Sent {
  readonly revision: Revision;
  readonly level: number;
  readonly own: ReadonlyMap<ObjectKey, KubeObject | null>;
  readonly health: number;
  readonly members: readonly LogMember[];
}

/** Whether something that all workers get alike has changed since the last update. */
export function lagsBehind({ sent }: Outbox, core: Core, sources: Sources): boolean {
  return (
    sent !== null &&
    (sent.revision < sources.shared.revision() ||
      sent.health < sources.health.version() ||
      sent.members !== sources.members() ||
      sent.level !== contentsOf(core.state).level)
  );
}

export function currentTarget(core: Core, sources: Sources): Target {
  const { revision, term, level, serviceCidr } = contentsOf(core.state);
  return { epoch: epochOf(term), revision, level, serviceCidr, shared: sources.shared.current() };
}

/**
 * The next update to send to a worker. Null if there is nothing to tell. An `earlier` target is only for a worker whose
 * own objects haven't changed since.
 */
export function nextUpdate(
  outbox: Outbox,
  node: string,
  core: Core,
  sources: Sources,
  earlier?: Target,
): Update | null {
  const { sent, resumesAt } = outbox;
  const from = sent?.revision ?? (resumesAt !== null && sources.shared.canResume(resumesAt) ? resumesAt : null);
  const { shared, ...position } =
    from !== null && earlier?.shared.reachesBackTo(from) ? earlier : currentTarget(core, sources);
  const { revision, level } = position;
  const own = sent === null || outbox.ownChanged ? sources.interests.follow(core.state, node) : sent.own;
  const lines = sent === null ? allLines(own, resumesAt) : changedLines(sent.own, own);
  outbox.ownChanged = false;
  if (sent !== null && lines.length === 0 && outbox.replies.length === 0 && !lagsBehind(outbox, core, sources)) {
    outbox.sent = { ...sent, own };
    return null;
  }

  // Patches need the very versions that this member has sent.
  const encoding = sent === null ? 'deflated' : 'patched';
  const changes = from !== null && shared.reachesBackTo(from) ? shared.since(from, encoding) : null;
  const { health, complete } = sources.health.since(sent?.health ?? -1),
    members = sources.members();
  // A worker that can't resume needs the losses too: its audit misses an address that a new pod has taken over.
  const heardUpTo = sent?.revision ?? resumesAt;
  outbox.sent = { revision, level, own, health: sources.health.version(), members };
  return {
    head: {
      ...position,
      sharedRevision: shared.revision,
      complete: { own: sent === null, shared: changes === null, health: complete },
      health,
      members: members === sent?.members ? null : members,
      tokens: outbox.tokens.splice(0),
      replies: outbox.replies.splice(0),
      losses: heardUpTo === null ? [] : shared.lossesSince(heardUpTo),
    },
    own: chunksOf(lines),
    shared: changes ?? sources.shared.complete(core.now()),
  };
}

function allLines(own: Sent['own'], resumesAt: Revision | null): readonly Line[] {
  return [...own].flatMap(([key, object]): Line[] => {
    if (object === null) return [];
    const isHeld = resumesAt !== null && Number(object.metadata.resourceVersion) <= resumesAt && !hasView(key);
    return [[key, isHeld ? 'kept' : object]];
  });
}

function changedLines(before: Sent['own'], now: Sent['own']): readonly Line[] {
  if (before === now) return [];
  const lines: Line[] = [];
  for (const [key, object] of before) if (object !== null && !now.has(key)) lines.push([key, null]);
  for (const [key, object] of now) {
    const old = before.get(key) ?? null;
    if (sameContent(object, old)) continue;
    // Only these change often. The size of a Secret's patch would tell whether a written value was there before.
    const isPatched = old !== null && (object?.kind === 'Pod' || object?.kind === 'Node');
    lines.push(isPatched ? [key, 'patched', patchBetween(old, object)] : [key, object]);
  }
  return lines;
}
