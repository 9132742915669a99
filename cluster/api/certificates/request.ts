// A certificate signing request (PKCS #10): who wants a certificate, for which key, under which names.
//
// What always holds: of a request nothing is known before its own key has signed for it.
// Source: RFC 2986; RFC 5280 (names, extensions); Kubernetes, pkg/apis/certificates/helpers.go (ParseCSR).

import { equalBytes } from '@noble/curves/utils.js';
import { CertificationRequest } from '@peculiar/asn1-csr';
import type { CertificationRequestInfo } from '@peculiar/asn1-csr';
import { AsnConvert } from '@peculiar/asn1-schema';
import { AsnIpConverter, Extensions, id_ce_subjectAltName, SubjectAlternativeName } from '@peculiar/asn1-x509';
import type { OctetString } from 'asn1js';
import { certificateLimits } from '../../limits/certificates.ts';
import { firstBlock } from './pem.ts';
import { signatureError } from './signature.ts';
import { commonNameOid, organizationOid, toDer } from './x509.ts';

export interface CertificateRequest {
  /** Values by the attribute's OID, in their order. */
  readonly subject: ReadonlyMap<string, readonly string[]>;
  readonly commonName: string;
  readonly organizations: readonly string[];
  /** SubjectPublicKeyInfo, as it came. */
  readonly publicKey: Uint8Array;
  readonly dnsNames: readonly string[];
  readonly emails: readonly string[];
  readonly uris: readonly string[];
  /** Four or sixteen bytes each. */
  readonly ips: readonly Uint8Array[];
}

export { commonNameOid, organizationOid };
const extensionRequestOid = '1.2.840.113549.1.9.14';

const malformed = 'asn1: structure error: malformed certificate request';

/** The request, or why there is none, in the words of Go. */
export function parseRequest(pem: string): CertificateRequest | string {
  const block = firstBlock(pem);
  if (block?.type !== 'CERTIFICATE REQUEST') return 'PEM block type must be CERTIFICATE REQUEST';
  const { signingRequestBytesMax } = certificateLimits;
  if (block.bytes.length > signingRequestBytesMax) return `the request is larger than ${signingRequestBytesMax} bytes`;
  try {
    return decode(block.bytes);
  } catch {
    return malformed;
  }
}

/** Throws if the bytes don't match the schema. */
function decode(bytes: Uint8Array): CertificateRequest | string {
  const request = AsnConvert.parse(bytes, CertificationRequest), info = request.certificationRequestInfo;
  // The parser accepts any BER. Insist on DER, so that other software can't read the request differently.
  if (!equalBytes(toDer(request), bytes)) return malformed;
  const subject = subjectIn(info), names = namesIn(info);
  if (subject === null || names === null) return malformed;
  const error = signatureError({
    content: toDer(info), algorithm: request.signatureAlgorithm.algorithm,
    signature: new Uint8Array(request.signature), key: info.subjectPKInfo,
  });
  return error ?? {
    subject, commonName: subject.get(commonNameOid)?.at(-1) ?? '',
    organizations: subject.get(organizationOid) ?? [], publicKey: toDer(info.subjectPKInfo), ...names,
  };
}

function subjectIn({ subject }: CertificationRequestInfo): ReadonlyMap<string, readonly string[]> | null {
  const values = new Map<string, string[]>();
  for (const { type, value } of Array.from(subject).flat()) {
    if (value.anyValue !== undefined) return null;
    values.set(type, [...values.get(type) ?? [], value.toString()]);
  }
  return values;
}

type Names = Pick<CertificateRequest, 'dnsNames' | 'emails' | 'uris' | 'ips'>;

/** Names of other kinds are not carried over into a certificate. */
function namesIn({ attributes }: CertificationRequestInfo): Names | null {
  const requested = attributes.find(({ type }) => type === extensionRequestOid)?.values[0];
  const extension = requested && AsnConvert.parse(requested, Extensions).find((e) => e.extnID === id_ce_subjectAltName);
  const all = extension ? Array.from(AsnConvert.parse(extension.extnValue.buffer, SubjectAlternativeName)) : [];
  const dnsNames = all.flatMap((name) => name.dNSName ?? []);
  const emails = all.flatMap((name) => name.rfc822Name ?? []);
  const uris = all.flatMap((name) => name.uniformResourceIdentifier ?? []);
  const ips = all.flatMap((name) => name.iPAddress ?? [])
    .map((ip) => new Uint8Array((AsnIpConverter.toASN(ip) as OctetString).getValue()));
  const isValid = [...dnsNames, ...emails, ...uris].every((name) => /^\p{ASCII}*$/u.test(name))
    && ips.every(({ length }) => length === 4 || length === 16);
  return isValid ? { dnsNames, emails, uris, ips } : null;
}
