// Bugs by which the status says "survives" of an application that doesn't.

import type { Mutant } from './mutant.ts';

const common = { area: 'api', oracle: 'survives-as-told', draw: { classes: [], users: ['placer'] } } as const;
const folder = 'actors/member/dependencies';

export const survivalMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'survives-with-one-copy',
    what: 'the status overlooks claims that have their only copy on one node',
    edits: [{ file: `${folder}/dependencies.ts`, find: '    ...localDataDependencies(state),\n', replace: '' }],
  },
  {
    ...common,
    name: 'survives-without-room',
    what: 'the status takes for granted that a replacement finds room',
    edits: [{ file: `${folder}/rescheduling.ts`, find: 'return placement;', replace: 'return null;' }],
  },
];
