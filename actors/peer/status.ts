// The answer to `/shoal/v1/status`: what a member or a worker says of itself and of the cluster.

import type { PeerId } from '../../cluster/ids.ts';
import type { DomainStatus } from '../../cluster/objects/network/domain.ts';
import type { FloatingIp } from '../../cluster/objects/network/floating-ip.ts';
import type { UpgradeMode } from '../../cluster/state/level.ts';
import type { NetworkStats } from '../../cluster/ports.ts';
import type { BackupStatus } from '../../cluster/protocol/backups.ts';
import type { Liveness } from '../../cluster/protocol/gossip.ts';
import type { Culprit } from '../../cluster/protocol/dashboard.ts';
import type { ProblemReason } from '../../cluster/protocol/problem-kinds.ts';
import type { Survival } from '../../cluster/protocol/dependencies.ts';
import type { Transfer } from '../../cluster/objects/records/backups/task-progress.ts';

export interface MemberStatus {
  readonly id: PeerId;
  readonly name: string;
  readonly voter: boolean;
  /** It may vote, and does nothing else. */
  readonly witness?: true;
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
  /** Absent in a worker's own status. */
  readonly survival?: Survival;
  /** What the planner would do if the owner of this upgraded cluster turned it on. */
  readonly repairs?: readonly Repair[];
  readonly members: readonly MemberStatus[];
  /** Absent if the cluster has none. */
  readonly workers?: readonly WorkerStatus[];
  /** In a worker's own status: the name of its member, or null. */
  readonly servedBy?: string | null;
  readonly problems: readonly Problem[];
  /** Whether this peer probes the pod network. */
  readonly probesPaths?: boolean;
  /** Absent if the cluster has none. */
  readonly floatingIPs?: readonly FloatingIpStatus[];
  /** How many nodes have GPUs, which /shoal/v1/gpus lists. Absent if none has. */
  readonly gpuNodes?: number;
  /** Absent if none are scheduled. */
  readonly backups?: readonly BackupStatus[];
  /** The backups, restores and moves that are in a long step. */
  readonly transfers?: readonly Transfer[];
  /** Those of Ingresses. Absent if there are none. */
  readonly certificates?: readonly CertificateStatus[];
  /** Those that Shoal's ingress serves. Absent if there are none. */
  readonly domains?: readonly DomainStatus[];
  /** Absent in a worker's own status, and if computing it has failed. */
  readonly upgrade?: UpgradeStatus | undefined;
  /** Null where nobody counts. */
  readonly network: NetworkStats | null;
}

/** `reason` and `subject` identify a problem. They stay the same while it lasts, whichever member reports it. */
export interface Problem {
  readonly reason: Exclude<ProblemReason, 'NoQuorum' | 'SiteDown'>;
  /** What has the problem: `cluster`, `node/NAME`, `deployment/NAMESPACE/NAME`. */
  readonly subject: string;
  /** The cause, and what to do about it. */
  readonly message: string;
  /** The two parts of `message`, for the problems that `shoal doctor` prints. */
  readonly parts?: { readonly cause: string; readonly fix: string };
  /** Set if only those who may list the pods of this namespace should see it. */
  readonly namespace?: string;
  /** Set while planned work explains it. It is not notified before this time. */
  readonly heldUntil?: string;
  /** Set if it follows from a lost node: `node/NAME`, the subject of that node's own problem. */
  readonly causedBy?: string;
  /** Set if it is a problem of the workload's pods. */
  readonly culprit?: Culprit;
}

export interface FloatingIpStatus {
  readonly ip: string;
  /** A Service as `namespace/name`, or null for the virtual IP. */
  readonly service: string | null;
  readonly phase: FloatingIp['phase'];
  /** The node that answers for it. */
  readonly holder: string | null;
}

export interface CertificateStatus {
  /** Its TLS Secret, as `namespace/name`. */
  readonly secret: string;
  readonly names: readonly string[];
  /** Those of the names that the current certificate lacks, because they fail. */
  readonly leftOut?: readonly string[];
  /** Null until one has been issued. */
  readonly expiresAt: string | null;
  readonly state: 'Ready' | 'Ordering' | 'Renewing' | 'Failing' | 'Expired';
  /** What is wrong and the fix, or empty. */
  readonly message: string;
}

export interface UpgradeStatus {
  readonly level: number;
  /** Null unless some member supports a higher level. */
  readonly nextLevel: number | null;
  readonly mode: UpgradeMode;
  /** The members that keep the next level from turning on. */
  readonly waitingFor: readonly { readonly name: string; readonly reason: string }[];
}

export interface Repair {
  readonly namespace: string;
  /** A verb phrase, such as "move …", that is printed after "It would". */
  readonly message: string;
}

/** The part of the status that needs no look at the cluster's objects. */
export interface Standing extends Pick<
  PeerStatus,
  'role' | 'term' | 'leader' | 'commit' | 'applied' | 'lastIndex' | 'quorum'
> {
  readonly members: readonly Pick<MemberStatus, 'name' | 'voter' | 'liveness'>[];
}
