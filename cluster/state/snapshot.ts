// The state as bytes and back: lines of JSON, first the head, then one object per line, sorted by key. No
// text of more than a chunk is ever made, for a state may be larger than the largest string.
// What always holds: the same state gives the same bytes on every member; a state that was read back applies
// the next entry exactly as the one it was taken from. Of the window of changes nothing is kept, so watches
// from before it start over.

import { revision, term } from '../ids.ts';
import type { ObjectKey, Revision, Term } from '../ids.ts';
import { limits } from '../limits.ts';
import { jsonOnce } from '../objects/values/encoded.ts';
import type { KubeObject } from '../objects/types.ts';
import { eachTime } from '../ports.ts';
import type { OncePort } from '../ports.ts';
import { parseCidr } from './allocate.ts';
import { Changes } from './changes.ts';
import { place } from './indexes.ts';
import type { Making } from './indexes.ts';
import { overdraftFrom, writtenDebts } from './memory/overdraft.ts';
import type { WrittenDebt } from './memory/overdraft.ts';
import { everything, inTurn } from './query.ts';
import type { Keyed } from './query.ts';
import { contentsOf, emptyContents, stateOf } from './state.ts';
import type { Contents, State } from './state.ts';
import type { Change } from './types.ts';
import { inUse, windowFrom, writtenFrom } from './windows.ts';
import type { WrittenWindow } from './windows.ts';
import { featureLevels, dataMismatch, thisRelease } from '../release.ts';

const chunkBytes = 256 * 1024;
const newline = 10;

/** Release 0.1.0 quotes a format that it can't read, so the text gives its user the reason. */
const formatAt = (level: number): number | string =>
  level === featureLevels.initial ? 1 : `2 (the cluster is at feature level ${level}: upgrade Shoal on this machine)`;

interface Head {
  readonly format: number | string;
  /** Both are absent at the initial level. */
  readonly level?: number;
  readonly levelIndex?: number;
  readonly revision: Revision;
  readonly term: Term;
  readonly digest: readonly [number, number];
  readonly serviceCidr: string;
  /** Origins from the least to the most recently used; numbers seen beyond `through` are sorted. */
  readonly windows: readonly WrittenWindow[];
  /** Only in a full cluster. These alone may differ between members, and applying an entry never reads them. */
  readonly debts?: readonly WrittenDebt[];
  /** How many lines follow. */
  readonly objects: number;
}

/** The whole of a snapshot, for a state whose snapshot is sent to another member. */
export const encodeState = (state: State): Uint8Array => joined([...encodeChunks(state)]);

/**
 * The snapshot in pieces of about 256 KiB, each encoded when it is asked for, within a few ms: of the
 * state as it is at this call, whatever is applied meanwhile.
 */
export function encodeChunks(state: State, json = jsonOnce): Generator<Uint8Array, void, void> {
  const { windows, digest, serviceCidr, level, levelIndex, usage } = contentsOf(state);
  const debts = level >= featureLevels.debts ? writtenDebts(usage.overdraft) : [];
  const head: Head = {
    format: formatAt(level), ...level === featureLevels.initial ? {} : { level, levelIndex },
    revision: state.revision, term: state.term, digest, serviceCidr,
    windows: inUse(windows).map(writtenFrom), ...debts.length > 0 && { debts },
    objects: state.objects.size,
  };
  return chunksOf(linesFrom(`${JSON.stringify(head)}\n`, inTurn(state), json));
}

function* chunksOf(lines: Iterable<string>): Generator<Uint8Array, void, void> {
  const encoder = new TextEncoder();
  let chunk = new Uint8Array(chunkBytes), filled = 0;
  for (const line of lines) {
    let { read, written } = encoder.encodeInto(line, chunk.subarray(filled));
    if (read < line.length) {
      if (filled > 0) yield chunk.subarray(0, filled);
      // In UTF-8 a unit of a string takes three bytes at most.
      chunk = new Uint8Array(Math.max(chunkBytes, 3 * line.length));
      filled = 0;
      ({ read, written } = encoder.encodeInto(line, chunk));
    }
    filled += written;
  }
  if (filled > 0) yield chunk.subarray(0, filled);
}

function* linesFrom(head: string, objects: Iterable<Keyed>, json: typeof jsonOnce): Generator<string, void, void> {
  yield head;
  for (const { key, object } of objects) yield `[${JSON.stringify(key)},${json(object)}]\n`;
}

/** The pieces as one. */
export function joined(chunks: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(chunks.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const chunk of chunks) {
    whole.set(chunk, at);
    at += chunk.length;
  }
  return whole;
}

/** The state, or why the bytes are none. Never throws for what the bytes hold. */
export function decodeState(bytes: Uint8Array, once: OncePort = eachTime): State | Refused {
  const read = once.snapshot(bytes, () => {
    const steps = readInSteps(bytes);
    for (let step = steps.next(); ; step = steps.next()) if (step.done === true) return step.value;
  });
  return 'refusal' in read ? read : stateOf(read);
}

