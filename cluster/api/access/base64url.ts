// Base64url without padding, as JSON Web Signatures write bytes. Source: RFC 7515, appendix C; RFC 4648,
// section 5.
// What always holds: of two texts that stand for the same bytes, only one is read: the bits that are left
// over at the end are zero.

export function encodeBase64url(bytes: Uint8Array): string {
  return bytes.toBase64({ alphabet: 'base64url', omitPadding: true });
}

/** Null for what is none. */
export function decodeBase64url(text: string): Uint8Array | null {
  try {
    const bytes = Uint8Array.fromBase64(text, { alphabet: 'base64url' });
    // The decoder also takes padding, spaces and stray bits.
    return encodeBase64url(bytes) === text ? bytes : null;
  } catch {
    return null;
  }
}
