// What the status of a pod or a node says, for the oracles. What always holds: they read it by themselves, so
// that a bug in how the product does so can't hide from them.

import type { Node, Pod } from '../../../../cluster/objects/types.ts';

/** Its containers will not run again. */
export const isOver = ({ status }: Pod): boolean =>
  status?.phase === 'Succeeded' || status?.phase === 'Failed';

/** Neither over nor on its way out: its owner counts it. */
export const isActive = (pod: Pod): boolean => !isOver(pod) && pod.metadata.deletionTimestamp === undefined;

export const isReady = ({ status }: Node | Pod): boolean =>
  status?.conditions?.some(({ type, status: is }) => type === 'Ready' && is === 'True') === true;

/** Ready, and there to stay: its owner counts on it, and Services send to it. */
export const isWell = (pod: Pod): boolean => isReady(pod) && pod.metadata.deletionTimestamp === undefined;
