// The features that stay off until every node supports them, and the feature level that turns each on. Code checks
// `supports(state, feature)`. The manual's page of feature levels is generated from this file.

import { finishUpgradeHint } from './release.ts';
import type { featureLevels } from './release.ts';

interface Gate {
  /** For a new feature, the level of the release in development. A released level gains no features. */
  readonly level: (typeof featureLevels)[keyof typeof featureLevels];
  /** The feature's description in the manual. Its links are relative to docs/reference/. */
  readonly help: string;
}

/** In alphabetical order. */
export const features = {
  'accepted-size': { level: 8, help: 'Accepting a cluster of one or two machines.' },
  'address-losses': {
    level: 8,
    help: "Workers aren't told of other nodes' new pods, only of the addresses that pods give up.",
  },
  'backup-hooks': { level: 5, help: 'Backup hooks, and the sync before a snapshot.' },
  'block-repairs': {
    level: 10,
    help: "Repairing [unreadable sectors](../guides/replicated-volumes.md#unreadable-sectors) of a volume's copies, and dropping a copy whose disk is slow.",
  },
  'block-hashes': {
    level: 10,
    help: "[Stored hashes](../guides/replicated-volumes.md#stored-hashes) of a volume's blocks, by which two copies can tell which of them is damaged.",
  },
  'ca-rotation': { level: 3, help: 'Replacing the certificate authority.' },
  'checked-copies': { level: 4, help: 'Votes and scrubs among the copies of a volume, salvage and prune.' },
  chores: { level: 9, help: 'The lock and the records of [chores](../operating/chores.md#unfinished-chores).' },
  'closed-namespaces': { level: 11, help: '[Closed namespaces](../guides/networking.md#closed-namespaces).' },
  'cluster-backups': {
    level: 4,
    help: "The cluster's backup schedule, pushed images in backups, and `shoal volume restore`.",
  },
  'compose-networks': {
    level: 6,
    help: 'For deployed services: `host-gateway`, readiness by any port, and names that reach a service before it is healthy.',
  },
  'compose-pods': {
    level: 5,
    help: 'Stop signals, and what [`shoal deploy` asks of nodes](deploying.md#choosing-nodes).',
  },
  'concurrent-writers': {
    level: 11,
    help: 'Updating a service [without a pause](deploying.md#volumes-with-two-writers) if its volumes allow two writers.',
  },
  'container-users': { level: 8, help: "The `user` in a container's status." },
  'control-plane-label': { level: 7, help: 'New members take the control-plane label if the others have it.' },
  'copy-estimates': { level: 9, help: 'The time left for comparing or resyncing a copy.' },
  csi: { level: 3, help: 'CSI drivers.' },
  'database-volumes': {
    level: 11,
    help: 'Mounting the replicated claim of a recognised database [without the data journal](../guides/replicated-volumes.md#data-journaling).',
  },
  deltas: { level: 3, help: 'Log entries that carry only what an update changed.' },
  'dns-test': { level: 6, help: 'The daily test of the DNS credential.' },
  'dns-zone': { level: 5, help: 'The [DNS zone](../guides/rented-servers.md).' },
  'domain-checks': { level: 5, help: 'The record of domains, and their checks through each node.' },
  'doubtful-blocks': {
    level: 11,
    help: "Saving a volume's [doubtful blocks](../guides/replicated-volumes.md#data-in-doubt) on the node that held them, and the problems `VolumeDataInDoubt` and `VolumeBlocksUnverified`.",
  },
  drills: { level: 5, help: '[Drills](../operating/drills.md).' },
  'exclusive-claims': { level: 4, help: 'Pods that take turns on a replicated claim.' },
  'fenced-runs': {
    level: 11,
    help: 'A [scheduled run](../guides/schedules.md#when-a-node-is-lost) that loses its node starts elsewhere.',
  },
  fencing: { level: 2, help: 'Fenced failover.' },
  'file-owners': { level: 7, help: "The owners of a deployed service's private files." },
  'foreign-volume-backups': { level: 5, help: 'Backups of hostPath, NFS and CSI claims.' },
  handovers: { level: 7, help: 'New connections wait while a deployed service is handed over.' },
  'health-check-ports': { level: 8, help: 'A Service gets its `healthCheckNodePort` in the write that asks for one.' },
  'image-store': { level: 3, help: 'The image store.' },
  ipv6: { level: 6, help: '[IPv6](../guides/ipv6.md), once an administrator turns it on.' },
  'joint-snapshots': {
    level: 10,
    help: "Restore points and backups take a project's volumes [at one instant](backups.md#one-instant), or record the gap.",
  },
  'kept-logs': {
    level: 6,
    help: "Reading the logs of a compose project's ended containers, and why each service last ended.",
  },
  'kept-volumes': {
    level: 10,
    help: 'Keeping the volumes that `down -v` removes from a [protected project](../guides/protection.md).',
  },
  'kernel-round-trip': {
    level: 11,
    help: "Choosing [write-through](../guides/replicated-volumes.md#speed) by the kernel's figure for a round trip.",
  },
  'lan-write-through': { level: 8, help: 'Write-through for fast disks on a LAN, from the next mount of a volume on.' },
  'lasting-snapshots': {
    level: 9,
    help: "A replicated volume's snapshot outlasts a restart of its pods, from its next mount on.",
  },
  'layer-receipts': { level: 6, help: 'A confined namespace must upload the layers of its images.' },
  'local-reads': { level: 8, help: 'Reads of a replicated volume ask only one copy, from its next mount on.' },
  'log-since-time': { level: 7, help: "A log's exact `sinceTime`, instead of an age in whole seconds." },
  'memory-estimates': { level: 7, help: 'Estimates of the memory that workloads and nodes use.' },
  'memory-figures': { level: 7, help: "Nodes report their pods' memory without page cache, and its peak." },
  'namespace-images': { level: 5, help: "A namespace's own images." },
  'namespace-restores': {
    level: 5,
    help: 'Restoring into an existing namespace, and filling a restored volume again after its node is lost.',
  },
  'network-settings': { level: 3, help: 'Further pod ranges and floating addresses.' },
  'node-health': { level: 3, help: "Nodes' self-checks, and the timing and preparation of elections." },
  'operator-timings': {
    level: 7,
    help: "Kubernetes' [delays for operators' pods](failure-signals.md) when a node is lost.",
  },
  'optional-data-journal': { level: 10, help: 'A replicated claim can turn data journaling off.' },
  'path-probes': { level: 3, help: 'Probes of the paths between nodes.' },
  'pod-profiles': {
    level: 2,
    help: '`runtimeClassName`, `overhead`, image volumes, `seLinuxOptions`, AppArmor and `Localhost` seccomp profiles, and named CronJob time zones.',
  },
  'pod-resources': {
    level: 3,
    help: "Pod-level resources, user namespaces, block devices, recursively read-only mounts and containers' restart rules.",
  },
  'port-guards': { level: 3, help: "The guards on Services' ports." },
  previews: {
    level: 10,
    help: '[Previews](../guides/previews.md), closed projects, and enforced sizes of local volumes.',
  },
  'process-limits': { level: 7, help: 'For deployed services: `pids_limit`, `ulimits` and `cpu_shares`.' },
  'protection-marks': {
    level: 11,
    help: '[Protection](../guides/protection.md) that only an administrator can end, and a list of kept volumes that outlasts a restore.',
  },
  'project-fences': { level: 8, help: "A write that a project's command has given up can't take effect later." },
  'qemu-upgrades': { level: 9, help: 'The problem `RebootDue`.' },
  'reached-limits': {
    level: 11,
    help: 'On workers: the problems `DiskWriterStopped`, `ProcessLimitReached` and `IoCostFailed`.',
  },
  'refusal-codes': { level: 5, help: 'Codes that say why the leader refused a write.' },
  'relaxed-validation': {
    level: 8,
    help: "Service names that start with a digit, negative grace periods, `windowsOptions`, updates with `resourceVersion` 0, and changing a suspended Job's resources or a CSI driver's `fsGroupPolicy` and volume limit.",
  },
  'release-notices': { level: 10, help: 'Sending deployments and rollbacks to the webhook.' },
  'repeated-precopies': { level: 10, help: "Starting a move's pods again while its copy is repeated." },
  'replace-first': {
    level: 5,
    help: 'Replicas that [stay until their replacement is ready](../operating/failures.md#when-the-node-returns).',
  },
  precopies: { level: 9, help: 'Copying a local volume before its hooks run or its pods stop.' },
  'replica-turns': {
    level: 11,
    help: 'In a restore point, replicas that share a disruption budget [take turns](backups.md#one-instant).',
  },
  'replicated-volumes': { level: 3, help: 'Replicated volumes, and backing up and moving volumes.' },
  'reserve-shares': { level: 5, help: "Shares of the state's reserves by account." },
  resize: { level: 2, help: 'In-place resize. Quotas charge a resized pod for what it still holds.' },
  'resize-rules': {
    level: 8,
    help: "Resizing init containers, and refusing a resize that exceeds the node's allocatable resources.",
  },
  'restore-points': { level: 7, help: 'Restore points, and keeping backups by hours, days and weeks.' },
  'salvage-losses': {
    level: 9,
    help: 'Remembering that a salvage gave up writes, and how old the copies were at a recovery.',
  },
  'salvage-undo': { level: 7, help: 'Undoing the salvage of a volume from a copy that turns out to be lost.' },
  schedules: {
    level: 10,
    help: "A project's [scheduled commands](../guides/schedules.md), which wait while its data is restored or moved.",
  },
  'set-aside-data': { level: 8, help: 'Keeping the data that an automatic rollback replaces.' },
  'set-aside-volumes': {
    level: 10,
    help: 'Keeping the volumes that a restore replaces if no restore point has their data.',
  },
  'site-options': { level: 7, help: "Checks of deployed sites' pages, redirects from `www`, and passwords." },
  'spare-images': { level: 6, help: 'Spare images for a failover.' },
  'state-limit': { level: 4, help: "A limit of the state that follows the members' memory." },
  'sync-after-write': {
    level: 7,
    help: 'Write-through that is safe on QEMU 10, also for mounted volumes, and that ends where a node lacks what it needs.',
  },
  'task-progress': { level: 9, help: 'Progress of backups, restores and moves.' },
  'task-shortages': {
    level: 8,
    help: 'Ending a restore in place at once if room is lacking. A failed task records that its node has no restic.',
  },
  'two-machines': {
    level: 8,
    help: "Replicated volumes for a new project on two servers, and salvaging a leftover into a claim beside its volume's.",
  },
  'volume-copies-label': { level: 9, help: 'The label `shoal.dev/volume-copies`.' },
  'volume-use': { level: 4, help: "Reports of volumes' used and free space." },
  wireguard: { level: 3, help: 'WireGuard.' },
  witnesses: {
    level: 8,
    help: '[Witnesses](../operating/small-clusters.md), and volumes that go on with one of two copies.',
  },
  'worker-addresses': { level: 7, help: 'On workers: ending connections to pods that are gone.' },
  'worker-patches': { level: 6, help: 'Compressed updates to workers, which carry only what changed.' },
  workers: { level: 3, help: 'Workers.' },
  'write-checks': { level: 5, help: 'Judging replicated volumes by their writes.' },
  'write-through': { level: 6, help: 'Write-through for replicated volumes, from their next mount on.' },
} as const satisfies Record<string, Gate>;

export type Feature = keyof typeof features;

export const levelSupports = (level: number, feature: Feature): boolean => level >= features[feature].level;

/** Completes a sentence such as "drills need …". */
export const neededLevel = (feature: Feature): string =>
  `feature level ${features[feature].level}; ${finishUpgradeHint}`;
