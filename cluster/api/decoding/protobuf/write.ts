// Messages of Protocol Buffers, written from their end to their beginning: by the time that a length is due,
// what it measures is there. Whoever writes several fields therefore writes the last one first.
//
// Source: the encoding of Protocol Buffers.

import { assert } from '../../../assert.ts';

/** The message so far is `bytes` from `at` on. */
export interface Message { bytes: Uint8Array; at: number }

export const newMessage = (): Message => ({ bytes: new Uint8Array(4_096), at: 4_096 });

/** What was written so far. */
export const written = ({ bytes, at }: Message): Uint8Array => bytes.slice(at);

/** A field that holds whatever `put` writes. */
export function enclose(to: Message, number: number, put: () => void): void {
  const behind = to.bytes.length - to.at;
  put();
  putVarint(to, to.bytes.length - to.at - behind);
  putVarint(to, number * 8 + 2);
}

const encoder = new TextEncoder();

export function putText(to: Message, number: number, text: string): void {
  putBytes(to, number, encoder.encode(text));
}

export function putBytes(to: Message, number: number, bytes: Uint8Array): void {
  makeRoom(to, bytes.length);
  to.at -= bytes.length;
  to.bytes.set(bytes, to.at);
  putVarint(to, bytes.length);
  putVarint(to, number * 8 + 2);
}

export function putWhole(to: Message, number: number, value: number): void {
  putVarint(to, value);
  putVarint(to, number * 8);
}

/** Any int64. A negative one takes ten bytes, as its two's complement. */
export function putInteger(to: Message, number: number, value: number): void {
  if (Number.isSafeInteger(value) && value >= 0) return putWhole(to, number, value);
  const bytes: number[] = [];
  let rest = value >= 2 ** 63 ? 2n ** 63n - 1n : BigInt.asUintN(64, BigInt(value));
  for (; rest > 0x7fn; rest >>= 7n) bytes.push(Number(rest & 0x7fn) + 0x80);
  bytes.push(Number(rest));
  makeRoom(to, bytes.length);
  to.at -= bytes.length;
  to.bytes.set(bytes, to.at);
  putVarint(to, number * 8);
}

export function putDouble(to: Message, number: number, value: number): void {
  makeRoom(to, 8);
  to.at -= 8;
  new DataView(to.bytes.buffer).setFloat64(to.at, value, true);
  putVarint(to, number * 8 + 1);
}

/** Seven bits a byte, the lowest first; all but the last byte say that more follows. */
function putVarint(to: Message, value: number): void {
  assert(Number.isSafeInteger(value) && value >= 0, 'a number on the wire is whole and not negative');
  let size = 1;
  for (let rest = value; rest > 0x7f; rest = Math.floor(rest / 0x80)) size += 1;
  makeRoom(to, size);
  to.at -= size;
  let rest = value;
  for (let at = to.at; at < to.at + size; at += 1) {
    to.bytes[at] = rest % 0x80 + (at < to.at + size - 1 ? 0x80 : 0);
    rest = Math.floor(rest / 0x80);
  }
}

function makeRoom(to: Message, wanted: number): void {
  if (to.at >= wanted) return;
  const size = to.bytes.length - to.at, bytes = new Uint8Array((to.bytes.length + wanted) * 2);
  bytes.set(to.bytes.subarray(to.at), bytes.length - size);
  to.at = bytes.length - size;
  to.bytes = bytes;
}
