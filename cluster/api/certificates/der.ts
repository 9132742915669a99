// Deprecated: low-level DER functions, kept on top of asn1js for programs that import them. Shoal uses x509.ts.

import { concatBytes, utf8ToBytes } from '@noble/hashes/utils.js';
import { bytesToNumberBE } from '@noble/curves/utils.js';
import { ecdsaWithSHA256 } from '@peculiar/asn1-ecc';
import { OctetString } from '@peculiar/asn1-schema';
import { Extension, Time } from '@peculiar/asn1-x509';
import * as asn1 from 'asn1js';
import { toDer } from './x509.ts';

/** One value: its tag, where it starts, and where its content lies in `bytes`. */
export interface Element {
  readonly bytes: Uint8Array;
  readonly tag: number;
  readonly start: number;
  readonly from: number;
  readonly to: number;
}

export const tags = {
  boolean: 0x01, integer: 0x02, bits: 0x03, octets: 0x04, oid: 0x06, utf8: 0x0c, printable: 0x13,
  teletex: 0x14, ia5: 0x16, utcTime: 0x17, generalTime: 0x18, bmp: 0x1e, sequence: 0x30, set: 0x31,
} as const;

const childrenMax = 4_096;

function decode(bytes: Uint8Array): asn1.BaseBlock | null {
  try {
    const { offset, result } = asn1.fromBER(bytes);
    return offset < 0 ? null : result;
  } catch {
    return null;
  }
}

function readAt(bytes: Uint8Array, start: number, end: number): Element | null {
  const block = decode(bytes.subarray(start, end));
  if (block === null || block.lenBlock.isIndefiniteForm) return null;
  const from = start + block.idBlock.blockLength + block.lenBlock.blockLength;
  return { bytes, tag: bytes[start] ?? 0, start, from, to: from + block.lenBlock.length };
}

export function readDer(bytes: Uint8Array): Element | null {
  const element = readAt(bytes, 0, bytes.length);
  return element?.to === bytes.length ? element : null;
}

export function childrenOf({ bytes, from, to }: Element): readonly Element[] | null {
  const children: Element[] = [];
  for (let at = from; at < to;) {
    const child = readAt(bytes, at, to);
    if (child === null || children.length >= childrenMax) return null;
    children.push(child);
    at = child.to;
  }
  return children;
}

export const sequenceIn = (element: Element | null | undefined): readonly Element[] | null =>
  (element?.tag === tags.sequence ? childrenOf(element) : null);
export const contentOf = ({ bytes, from, to }: Element): Uint8Array => bytes.subarray(from, to);
export const wholeOf = ({ bytes, start, to }: Element): Uint8Array => bytes.subarray(start, to);

function valueOf<T>(element: Element | undefined, type: abstract new (...args: never[]) => T): T | null {
  const block = element === undefined ? null : decode(wholeOf(element));
  return block instanceof type ? block : null;
}

export const oidOf = (element: Element | undefined): string | null =>
  valueOf(element, asn1.ObjectIdentifier)?.getValue() ?? null;
export const textOf = (element: Element): string | null => valueOf(element, asn1.BaseStringBlock)?.getValue() ?? null;
export const timeOf = (element: Element | undefined): number | null =>
  valueOf(element, asn1.UTCTime)?.toDate().getTime() ?? null;
export const bitsOf = (element: Element | undefined): Uint8Array | null =>
  (element?.tag === tags.bits && contentOf(element)[0] === 0 ? contentOf(element).subarray(1) : null);

const encode = (block: asn1.BaseBlock): Uint8Array => new Uint8Array(block.toBER());

export const der = (tag: number, ...parts: readonly Uint8Array[]): Uint8Array =>
  encode(new asn1.OctetString({ valueHex: concatBytes(...parts) })).with(0, tag);
export const sequence = (...parts: readonly Uint8Array[]): Uint8Array => der(tags.sequence, ...parts);
export const oid = (value: string): Uint8Array => encode(new asn1.ObjectIdentifier({ value }));
export const integer = (bytes: Uint8Array): Uint8Array => encode(asn1.Integer.fromBigInt(bytesToNumberBE(bytes)));
export const bits = (bytes: Uint8Array, unused = 0): Uint8Array => der(tags.bits, Uint8Array.of(unused), bytes);
export const time = (ms: number): Uint8Array => toDer(new Time(new Date(ms)));
export const ecdsaWithSha256 = toDer(ecdsaWithSHA256);
export const extension = (extnID: string, critical: boolean, value: Uint8Array): Uint8Array =>
  toDer(new Extension({ extnID, critical, extnValue: new OctetString(value) }));
export const text = (value: string): Uint8Array =>
  der(/^[A-Za-z0-9 '()+,\-./:=?]*$/.test(value) ? tags.printable : tags.utf8, utf8ToBytes(value));
