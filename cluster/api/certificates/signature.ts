// Verifies the signature of a certificate request: ECDSA, RSA (PKCS #1 v1.5) or Ed25519.
// No input throws, and no key costs more than a few milliseconds.

import { ed25519 } from '@noble/curves/ed25519.js';
import { p256, p384, p521 } from '@noble/curves/nist.js';
import { bitLen, bytesToNumberBE } from '@noble/curves/utils.js';
import { sha256, sha384, sha512 } from '@noble/hashes/sha2.js';
import * as ecc from '@peculiar/asn1-ecc';
import * as rsa from '@peculiar/asn1-rsa';
import { AsnConvert } from '@peculiar/asn1-schema';
import { SubjectPublicKeyInfo } from '@peculiar/asn1-x509';
import { PKCS1_SHA256, PKCS1_SHA384, PKCS1_SHA512 } from 'micro-rsa-dsa-dh/rsa.js';
import type { IPKCS } from 'micro-rsa-dsa-dh/rsa.js';

export interface Signed {
  readonly content: Uint8Array;
  /** The OID of the signature algorithm. */
  readonly algorithm: string;
  readonly signature: Uint8Array;
  readonly key: SubjectPublicKeyInfo;
}

/** Null if the signature is valid; otherwise the error, in Go's wording. */
export function signatureError(signed: Signed): string | null {
  const scheme = schemes.get(signed.algorithm);
  if (scheme === undefined) return 'x509: cannot verify signature: algorithm unimplemented';
  if (signed.key.algorithm.algorithm !== scheme.keyType) {
    return 'x509: signature algorithm specifies another kind of key than that of the request';
  }
  try {
    const result = scheme.verify(signed, new Uint8Array(signed.key.subjectPublicKey));
    return result === true ? null : result || scheme.failure;
  } catch {
    return scheme.failure;
  }
}

interface Scheme {
  readonly keyType: string;
  readonly failure: string;
  /** Whether the signature is valid, or why the key is unsupported. */
  verify(signed: Signed, publicKey: Uint8Array): boolean | string;
}

const curves = new Map([[ecc.id_secp256r1, p256], [ecc.id_secp384r1, p384], [ecc.id_secp521r1, p521]]);

const ecdsaWith = (hash: (bytes: Uint8Array) => Uint8Array): Scheme => ({
  keyType: ecc.id_ecPublicKey,
  failure: 'x509: ECDSA verification failure',
  verify({ content, signature, key }, publicKey) {
    const { namedCurve = '' } = AsnConvert.parse(key.algorithm.parameters ?? new ArrayBuffer(0), ecc.ECParameters);
    const curve = curves.get(namedCurve);
    if (curve === undefined) return 'x509: unsupported elliptic curve';
    return curve.verify(signature, hash(content), publicKey, { prehash: false, lowS: false, format: 'der' });
  },
});

const modulusBitsMin = 1_024, modulusBitsMax = 8_192, exponentMax = 2n ** 31n;

const rsaWith = (padding: IPKCS): Scheme => ({
  keyType: rsa.id_rsaEncryption,
  failure: 'crypto/rsa: verification error',
  verify({ content, signature }, publicKey) {
    const { modulus, publicExponent } = AsnConvert.parse(publicKey, rsa.RSAPublicKey);
    const n = bytesToNumberBE(new Uint8Array(modulus)), e = bytesToNumberBE(new Uint8Array(publicExponent));
    if (n >> BigInt(modulusBitsMax) > 0n || bitLen(n) < modulusBitsMin || e < 3n || e > exponentMax) {
      return 'crypto/rsa: invalid or unsupported public key';
    }
    return padding.verify({ n, e }, content, signature);
  },
});

const ed25519Oid = '1.3.101.112';

const schemes = new Map<string, Scheme>([
  [ecc.id_ecdsaWithSHA256, ecdsaWith(sha256)],
  [ecc.id_ecdsaWithSHA384, ecdsaWith(sha384)],
  [ecc.id_ecdsaWithSHA512, ecdsaWith(sha512)],
  [rsa.id_sha256WithRSAEncryption, rsaWith(PKCS1_SHA256)],
  [rsa.id_sha384WithRSAEncryption, rsaWith(PKCS1_SHA384)],
  [rsa.id_sha512WithRSAEncryption, rsaWith(PKCS1_SHA512)],
  [ed25519Oid, {
    keyType: ed25519Oid,
    failure: 'x509: Ed25519 verification failure',
    verify: ({ content, signature }, publicKey) => ed25519.verify(signature, content, publicKey),
  }],
]);
