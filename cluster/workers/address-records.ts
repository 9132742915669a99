// Tells workers which addresses belong to pods, so that they can close connections to addresses that no longer do. A
// record holds one node's addresses, and no pod names. Where the member sends the losses themselves
// (`address-losses.ts`), it lists them only while the node is silent, so that a pod's start changes no record.

import type { ObjectKey } from '../ids.ts';
import {
  addressBookOf,
  addressesOf,
  addressRecordKey,
  nodesWithChangedAddresses,
  strandedAddresses,
} from '../state/network/pod-addresses.ts';
import type { AddressRecord, NodeAddresses } from '../state/network/pod-addresses.ts';
import { sameContent } from '../canonical.ts';
import type { State } from '../state/state.ts';
import type { Change } from '../state/types.ts';
import type { Failed } from './failed.ts';

export function addressRecordOf(state: State, node: string, failed: Failed): AddressRecord | null {
  try {
    const known = addressesOf(addressBookOf(state), node);
    if (known === null || known === 'unknown') return null;
    const addresses: NodeAddresses = known.isSilent
      ? known
      : { ...known, holders: [], isComplete: false, isUnlisted: true };
    const metadata = { name: node, uid: '', resourceVersion: '', creationTimestamp: '' };
    return { apiVersion: 'v1', kind: 'PodAddresses', metadata, addresses, stranded: strandedAddresses(state, node) };
  } catch (error) {
    failed(addressRecordKey(node), error);
    return null;
  }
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
