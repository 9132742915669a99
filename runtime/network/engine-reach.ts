// What the pod network needs to know about the container engine.

import type { Duplex } from 'node:stream';
import type { Subnet } from '../../cluster/objects/values/ipv4.ts';
import type { Backend } from '../../cluster/ports/traffic.ts';

export interface EngineReach {
  /** The engine runs as root on this host, so that root can add interfaces to its containers. */
  readonly sharesKernel: boolean;
  /** The subnet of the engine's default bridge. */
  readonly subnet: Subnet | null;
  /** This host has a route to that bridge. Docker Desktop and rootless engines have none. */
  readonly routable: boolean;
  /** Connects to a pod through the engine's API, by running a relay in its sandbox. */
  dial(backend: Backend): Promise<Duplex>;
}
