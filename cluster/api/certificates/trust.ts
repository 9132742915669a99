// What the cluster trusts: its CA and, during a rotation, the keys that are being replaced.

import type { Secret } from '../../objects/types.ts';
import { get } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import { authorityIn, authorityKey } from '../access/authority.ts';
import type { Authority } from '../access/authority.ts';
import { joinPem } from './pem.ts';
import { readCertificate } from './x509.ts';

export { joinPem };

/** The object at `authorityKey`. Its `data` holds the CA that signs. */
export interface StoredAuthority extends Secret {
  readonly crossSigned?: readonly string[];
  readonly rotation?: Rotation;
  /** The next CA, from feature level 3. Peers trust it, but it signs nothing yet. `announcedAt` is RFC 3339. */
  readonly upcoming?: Authority & { readonly announcedAt: string };
}

export interface Rotation {
  /** RFC 3339. */
  readonly endsAt: string;
  /** Certificates of the CAs, and IDs of the token keys, that are trusted until then. */
  readonly previous: readonly string[];
  readonly previousTokenKeys: readonly string[];
  /** The next CA of the aggregation layer. Aggregated APIs learn it now, and peers switch to it at the end. */
  readonly frontProxy: Authority;
}

export interface Trust {
  readonly authority: Authority;
  /** Certificates of replaced CAs whose client certificates are still accepted. */
  readonly previous: readonly string[];
  /**
   * Each CA as signed by its predecessor, newest first. Servers send these along, because many clients load their
   * CA file only once.
   */
  readonly crossSigned: readonly string[];
  /** The certificate of a CA that is about to take over. */
  readonly upcoming?: string | undefined;
}

/** Trust without the CA's key. */
export type TrustedCertificates = Omit<Trust, 'authority'> & { readonly authority: Pick<Authority, 'cert'> };

/** The CAs whose client certificates are accepted. */
export function clientAuthorities({ authority, previous, upcoming }: TrustedCertificates): readonly string[] {
  return [authority.cert, ...previous, ...(upcoming === undefined ? [] : [upcoming])];
}

export const storedAuthority = (state: State): StoredAuthority | null => get<StoredAuthority>(state, authorityKey);

export const rotationIn = (state: State): Rotation | null => storedAuthority(state)?.rotation ?? null;

const decoded = new WeakMap<StoredAuthority, Trust & { readonly expiresAtMs: number }>();

/** Returns the same value until the stored object changes. Null while the state has no readable CA. */
export function trustIn(state: State): (Trust & { readonly expiresAtMs: number }) | null {
  const stored = storedAuthority(state);
  if (stored === null) return null;
  if (!decoded.has(stored)) {
    const authority = authorityIn(state),
      expiresAtMs = readCertificate(authority?.cert ?? '')?.notAfter;
    if (authority === null || expiresAtMs === undefined) return null;
    const { rotation, crossSigned = [], upcoming } = stored;
    decoded.set(stored, {
      authority,
      previous: rotation?.previous ?? [],
      crossSigned,
      upcoming: upcoming?.cert,
      expiresAtMs,
    });
  }
  return decoded.get(stored) ?? null;
}

/** The contents of a `ca.crt`. */
export function caBundle(state: State): string {
  return joinPem([authorityIn(state)?.cert ?? '', ...(rotationIn(state)?.previous ?? [])]);
}
