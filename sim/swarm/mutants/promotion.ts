// Mutants that make a database operator learn of a lost node too early, or never.

import type { Mutant } from './mutant.ts';

const common = { area: 'controllers', oracle: 'safe-promotion', draw: { classes: [], users: ['elector'] } } as const;
const file = 'actors/leader/node/operator-delays.ts';

export const promotionMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'operator-sees-loss-at-once',
    what: "an operator's pod turns unready as soon as its node is silent",
    edits: [{ file, find: 'kubernetesLagMs(timingsOf(state)) === 0 ||', replace: 'true ||' }],
  },
  {
    ...common,
    name: 'operator-never-sees-loss',
    what: "an operator's pod stays Ready on a lost node",
    edits: [{ file, find: '.filter(hidesNodeLoss)', replace: '.filter(() => false)' }],
  },
];
