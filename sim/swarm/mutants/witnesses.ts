// Bugs by which a witness does more than vote. `test/searches/witness-mutants.ts` has those that named scenarios catch.

import type { Mutant } from './mutant.ts';

const oracle = 'witness-only-votes';

export const witnessMutants: readonly Mutant[] = [
  {
    name: 'witness-keeps-the-lead',
    area: 'raft',
    what: 'a witness that was elected never hands over',
    edits: [{ file: 'cluster/log/log.ts', find: '  yieldToServer(log, leading);\n', replace: '' }],
    oracle,
    draw: {
      peers: 3,
      minutes: 1,
      witness: true,
      classes: ['cut-leader', 'crash', 'partition'],
      users: ['registrar-1'],
    },
  },
  {
    name: 'witness-holds-copies',
    area: 'controllers',
    what: 'a witness is given copies of pushed images',
    edits: [{ file: 'cluster/state/images/images.ts', find: ' && !isWitnessNode(node)', replace: '' }],
    oracle,
    draw: { peers: 3, minutes: 1, witness: true, classes: [], users: ['pusher'] },
  },
];
