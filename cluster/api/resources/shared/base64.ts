// Base64 of Secret values: `stringData` becomes `data`, and some secret types are
// looked into. Source: RFC 4648, section 4; padding is required, as by Go's StdEncoding.

/** The base64 of a text's UTF-8 bytes. */
export const encodeBase64 = (text: string): string => encodeBase64Bytes(new TextEncoder().encode(text));

export function encodeBase64Bytes(bytes: Uint8Array): string {
  return bytes.toBase64();
}

/** The bytes, or null for what is no base64. Line breaks are skipped, as Go does. */
export function decodeBase64(text: string): Uint8Array | null {
  const clean = text.replace(/[\r\n]/g, '');
  if (clean.length % 4 !== 0 || !/^[A-Za-z0-9+/]*={0,2}$/.test(clean)) return null;
  // Like Go, it ignores the unused bits of the last digit.
  return Uint8Array.fromBase64(clean);
}

/** The text that base64 holds; bytes that are no UTF-8 show as U+FFFD. Null for what is no base64. */
export function decodeBase64Text(text: string): string | null {
  const bytes = decodeBase64(text);
  return bytes === null ? null : new TextDecoder().decode(bytes);
}
