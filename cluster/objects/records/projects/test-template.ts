// How a scenario asks `shoal deploy --print --nodes` for a project that is to run as under Docker, and what it is told.
// The cluster ignores these annotations.

import { shoalKey } from '../../keys.ts';
import type { Pod } from '../../types.ts';

export const asUnderDockerVariable = 'SHOAL_AS_UNDER_DOCKER';

/** Names the service that is the test, as objects spell it. It always gets a pod of its own. */
export const suiteVariable = 'SHOAL_SUITE_SERVICE';

/** Asks for the project's `x-shoal.workload` too, as the `spec` of a further object of this kind. No cluster has one. */
export const workloadVariable = 'SHOAL_PRINT_WORKLOAD';
export const workloadKind = 'TestWorkload';

/** The service whose network the suite shares, with `network_mode: service:NAME`. */
export const networkOwnerAnnotation = shoalKey('test-network-owner');

export const fixedAddressAnnotation = shoalKey('test-address');

/** With "true", the compose file has the service restarted, so its program may exit on purpose. */
export const mayExitAnnotation = shoalKey('test-may-exit');

/** The ports inside the container that the compose file publishes, separated by commas. */
export const publishedPortsAnnotation = shoalKey('test-published-ports');
export const publishedPortsMax = 100;
export const publishedPortsOf = ({ metadata }: Pod): number[] =>
  metadata.annotations?.[publishedPortsAnnotation]?.split(',').map(Number) ?? [];

/**
 * The start of a container's name, such as `shop-db`, to which Compose adds the replica's number. Absent if the service
 * has a `container_name`.
 */
export const containerStemAnnotation = shoalKey('test-container-stem');

/** The aliases, separated by commas, that the service shares with one that has the Services of those names. */
export const sharedAliasesAnnotation = shoalKey('test-shared-aliases');
