// The elections, failures and recoveries that this peer has seen since it started. They are kept in memory rather
// than in the log, so that they are also recorded without a quorum.

import { splitKey } from '../../../cluster/ids.ts';
import type { PeerId, Term } from '../../../cluster/ids.ts';
import { shortCause } from '../status/applications/causes.ts';
import { dashboardLimits } from '../../../cluster/limits/dashboard.ts';
import { epochOf } from '../../../cluster/log/recover.ts';
import { quorum } from '../../../cluster/log/voters.ts';
import type { Change } from '../../../cluster/objects/commands.ts';
import { conditionOf, isReadyNode } from '../../../cluster/objects/conditions.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { isWorkerNode } from '../../../cluster/objects/records/nodes/workers.ts';
import type { TimelineEntry } from '../../../cluster/protocol/dashboard.ts';
import type { Liveness } from '../../../cluster/protocol/gossip.ts';
import type { LogMember } from '../../../cluster/protocol/log.ts';
import type { Core } from '../../core/core.ts';
import { attempt } from '../../core/supervisor.ts';

export interface Timeline {
  leader(peer: PeerId | null, term: Term): void;
  liveness(peer: PeerId, status: Liveness): void;
  members(members: readonly LogMember[]): void;
  /** Nodes tell what gossip doesn't: what happens to workers, and when a live peer can't serve pods. */
  changed(changes: readonly Change[]): void;
  /** Changes of members and Nodes before this call are replayed history, and are not recorded. */
  caughtUp(): void;
  /** Oldest first. */
  entries(): readonly TimelineEntry[];
}

export function createTimeline(core: Core): Timeline {
  const entries: TimelineEntry[] = [];
  const failing = new Map<PeerId, { readonly status: Liveness; readonly sinceMs: number }>();
  const notReadySinceMs = new Map<string, number>();
  let members: readonly LogMember[] = [];
  let isCaughtUp = false;
  let lastLeader: { readonly name: string; readonly term: Term } | null = null;
  let hasLeader = false;
  let quorumLostMs: number | null = null;

  const nameOf = (peer: PeerId): string | undefined => members.find(({ id }) => id === peer)?.name;
  const since = (startMs: number | null): { afterMs?: number } =>
    startMs === null ? {} : { afterMs: core.now() - startMs };

  function record(kind: TimelineEntry['kind'], node: string, details: Partial<TimelineEntry> = {}): void {
    if (entries.length === dashboardLimits.timelineEntriesMax) entries.shift();
    entries.push({ atMs: Math.floor(core.ports.clock.wallMs()), kind, node, ...details });
  }

  function reviewQuorum(): void {
    if (failing.size === 0 && quorumLostMs === null) return;
    const voters = members.filter(({ voter }) => voter);
    const isLost = voters.filter(({ id }) => failing.get(id)?.status !== 'dead').length < quorum(voters.length);
    if (isLost === (quorumLostMs !== null)) return;
    record(isLost ? 'quorum-lost' : 'quorum-restored', '', since(quorumLostMs));
    quorumLostMs = isLost ? core.now() : null;
  }

  function recordChanges(next: readonly LogMember[]): void {
    const previous = new Map(members.map((member) => [member.id, member]));
    for (const { id, name, voter } of next) {
      if (!previous.has(id)) record('joined', name);
      else if (previous.get(id)?.voter !== voter) record(voter ? 'promoted' : 'demoted', name);
      previous.delete(id);
    }
    for (const { name } of previous.values()) record('left', name);
  }

  function recordNode(type: Change['type'], node: Node, previous: Node | null): void {
    const { name } = node.metadata;
    if (type !== 'MODIFIED') {
      notReadySinceMs.delete(name);
      if (isWorkerNode(node)) record(type === 'ADDED' ? 'joined' : 'left', name);
    } else if (isReadyNode(node)) {
      const sinceMs = notReadySinceMs.get(name);
      if (sinceMs !== undefined) record('ready', name, since(sinceMs));
      notReadySinceMs.delete(name);
    } else if (previous !== null && isReadyNode(previous) && !isFailing(name)) {
      notReadySinceMs.set(name, core.now());
      const { message = '' } = conditionOf(node.status?.conditions, 'Ready') ?? {};
      record('not-ready', name, { cause: shortCause(message) });
    }
  }

  /** The outage of such a member is on the timeline already. */
  const isFailing = (name: string): boolean => failing.keys().some((peer) => nameOf(peer) === name);

  record('started', core.config.name);
  return {
    leader(peer, term) {
      if (peer === null) {
        if (lastLeader === null || !hasLeader) return;
        hasLeader = false;
        return record('leader-lost', lastLeader.name);
      }
      if (lastLeader !== null && epochOf(term) > epochOf(lastLeader.term)) record('recovered', '');
      lastLeader = { name: peer === core.self ? core.config.name : (nameOf(peer) ?? peer), term };
      record('elected', lastLeader.name, { term });
      hasLeader = true;
    },
    liveness(peer, status) {
      const before = failing.get(peer);
      if (status === (before?.status ?? 'alive')) return;
      const name = nameOf(peer);
      if (name === undefined) return;
      const sinceMs = before?.sinceMs ?? core.now();
      if (status === 'alive') failing.delete(peer);
      else failing.set(peer, { status, sinceMs });
      record(status, name, status === 'alive' ? since(sinceMs) : {});
      reviewQuorum();
    },
    members(next) {
      if (isCaughtUp) recordChanges(next);
      members = next;
      for (const peer of failing.keys()) if (nameOf(peer) === undefined) failing.delete(peer);
      reviewQuorum();
    },
    changed(changes) {
      if (!isCaughtUp) return;
      for (const { type, key, object, previous } of changes) {
        if (splitKey(key).resource !== resources.nodes) continue;
        attempt(core, { name: 'dashboard', key, object: () => object }, () =>
          recordNode(type, object as Node, previous as Node | null),
        );
      }
    },
    caughtUp() {
      isCaughtUp = true;
    },
    entries: () => entries,
  };
}
