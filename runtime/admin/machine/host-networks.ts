// Checks a range of pod addresses against the networks that this host is on.

import { overlappingNetwork } from '../../network/podnetwork/cluster-cidr.ts';
import { isForeignRoute, readRoutes } from '../../network/podnetwork/host.ts';

/** The network of this host that a range overlaps. Null if the range overlaps none. */
export const hostNetworkIn = (range: string): string | null =>
  overlappingNetwork(range, readRoutes().filter(isForeignRoute));
