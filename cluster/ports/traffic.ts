// The port for connections to Services.

/** Carries connections to Services to their endpoints on this machine. `apply` replaces the whole table. */
export interface TrafficPort { apply(routes: readonly Route[]): void }

export interface Route {
  /** namespace/name:port, for people. */
  readonly name: string;
  readonly protocol: 'TCP' | 'UDP';
  /** Empty for a headless Service. */
  readonly clusterIP: string;
  readonly port: number;
  /** 0: none. */
  readonly nodePort: number;
  /** Sorted; empty: connections are refused. */
  readonly backends: readonly { readonly ip: string; readonly port: number }[];
}
