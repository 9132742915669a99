// Objects on their way to a worker, as lines of JSON, and updates as frames.

import { concatBytes } from '@noble/hashes/utils.js';
import { sameContent } from '../canonical.ts';
import type { ObjectKey } from '../ids.ts';
import { workerLimits } from '../limits/workers.ts';
import { memoize } from '../memoize.ts';
import type { KubeObject } from '../objects/types.ts';
import type { OncePort } from '../ports.ts';
import type { PeerHealth, Piece, UpdateFrame, UpdateHead } from '../protocol/workers.ts';
import { deflated, inflated } from './deflate.ts';
import type { Patch } from './patches.ts';

/**
 * Null deletes the object. `kept` says that the worker has it already, and a patch applies to what it held before the
 * update. Of two lines for one key, the later counts.
 */
export type Line = readonly [ObjectKey, KubeObject | null | 'kept'] | readonly [ObjectKey, 'patched', Patch];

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
        .decode(inflated(data))
        .split('\n')
        .filter((text) => text !== '')
        .map((text) => once.line(text, parseLine)),
    );
  }
}

/** A compact head leaves out the fields that have these values. */
const usualHead: Readonly<Record<string, unknown>> = {
  complete: { own: false, shared: false, health: false },
  health: [],
  members: null,
  tokens: [],
  replies: [],
  losses: [],
} satisfies Partial<UpdateHead>;

export function headIn(pieces: readonly Piece[]): UpdateHead {
  const head = { ...usualHead, ...(JSON.parse(textIn(pieces, 'head')) as UpdateHead) },
    health = textIn(pieces, 'health');
  return health === '' ? head : { ...head, health: JSON.parse(health) as PeerHealth[] };
}

function textIn(pieces: readonly Piece[], wanted: Piece['section']): string {
  const parts = pieces.filter(({ section }) => section === wanted).map(({ data }) => inflated(data));
  return decoder.decode(concatBytes(...parts));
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

const jsonChunks = (value: unknown): Generator<Uint8Array, void, void> => textChunks(JSON.stringify(value));

function* textChunks(text: string): Generator<Uint8Array, void, void> {
  const { chunkBytes } = workerLimits;
  const bytes = encoder.encode(text);
  for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes);
}

const healthChunks = memoize((health: readonly PeerHealth[]) =>
  health.length === 0 ? [] : jsonChunks(health).map(deflated).toArray(),
);

const compactHead = ({ health: _, ...head }: UpdateHead): object =>
  Object.fromEntries(Object.entries(head).filter(([name, value]) => !sameContent(value, usualHead[name])));

const lossChunks = memoize((losses: UpdateHead['losses']) => jsonChunks(losses).map(deflated).toArray());

/**
 * The head may hold tokens, so only its losses are compressed, once for all workers. A reader inflates each piece, and
 * joins them into one JSON object.
 */
function* compactHeadChunks(head: UpdateHead): Generator<Uint8Array, void, void> {
  const others = JSON.stringify(compactHead({ ...head, losses: [] }));
  if (head.losses.length === 0) return yield* textChunks(others);
  yield* textChunks('{"losses":');
  yield* lossChunks(head.losses);
  yield* textChunks(`,${others.slice(1)}`);
}

function* piecesOf({ head, own, shared }: Update): Generator<Piece, void, void> {
  for (const data of compactHeadChunks(head)) yield { section: 'head', data };
  for (const data of healthChunks(head.health)) yield { section: 'health', data };
  for (const data of own) yield { section: 'own', data };
  for (const data of shared) yield { section: 'shared', data };
}
