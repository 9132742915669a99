// Replaces the CA and the token signing keys in three steps. The first announces the new CA, so that every peer trusts
// it before it signs anything. After the second, the new keys sign and both old and new are trusted. The third drops
// the old ones.

import { present } from '../../assert.ts';
import { limits } from '../../limits.ts';
import { updateOp } from '../../objects/objects.ts';
import { rfc3339 } from '../../objects/values/time.ts';
import { get } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import type { Op } from '../../state/types.ts';
import { peerSecrets } from '../access/authority.ts';
import type { Authority } from '../access/authority.ts';
import { rotateKeysOp, tokenKeysKey, tokenKeysResource } from '../access/keys.ts';
import type { TokenKeys } from '../access/keys.ts';
import { encodeBase64 } from '../resources/shared/base64.ts';
import { newAuthority } from './selfsigned.ts';
import { storedAuthority, trustIn } from './trust.ts';
import type { StoredAuthority } from './trust.ts';
import { readCertificate, readSigner, signCertificate } from './x509.ts';
import type { Signer } from './x509.ts';

export interface RotationStart {
  /** Fresh text with at least 122 random bits on each call. */
  readonly draw: () => string;
  readonly nowWallMs: number;
  readonly endsAtMs: number;
  /** The CA that was announced for this rotation. Without one, a new one is created. */
  readonly announced?: Authority | undefined;
}

type Creation = Pick<RotationStart, 'draw' | 'nowWallMs'>;

/** Announces the next CA. Null if the state has no CA. */
export function announceAuthority(
  state: State,
  creation: Creation,
): { readonly op: Op; readonly announced: Authority } | null {
  const stored = storedAuthority(state),
    trust = trustIn(state);
  const old = trust === null ? null : readSigner(trust.authority);
  if (stored === null || old === null) return null;
  const announced = successorOf(old, 'shoal-ca', creation);
  const next: StoredAuthority = { ...stored, upcoming: { ...announced, announcedAt: rfc3339(creation.nowWallMs) } };
  return { op: updateOp(peerSecrets, stored, next), announced };
}

/** Valid from the same time as the old CA, so that a wrong clock here can't make it invalid elsewhere. */
function successorOf(old: Signer, name: string, { draw, nowWallMs }: Creation): Authority {
  return newAuthority(name, draw, nowWallMs, { unit: draw(), notBefore: Math.min(old.notBefore, nowWallMs) });
}

/**
 * The writes that begin a rotation of the cluster's keys. Null while the state has no keys. A rotation in progress is
 * absorbed and ends with this one.
 */
export function beginRotation(state: State, start: RotationStart): readonly Op[] | null {
  const { draw, nowWallMs, endsAtMs } = start;
  const stored = storedAuthority(state),
    trust = trustIn(state),
    keys = get<TokenKeys>(state, tokenKeysKey);
  const old = trust === null ? null : readSigner(trust.authority);
  if (stored === null || trust === null || old === null || keys === null) return null;
  const { cert, key } = start.announced ?? successorOf(old, 'shoal-ca', start);
  const { upcoming: _, ...rest } = stored;
  const crossSigned = signCertificate(old, present(readCertificate(cert), 'the new CA'), draw());
  const next: StoredAuthority = {
    ...rest,
    data: { 'tls.crt': encodeBase64(cert), 'tls.key': encodeBase64(key) },
    crossSigned: [crossSigned, ...trust.crossSigned].slice(0, limits.previousAuthoritiesMax),
    rotation: {
      endsAt: rfc3339(endsAtMs),
      previous: [trust.authority.cert, ...trust.previous].slice(0, limits.previousAuthoritiesMax),
      previousTokenKeys: keys.keys.map(({ kid }) => kid),
      frontProxy: successorOf(old, 'shoal-front-proxy-ca', start),
    },
  };
  return [updateOp(peerSecrets, stored, next), rotateKeysOp(keys, draw, nowWallMs).op];
}

export function endRotation(state: State): readonly Op[] {
  const stored = present(storedAuthority(state), 'the CA');
  const tokenKeys = present(get<TokenKeys>(state, tokenKeysKey), 'the token keys');
  const { rotation, ...rest } = stored;
  const keys = tokenKeys.keys.filter(({ kid }) => rotation?.previousTokenKeys.includes(kid) !== true);
  return [updateOp(peerSecrets, stored, rest), updateOp(tokenKeysResource, tokenKeys, { ...tokenKeys, keys })];
}
