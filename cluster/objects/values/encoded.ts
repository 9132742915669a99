// Objects beside their JSON: made when it is first asked for by a list or a watch, and kept with the object,
// so that a list is a concatenation and a change is encoded once for all who watch.
//
// The texts lie as bytes in blocks of memory of their own. As strings they went through V8's collector of
// garbage: the first list of 100,000 pods had 200 MB of them copied and the event loop held for 15 to 25 ms
// at a time, and brought forward a whole collection of 70 ms (measured). Where an object's text lies hangs on
// the object by a private field: as entries of a weak map, those of 100,000 objects held the event loop for
// 20 ms whenever the map grew.
// What always holds: a text is that of an object that never changes; the state drops the text of what it
// replaces (`forget`); all blocks together stay within `limits.encodedBytesKept`, that with the least in it
// which may still be asked for being used again first.

import { limits } from '../../limits.ts';
import { stringify } from './packed.ts';

interface Block {
  bytes: Uint8Array;
  /** Calls of `dropUnusedTexts` since it was last read or written. */
  unused: number;
  /** Up to here it is written. */
  end: number;
  /** Bytes of texts that may still be asked for. */
  live: number;
  /** How often it was begun anew: texts of earlier rounds are gone. */
  round: number;
}

interface Place {
  readonly block: Block; readonly round: number; readonly at: number; readonly length: number;
}

/** A constructor that gives back what it got lets a class put a private field on any object. */
export class Itself {
  constructor(object: object) { return object; }
}

class Beside extends Itself {
  #place: Place | null;

  constructor(object: object, place: Place) {
    super(object);
    this.#place = place;
  }

  static of(object: object): Place | null {
    const place = #place in object ? object.#place : null;
    return place?.round === place?.block.round ? place : null;
  }

  static put(object: object, place: Place | null): void {
    if (#place in object) object.#place = place;
    else if (place !== null) new Beside(object, place);
  }
}

const encoder = new TextEncoder(), decoder = new TextDecoder();
const blocks: Block[] = [];
let blocksMax = Math.floor(limits.encodedBytesKept / limits.encodedBlockBytes);
let current: Block | null = null;

/**
 * The object's JSON, made once and kept: for what many ask for, lists and watches. For a list it is only kept
 * while there is room: one that is longer than what is kept would drop its own beginning, each time anew.
 */
export function jsonOf(object: object, inList = false): string {
  const known = Beside.of(object);
  if (known !== null) return textAt(known);
  const text = stringify(object);
  Beside.put(object, keep(text, inList));
  return text;
}

/** The object's JSON, not kept: for what one client asks for. */
export function jsonOnce(object: object): string {
  const known = Beside.of(object);
  return known === null ? stringify(object) : textAt(known);
}

/** Nobody will ask for it any more. */
export function forget(object: object): void {
  const known = Beside.of(object);
  if (known === null) return;
  known.block.live -= known.length;
  Beside.put(object, null);
}

/** Bytes of texts that are kept now. */
export const keptBytes = (): number => blocks.reduce((sum, { live }) => sum + live, 0);

/** Lowers the bound, for a process with little memory. */
export function limitTexts(bytesMax: number): void {
  blocksMax = Math.min(blocksMax, Math.max(2, Math.floor(bytesMax / limits.encodedBlockBytes)));
}

/** Frees the blocks that were not used during this many of the latest calls. */
export function dropUnusedTexts(calls: number): void {
  for (const block of [...blocks]) {
    block.unused += 1;
    if (block.unused <= calls) continue;
    // Objects still point at the block, so it lets go of its bytes.
    block.round += 1;
    block.bytes = new Uint8Array(0);
    blocks.splice(blocks.indexOf(block), 1);
    if (block === current) current = null;
  }
}

function textAt({ block, at, length }: Place): string {
  block.unused = 0;
  return decoder.decode(block.bytes.subarray(at, at + length));
}

/** Null: there is no room for it. */
function keep(text: string, inList: boolean): Place | null {
  const place = current === null ? null : written(current, text);
  if (place !== null) return place;
  const next = emptied(inList);
  if (next === null) return null;
  current = next;
  return written(next, text);
}

function written(block: Block, text: string): Place | null {
  const at = block.end;
  if (text.length > block.bytes.length - at) return null;
  const { read, written: length } = encoder.encodeInto(text, block.bytes.subarray(at));
  if (read < text.length) return null;
  block.unused = 0;
  block.end += length;
  block.live += length;
  return { block, round: block.round, at, length };
}

/** A block to begin; for a list one that is mostly of no use any more, or none. */
function emptied(inList: boolean): Block | null {
  let least: Block | null = null;
  for (const block of blocks) {
    if (block !== current && (least === null || block.live < least.live)) least = block;
  }
  if (blocks.length < blocksMax && (least === null || least.live > 0)) return added();
  if (least === null || (inList && least.live > least.bytes.length / 2)) return null;
  least.round += 1;
  least.end = least.live = 0;
  return least;
}

function added(): Block {
  // Nobody shares it, but memory that could be shared is none that V8 collects garbage in haste for.
  const bytes = new Uint8Array(new SharedArrayBuffer(limits.encodedBlockBytes));
  const block = { bytes, unused: 0, end: 0, live: 0, round: 0 };
  blocks.push(block);
  return block;
}
