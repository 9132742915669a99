// Follows a pod's packet through the nodes' plans, as the kernel's routes and WireGuard's allowed addresses would.

import type { NetworkPlan, PodPath } from '../../../cluster/ports/pod-network.ts';

export interface Leg {
  readonly from: string;
  readonly to: string;
  readonly isEncrypted: boolean;
}

export interface PodRoute {
  readonly legs: readonly Leg[];
  /** The sender splits packets to this size. */
  readonly mtu: number;
}

type Way = Pick<PodPath, 'way' | 'relay' | 'mtu'>;

const plain: Way = { way: 'direct', relay: null, mtu: null };

/**
 * The way of a packet from one node's pods to another's. Null if a node on the way drops the packet, as it does while
 * the plans disagree. A trial probe takes the way on trial.
 */
export function podRoute(
  planOf: (node: string) => NetworkPlan | null,
  from: string,
  to: string,
  isTrial = false,
): PodRoute | null {
  function wayBetween(a: string, b: string, onTrial: boolean): Way | null {
    const path = planOf(a)?.routing?.paths.find(({ node }) => node === b);
    if (!onTrial) return path ?? plain;
    if (path === undefined || path.trial === null) return null;
    return path.trial === 'mtu' ? { ...path, mtu: null } : { ...plain, way: path.trial };
  }
  const there = wayBetween(from, to, isTrial),
    back = wayBetween(to, from, isTrial);
  if (there === null || there.way === 'none' || there.way !== back?.way || there.relay !== back.relay) return null;
  const { way, relay } = there,
    mtu = there.mtu ?? Infinity;
  if (relay === null) return { legs: [{ from, to, isEncrypted: way !== 'direct' }], mtu };
  const hasTunnel = (end: string): boolean =>
    [wayBetween(end, relay, false), wayBetween(relay, end, false)].every((leg) => leg?.way === 'wireguard');
  return hasTunnel(from) && hasTunnel(to)
    ? {
        legs: [
          { from, to: relay, isEncrypted: true },
          { from: relay, to, isEncrypted: true },
        ],
        mtu,
      }
    : null;
}
