// Every port to the world. `runtime/` has the real adapters, and `sim/world/ports` the simulated ones.
//
// A port's methods are called with plain data, return at once and never throw for what the world does:
// completions and facts come back as `PeerEvent`s through the `deliver` that the adapter was made with,
// one at a time, never from inside a call into the port. All of a port's bounds are in `limits/`.
// Who owns what: the peer owns names and tokens it hands out; the adapter owns sockets, files, processes.

import type { AuditPort } from './ports/audit.ts';
import type { ClientsEvent, ClientsPort } from './ports/clients.ts';
import type { ClockPort } from './ports/clock.ts';
import type { ContainersEvent, ContainersPort } from './ports/containers.ts';
import type { DiskEvent, DiskPort } from './ports/disk.ts';
import type { HostEvent, HostPorts } from './ports/host.ts';
import type { NetworkEvent, NetworkPort } from './ports/network.ts';
import type { OncePort } from './ports/once.ts';
import type { OutboundEvent, OutboundPort } from './ports/outbound.ts';
import type { RandomPort } from './ports/random.ts';
import type { TracePort } from './ports/trace.ts';
import type { TrafficPort } from './ports/traffic.ts';

export type * from './ports/audit.ts';
export type * from './ports/clients.ts';
export type * from './ports/clock.ts';
export type * from './ports/containers.ts';
export type * from './ports/disk.ts';
export type * from './ports/host.ts';
export type * from './ports/network.ts';
export * from './ports/once.ts';
export type * from './ports/outbound.ts';
export type * from './ports/random.ts';
export type * from './ports/trace.ts';
export type * from './ports/traffic.ts';

export interface Ports extends HostPorts {
  readonly clock: ClockPort;
  readonly random: RandomPort;
  readonly network: NetworkPort;
  readonly disk: DiskPort;
  readonly containers: ContainersPort;
  readonly traffic: TrafficPort;
  readonly clients: ClientsPort;
  readonly outbound: OutboundPort;
  readonly trace: TracePort;
  /** Where no audit log is kept, there is none. */
  readonly audit?: AuditPort;
  /** Left out where a peer has its process to itself. */
  readonly once?: OncePort;
}

export type PeerEvent =
  | { readonly type: 'timer'; readonly key: string }
  | NetworkEvent | DiskEvent | ContainersEvent | ClientsEvent | OutboundEvent | HostEvent;
