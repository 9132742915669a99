// By what aggregated APIs know the cluster's peers: a certificate authority of its own, that signs nothing
// but the one certificate that peers show them, and a ConfigMap that tells them of it.
//
// An authority apart from the cluster's, for whoever holds that certificate may speak for anybody: no request
// for a certificate can lead to one that is taken for it.
// What always holds: the private keys lie beside that of the cluster's authority, where no client sees them;
// the certificate is made anew under the same authority, so that nobody has to hear of it.
// Source: Kubernetes, "Configure the Aggregation Layer"; controller/clusterauthenticationtrust.

import { assert } from '../../assert.ts';
import { objectKey } from '../../ids.ts';
import { limits } from '../../limits.ts';
import { get } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import { peerSecrets } from '../access/authority.ts';
import type { Authority } from '../access/authority.ts';
import { issueCertificate } from '../certificates/issue.ts';
import { commonNameOid } from '../certificates/request.ts';
import { newAuthority, newKeyPair } from '../certificates/selfsigned.ts';
import { decodeBase64Text, encodeBase64 } from '../resources/shared/base64.ts';
import { parseTime, rfc3339 } from '../../objects/values/time.ts';
import type { Secret } from '../../objects/types.ts';

export const trustMapName = 'extension-apiserver-authentication';
export const trustSecretName = 'front-proxy';
export const trustHome = 'kube-system';
export const trustSecretKey = objectKey(peerSecrets, '', trustSecretName);

/** Kubeadm's name for it. */
const proxyName = 'front-proxy-client';

const texts = new WeakMap<Secret, TrustFields>();

export type TrustFields = Readonly<Record<string, string>>;

/** What the Secret holds, decoded; nothing where there is none. */
export function trustFields(state: State): TrustFields {
  const stored = get<Secret>(state, trustSecretKey);
  if (stored === null) return {};
  let fields = texts.get(stored);
  if (fields === undefined) {
    texts.set(stored, fields = Object.fromEntries(Object.entries(stored.data ?? {}).map(([name, value]) =>
      [name, decodeBase64Text(value ?? '') ?? ''])));
  }
  return fields;
}

/** What peers show of themselves; null while there is none. */
export function proxyIdentity(state: State): Authority | null {
  const { 'tls.crt': cert = '', 'tls.key': key = '' } = trustFields(state);
  return cert === '' || key === '' ? null : { cert, key };
}

/** When it should be made anew; null: there is none. */
export function renewalMsOf(state: State): number | null {
  const { 'ca.crt': ca = '', 'renew-at': at = '' } = trustFields(state);
  return ca === '' || proxyIdentity(state) === null ? null : parseTime(at);
}

/**
 * What the Secret is to hold, with a new certificate: of the authority that there is or, where it can't sign,
 * of a new one. `encoded`: as its data.
 */
export function newTrust(
  state: State, draw: () => string, nowWallMs: number, replacement?: Authority,
): { readonly fields: TrustFields; readonly encoded: TrustFields } {
  const { 'ca.crt': cert = '', 'ca.key': key = '' } = trustFields(state), pair = newKeyPair(draw);
  const sign = (authority: Authority): ReturnType<typeof issueCertificate> => issueCertificate(authority, {
    request: {
      subject: new Map([[commonNameOid, [proxyName]]]), commonName: proxyName, organizations: [],
      publicKey: pair.publicKey, dnsNames: [], emails: [], uris: [], ips: [],
    },
    usages: ['digital signature', 'client auth'], seconds: limits.certificateSecondsMax, nowWallMs,
    chance: `${draw()}/${draw()}`,
  });
  let authority: Authority = replacement ?? { cert, key }, signed = sign(authority);
  if (typeof signed === 'string') {
    authority = newAuthority('shoal-front-proxy-ca', draw, nowWallMs);
    signed = sign(authority);
  }
  assert(typeof signed !== 'string', 'a new authority signs');
  const fields = {
    'ca.crt': authority.cert, 'ca.key': authority.key, 'tls.crt': signed.pem, 'tls.key': pair.pem,
    'renew-at': rfc3339(nowWallMs + limits.certificateSecondsMax * 500),
  };
  const encoded = Object.entries(fields).map(([name, value]) => [name, encodeBase64(value)] as const);
  return { fields, encoded: Object.fromEntries(encoded) };
}

/** The ConfigMap's data. */
export function trustData({ 'ca.crt': ca = '' }: TrustFields, { cert }: Authority): TrustFields {
  return {
    'client-ca-file': cert,
    'requestheader-allowed-names': JSON.stringify([proxyName]),
    'requestheader-client-ca-file': ca,
    'requestheader-extra-headers-prefix': '["X-Remote-Extra-"]',
    'requestheader-group-headers': '["X-Remote-Group"]',
    'requestheader-uid-headers': '["X-Remote-Uid"]',
    'requestheader-username-headers': '["X-Remote-User"]',
  };
}
