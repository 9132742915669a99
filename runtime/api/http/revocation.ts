// Decides whether credentials that were valid when a connection or a request began still are.

import { X509Certificate } from 'node:crypto';
import { parseToken } from '../../../cluster/api/access/jwt.ts';
import { clientAuthorities } from '../../../cluster/api/certificates/trust.ts';
import type { TrustedCertificates } from '../../../cluster/api/certificates/trust.ts';
import { verifyChain } from '../../host/certificate-chain.ts';

export interface Revocations {
  isCertificateRevoked(certificate: X509Certificate): boolean;
  isTokenRevoked(token: string): boolean;
  /** For a certificate that TLS refused: whether a CA that this peer has learned of since then has signed it. */
  isCertificateTrusted?(certificate: X509Certificate): boolean;
}

/** The organizational unit that ties a certificate to a peer's membership. */
export const peerUnit = (peerId: string): string => `shoal:peer:${peerId}`;

/** The peer whose departure revokes this certificate, if any. */
export function owningPeer({ subject }: X509Certificate): string | null {
  return /^OU=shoal:peer:(\w+)$/m.exec(subject)?.[1] ?? null;
}

export function revocationsOf(
  trust: TrustedCertificates,
  peers: readonly string[],
  tokenKeys: readonly string[],
): Revocations {
  const authorities = clientAuthorities(trust).map((pem) => new X509Certificate(pem));
  const wasRotated = trust.crossSigned.length > 0;
  return {
    isCertificateRevoked(certificate) {
      const peer = owningPeer(certificate);
      if (peer !== null && !peers.includes(peer)) return true;
      // TLS verified it against the CAs of the time when the connection was accepted.
      return wasRotated && !authorities.some(({ publicKey }) => certificate.verify(publicKey));
    },
    isCertificateTrusted: (certificate) =>
      verifyChain(certificate, { anchors: authorities, usage: 'client', nowMs: Date.now() }) === 'trusted',
    isTokenRevoked(token) {
      const kid = parseToken(token)?.kid ?? '';
      return kid !== '' && !tokenKeys.includes(kid);
    },
  };
}
