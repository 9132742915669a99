// The trials that a release needs: each must have passed since the release before. `npm run trial core` runs them.

export const coreTrials = [
  'three-commands',
  'pools',
  'replicated-volume',
  'power-cut',
  'witness',
  'two-machines',
  'scheduled-backups',
  'upgrade',
  'rented-servers',
  'consistency',
  'published-bugs',
  'isolation',
  'open-ports',
];
