// ECDSA keys in PKCS #8: P-256 for Shoal's own use, and P-384 for sites. Source: RFC 5915 and 5958.

import { p256, p384 } from '@noble/curves/nist.js';
import { sha384 } from '@noble/hashes/sha2.js';
import { utf8ToBytes } from '@noble/hashes/utils.js';
import { ECParameters, ECPrivateKey, id_ecPublicKey, id_secp256r1, id_secp384r1 } from '@peculiar/asn1-ecc';
import { PrivateKey, PrivateKeyInfo } from '@peculiar/asn1-pkcs8';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import { AlgorithmIdentifier } from '@peculiar/asn1-x509';
import { newSecret, publicKeyInfo } from '../access/keys.ts';
import { firstBlock, pemOf } from './pem.ts';

export interface KeyPair {
  readonly secret: Uint8Array;
  /** SubjectPublicKeyInfo. */
  readonly publicKey: Uint8Array;
  /** The private key. */
  readonly pem: string;
}

const algorithmOf = (namedCurve: string): AlgorithmIdentifier =>
  new AlgorithmIdentifier({
    algorithm: id_ecPublicKey,
    parameters: AsnConvert.serialize(new ECParameters({ namedCurve })),
  });

const algorithm = algorithmOf(id_secp256r1);

/** `draw` must return fresh text with at least 122 random bits on each call. */
export function newKeyPair(draw: () => string): KeyPair {
  const secret = newSecret(draw),
    point = p256.getPublicKey(secret, false);
  return { secret, publicKey: publicKeyInfo(point), pem: pkcs8PemOf(algorithm, secret, point) };
}

/** The private key of a site's certificate, in PEM. `draw`: as for `newKeyPair`. */
export function newSiteKey(draw: () => string): string {
  // Only one hash in 2^194 is not a key of this curve.
  const secret = sha384(utf8ToBytes([draw(), draw(), draw()].join('\n')));
  return pkcs8PemOf(algorithmOf(id_secp384r1), secret, p384.getPublicKey(secret, false));
}

function pkcs8PemOf(privateKeyAlgorithm: AlgorithmIdentifier, secret: Uint8Array, point: Uint8Array): string {
  const inner = new ECPrivateKey({ privateKey: new OctetString(secret), publicKey: point.slice().buffer });
  const info = new PrivateKeyInfo({ privateKeyAlgorithm, privateKey: new PrivateKey(AsnConvert.serialize(inner)) });
  return pemOf({ type: 'PRIVATE KEY', bytes: new Uint8Array(AsnConvert.serialize(info)) });
}

/** Reads a private key in PEM. Null if the key is damaged or of another type. */
export function readKeyPair(pem: string): KeyPair | null {
  const block = firstBlock(pem);
  if (block?.type !== 'PRIVATE KEY') return null;
  try {
    const { privateKeyAlgorithm, privateKey } = AsnConvert.parse(block.bytes, PrivateKeyInfo);
    if (!privateKeyAlgorithm.isEqual(algorithm)) return null;
    const secret = new Uint8Array(AsnConvert.parse(privateKey.buffer, ECPrivateKey).privateKey.buffer);
    return { secret, publicKey: publicKeyInfo(p256.getPublicKey(secret, false)), pem };
  } catch {
    return null;
  }
}

/** The private key for programs that don't read PKCS #8. */
export function sec1PemOf({ secret }: KeyPair): string {
  const parameters = new ECParameters({ namedCurve: id_secp256r1 });
  const key = new ECPrivateKey({ privateKey: new OctetString(secret), parameters });
  return pemOf({ type: 'EC PRIVATE KEY', bytes: new Uint8Array(AsnConvert.serialize(key)) });
}
