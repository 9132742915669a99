// Builds, signs and reads X.509 certificates with ECDSA P-256 keys. Everything here is synchronous and
// deterministic, so controllers can use it, in the simulator too. Source: RFC 5280.

import { p256 } from '@noble/curves/nist.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { utf8ToBytes } from '@noble/hashes/utils.js';
import { ecdsaWithSHA256 } from '@peculiar/asn1-ecc';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import * as asn from '@peculiar/asn1-x509';
import type { Authority } from '../access/authority.ts';
import { readKeyPair } from './key-pair.ts';
import { firstBlock, pemOf } from './pem.ts';

export const commonNameOid = '2.5.4.3',
  organizationOid = '2.5.4.10',
  unitOid = '2.5.4.11';

/** Milliseconds since 1970. */
export interface Validity {
  readonly notBefore: number;
  readonly notAfter: number;
}

export interface Template extends Validity {
  readonly subject: asn.Name;
  /** SubjectPublicKeyInfo. */
  readonly publicKey: Uint8Array;
  readonly extensions: readonly asn.Extension[];
}

export interface Signer extends Template {
  readonly secret: Uint8Array;
}

/** Returns an ECDSA signature with SHA-256, in DER. */
export type Sign = (data: Uint8Array) => Uint8Array;

/** Returns PEM. The serial number is derived from `seed`, which must be fresh random text. */
export function signCertificate(signer: Signer, template: Template, seed: string, sign?: Sign): string {
  const tbsCertificate = new asn.TBSCertificate({
    version: asn.Version.v3,
    serialNumber: serial(seed).buffer,
    signature: ecdsaWithSHA256,
    issuer: signer.subject,
    validity: new asn.Validity({ notBefore: new Date(template.notBefore), notAfter: new Date(template.notAfter) }),
    subject: template.subject,
    subjectPublicKeyInfo: AsnConvert.parse(template.publicKey, asn.SubjectPublicKeyInfo),
    extensions: new asn.Extensions([
      ...template.extensions.filter(({ extnID }) => extnID !== asn.id_ce_authorityKeyIdentifier),
      ...authorityKeyId(signer),
    ]),
  });
  const signed = toDer(tbsCertificate);
  const signature = sign?.(signed) ?? p256.sign(signed, signer.secret, { lowS: false, format: 'der' });
  const certificate = new asn.Certificate({
    tbsCertificate,
    signatureAlgorithm: ecdsaWithSHA256,
    signatureValue: new Uint8Array(signature).buffer,
  });
  return pemOf({ type: 'CERTIFICATE', bytes: toDer(certificate) });
}

/** The first certificate in the text, or null. */
export function readCertificate(pem: string): (Template & { readonly issuer: asn.Name }) | null {
  const block = firstBlock(pem);
  if (block?.type !== 'CERTIFICATE') return null;
  try {
    const {
      issuer,
      subject,
      subjectPublicKeyInfo,
      validity,
      extensions = [],
    } = AsnConvert.parse(block.bytes, asn.Certificate).tbsCertificate;
    return {
      issuer,
      subject,
      publicKey: toDer(subjectPublicKeyInfo),
      extensions: [...extensions],
      notBefore: Number(validity.notBefore.getTime()),
      notAfter: Number(validity.notAfter.getTime()),
    };
  } catch {
    return null;
  }
}

/** Reads a CA for signing. Null if the certificate or the key is damaged, or if they don't belong together. */
export function readSigner({ cert, key }: Authority): Signer | null {
  const certificate = readCertificate(cert),
    pair = readKeyPair(key);
  if (certificate === null || pair === null || certificate.publicKey.join() !== pair.publicKey.join()) return null;
  return { ...certificate, secret: pair.secret };
}

export function nameOf(attributes: readonly (readonly [oid: string, value: string])[]): asn.Name {
  return new asn.Name(
    attributes.map(([type, text]) => {
      const isPrintable = /^[A-Za-z0-9 '()+,\-./:=?]*$/.test(text);
      const value = new asn.AttributeValue(isPrintable ? { printableString: text } : { utf8String: text });
      return new asn.RelativeDistinguishedName([new asn.AttributeTypeAndValue({ type, value })]);
    }),
  );
}

export function extensionOf(extnID: string, value: object, { critical = false } = {}): asn.Extension {
  return new asn.Extension({ extnID, critical, extnValue: new OctetString(toDer(value)) });
}

export const toDer = (value: object): Uint8Array => new Uint8Array(AsnConvert.serialize(value));

/** A positive number of 127 bits. */
export function serial(seed: string): Uint8Array<ArrayBuffer> {
  const bytes = sha256(utf8ToBytes(seed)).slice(0, 16);
  bytes[0] = ((bytes[0] ?? 0) & 0x7f) | 0x40;
  return bytes;
}

function authorityKeyId({ extensions }: Signer): readonly asn.Extension[] {
  const own = extensions.find(({ extnID }) => extnID === asn.id_ce_subjectKeyIdentifier);
  if (own === undefined) return [];
  const keyIdentifier = AsnConvert.parse(own.extnValue.buffer, asn.KeyIdentifier);
  return [extensionOf(asn.id_ce_authorityKeyIdentifier, new asn.AuthorityKeyIdentifier({ keyIdentifier }))];
}
