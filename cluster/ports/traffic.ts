// The port for connections to Services.

import type { Subnet } from '../objects/values/ipv4.ts';

/** Carries connections to Services to their endpoints on this machine. `apply` replaces the whole table. */
export interface TrafficPort {
  apply(routes: readonly Route[]): void;
}

/** How a route treats clients outside the cluster. Nodes and pods pass every list, and without one everyone does. */
export interface RouteAccess {
  /** Who may use the external addresses that have no source ranges of their own. */
  readonly clients?: readonly Subnet[];
  readonly nodePortClients?: readonly Subnet[];
  readonly healthCheckClients?: readonly Subnet[];
  /** A node that serves the port on its own address does so on its private addresses too, such as a VPN's. */
  readonly coversPrivateAddresses?: boolean;
  /** The port was open before Shoal obeyed the host's rules for Docker's ports, and its owner hasn't touched it since. */
  readonly skipsDockerRules?: boolean;
  /** The backends admit clients by address, so not even a private client may appear with a node's. */
  readonly checksClients?: boolean;
}

export interface Route extends RouteAccess {
  /** namespace/name:port, for people. */
  readonly name: string;
  readonly protocol: 'TCP' | 'UDP';
  /** Empty for a headless Service. */
  readonly clusterIP: string;
  readonly port: number;
  /** Set if it stands for a range. Each port of that keeps its number, whatever the backends say. */
  readonly lastPort?: number;
  /** 0: none. */
  readonly nodePort: number;
  /** Sorted; empty: connections are refused. */
  readonly backends: readonly Backend[];
  /** Set if a traffic policy is Local: which traffic goes only to this node's backends, and is dropped without any. */
  readonly local?: { readonly internal: boolean; readonly external: boolean; readonly backends: readonly Backend[] };
  /** Load balancer addresses and external IPs, served on `port`. */
  readonly externalAddresses?: readonly ExternalAddress[];
  /** A client keeps its backend until it has opened no connection for this long. */
  readonly affinitySeconds?: number;
  /** The cluster IP's ports that have no route go to these backends too, and keep their number. */
  readonly allPorts?: true;
  /**
   * Set while the Service's last pod is being replaced on purpose, and identifies that handover. For a limited time,
   * new TCP connections wait, whatever `backends` says.
   */
  readonly handover?: string;
  /** Traefik keeps its connections to the cluster IP, and must give them up when the backends change. */
  readonly isKept?: true;
  readonly healthCheck?: { readonly port: number; readonly localEndpoints: number };
}

export interface Backend {
  readonly ip: string;
  readonly port: number;
  /** The node that it runs on, if its endpoint names one. */
  readonly node?: string;
}

export interface ExternalAddress {
  readonly ip: string;
  /** The clients that may connect. Null for all. */
  readonly sourceRanges: readonly Subnet[] | null;
  /** The IPv6 entries of the same list, if it has any. */
  readonly ipv6SourceRanges?: readonly string[];
  /** From `spec.externalIPs`, so it yields to an address that a load balancer has granted. */
  readonly isExternalIP?: boolean;
  /** It stands for the host's private addresses too. */
  readonly withPrivateAddresses?: boolean;
}
