// Base64url without padding, as JSON Web Signatures write bytes. Source: RFC 7515, appendix C; RFC 4648,
// section 5.
// What always holds: of two texts that stand for the same bytes, only one is read: the bits that are left
// over at the end are zero.

import { base64urlnopad } from '@scure/base';

export function encodeBase64url(bytes: Uint8Array): string {
  return base64urlnopad.encode(bytes);
}

/** Null for what is none. */
export function decodeBase64url(text: string): Uint8Array | null {
  try {
    return base64urlnopad.decode(text);
  } catch {
    return null;
  }
}
