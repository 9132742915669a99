// What peers send to the dashboard, under /shoal/v1/dashboard/.

import type { ReleaseStatus, ReleaseSummary } from '../objects/records/projects/releases.ts';
import type { DomainStatus } from '../objects/network/domain.ts';
import type { BackupStatus } from './backups.ts';
import type { Survival } from './dependencies.ts';
import type { PointSummary } from './restore-points.ts';
import type { Transfer } from '../objects/records/backups/task-progress.ts';

export interface Overview {
  readonly user: string;
  /** The peer that answered, and its clock. */
  readonly peer: string;
  readonly nowMs: number;
  readonly quorum: boolean;
  /** Set while the peer has lost the log: how old its state is, or null if it predates the peer's start. */
  readonly staleMs?: number | null;
  /** API servers to fail over to. */
  readonly servers: readonly string[];
  /** Null if the user may not list nodes. */
  readonly cluster: ClusterView | null;
  /** The projects whose pods the user may list. */
  readonly projects: readonly ProjectView[];
  /**
   * The problems of the namespaces that were asked for. Unlike the cluster's list, it isn't shortened, because pages
   * judge each application by it. Absent before release 0.12.0.
   */
  readonly problems?: readonly ProblemView[];
  readonly revision: number;
  /** Null if the client already has this revision. */
  readonly workloads: Workloads | null;
}

export interface ProblemView {
  readonly reason: string;
  readonly subject: string;
  readonly message: string;
  /** Empty for a problem of the whole cluster. */
  readonly namespace: string;
  readonly causedBy?: string | undefined;
  readonly culprit?: Culprit | undefined;
}

/** The pod that has a workload's problem, and the container if it is only one. */
export interface Culprit {
  readonly pod: string;
  readonly container?: string | undefined;
  /** The workload's other pods with the same problem, up to `dashboardLimits.otherCulpritsMax`. */
  readonly otherPods?: readonly string[] | undefined;
}

export const podsToBlame = ({ culprit }: Pick<ProblemView, 'culprit'>): string[] =>
  culprit === undefined ? [] : [culprit.pod, ...(culprit.otherPods ?? [])];

export interface ClusterView {
  readonly term: number;
  readonly survives: number;
  readonly survival?: Survival | undefined;
  readonly nodes: readonly NodeView[];
  readonly problems: readonly string[];
  /** The identity of each of `problems`. */
  readonly problemIds: readonly {
    readonly reason: string;
    readonly subject: string;
    readonly causedBy?: string | undefined;
  }[];
  readonly backups?: readonly BackupStatus[];
  readonly addresses?: readonly AddressView[];
  readonly certificates?: readonly CertificateView[];
  readonly domains?: readonly DomainStatus[];
  /** The backups, restores and moves that are in a long step. */
  readonly transfers?: readonly Transfer[];
  /** Oldest first. */
  readonly timeline: readonly TimelineEntry[];
}

/** What `shoal deploy` has put into one namespace. */
export interface ProjectView {
  readonly namespace: string;
  /** The project's name, as passed to `--project-name`. It is safe to use in a shell without quotes. */
  readonly name: string;
  readonly domains: readonly DomainStatus[];
}

/** A project's details for the dashboard. A field is null if the user's roles don't let them read its data. */
export interface ProjectDetails {
  /** Newest first, as is `points`. */
  readonly deployments: readonly DeploymentView[] | null;
  /** Also null if Shoal 0.7.0 or older made the last deployment. Then only `deployments` is known. */
  readonly releases: readonly ReleaseView[] | null;
  readonly points: readonly PointView[] | null;
  /** The claims that stay out of backups on purpose. */
  readonly excludedClaims: readonly string[] | null;
  /** The other claims that the last backup is too old to have. Absent if there are none. */
  readonly newerClaims?: readonly string[];
  /** The last backup is older than the namespace. */
  readonly isNewerThanBackup?: true;
  /** Absent before release 0.11.0, like the next one. */
  readonly schedules?: readonly ScheduleView[] | null;
  /** How many variables it stores. */
  readonly variables?: number | null;
}

export interface ScheduleView {
  /** That of its CronJob. */
  readonly name: string;
  readonly cron: string;
  readonly timeZone: string;
  readonly isSuspended: boolean;
  readonly nextAtMs: number | null;
  /** Its newest run. `cause` says why that has failed or is stuck, and is otherwise empty. */
  readonly last: {
    readonly startedAtMs: number;
    readonly outcome: 'running' | 'stuck' | 'succeeded' | 'failed';
    readonly cause: string;
  } | null;
}

