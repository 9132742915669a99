// Deliberate bugs in turning feature levels on.

import { writers } from './mutant.ts';
import type { Mutant } from './mutant.ts';

export const upgradeMutants: readonly Mutant[] = [
  {
    name: 'level-without-confirmation',
    area: 'raft',
    oracle: 'level-is-supported',
    what: 'the leader trusts what the Nodes said, though a member that is away may have been rolled back since',
    edits: [
      {
        file: 'actors/member/membership/activation.ts',
        find: 'members.every(({ id }) => open.confirmed.has(id)) && ',
        replace: '',
      },
    ],
    draw: { classes: ['upgrade'], minutes: 2, users: writers, chaosOnly: true },
  },
];
