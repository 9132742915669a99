// A deployed service's old pod may end its drain early, once the leader has marked it and its connections have closed.

import { shoalKey } from '../../keys.ts';
import type { Pod } from '../../types.ts';
import { composeServiceOf } from './project-runs.ts';

/** No live node's rules lead to the pod any more. It holds the pod's uid, so that it means nothing on a copy. */
export const unroutedAnnotation = shoalKey('unrouted');

export const isUnrouted = ({ metadata }: Pod): boolean => metadata.annotations?.[unroutedAnnotation] === metadata.uid;

/**
 * Whether the pod is a deployed service's, and its node can list its sockets. It can't for a pod on the host's network,
 * or with a RuntimeClass such as gVisor.
 */
export const hasWatchedDrain = (pod: Pod): boolean =>
  composeServiceOf(pod) !== undefined && pod.spec.hostNetwork !== true && !pod.spec.runtimeClassName;
