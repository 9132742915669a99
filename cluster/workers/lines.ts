// Objects on their way to a worker, as lines of JSON, and updates as frames.

import type { ObjectKey } from '../ids.ts';
import { workerLimits } from '../limits/workers.ts';
import type { KubeObject } from '../objects/types.ts';
import type { OncePort } from '../ports.ts';
import type { Piece, UpdateFrame, UpdateHead } from '../protocol/workers.ts';

/** Null deletes the object. `kept` says that the worker has it already. Of two lines for one key, the later counts. */
export type Line = readonly [ObjectKey, KubeObject | null | 'kept'];

const encoder = new TextEncoder(),
  decoder = new TextDecoder();
const parseLine = (text: string): Line => JSON.parse(text) as Line;

/** Each chunk holds whole lines, and is encoded when it is asked for. */
export function* chunksOf(
  lines: Iterable<Line>,
  textOf: (line: Line) => string = JSON.stringify,
): Generator<Uint8Array, void, void> {
  let text = '';
  for (const line of lines) {
    text += `${textOf(line)}\n`;
    if (text.length < workerLimits.chunkBytes) continue;
    yield encoder.encode(text);
    text = '';
  }
  if (text !== '') yield encoder.encode(text);
}

export function* linesIn(
  pieces: readonly Piece[],
  section: Piece['section'],
  once: OncePort,
): Generator<Line, void, void> {
  for (const { section: own, data } of pieces) {
    if (own !== section) continue;
    yield* once.frame(data, () =>
      decoder
        .decode(data)
        .split('\n')
        .filter((text) => text !== '')
        .map((text) => once.line(text, parseLine)),
    );
  }
}

export function headIn(pieces: readonly Piece[]): UpdateHead {
  const stream = new TextDecoder(),
    parts = pieces.filter(({ section }) => section === 'head');
  return JSON.parse(parts.map(({ data }) => stream.decode(data, { stream: true })).join('')) as UpdateHead;
}

export interface Update {
  readonly head: UpdateHead;
  readonly own: Iterable<Uint8Array>;
  readonly shared: Iterable<Uint8Array>;
}

export function* framesOf(session: string, sequence: number, update: Update): Generator<UpdateFrame, void, void> {
  let pieces: Piece[] = [],
    bytes = 0,
    index = 0;
  for (const piece of piecesOf(update)) {
    if (bytes > 0 && bytes + piece.data.length > workerLimits.chunkBytes) {
      yield { type: 'update', session, sequence, index, last: false, pieces };
      [pieces, bytes, index] = [[], 0, index + 1];
    }
    pieces.push(piece);
    bytes += piece.data.length;
  }
  yield { type: 'update', session, sequence, index, last: true, pieces };
}

function* piecesOf({ head, own, shared }: Update): Generator<Piece, void, void> {
  const { chunkBytes } = workerLimits,
    bytes = encoder.encode(JSON.stringify(head));
  for (let at = 0; at < bytes.length; at += chunkBytes)
    yield { section: 'head', data: bytes.subarray(at, at + chunkBytes) };
  for (const data of own) yield { section: 'own', data };
  for (const data of shared) yield { section: 'shared', data };
}
