// Benchmarks and searches that were released as trials, each with its script and its name there. The old names still work.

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
