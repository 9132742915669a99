// Creates certificate authorities.

import { sha256 } from '@noble/hashes/sha2.js';
import * as asn from '@peculiar/asn1-x509';
import { certificateLimits } from '../../limits/certificates.ts';
import type { Authority } from '../access/authority.ts';
import { backdateMs } from './issue.ts';
import { newKeyPair } from './key-pair.ts';
import { commonNameOid, extensionOf, nameOf, signCertificate, unitOid } from './x509.ts';
import type { Signer } from './x509.ts';

export { newKeyPair };
export type { KeyPair } from './key-pair.ts';

export interface AuthorityOptions {
  /** Tells authorities of the same name apart. */
  readonly unit?: string;
  readonly notBefore?: number;
}

export function newAuthority(
  name: string, draw: () => string, nowWallMs: number, { unit, notBefore }: AuthorityOptions = {},
): Authority {
  const { secret, publicKey, pem } = newKeyPair(draw);
  const usage = new asn.KeyUsage(asn.KeyUsageFlags.keyCertSign | asn.KeyUsageFlags.cRLSign);
  const self: Signer = {
    secret, publicKey,
    subject: nameOf([[commonNameOid, name], ...unit === undefined ? [] : [[unitOid, unit] as const]]),
    notBefore: notBefore ?? nowWallMs - backdateMs,
    notAfter: nowWallMs + certificateLimits.authorityLifetimeMs,
    extensions: [
      extensionOf(asn.id_ce_keyUsage, usage, { critical: true }),
      extensionOf(asn.id_ce_basicConstraints, new asn.BasicConstraints({ cA: true }), { critical: true }),
      extensionOf(asn.id_ce_subjectKeyIdentifier, new asn.SubjectKeyIdentifier(sha256(publicKey).slice(0, 20))),
    ],
  };
  return { cert: signCertificate(self, self, `${draw()}/${draw()}`), key: pem };
}
