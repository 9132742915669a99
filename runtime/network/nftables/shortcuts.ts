// Does a router's hairpin NAT in its place, for connections from this host and its pods.

import type { Shortcut } from '../../../cluster/ports/pod-network.ts';

export interface Shortcuts {
  /** To this node. */
  readonly own: Shortcut | null;
  readonly others: readonly Shortcut[];
  readonly peerPort?: number | undefined;
}

/**
 * A node learns only from its peers whether it is at another site. So a shortcut to another node spares their
 * connections, and WireGuard's, which find their own way on a LAN.
 */
export function shortcutRules({ own, others, peerPort = 0 }: Shortcuts): readonly string[] {
  return [
    ...(own === null
      ? []
      : ['meta l4proto . th dport vmap @node-ports', 'jump host-ports', `dnat to ${own.to}`].map(
          (rule) => `ip daddr ${own.from} ${rule}`,
        )),
    ...others.map(({ from, to }) => `ip daddr ${from} tcp dport != ${peerPort} dnat to ${to}`),
  ];
}
