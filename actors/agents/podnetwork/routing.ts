// This node's side of the paths to other nodes under the backends `adaptive` and `wireguard`: whom to send its
// encrypted packets to, and which traffic for a node's own address joins them.

import { peerId } from '../../../cluster/ids.ts';
import { contains, isIpv4, isPrivate } from '../../../cluster/objects/values/ipv4.ts';
import { sharedLan } from '../../../cluster/objects/network/node-lans.ts';
import { owningPeer } from '../../../cluster/objects/network/node-network.ts';
import { noContacts } from '../../../cluster/ports/contacts.ts';
import type { Contact, Contacts } from '../../../cluster/ports/contacts.ts';
import type { PodPath, Routing } from '../../../cluster/ports/pod-network.ts';
import { floatingIpSettingsOf } from '../../../cluster/state/network/floating-ips.ts';
import { podPathsIn } from '../../../cluster/state/network/pod-paths.ts';
import type { PathEnd, PodPaths } from '../../../cluster/state/network/pod-paths.ts';
import type { State } from '../../../cluster/state/state.ts';

/** Returns a function that keeps its result until the nodes or the contacts change. Undefined under the other backends. */
export function trackRouting(nodeName: string): (state: State, contacts?: Contacts) => Routing | undefined {
  let known: { readonly paths: PodPaths; readonly contacts: Contacts; readonly routing: Routing } | null = null;
  return (state, contacts = noContacts) => {
    const paths = podPathsIn(state);
    if (paths === null) return undefined;
    if (known?.paths !== paths || known.contacts !== contacts) {
      known = { paths, contacts, routing: routingOf(paths, nodeName, contacts, floatingIpSettingsOf(state).virtualIP) };
    }
    return known.routing;
  };
}

/** `virtualIP` may be the address that this node joined through. It moves, so it can't be a tunnel's endpoint. */
export function routingOf(
  paths: PodPaths,
  nodeName: string,
  contacts: Contacts,
  virtualIP: string | null = null,
): Routing {
  const { backend, ends } = paths,
    self = ends.get(nodeName);
  if (self === undefined) return { backend, behindNat: false, paths: [] };
  const holders = Map.groupBy(ends.values(), ({ address }) => address);
  const all = [...ends.values()]
    .filter((other) => other !== self)
    .flatMap((other): PodPath[] => {
      const { way, relay, mtu, trial } = paths.between(self, other);
      if (way === 'direct' && mtu === null && trial === null) return [];
      const contact = contacts.get(peerId(owningPeer(other.node) ?? ''));
      const isTunneled = way === 'wireguard' || way === 'relay';
      const hasTunnel = isTunneled || trial === 'wireguard';
      const dialled =
        contact?.dialled === true && contact.host !== virtualIP && isIpv4(contact.host) ? contact.host : null;
      return [
        {
          node: other.name,
          way,
          relay,
          mtu,
          trial,
          publicKey: hasTunnel ? other.publicKey : null,
          endpoint: hasTunnel ? endpointOf(self, other, dialled) : null,
          // With encryption everywhere, a missing tunnel stops this traffic too.
          nodeTraffic:
            (isTunneled || backend === 'wireguard') && holders.get(other.address)?.length === 1
              ? nodeTrafficTo(self, other, contact)
              : 'none',
        },
      ];
    });
  return { backend, behindNat: self.nat !== null, paths: all };
}

/** Null for a node behind another NAT. It calls first, and WireGuard answers where it called from. */
function endpointOf(self: PathEnd, other: PathEnd, dialled: string | null): string | null {
  // A cloud VM is often reached at an address that it doesn't know itself.
  if (self.nat !== null && other.nat === null) return dialled ?? other.address;
  const shared = self.lans && other.lans && sharedLan({ ...self, lans: self.lans }, { ...other, lans: other.lans });
  return shared?.other ?? (self.nat === other.nat ? other.address : null);
}

function nodeTrafficTo(self: PathEnd, other: PathEnd, contact: Contact | undefined): PodPath['nodeTraffic'] {
  const { address } = other;
  // A node whose address belongs to a router in front of it would not accept these packets.
  if (other.lans?.some((lan) => lan.address === address) !== true) return 'none';
  if (other.nat === null || other.nat === self.nat || contact?.host === address) return 'pods';
  // Private ranges repeat between sites. Here the address may be a neighbour's.
  return isPrivate(address) && self.lans?.every(({ range }) => !contains(range, address)) === true ? 'all' : 'none';
}
