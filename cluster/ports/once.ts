// The port for work that simulated peers share.

import type { Entry } from '../protocol/log.ts';

/**
 * Work that many peers of one process would do alike, done once: in a simulation each reads the same bytes,
 * and a thousand machines come to the same objects. Nobody may change a result.
 */
export interface OncePort {
  /** What a frame says. */
  frame<T>(frame: Uint8Array, read: () => T): T;
  /** Its writer knows that without reading. */
  wrote(frame: Uint8Array, message: object): void;
  /** What an entry's bytes say. */
  entry<T>(entry: Entry, read: () => T): T;
  /** What a command comes to upon a state, named by what all that came before did to it. */
  effects<T>(command: object, upon: () => string, work: () => T): T;
  /** What follows upon this very state. */
  next<T>(state: object, entry: Entry, work: () => T): T;
  /** The pieces of this very state's snapshot. */
  pieces(state: object, encode: () => Iterable<Uint8Array>): Iterable<Uint8Array>;
  /** The JSON of a stored object, where it is worth keeping for the next snapshot. */
  readonly json?: (object: object) => string;
  /** What a snapshot's bytes hold. */
  snapshot<T extends object>(data: Uint8Array, read: () => T): T;
  /** What this name stands for among workers, such as their shared objects at one revision. */
  named<T>(name: string, work: () => T): T;
  /** What a line of an update for workers holds. */
  line<T>(text: string, read: (text: string) => T): T;
  /** Somebody compares states by their digests, so these have to be kept. */
  readonly compares: boolean;
}

/** Each for itself. */
export const eachTime: OncePort = {
  frame: (_, read) => read(),
  wrote: () => {},
  entry: (_, read) => read(),
  effects: (_, __, work) => work(),
  next: (_, __, work) => work(),
  pieces: (_, encode) => encode(),
  snapshot: (_, read) => read(),
  named: (_, work) => work(),
  line: (text, read) => read(text),
  compares: true,
};

/** For a peer that has its process to itself. */
export const alone: OncePort = { ...eachTime, compares: false };
