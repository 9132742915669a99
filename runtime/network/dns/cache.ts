// Caches the responses of upstream servers as they came, and counts their TTLs down.

import { dnsLimits } from '../../../cluster/limits/dns.ts';
import { codeOf, codes, isTruncated, ttlOffsets } from './messages.ts';

export interface ResponseCache {
  get(key: string): Buffer | null;
  set(key: string, response: Buffer): void;
}

interface Entry {
  readonly response: Buffer;
  readonly offsets: readonly number[];
  readonly expiresAtMs: number;
}

export function createResponseCache(nowMs: () => number): ResponseCache {
  const entries = new Map<string, Entry>();
  return {
    get(key) {
      const entry = entries.get(key),
        now = nowMs();
      if (entry === undefined || entry.expiresAtMs <= now) return null;
      const response = Buffer.from(entry.response);
      for (const offset of entry.offsets) response.writeUInt32BE(Math.floor((entry.expiresAtMs - now) / 1000), offset);
      return response;
    },
    set(key, response) {
      const isFinal = codeOf(response) === codes.NOERROR || codeOf(response) === codes.NXDOMAIN;
      if (!isFinal || isTruncated(response) || key.length + response.length > dnsLimits.cacheEntryBytesMax) return;
      // A negative answer takes its TTL from its SOA record, and must not be cached without one (RFC 2308).
      const offsets = ttlOffsets(response);
      if (offsets.length === 0) return;
      const seconds = Math.min(dnsLimits.cacheSecondsMax, ...offsets.map((offset) => response.readUInt32BE(offset)));
      entries.delete(key);
      entries.set(key, { response, offsets, expiresAtMs: nowMs() + seconds * 1000 });
      const [oldest = key] = entries.keys();
      if (entries.size > dnsLimits.cacheEntriesMax) entries.delete(oldest);
    },
  };
}
