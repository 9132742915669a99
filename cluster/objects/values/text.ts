// Between text and bytes.

import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';

/** A file as editors save it: UTF-8, or UTF-16 with a byte order mark, which is dropped. Null if the bytes are neither. */
export function decodeText(bytes: Uint8Array): string | null {
  try {
    return new TextDecoder(getBOMEncoding(bytes) ?? 'utf-8', { fatal: true }).decode(bytes);
  } catch {
    return null;
  }
}

/** The size in UTF-8. ASCII text is measured without encoding it. */
export const utf8Length = (text: string): number =>
  /[\u0080-\uffff]/.test(text) ? new TextEncoder().encode(text).length : text.length;
