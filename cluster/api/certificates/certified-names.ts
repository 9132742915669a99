// The hosts for which a proxy would serve the certificate in a TLS Secret.

import { AsnConvert } from '@peculiar/asn1-schema';
import { id_ce_subjectAltName, SubjectAlternativeName } from '@peculiar/asn1-x509';
import { domainLimits } from '../../limits/domains.ts';
import { memoize } from '../../memoize.ts';
import type { Secret } from '../../objects/types.ts';
import { decodeBase64 } from '../resources/shared/base64.ts';
import { commonNameOid, readCertificate } from './x509.ts';

const begin = '-----BEGIN CERTIFICATE-----';

/** The whole chain counts, since PEM readers differ in what they skip. Null if any of it can't be read. */
export const certifiedNames = memoize(({ data }: Secret): readonly string[] | null => {
  const text = new TextDecoder().decode(decodeBase64(data?.['tls.crt'] ?? '') ?? new Uint8Array());
  const blocks = text.split(begin).slice(1);
  if (blocks.length > domainLimits.chainMax) return null;
  const names = blocks.map((block) => namesIn(`${begin}${block}`));
  if (names.includes(null)) return null;
  return names
    .flatMap((each) => each ?? [])
    .flatMap((name) => name.toLowerCase().split(','))
    .map((name) => name.slice(0, name.split('').findLastIndex((char) => char !== '.') + 1));
});

function namesIn(pem: string): readonly string[] | null {
  const certificate = readCertificate(pem);
  if (certificate === null) return null;
  const common = [...certificate.subject]
    .flatMap((attributes) => [...attributes])
    .flatMap(({ type, value }) => (type === commonNameOid ? value.toString() : []));
  try {
    const alternative = certificate.extensions
      .filter(({ extnID }) => extnID === id_ce_subjectAltName)
      .flatMap(({ extnValue }) => [...AsnConvert.parse(extnValue.buffer, SubjectAlternativeName)]);
    return [...common, ...alternative.flatMap(({ dNSName }) => dNSName ?? [])];
  } catch {
    return null;
  }
}
