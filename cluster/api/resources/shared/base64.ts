// Base64 of Secret values: `stringData` becomes `data`, and some secret types are
// looked into. Source: RFC 4648, section 4; padding is required, as by Go's StdEncoding.

import { base64 } from '@scure/base';

/** The base64 of a text's UTF-8 bytes. */
export const encodeBase64 = (text: string): string => encodeBase64Bytes(new TextEncoder().encode(text));

export function encodeBase64Bytes(bytes: Uint8Array): string {
  return base64.encode(bytes);
}

/** The bytes, or null for what is no base64. Line breaks are skipped, as Go does. */
export function decodeBase64(text: string): Uint8Array | null {
  const clean = text.replace(/[\r\n]/g, '');
  if (clean.length % 4 !== 0 || !/^[A-Za-z0-9+/]*={0,2}$/.test(clean)) return null;
  // Like Go, and unlike @scure/base, atob ignores the unused bits of the last digit.
  const binary = atob(clean), bytes = new Uint8Array(binary.length);
  for (let at = 0; at < bytes.length; at += 1) bytes[at] = binary.charCodeAt(at);
  return bytes;
}

/** The text that base64 holds; bytes that are no UTF-8 show as U+FFFD. Null for what is no base64. */
export function decodeBase64Text(text: string): string | null {
  const bytes = decodeBase64(text);
  return bytes === null ? null : new TextDecoder().decode(bytes);
}