export interface ReleaseView extends Pick<ReleaseSummary, 'number' | 'images' | 'migrations' | 'user' | 'commit'> {
  readonly status: ReleaseStatus;
  /** Why it failed, or ''. */
  readonly failure: string;
  readonly atMs: number | null;
  /** When it last became the current release, by a deployment or a rollback. */
  readonly currentAtMs?: number | null;
  readonly isRollbackTarget: boolean;
  /** The names of the restore points that were taken when it was left. They may have expired since. */
  readonly points: readonly string[];
}

export interface DeploymentView {
  /** `unfinished`: the deployment is under way, has failed or was interrupted. */
  readonly role: 'unfinished' | 'current' | 'previous';
  readonly atMs: number | null;
  readonly isRollbackTarget: boolean;
  readonly images: readonly { readonly service: string; readonly image: string }[];
}

export type PointView = Pick<
  PointSummary,
  'name' | 'reason' | 'phase' | 'takenAtMs' | 'claims' | 'lacking' | 'bytes' | 'message'
> & {
  /** It holds the data that an automatic rollback has replaced. */
  readonly isSetAside: boolean;
};

/** A floating address. */
export interface AddressView {
  readonly ip: string;
  /** A Service as `namespace/name`, or null for the virtual IP. */
  readonly service: string | null;
  readonly phase: 'checking' | 'refused' | 'active';
  readonly holder: string | null;
}

export interface CertificateView {
  /** As `namespace/name`. */
  readonly secret: string;
  readonly names: readonly string[];
  readonly expiresAt: string | null;
  readonly state: 'Ready' | 'Ordering' | 'Renewing' | 'Failing' | 'Expired';
  readonly message: string;
}

export interface NodeView {
  readonly name: string;
  /** Null for a Node object that has no peer. */
  readonly role: 'leader' | 'voter' | 'learner' | 'worker' | null;
  readonly isWitness?: true;
  /** For a worker, the member that serves it. */
  readonly servedBy?: string | null;
  readonly status: 'Ready' | 'NotReady' | 'Cordoned' | 'Suspect' | 'Unreachable';
  readonly zone: string;
  readonly address: string;
  readonly version: string;
  /** Allocatable. */
  readonly cpuMilli: number;
  readonly memoryBytes: number;
  readonly capacity?: { readonly cpuMilli: number; readonly memoryBytes: number };
  /** The same for nodes that share a computer, as those of `shoal dev` do. */
  readonly bootId?: string;
  readonly hasGpus?: boolean;
  /** What is wrong with its paths to other nodes, such as "can't reach the pods of a, b". */
  readonly brokenPaths?: readonly string[];
}

/** Null where nothing has been measured. */
export interface Use {
  readonly cpuMilli: number | null;
  readonly memoryBytes: number | null;
  /** For a node, the file system of its data directory. For a pod, its container layers and scratch volumes. */
  readonly diskBytes: number | null;
}

export interface NodeUse extends Use {
  readonly name: string;
  readonly diskCapacityBytes: number | null;
  /** That of the whole computer, like `memoryBytes`. The node may offer only a part of it to pods. */
  readonly memoryCapacityBytes?: number | null;
}
export interface PodUse extends Use {
  readonly namespace: string;
  readonly name: string;
}

export interface UsageView {
  readonly nodes: readonly NodeUse[];
  readonly pods: readonly PodUse[];
}

export interface TimelineEntry {
  readonly atMs: number;
  readonly kind:
    | 'started'
    | 'elected'
    | 'leader-lost'
    | 'quorum-lost'
    | 'quorum-restored'
    | 'recovered'
    | 'suspect'
    | 'dead'
    | 'alive'
    | 'joined'
    | 'left'
    | 'promoted'
    | 'demoted'
    | 'not-ready'
    | 'ready'
    | 'release'
    | 'release-failed';
  /** What happened to a release, as a sentence. */
  readonly text?: string;
  /** Empty if the entry is about the whole cluster. */
  readonly node: string;
  readonly term?: number;
  /** The length of the outage that this entry ends. */
  readonly afterMs?: number;
  /** Why the node is not ready. */
  readonly cause?: string;
}

export interface Workloads {
  /** The namespace that was asked for; empty for all. */
  readonly namespace: string;
  /** The namespaces in which the user may list pods. */
  readonly namespaces: readonly string[];
  readonly applications: readonly ApplicationView[];
  readonly pods: readonly PodView[];
  readonly services?: readonly ServiceView[];
  readonly ingresses?: readonly IngressView[];
  readonly claims?: readonly ClaimView[];
  /** Objects that the user may see, but that were over the limit. */
  readonly omitted: number;
}

