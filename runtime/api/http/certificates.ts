// The cluster's certificate authority and what it signs: serving certificates of the peers' APIs, client
// certificates for the kubeconfig. Keys are ECDSA P-256.
// What always holds: a private key is only ever written to a file of mode 0600 or into the state, where no
// path of the API leads to it.

import { randomUUID } from 'node:crypto';
import { issueLeaf } from '../../../cluster/api/certificates/leaf.ts';
import type { Leaf } from '../../../cluster/api/certificates/leaf.ts';
import { newAuthority, newKeyPair } from '../../../cluster/api/certificates/selfsigned.ts';
import { certificateLimits } from '../../../cluster/limits/certificates.ts';

/** PEM texts. */
export interface KeyPair { readonly cert: string; readonly key: string }

const day = 86_400_000;
/** A machine may have founded its cluster with its clock ahead, by a time zone or two. */
const backdateMs = day;
/** Leaves are issued anew this often by whoever runs that long. */
export const renewalMs = certificateLimits.renewalMs;

/** A new self-signed authority for one cluster. */
export async function createAuthority(cluster: string): Promise<KeyPair> {
  return newAuthority('shoal-ca', randomUUID, Date.now(), { unit: cluster, notBefore: Date.now() - backdateMs });
}

/** A serving certificate for these DNS names and IP addresses. */
export async function issueServing(
  authority: KeyPair, name: string, dns: readonly string[], ips: readonly string[],
): Promise<KeyPair> {
  return issueWithNewKey(authority, { usage: 'server auth', name, dnsNames: dns, ips });
}

/** A client certificate: Kubernetes takes the user from CN and the groups from O. */
export async function issueClient(authority: KeyPair, user: string,
  groups: readonly string[]): Promise<KeyPair> {
  return issueWithNewKey(authority, { usage: 'client auth', name: user, groups });
}

export function issueWithNewKey(authority: KeyPair, leaf: Leaf): KeyPair {
  const { publicKey, pem } = newKeyPair(randomUUID);
  return { cert: issueLeaf(authority, leaf, { publicKey, nowWallMs: Date.now(), seed: randomUUID() }), key: pem };
}
