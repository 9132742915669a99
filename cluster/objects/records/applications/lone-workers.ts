// The annotations of a Deployment whose pod must never run twice, such as a compose project's scheduler.

import { shoalKey } from '../../keys.ts';
import type { Deployment, Pod } from '../../types.ts';

/** On a Deployment, not in its template, so that setting it restarts nothing. */
export const loneAnnotation = shoalKey('lone');
/** On each new pod of such a Deployment, until the leader lets it start. */
export const awaitsTurnAnnotation = shoalKey('awaits-turn');
/** The waiting reason of that pod's containers, once their images are on its node. */
export const waitingForTurn = 'WaitingForTurn';

/** A second replica says that two may run. */
export const isLone = ({ metadata, spec }: Deployment): boolean =>
  metadata.annotations?.[loneAnnotation] === 'true' && (spec.replicas ?? 1) <= 1;

export const awaitsTurn = ({ metadata }: Pod): boolean => metadata.annotations?.[awaitsTurnAnnotation] === 'true';

export const isReadyForTurn = (pod: Pod): boolean =>
  awaitsTurn(pod) &&
  pod.status?.containerStatuses?.some(({ state }) => state?.waiting?.reason === waitingForTurn) === true;