export interface ApplicationView {
  /** `default/Deployment/web`. */
  readonly id: string;
  readonly namespace: string;
  readonly kind: string;
  readonly name: string;
  /** Null if the kind has no replica count, or the user may not read it. */
  readonly desired: number | null;
  /** With fewer ready pods than this the workload is down. Absent if one is enough. */
  readonly needed?: number;
  /** Set for a CronJob that isn't suspended. */
  readonly isScheduled?: true;
  /** How a Job ended. */
  readonly outcome?: 'Completed' | 'Failed' | null;
  /** Why it can't create pods, or has failed; otherwise empty. */
  readonly cause?: string;
  /** The compose service that the workload runs. */
  readonly service?: string | undefined;
  /** Of a compose service. */
  readonly lastEnd?: { readonly at: string; readonly cause: string };
  /** Those of its pods that haven't ended. During a rollout, both versions. */
  readonly images?: readonly string[];
}

export interface PodView {
  readonly namespace: string;
  readonly name: string;
  readonly application: string;
  /** Empty until the pod is scheduled. */
  readonly node: string;
  /** As kubectl prints it. */
  readonly status: string;
  readonly health: 'ready' | 'waiting' | 'failing' | 'ended';
  /** It has failed for good, as an evicted pod has. */
  readonly hasFailed?: true;
  /** Why it is waiting or failing; otherwise empty. */
  readonly cause?: string;
  /** Whether it would soon be replaced if its node failed. */
  readonly isReplaceable?: boolean;
  /** The names of its claims. Absent if it has none. */
  readonly claims?: readonly string[];
  readonly restarts: number;
  readonly created: string;
}

/** `cause` says why it needs attention, and is otherwise empty. */
export interface Listed {
  readonly namespace: string;
  readonly name: string;
  readonly cause: string;
}

export interface ServiceView extends Listed {
  readonly type: 'ClusterIP' | 'Headless' | 'NodePort' | 'LoadBalancer' | 'ExternalName';
  /** The cluster IP or the external name. */
  readonly address: string;
  readonly external: readonly string[];
  /** As kubectl prints them. */
  readonly ports: readonly string[];
  /** Null for an ExternalName Service, or if the user may not list EndpointSlices. */
  readonly endpoints: { readonly ready: number; readonly total: number } | null;
}

export interface IngressView extends Listed {
  /** Absent for an Ingress. */
  readonly kind?: 'HTTPRoute';
  /** For an HTTPRoute, its Gateways. */
  readonly className: string;
  readonly addresses: readonly string[];
  readonly routes: readonly RouteView[];
}

/** An empty host or path matches all. `cause` says why the route leads nowhere. */
export interface RouteView {
  readonly host: string;
  readonly path: string;
  readonly backend: string;
  readonly cause: string;
}

export interface ClaimView extends Listed {
  /** `Unused`: it gets a volume once a pod needs it. `Bound`: its volume's health is up to a driver. */
  readonly status:
    | 'Unused'
    | 'Pending'
    | 'Lost'
    | 'Bound'
    | 'Healthy'
    | 'Degraded'
    | 'Blocked'
    | 'Damaged'
    | 'Unavailable';
  readonly storageClass: string;
  readonly sizeBytes: number;
  /** Absent until its node has measured it. */
  readonly use?: { readonly bytes: number; readonly percent: number; readonly isNearlyFull: boolean };
  /** Null unless it has a local or a replicated volume. Writes need `required` copies in sync. */
  readonly copies: {
    readonly required: number;
    readonly all: readonly { readonly node: string; readonly state: string }[];
  } | null;
}

export interface EventView {
  readonly at: string;
  readonly warning: boolean;
  readonly object: string;
  readonly reason: string;
  readonly message: string;
  readonly count: number;
}

export interface ActorReport {
  /** Where the actors run. */
  readonly node: string;
  readonly actors: readonly ActorView[];
  /** By machine id. */
  readonly charts: Readonly<Record<string, ChartState>>;
}

export interface ActorView {
  readonly id: string;
  /** Set for a machine that the actor `id` has invoked. */
  readonly child?: string;
  readonly machine: string;
  /** The paths of the innermost active states, such as `active.sandboxed.running`. */
  readonly states: readonly string[];
}

export interface ChartState {
  /** Empty for the machine itself. */
  readonly path: string;
  readonly type: 'atomic' | 'compound' | 'parallel' | 'final' | 'history';
  readonly initial: string | null;
  readonly states: readonly ChartState[];
  readonly transitions: readonly ChartTransition[];
}

/** `event` and `guard` are empty if the transition has none. */
export interface ChartTransition {
  readonly event: string;
  readonly guard: string;
  readonly target: string;
}

/** The state of the rehearsal that `shoal dashboard` runs on request. */
export interface RehearsalRun {
  readonly running: boolean;
  readonly finishedMs: number | null;
  readonly error: string | null;
}
