// Closes this node's connections to addresses that no longer belong to a pod. The clients would not notice otherwise: a
// client that is sending waits 15 minutes for the kernel to give up, and one that awaits a response may wait for ever.
// It also closes pods' connections to the API of an unreachable member.

import { networkConfigKey, parseNetworkConfig, podRanges } from '../../../cluster/objects/network/network-config.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { ConfigMap, Node } from '../../../cluster/objects/types.ts';
import type { AddressRange } from '../../../cluster/objects/values/address-ranges.ts';
import {
  addressBookOf,
  addressesOf,
  isSameBook,
  nodesWithChangedAddresses,
} from '../../../cluster/state/pod-addresses.ts';
import type { AddressBook, KnownAddresses } from '../../../cluster/state/pod-addresses.ts';
import { get, list } from '../../../cluster/state/query.ts';
import type { PeerServices } from '../../core/services.ts';
import type { Agent } from '../agent.ts';
import { lossOf, unassignedRanges } from './lost-addresses.ts';
import { lostApiServers } from './lost-api-servers.ts';
import { createRefusals } from './refusals.ts';

export function createConnectionAgent(services: PeerServices): Agent | null {
  const port = services.host?.ports.podNetwork?.connections;
  if (port === undefined) return null;
  const refusals = createRefusals(services, (ips) => port.refuse(ips));
  const awaitingAudit = new Set<string>();
  const readBook = (): AddressBook => addressBookOf(services.state(), services.self.isWorker);
  /**
   * The addresses before and after the latest batch of log entries. The agent is notified of each entry only after the
   * whole batch has been applied.
   */
  let books: { readonly before: AddressBook; readonly after: AddressBook } | null = null;
  /** The addresses in the state that the peer loaded at startup. No connection is closed until the peer has caught up. */
  let stored: AddressBook | null = null;

  function review(
    name: string,
    before: KnownAddresses,
    after: KnownAddresses,
    isUnwatched = false,
  ): readonly AddressRange[] {
    const isOwn = name === services.self.name;
    const loss = lossOf({ before, after, isOwn, awaitsAudit: isUnwatched || awaitingAudit.has(name) });
    if (loss.awaitsAudit) awaitingAudit.add(name);
    else awaitingAudit.delete(name);
    if (after === 'unknown') return loss.ranges;
    const isUnreachable = !isOwn && (after === null || after.isSilent);
    if (isUnreachable && before !== null && before !== 'unknown') refusals.add(before.subnet, loss.released);
    if (after !== null) refusals.review(after, isOwn);
    return loss.ranges;
  }

  function end(lost: readonly AddressRange[]): void {
    refusals.publish();
    if (lost.length > 0) port?.end(lost);
  }

  /** Checks all nodes for lost addresses. Pods may have been deleted while the peer was down, or just before it stopped. */
  function audit(): void {
    const state = services.state();
    const book = readBook();
    const nodes = list<Node>(state, resources.nodes);
    const config = parseNetworkConfig(get<ConfigMap>(state, networkConfigKey));
    const lost = nodes.flatMap(({ metadata: { name } }) =>
      review(name, stored === null ? 'unknown' : addressesOf(stored, name), addressesOf(book, name), true),
    );
    books = { before: book, after: book };
    stored = null;
    end([...lost, ...unassignedRanges(podRanges(config?.clusterCIDR ?? ''), nodes)]);
  }

  return {
    start() {
      if (services.isStale?.() === true) stored = readBook();
      else audit();
    },
    caughtUp() {
      if (stored !== null) audit();
    },
    changes(_, changes) {
      if (books === null) return;
      const book = readBook();
      if (!isSameBook(book, books.after)) books = { before: books.after, after: book };
      const { before, after } = books;
      const nodes = nodesWithChangedAddresses(changes);
      end(nodes.flatMap((name) => review(name, addressesOf(before, name), addressesOf(after, name))));
      for (const server of lostApiServers(services.state(), changes, services.self.name)) port.endToApi(server);
    },
    stop: refusals.stop,
  };
}
