// Released trials that have become something else. Their old names still work.

/** Benchmarks and searches, each with its script and its name there. */
export const formerTrials = {
  'both-worlds': ['bench', 'both-worlds'],
  cascades: ['bench', 'cascades'],
  failover: ['bench', 'failover-timings'],
  'large-volumes': ['bench', 'large-volumes'],
  'point-delay': ['bench', 'point-delay'],
  'real-start': ['bench', 'real-start'],
  'witness-rates': ['bench', 'witness-rates'],
  check: ['search', 'check'],
  'check-names': ['search', 'check-names'],
  'full-machines': ['search', 'full-machines'],
  operators: ['search', 'operators'],
  'placement-mutants': ['search', 'placement-mutants'],
  'witness-mutants': ['search', 'witness-mutants'],
};

/** Parts of other trials. Each function turns the old trial's arguments into the new trial's name and arguments. */
export const mergedTrials = {
  'odd-networks': (networks) => [
    'any-network',
    ...(networks.length === 0 ? ['auto'] : networks.map((name) => `auto/${name}`)),
  ],
  'rented-dual-stack': () => ['rented-servers', '--parts', 'dual-stack'],
  restore: () => ['restore-volumes', 'applications'],
  'upgrade-project': () => ['upgrade', 'project'],
  'upgrade-volume': () => ['upgrade', 'volume'],
};
