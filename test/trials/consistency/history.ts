// What the clients of the consistency trial saw. Each key is a ConfigMap, and each write has a value of its own.

import type { Operation, Value } from '../../../sim/world/check/api/linearizability.ts';

export interface Version {
  readonly key: string;
  readonly revision: number;
  /** Null for a deletion. */
  readonly value: Value;
}

interface Call {
  /** The host that answered. */
  readonly peer: string;
  readonly calledMs: number;
  readonly returnedMs: number;
}

export interface Request extends Call {
  readonly type: 'request';
  readonly key: string;
  readonly operation: Operation;
  /** What the answer held. */
  readonly version?: Version;
}

export interface List extends Call {
  readonly type: 'list';
  readonly revision: number;
  readonly items: readonly Version[];
  /** The keys in use at the call. Null if the list may be old: it asked for that, or came with a Warning. */
  readonly keys: readonly string[] | null;
  /** The watcher that starts over from this list. */
  readonly watcher?: string;
}

export interface WatchEvent {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK';
  readonly watcher: string;
  readonly peer: string;
  readonly version: Version;
}

/** `end` follows the last answer. */
export type Fact = Request | List | WatchEvent | { readonly type: 'end' };

export const isEvent = (fact: Fact): fact is WatchEvent => 'watcher' in fact && fact.type !== 'list';

export const isUnknown = (operation: Operation): boolean => operation.op !== 'read' && operation.answer === 'unknown';
