// The cluster's CA on one peer: made by the founding peer, taken from the state by every other, kept on disk
// so that a peer that starts without a quorum can still serve reads.

import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { authorityName, peerSecrets } from '../../cluster/api/access/authority.ts';
import { foundingKeys, tokenKeysResource } from '../../cluster/api/access/keys.ts';
import { mastersGroup } from '../../cluster/api/access/authorize.ts';
import { adminLeaf } from '../../cluster/api/certificates/leaf.ts';
import { clientAuthorities, joinPem, trustIn } from '../../cluster/api/certificates/trust.ts';
import type { Trust } from '../../cluster/api/certificates/trust.ts';
import { readCertificate, readSigner } from '../../cluster/api/certificates/x509.ts';
import type { State } from '../../cluster/state/state.ts';
import type { FoundingObject } from '../../actors/core/core.ts';
import { issueServing, issueWithNewKey, renewalMs } from '../api/http/certificates.ts';
import type { KeyPair } from '../api/http/certificates.ts';
import { peerUnit } from '../api/http/revocation.ts';
import type { NodeIdentity } from '../engines/images/store/nodes.ts';
import { writeOwnFile } from '../host/ownership.ts';
import type { Settings } from './settings.ts';

/** What carries the CA to every member. */
export function authorityObject(authority: KeyPair): FoundingObject {
  const base64 = (text: string): string => Buffer.from(text).toString('base64');
  return {
    resource: peerSecrets,
    object: {
      apiVersion: 'v1', kind: 'Secret', metadata: { name: authorityName }, ...{
        type: 'kubernetes.io/tls',
        data: { 'tls.crt': base64(authority.cert), 'tls.key': base64(authority.key) },
      },
    },
  };
}

/** Keys for ServiceAccount tokens, for a cluster that has none yet; most are never used. */
export function tokenKeysObject(): FoundingObject {
  return { resource: tokenKeysResource, object: foundingKeys(() => randomUUID(), Date.now()) };
}

/** Null if the files are missing or damaged. They are only a copy of what the state holds. */
export function readAuthority(dir: string): KeyPair | null {
  const cert = join(dir, 'tls', 'ca.crt'), key = join(dir, 'tls', 'ca.key');
  if (!existsSync(cert) || !existsSync(key)) return null;
  const authority = { cert: readFileSync(cert, 'utf8'), key: readFileSync(key, 'utf8') };
  return readSigner(authority) === null ? null : authority;
}

export function keepAuthority(dir: string, authority: KeyPair): void {
  writeOwnFile(dir, 'tls/ca.crt', authority.cert);
  writeOwnFile(dir, 'tls/ca.key', authority.key);
}

/** The CA with what its rotations left on disk. */
export function readTrust(dir: string, authority: KeyPair): Trust {
  const certificatesIn = (name: string): readonly string[] => {
    const path = join(dir, 'tls', name), text = existsSync(path) ? readFileSync(path, 'utf8') : '';
    return text.split(/(?=-----BEGIN )/).filter((pem) => readCertificate(pem) !== null);
  };
  return { authority, previous: certificatesIn('previous.crt'), crossSigned: certificatesIn('cross-signed.crt') };
}

export function keepTrust(dir: string, { authority, previous, crossSigned }: Trust): void {
  keepAuthority(dir, authority);
  if (crossSigned.length === 0) return;
  writeOwnFile(dir, 'tls/previous.crt', joinPem(previous));
  writeOwnFile(dir, 'tls/cross-signed.crt', joinPem(crossSigned));
}

/** What this peer shows its clients: good for every name and address that they may call it by. */
export function servingCertificate(authority: KeyPair, settings: Settings, virtualIP: string | null = null): Promise<KeyPair> {
  const dns = ['localhost', settings.name, 'kubernetes', 'kubernetes.default', 'kubernetes.default.svc',
    'kubernetes.default.svc.cluster.local'];
  const ips = new Set(['127.0.0.1', '10.96.0.1', settings.hostIP, ...settings.apiHosts]);
  for (const name of settings.tlsSans ?? []) {
    if (isIP(name) === 0) dns.push(name);
    else ips.add(name);
  }
  if (virtualIP !== null) ips.add(virtualIP);
  ips.delete('0.0.0.0');
  return issueServing(authority, settings.name, dns, [...ips]);
}

/** With a `peerId`, the certificate is accepted only while that peer is a member. */
export async function adminCertificate(authority: KeyPair, peerId?: string): Promise<KeyPair> {
  return issueWithNewKey(authority, { ...adminLeaf, units: peerId === undefined ? [] : [peerUnit(peerId)] });
}

/** A member signs its own certificate for image transfers. It is accepted only while this peer is a member, and names it in audit logs. */
export function memberIdentity(name: string, peerId: string, state: () => State): () => NodeIdentity {
  let issued: { readonly trust: Trust; readonly atMs: number; readonly identity: NodeIdentity } | null = null;
  return () => {
    const trust = trustIn(state());
    if (trust === null) throw new Error("this peer does not have the cluster's CA yet");
    if (issued?.trust !== trust || Math.abs(Date.now() - issued.atMs) >= renewalMs) {
      const leaf = { usage: 'client auth', name: `system:shoal:peer:${name}`, groups: [mastersGroup], units: [peerUnit(peerId)] } as const;
      issued = { trust, atMs: Date.now(), identity: { ca: joinPem(clientAuthorities(trust)), ...issueWithNewKey(trust.authority, leaf) } };
    }
    return issued.identity;
  };
}
