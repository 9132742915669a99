// Verifies a certificate by the rules of Go's crypto/x509, which Kubernetes uses, for cases that OpenSSL can't judge.
// OpenSSL takes a certificate whose issuer equals its subject for self-signed, and it judges a connection only once.

import type { X509Certificate } from 'node:crypto';
import { AsnConvert } from '@peculiar/asn1-schema';
import * as asn from '@peculiar/asn1-x509';
import { certificateLimits } from '../../cluster/limits/certificates.ts';

export type Verdict = 'trusted' | 'expired' | 'wrong-usage' | 'unknown-authority';

export interface ChainOptions {
  /** Each of these ends a chain, whether or not it is self-signed or a CA. */
  readonly anchors: readonly X509Certificate[];
  readonly intermediates?: readonly X509Certificate[];
  readonly usage: 'server' | 'client';
  readonly nowMs: number;
}

/** Doesn't check host names. Chains with name constraints are left to OpenSSL, and are refused here. */
export function verifyChain(
  leaf: X509Certificate,
  { anchors, intermediates = [], usage, nowMs }: ChainOptions,
): Verdict {
  let signatureChecks = 0;

  function verify(certificate: X509Certificate, below: readonly X509Certificate[]): Verdict {
    const details = detailsOf(certificate);
    if (details === null || (below.length > 0 && below.length - 1 > details.intermediatesMax))
      return 'unknown-authority';
    if (nowMs < Number(certificate.validFromDate) || nowMs > Number(certificate.validToDate)) return 'expired';
    if (!allows(certificate, usage)) return 'wrong-usage';
    if (anchors.some(({ raw }) => raw.equals(certificate.raw))) return 'trusted';
    if (details.isWeaklySigned) return 'unknown-authority';
    const chain = [...below, certificate];
    let verdict: Verdict = 'unknown-authority';
    for (const issuer of [...anchors, ...intermediates]) {
      if (chain.includes(issuer) || issuer.subject !== certificate.issuer || !issuer.ca) continue;
      if ((signatureChecks += 1) > certificateLimits.chainSignatureChecksMax) break;
      if (!certificate.verify(issuer.publicKey)) continue;
      verdict = verify(issuer, chain);
      if (verdict === 'trusted') break;
    }
    return verdict;
  }

  try {
    return verify(leaf, []);
  } catch {
    // A key or an extension can't be parsed.
    return 'unknown-authority';
  }
}

const usages = { server: asn.id_kp_serverAuth, client: asn.id_kp_clientAuth };

/** Node calls the extended key usage `keyUsage`, and leaves it undefined if the certificate has none. */
function allows({ keyUsage }: X509Certificate, usage: ChainOptions['usage']): boolean {
  return keyUsage?.some((oid) => oid === usages[usage] || oid === asn.anyExtendedKeyUsage) ?? true;
}

const understood: readonly string[] = [
  asn.id_ce_basicConstraints,
  asn.id_ce_keyUsage,
  asn.id_ce_extKeyUsage,
  asn.id_ce_subjectAltName,
  asn.id_ce_certificatePolicies,
];
/** MD2, MD5 and SHA-1 with RSA, and SHA-1 with DSA and ECDSA. */
const weakSignatures = [
  '1.2.840.113549.1.1.2',
  '1.2.840.113549.1.1.4',
  '1.2.840.113549.1.1.5',
  '1.2.840.10040.4.3',
  '1.2.840.10045.4.1',
];

/** Null if the certificate has a restriction that is not checked here. */
function detailsOf({
  raw,
}: X509Certificate): { readonly intermediatesMax: number; readonly isWeaklySigned: boolean } | null {
  const { tbsCertificate, signatureAlgorithm } = AsnConvert.parse(raw, asn.Certificate);
  let intermediatesMax = Infinity;
  for (const { extnID, critical, extnValue } of tbsCertificate.extensions ?? []) {
    if (extnID === asn.id_ce_nameConstraints || (critical && !understood.includes(extnID))) return null;
    if (extnID !== asn.id_ce_basicConstraints) continue;
    intermediatesMax = AsnConvert.parse(extnValue.buffer, asn.BasicConstraints).pathLenConstraint ?? Infinity;
  }
  return { intermediatesMax, isWeaklySigned: weakSignatures.includes(signatureAlgorithm.algorithm) };
}
