// ECDSA P-256 key pairs in PKCS #8. Source: RFC 5915 and 5958.

import { p256 } from '@noble/curves/nist.js';
import { ECParameters, ECPrivateKey, id_ecPublicKey, id_secp256r1 } from '@peculiar/asn1-ecc';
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

const algorithm = new AlgorithmIdentifier({
  algorithm: id_ecPublicKey,
  parameters: AsnConvert.serialize(new ECParameters({ namedCurve: id_secp256r1 })),
});

/** `draw` must return fresh text with at least 122 random bits on each call. */
export function newKeyPair(draw: () => string): KeyPair {
  const secret = newSecret(draw),
    point = p256.getPublicKey(secret, false);
  const inner = new ECPrivateKey({ privateKey: new OctetString(secret), publicKey: point.slice().buffer });
  const info = new PrivateKeyInfo({
    privateKeyAlgorithm: algorithm,
    privateKey: new PrivateKey(AsnConvert.serialize(inner)),
  });
  const pem = pemOf({ type: 'PRIVATE KEY', bytes: new Uint8Array(AsnConvert.serialize(info)) });
  return { secret, publicKey: publicKeyInfo(point), pem };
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