/**
 * Like `decodeState`, with a pause after about `decodeSliceBytes`. Objects that `present` has too are taken from it,
 * so that a member doesn't hold them twice while it installs a snapshot.
 */
export function* decodeInSteps(
  bytes: Uint8Array, once: OncePort = eachTime, present?: State,
): Generator<void, State | Refused, void> {
  if (bytes.length <= limits.decodeSliceBytes) return decodeState(bytes, once);
  const own = yield* readInSteps(bytes, present), read = once.snapshot(bytes, () => own);
  return 'refusal' in read ? read : stateOf(read);
}

interface Refused { readonly refusal: string }

function* readInSteps(bytes: Uint8Array, present?: State): Generator<void, Contents | Refused, void> {
  try {
    return yield* readContents(bytes, present);
  } catch (error) {
    // JSON and UTF-8 that are none, and objects whose shape is not that of their kind.
    return { refusal: `not a snapshot: ${error instanceof Error ? error.message : 'unreadable'}` };
  }
}

function* readContents(bytes: Uint8Array, present?: State): Generator<void, Contents | Refused, void> {
  const lines = linesOf(bytes), first = lines.next();
  const head = first.done === true ? null : JSON.parse(first.value) as Head | null;
  if (!Array.isArray(head?.windows) || !Array.isArray(head?.digest)) {
    return { refusal: 'not a snapshot: its head is missing' };
  }
  const { level = featureLevels.initial, levelIndex = 0 } = head, format = formatAt(level);
  const mismatch = dataMismatch(thisRelease, level);
  if (mismatch !== null) return { refusal: mismatch };
  if (head.format !== format) {
    const version = String(head.format);
    return { refusal: `a snapshot of format ${version}; this version of Shoal reads format ${format}` };
  }
  if (parseCidr(head.serviceCidr) === null) {
    return { refusal: `not a snapshot: ${head.serviceCidr} is no range of addresses for Services` };
  }
  const made: Making = {
    ...emptyContents(head.serviceCidr), revision: revision(head.revision), term: term(head.term),
    digest: head.digest, changes: Changes.after(revision(head.revision)), level, levelIndex,
  };
  let usedAt = 0;
  for (const window of head.windows) {
    // Each has written an entry, so there is an index for each before the first one to come.
    usedAt += 1;
    made.windows = made.windows.with(window[0], windowFrom(window, revision(usedAt)));
  }
  let read = 0;
  for (const line of lines) {
    if (read >= limits.decodeSliceBytes) {
      read = 0;
      yield;
    }
    read += line.length;
    const [key, object] = JSON.parse(line) as [ObjectKey, KubeObject];
    if (typeof key !== 'string' || typeof object?.metadata !== 'object') {
      return { refusal: `not a snapshot: no object after ${made.objects.size} of them` };
    }
    if (made.objects.get(key) !== undefined) return { refusal: `not a snapshot: ${key} is in it twice` };
    const held = present?.objects.get(key);
    // After a recovery, one revision may stand for other content.
    const isHeld = held !== undefined && held.metadata.resourceVersion === object.metadata.resourceVersion
      && line === `[${JSON.stringify(key)},${jsonOnce(held)}]`;
    place(made, key, isHeld ? held : object);
  }
  if (head.debts !== undefined) made.usage = { ...made.usage, overdraft: overdraftFrom(head.debts) };
  if (made.objects.size === head.objects) return made;
  return { refusal: `not a whole snapshot: it holds ${made.objects.size} of ${head.objects} objects` };
}

/** The lines of a text; the last one ends like the others. Decoded in chunks, cut between lines. */
function* linesOf(bytes: Uint8Array): Generator<string, void, void> {
  const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
  for (let from = 0; from < bytes.length;) {
    let to = bytes.lastIndexOf(newline, from + chunkBytes - 1);
    if (to < from) to = bytes.indexOf(newline, from);
    if (to < from) to = bytes.length;
    yield* decoder.decode(bytes.subarray(from, to)).split('\n');
    from = to + 1;
  }
}

/**
 * What leads from one state to another, as changes at the later one's revision: for those that kept up so
 * far.
 */
export function difference(before: State, after: State): readonly Change[] {
  const found: Change[] = [];
  for (const { key, object } of everything(before)) {
    if (after.objects.get(key)?.metadata.uid === object.metadata.uid) continue;
    found.push({ type: 'DELETED', key, revision: after.revision, object, previous: object });
  }
  for (const { key, object } of everything(after)) {
    const old = before.objects.get(key);
    const previous = old?.metadata.uid === object.metadata.uid ? old : null;
    if (previous?.metadata.resourceVersion === object.metadata.resourceVersion) continue;
    const type = previous === null ? 'ADDED' : 'MODIFIED';
    found.push({ type, key, revision: after.revision, object, previous });
  }
  return found;
}
