// What a peer says of itself and of the cluster: `shoal status`, `/shoal/v1/status`.

import type { PeerId } from '../../../cluster/ids.ts';
import type { Beat, Liveness } from '../../../cluster/protocol/gossip.ts';
import type { NetworkStats } from '../../../cluster/ports.ts';
import type { LogDescription } from '../../../cluster/log/log.ts';
import { epochOf } from '../../../cluster/log/recover.ts';
import { failuresSurvived, isQuorate } from '../../../cluster/log/voters.ts';
import type { Core } from '../../core/core.ts';
import type { FloatingIpStatus } from './floating-ip-status.ts';
import { problemsOf } from './problems.ts';
import type { Problem } from './problems.ts';
import { checksIn } from '../../../cluster/objects/node-checks.ts';
import { releaseOfNode } from '../../../cluster/objects/node-release.ts';
import { nodeOf } from './member-nodes.ts';
import { upgradeStatus } from './upgrade-status.ts';
import type { UpgradeStatus } from './upgrade-status.ts';

export interface MemberStatus {
  readonly id: PeerId;
  readonly name: string;
  readonly voter: boolean;
  readonly leader: boolean;
  readonly liveness: Liveness;
  /** It is alive and up to date. Only such voters count towards `survives`. */
  readonly keepsUp: boolean;
  /** By its last beat; null where none was heard. */
  readonly applied: number | null;
  readonly addresses: readonly string[];
  /** Its release and the highest feature level that this supports, as its Node reports them. */
  readonly version?: string | undefined;
  readonly maxLevel?: number | undefined;
}

export interface WorkerStatus extends Pick<MemberStatus, 'id' | 'name' | 'liveness' | 'version' | 'maxLevel'> {
  readonly ready: boolean;
  /** The name of its member; null while it has none. */
  readonly servedBy: string | null;
  readonly promoting: boolean;
}

export interface PeerStatus {
  readonly id: PeerId;
  readonly name: string;
  readonly phase: string;
  readonly role: string;
  readonly term: number;
  readonly leader: PeerId | null;
  readonly applied: number;
  readonly commit: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** How often the cluster was recovered after the loss of a quorum. */
  readonly epoch: number;
  /** Since when no leader was heard; 0: one is heard; null: not since this peer's start. */
  readonly leaderlessMs: number | null;
  /** Whether this peer follows a leader, or is one, and sees enough live voters for a quorum. */
  readonly quorum: boolean;
  /** How many more members may fail at once, those that are gone already aside, before writes stop. */
  readonly survives: number;
  readonly members: readonly MemberStatus[];
  /** Absent if the cluster has none. */
  readonly workers?: readonly WorkerStatus[];
  /** In a worker's own status: the name of its member, or null. */
  readonly servedBy?: string | null;
  readonly problems: readonly Problem[];
  /** Whether this peer probes the pod network. Absent before release 0.3.0. */
  readonly probesPaths?: boolean;
  /** Absent if the cluster has none. */
  readonly floatingIPs?: readonly FloatingIpStatus[];
  /** Absent in answers of release 0.1.0. */
  readonly upgrade?: UpgradeStatus;
  /** Null where nobody counts. */
  readonly network: NetworkStats | null;
}

export type LivenessOf = (peer: PeerId) => { readonly status: Liveness; readonly beat: Beat | null };

export function peerStatus(core: Core, log: LogDescription, phase: string, freshMs: number | null,
  livenessOf: LivenessOf, keepsUp: (peer: PeerId) => boolean = () => true): PeerStatus {
  const live = new Set(log.members.filter(({ id }) => livenessOf(id).status !== 'dead').map(({ id }) => id));
  live.add(core.self);
  const members = log.members.map((member): MemberStatus => {
    const { status, beat } = livenessOf(member.id);
    const release = releaseOfNode(nodeOf(core.state, member.name));
    return {
      id: member.id, name: member.name, voter: member.voter, leader: member.id === log.leader,
      liveness: member.id === core.self ? 'alive' : status,
      keepsUp: status === 'alive' && keepsUp(member.id)
        && !checksIn(beat?.reason ?? '').some((check) => check === 'disk' || check === 'log'),
      applied: member.id === core.self ? core.state.revision : beat?.applied ?? null,
      addresses: beat?.addresses ?? member.addresses,
      version: release?.version, maxLevel: release?.maxLevel,
    };
  });
  const healthy = new Set(members.filter((member) => member.keepsUp).map(({ id }) => id));
  return {
    id: core.self, name: core.config.name, phase, role: log.role, term: log.term, leader: log.leader,
    applied: core.state.revision, commit: log.commit, lastIndex: log.lastIndex,
    lastTerm: log.lastTerm, epoch: epochOf(log.term),
    leaderlessMs: log.leader !== null ? 0 : freshMs === null ? null : core.now() - freshMs,
    quorum: log.leader !== null && isQuorate(log.members, live),
    survives: log.leader === null ? 0 : Math.max(0, failuresSurvived(log.members, healthy)), members,
    problems: problemsOf(core.state, members, livenessOf, core.ports.network.duplicates?.() ?? []),
    upgrade: upgradeStatus(core.state, members),
    network: core.ports.network.stats?.() ?? null,
  };
}

/** The names of the voters that this peer can't reach, sorted. */
export function unreachableVoters(core: Core, log: LogDescription, livenessOf: LivenessOf): string[] {
  return log.members.filter(({ id, voter }) => voter && id !== core.self && livenessOf(id).status !== 'alive')
    .map(({ name }) => name).sort();
}
