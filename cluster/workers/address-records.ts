// Tells workers which addresses belong to pods, so that they can close connections to addresses that no longer do. A
// record holds one node's addresses, and no pod names. Where the member sends the losses themselves
// (`address-losses.ts`), it lists them only while the node is silent, so that a pod's start changes no record.

import { objectKey } from '../ids.ts';
import type { ObjectKey } from '../ids.ts';
import { resources } from '../objects/objects.ts';
import type { Node } from '../objects/types.ts';
import { get } from '../state/query.ts';
import {
  addressBookOf,
  addressesOf,
  addressRecordKey,
  isSilentNode,
  nodesWithChangedAddresses,
  routedSubnet,
  strandedAddresses,
} from '../state/network/pod-addresses.ts';
import type { AddressRecord, KnownAddresses } from '../state/network/pod-addresses.ts';
import { sameContent } from '../canonical.ts';
import type { State } from '../state/state.ts';
import type { Change } from '../state/types.ts';
import type { Failed } from './failed.ts';

export function addressRecordOf(state: State, node: string, failed: Failed): AddressRecord | null {
  try {
    const addresses = listedAddresses(state, node);
    if (addresses === null || addresses === 'unknown') return null;
    const metadata = { name: node, uid: '', resourceVersion: '', creationTimestamp: '' };
    return { apiVersion: 'v1', kind: 'PodAddresses', metadata, addresses, stranded: strandedAddresses(state, node) };
  } catch (error) {
    failed(addressRecordKey(node), error);
    return null;
  }
}

function listedAddresses(state: State, name: string): KnownAddresses {
  const node = get<Node>(state, objectKey(resources.nodes, '', name));
  if (node === null || isSilentNode(node)) return addressesOf(addressBookOf(state), name);
  const subnet = routedSubnet(node);
  return subnet && { subnet, isSilent: false, holders: [], abandoned: [], isComplete: false, isUnlisted: true };
}

/** The keys of the address records that differ between two states. `changes` lead from `before` to `after`. */
export function changedAddressRecords(
  before: State,
  after: State,
  changes: readonly Change[],
  failed: Failed,
): readonly ObjectKey[] {
  const nodes = nodesWithChangedAddresses(changes);
  return [...nodes]
    .filter((node) => !sameContent(addressRecordOf(before, node, failed), addressRecordOf(after, node, failed)))
    .map(addressRecordKey);
}
