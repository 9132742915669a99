// Notes where each peer was last reached, and asks those that this peer dials which address they see it at.

import { isIPv4 } from 'node:net';
import { peerId } from '../../../cluster/ids.ts';
import type { PeerId } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { connectionLimits } from '../../../cluster/limits/connections.ts';
import { isLoopback } from '../../../cluster/objects/values/ipv4.ts';
import { noContacts } from '../../../cluster/ports/contacts.ts';
import type { Contact, Contacts } from '../../../cluster/ports/contacts.ts';
import { deviceOf, floatingAddresses } from '../../host/interfaces.ts';
import { remoteHost } from './call-back.ts';
import { exchange, read, write } from './json-exchange.ts';
import type { Connection, Stream } from './types.ts';

/** One JSON frame each way: `{}`, answered with `{ seenAs }`. Anyone may ask. */
export const observedProtocol = '/shoal/observed-address/1';

export interface ContactBook {
  contacts(): Contacts;
  /** Some peer sees this one at an address that it doesn't have. */
  isBehindNat(): boolean;
  connectionOpened(connection: Connection): void;
}

/** `isForwarded`: the operator has given this node the address of a router that forwards its ports. */
export function createContactBook(isMember: (connection: Connection) => boolean, isForwarded: boolean): ContactBook {
  const known = new Map<PeerId, Contact>(),
    callers = new Set<PeerId>();
  let published: Contacts | null = noContacts;

  function note(peer: PeerId, contact: Contact): void {
    const before = known.get(peer);
    if (before?.host === contact.host && before.dialled === contact.dialled && before.seenAs === contact.seenAs) return;
    known.delete(peer);
    known.set(peer, contact);
    published = null;
    const [oldest] = known.size > connectionLimits.openMax ? known.keys() : [];
    if (oldest === undefined) return;
    known.delete(oldest);
    callers.delete(oldest);
  }

  async function ask(connection: Connection, peer: PeerId, host: string): Promise<void> {
    const { seenAs } = ((await exchange(connection, observedProtocol, {}, connectionLimits.handshakeMs)) ?? {}) as {
      seenAs?: unknown;
    };
    if (typeof seenAs !== 'string' || !isIPv4(seenAs)) return;
    // A loopback address is that of a proxy on the other host.
    const isOwn =
      isForwarded || isLoopback(seenAs) || deviceOf(seenAs) !== undefined || floatingAddresses().includes(seenAs);
    note(peer, { host, dialled: true, seenAs: isOwn || callers.has(peer) ? null : seenAs });
  }

  return {
    contacts: () => (published ??= new Map(known)),
    isBehindNat: () => known.values().some(({ seenAs }) => seenAs !== null),
    connectionOpened(connection) {
      const peer = peerId(connection.remotePeer.toString()),
        host = remoteHost(connection);
      if (!connection.direct || !isIPv4(host) || isLoopback(host)) return;
      if (connection.direction === 'outbound') return void ask(connection, peer, host);
      if (!isMember(connection)) return;
      callers.add(peer);
      const before = known.get(peer);
      note(peer, { host, dialled: before?.dialled === true && before.host === host, seenAs: null });
    },
  };
}

export async function answerObserved(stream: Stream, connection: Connection): Promise<void> {
  const signal = AbortSignal.timeout(limits.dialTimeoutMs);
  await read(stream, signal);
  write(stream, { seenAs: remoteHost(connection) });
  await stream.close({ signal });
}
