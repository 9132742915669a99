// How a Node is shared with a cloud's controller manager (`--cloud-provider external`).

import type { Node, Taint } from '../types.ts';

export type Addresses = NonNullable<NonNullable<Node['status']>['addresses']>;

/** The controller manager looks only at new nodes with this taint, and removes it when it has set them up. */
export const uninitializedTaint: Taint = {
  key: 'node.cloudprovider.kubernetes.io/uninitialized',
  value: 'true',
  effect: 'NoSchedule',
};

/** The peer's own address. Only nodes with a cloud provider have it. */
export const providedAddressAnnotation = 'alpha.kubernetes.io/provided-node-ip';

/** Peers route to a node's first InternalIP, so that stays the peer's own address, whatever the cloud reports. */
export function withOwnAddress(addresses: Addresses, own: string): Addresses {
  if (addresses.find(({ type }) => type === 'InternalIP')?.address === own) return addresses;
  const others = addresses.filter(({ type, address }) => type !== 'InternalIP' || address !== own);
  return [{ type: 'InternalIP', address: own }, ...others];
}
