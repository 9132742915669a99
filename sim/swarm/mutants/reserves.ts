// Bugs by which a greedy client takes the room that healing needs.

import type { Mutant } from './mutant.ts';

const common = { area: 'api', oracle: 'heals-when-full', draw: { classes: ['crash'], users: ['hoarder'] } } as const;

export const reserveMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'reserve-for-anyone',
    what: "clients' writes may use the reserve of controllers and nodes",
    edits: [
      {
        file: 'cluster/state/growth.ts',
        find: '  if (account !== undefined) return clientReserve(state, write);\n',
        replace: '',
      },
    ],
  },
  {
    ...common,
    name: 'no-reserve-for-pods',
    what: 'a replacement pod counts as growth, and waits until somebody makes room',
    edits: [
      {
        file: 'cluster/state/growth.ts',
        find: 'if (missing > budgetLimits.replacementsMax) return',
        replace: 'return',
      },
    ],
  },
];
