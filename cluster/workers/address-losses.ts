// Finds the addresses that pods give up, which a member sends to its workers. A pod's start then costs them nothing.
//
// A loss has the revision of the change that caused it. Members apply the log in different batches, and a worker that
// moves between them must neither miss a loss nor act on it twice.

import { sameContent } from '../canonical.ts';
import { splitKey } from '../ids.ts';
import type { Revision } from '../ids.ts';
import { resources } from '../objects/objects.ts';
import type { Node, Pod } from '../objects/types.ts';
import { contains } from '../objects/values/ipv4.ts';
import type { AddressLoss } from '../protocol/workers.ts';
import { addressBookOf, addressesOf, heldAddressOf, routedSubnet } from '../state/network/pod-addresses.ts';
import type { NodeAddresses } from '../state/network/pod-addresses.ts';
import type { State } from '../state/state.ts';
import type { Change } from '../state/types.ts';
import { contentsOf, defaultServiceCidr, emptyContents } from '../state/state.ts';
import type { Failed } from './failed.ts';
import { rethrow } from './failed.ts';
import { workerLimits } from '../limits/workers.ts';

export interface DatedLoss extends AddressLoss {
  readonly revision: Revision;
}

/** `changes` lead from `before` to `after`. */
export function lossesBetween(before: State, after: State, changes: readonly Change[], failed: Failed): DatedLoss[] {
  return changes.flatMap((change) => {
    const { resource } = splitKey(change.key);
    try {
      if (resource === resources.pods) return lossOfPod(before, after, change);
      return resource === resources.nodes ? lossOfNode(before, change) : [];
    } catch (error) {
      failed(change.key, error);
      return [];
    }
  });
}

/** The latest losses in the log that a member applies before it serves workers, as when it replays it after a restart. */
export interface LossBacklog {
  readonly state: State;
  readonly losses: readonly DatedLoss[];
}

export const emptyBacklog: LossBacklog = { state: emptyContents(defaultServiceCidr), losses: [] };

export function advanceBacklog(backlog: LossBacklog, state: State, changes: readonly Change[]): LossBacklog {
  const found = lossesBetween(backlog.state, state, changes, rethrow);
  const losses =
    found.length === 0 ? backlog.losses : [...backlog.losses, ...found].slice(-workerLimits.sharedChangesKept);
  return { state: contentsOf(state), losses };
}

function lossOfPod(before: State, after: State, { type, revision, object, previous }: Change): DatedLoss[] {
  const pod = previous as Pod | null;
  const ip = pod === null ? '' : heldAddressOf(pod);
  if (pod === null || ip === '' || (type !== 'DELETED' && heldAddressOf(object as Pod) === ip)) return [];
  const earlier = addressesIn(before, pod.spec.nodeName ?? '');
  const later = addressesIn(after, pod.spec.nodeName ?? '');
  const subnet = (earlier ?? later)?.subnet;
  if (subnet === undefined || !contains(subnet, ip)) return [];
  // If another pod has had the address all along, the connections may be its own.
  const remaining = later?.holders.filter(([held]) => held === ip).map(String) ?? [];
  const isShared = earlier?.holders.some((holder) => remaining.includes(String(holder))) === true;
  return isShared ? [] : [{ revision, subnet, ips: [ip] }];
}

/** A node that is deleted, or loses its subnet, loses the addresses of all its pods. */
function lossOfNode(before: State, { type, revision, object, previous }: Change): DatedLoss[] {
  const subnet = previous === null ? null : routedSubnet(previous as Node);
  if (subnet === null || (type !== 'DELETED' && sameContent(subnet, routedSubnet(object as Node)))) return [];
  const ips = addressesIn(before, object.metadata.name)?.holders.map(([ip]) => ip) ?? [];
  return ips.length === 0 ? [] : [{ revision, subnet, ips }];
}

function addressesIn(state: State, node: string): NodeAddresses | null {
  const addresses = addressesOf(addressBookOf(state), node);
  return addresses === 'unknown' ? null : addresses;
}

/** One loss for each subnet, as workers get them. */
export function mergeLosses(losses: readonly AddressLoss[]): AddressLoss[] {
  const bySubnet = Map.groupBy(losses, ({ subnet }) => `${subnet.base}/${subnet.size}`);
  return [...bySubnet.values()].flatMap(([first, ...others]) =>
    first === undefined ? [] : { subnet: first.subnet, ips: [first, ...others].flatMap(({ ips }) => ips) },
  );
}
