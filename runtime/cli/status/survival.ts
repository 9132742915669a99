// The lines of `shoal status` and `shoal add` about what would not survive the failure of a node.

import type { Problem } from '../../../actors/peer/status.ts';
import { wholeMebibytes } from '../../../cluster/objects/values/amounts.ts';
import type { Survival } from '../../../cluster/protocol/dependencies.ts';

/** Replaces the sentence with "survives" for a cluster that has a voter to spare. Null if that sentence is true. */
export function survivalCaveat(survival: Survival | undefined): string | null {
  const quorum = 'The cluster keeps its quorum if any one node fails';
  if (survival === undefined) return `${quorum}. This peer does not check the applications.`;
  if (survival.verdict === 'yes') return null;
  return survival.verdict === 'no' ? `${quorum}, but not all applications and data would last.` : `${quorum}.`;
}

export function roomLines(survival: Survival | undefined): string[] {
  if (survival?.room === undefined) return [];
  const { node, memoryBytes } = survival.room;
  const amount = wholeMebibytes(Math.abs(memoryBytes));
  const outcome = memoryBytes < 0 ? `lack ${amount}` : `have ${amount} to spare`;
  const isScattered = memoryBytes >= 0 && survival.exceptions.some(({ missingBytes }) => missingBytes !== undefined);
  const caveat = isScattered ? ', but a pod needs its memory on one node' : '';
  return [`Room: after the worst single failure, that of ${node}, the other nodes together would ${outcome}${caveat}.`];
}

/** Leaves out the exceptions that are among `shown`. */
export function exceptionLines(survival: Survival | undefined, shown: readonly Problem[] = []): string[] {
  const { exceptions = [], omitted = 0, notChecked = [], caveats = [] } = survival ?? {};
  return [
    ...exceptions
      .filter(({ message }) => !shown.some((problem) => problem.message.startsWith(message)))
      .map(({ message, fix, isChosen }) => `- ${isChosen ? 'By choice: ' : ''}${message} ${fix}`),
    ...(omitted > 0 ? [`- ${omitted} more ${omitted === 1 ? 'depends' : 'depend'} on a single node.`] : []),
    ...notChecked.map((what) => `Not checked: ${what}`),
    ...caveats.map((caveat) => `Note: ${caveat}`),
  ];
}
