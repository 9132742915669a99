// What the peer's own connections reveal about the network: where other members are reached, and how they see this one.

import type { PeerId } from '../ids.ts';

export interface ContactsPort {
  /** Returns the same object until a contact changes. */
  contacts?(): Contacts;
}

/** By peer, from the latest connection that no relay carried. The newest comes last. */
export type Contacts = ReadonlyMap<PeerId, Contact>;

export interface Contact {
  /** The IP address at the other end. */
  readonly host: string;
  /** This peer made the connection, so `host` is an address at which the other accepts them. */
  readonly dialled: boolean;
  /** The address that the other saw instead of this host's own. Null if there is no NAT, or if it has called in. */
  readonly seenAs: string | null;
}

export const noContacts: Contacts = new Map();
