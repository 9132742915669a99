// What `--pause` may name. It is the way out of a hang or a leak, which no supervisor can catch.

/** `all` stands for these. Node lifecycle, volumes, endpoints and garbage collection go on. */
const workloadParts: readonly string[] = [
  'scheduler',
  'deployment',
  'replicaset',
  'replicationmanager',
  'daemonset',
  'statefulset',
  'cronjob',
  'job',
  'job-stranded',
  'ttl-after-finished',
  'horizontalpodautoscaler',
  'rebalance',
];

/** `name` is `scheduler`, `nodes` or a controller's. */
export function isPaused(paused: readonly string[] | undefined, name: string): boolean {
  return paused !== undefined && (paused.includes(name) || (paused.includes('all') && workloadParts.includes(name)));
}
