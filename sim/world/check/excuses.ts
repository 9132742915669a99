// Every case in which a check lets pass what it would otherwise report, with the words of the manual that allow it.
// Runs count the excuses that they use. One that most seeds use has switched its check off.

const volumes = 'guides/replicated-volumes.md';

/** `page` is below `docs/`, and a test looks for `says` in it. */
export const excuses = {
  'all-copies-rolled-back': {
    page: volumes,
    says: 'Disks restored from old snapshots under every copy that is online',
  },
  'salvaged-stale-copy': { page: volumes, says: 'restarts the volume from the copy that you choose, even a stale one' },
  'salvaged-copy-lost': { page: volumes, says: 'writes go to only one copy until more are rebuilt' },
  'forced-prune': { page: volumes, says: "refuses to delete a volume's last good copy without `--force`" },
  'copy-destroyed': { page: volumes, says: 'Its file is gone, its disk or QEMU daemon has failed' },
  'too-few-copies-left': { page: volumes, says: 'Writes wait while fewer copies than this are in sync' },
  'copy-on-lost-node': { page: volumes, says: 'A node stays away for five minutes' },
  'short-rollback': {
    page: volumes,
    says: 'If only one copy is affected, the next comparison repairs it from the majority',
  },
  'damage-was-read': { page: volumes, says: 'the pod or a backup may read it' },
  'damage-among-recent-writes': { page: volumes, says: 'if another copy fails or joins just then' },
  'damage-without-majority': { page: volumes, says: 'can then show that they differ, but not which is right' },
  'volume-mounted-again': { page: volumes, says: "Shoal remounts the volume and restarts the pod's containers" },
  'overtaken-mount': { page: 'internals/checks.md', says: 'may find old blocks, but must get no write acknowledged' },
  'local-volume-lost': { page: 'guides/storage.md', says: 'Every pod that uses the claim then runs there' },
  'restored-without-node': { page: 'operating/restoring.md', says: "force-deletes the claim's pods on that node" },
  'pod-on-lost-node': { page: 'operating/failures.md', says: 'Terminating until the node returns or is given up' },
  'disk-on-lost-node': { page: 'guides/csi.md', says: 'volume stays attached to a lost node' },
  'node-given-up': { page: 'operating/failures.md', says: 'Make sure that the machine is off' },
  'all-members-moved': { page: 'operating/workers.md', says: 'If all members have new addresses, restart the worker' },
  'wrong-clock': { page: 'operating/cluster.md', says: '| Clocks | Synchronized.' },
  'node-stalled': { page: 'operating/failures.md', says: 'stops, evictions and updates of mounted files come late' },
  'peer-seems-dead': { page: 'internals/network.md', says: 'Nodes that gossip takes for dead are not probed' },
  'most-paths-broken': { page: 'guides/networking.md', says: 'A node whose probes fail on most paths leaves out only' },
  'ready-time-ahead': { page: 'guides/workloads.md', says: "counted from the time on its node's clock" },
  'image-destroyed': { page: 'guides/images.md', says: '`shoal status` lists images that are short of copies' },
  'order-failed': { page: 'guides/ingress.md', says: 'A failed order is retried after 15 minutes' },
  'order-limit': { page: 'reference/ingress.md', says: 'certificates a week for the same hosts' },
  'alarm-lost-with-disk': { page: 'internals/notifications.md', says: 'remembers that on its own disk' },
  'agent-restarting': { page: 'operating/health.md', says: 'it restarts one agent or controller' },
  'other-scheduling-policy': { page: 'guides/scheduling.md', says: 'the fullest node' },
  'failed-pod-replaced': { page: 'guides/pods.md', says: 'An evicted pod is `Failed` with reason `Evicted`' },
  'no-node-on-lan': {
    page: 'guides/floating-ips.md',
    says: 'until Shoal has checked that no other host uses the new address',
  },
  'grace-cut-short': {
    page: 'guides/pods.md',
    says: 'the node evicts one pod at a time, with a grace period of at most 1 s',
  },
} as const;

export type ExcuseName = keyof typeof excuses;
export type ExcuseCounts = Readonly<Partial<Record<ExcuseName, number>>>;

/** Call it only where the check would fail without the excuse. */
export type Excuse = (name: ExcuseName) => void;

export function countExcuses(): { readonly excuse: Excuse; readonly counts: ExcuseCounts } {
  const counts: Partial<Record<ExcuseName, number>> = {};
  return { counts, excuse: (name) => void (counts[name] = (counts[name] ?? 0) + 1) };
}
