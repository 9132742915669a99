// The TLS Secrets that hold certificates from an ACME authority. One is Shoal's only while it holds what Shoal wrote.

import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import { acmeLimits } from '../../limits/acme.ts';
import { memoize } from '../../memoize.ts';
import { textAt, textsAt } from '../fields.ts';
import { parseTime, rfc3339 } from '../values/time.ts';
import type { Secret } from '../types.ts';

export interface HeldCertificate {
  readonly directory: string;
  readonly names: readonly string[];
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  /** From the certificate's record. */
  readonly renewAtMs?: number | undefined;
}

const annotation = 'shoal.dev/acme-certificate';

const digestOf = (data: Secret['data']): string =>
  bytesToHex(sha256(utf8ToBytes(`${data?.['tls.crt']} ${data?.['tls.key']}`)));

/** The annotation that marks a Secret with this data as Shoal's. */
export function issuedMark(held: HeldCertificate, data: Secret['data']): Readonly<Record<string, string>> {
  const { directory, names, notBeforeMs, notAfterMs } = held;
  const dates = { notBefore: rfc3339(notBeforeMs), notAfter: rfc3339(notAfterMs) };
  return { [annotation]: JSON.stringify({ directory, names, ...dates, sha256: digestOf(data) }) };
}

/**
 * The certificate that Shoal has stored in a Secret. Null if the Secret is someone else's, or someone has replaced its
 * certificate or frozen it.
 */
export const heldIn = memoize(({ metadata, data, immutable }: Secret): HeldCertificate | null => {
  let mark: unknown;
  try {
    mark = JSON.parse(metadata.annotations?.[annotation] ?? '');
  } catch {
    return null;
  }
  const notBeforeMs = parseTime(textAt(mark, 'notBefore')),
    notAfterMs = parseTime(textAt(mark, 'notAfter'));
  if (notBeforeMs === null || notAfterMs === null || immutable === true) return null;
  if (textAt(mark, 'sha256') !== digestOf(data)) return null;
  return { directory: textAt(mark, 'directory'), names: textsAt(mark, 'names'), notBeforeMs, notAfterMs };
});

type Validity = Pick<HeldCertificate, 'notBeforeMs' | 'notAfterMs'>;

/** When the certificate has this share of its lifetime left. */
export const whenLeft = ({ notBeforeMs, notAfterMs }: Validity, share: number): number =>
  notAfterMs - Math.round((notAfterMs - notBeforeMs) * share);

/** When to order the next one: at once if this one lacks a name, or is from another authority. */
export function dueAtMs(held: HeldCertificate | null, names: readonly string[], directory = held?.directory): number {
  const suffices = held !== null && held.directory === directory && names.every((name) => held.names.includes(name));
  return suffices ? Math.min(held.renewAtMs ?? Infinity, whenLeft(held, acmeLimits.renewalShare)) : 0;
}
