// What all simulated users share: a client that talks to some peer, gives up after a while, and tells its
// user what it knows. What always holds: each call ends exactly once; `null` means that nobody knows its
// fate.

import type { KubeObject, Status } from '../../../cluster/objects/types.ts';
import type { ApiResponse } from '../../../cluster/protocol/request.ts';
import type { Random } from '../../../cluster/random.ts';
import type { MarkName } from '../../world/check/marks.ts';
import { notTaken } from '../../world/ports/clients.ts';
import type { World } from '../../world/world.ts';

export interface Call {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly path: string;
  readonly query?: string;
  readonly body?: unknown;
  /** Gives up after so many milliseconds, and is gone: its connection breaks. */
  readonly diesAfterMs?: number;
  /** Of a PATCH: `merge`, `strategic`, `json` or `apply`. */
  readonly patch?: 'merge' | 'strategic' | 'json' | 'apply';
  /** The peer that is asked, by number; whichever without it. */
  readonly through?: number;
  /** Asks as somebody else, by name. */
  readonly as?: string;
  /** In place of `done` where nobody took the call: nothing will come of it. */
  readonly unheard?: () => void;
}

export interface Result {
  readonly status: number;
  /** The body, parsed. */
  readonly object: KubeObject;
  readonly warning: string | null;
  /** By name: `peer-2`. */
  readonly peer: string;
}

export interface Stream {
  /** It begins; `warning`: what a peer without a quorum says of its answer. */
  opened?(warning: string | null): void;
  line(text: string): void;
  /** No more lines come. */
  ended(): void;
}

export interface UserClient {
  readonly name: string;
  /** One attempt on a peer of the client's choice. */
  call(call: Call, done: (result: Result | null) => void): void;
  /** A watch; `null` instead of a stream is answered by `refused` with the status. */
  watch(path: string, query: string, stream: Stream, refused: (status: number) => void): { close(): void };
  /** A stream of text that ends by itself: all of it, or `none` where it is refused or breaks off. */
  stream(path: string, query: string, ears: { whole(text: string): void; none(): void }): void;
  /** After so many milliseconds, while users are still at work. */
  later(ms: number, work: () => void): void;
  /** A rare state that this user has met. */
  mark(name: MarkName): void;
  readonly random: Random;
}

/** What every user is told … */
export interface UserOptions {
  /** When it goes home. */
  readonly untilMs: number;
  readonly nowMs: () => number;
  /** Whether the claims of a namespace have been read back, so that it may be deleted. */
  readonly isRead?: (namespace: string) => boolean;
}

/** … and one who runs pods: how what it makes is named, and what each pod asks for. */
export interface RunnerOptions extends UserOptions { readonly name: string; readonly cpuMilli: number }

/** Calls until somebody answers for good. `tries`: of several an earlier one may have done it. */
export type Attempt = (call: Call, done: (result: Result, tries: number) => void) => void;

const againMsMin = 50, againMsMax = 1_500;

/** Each attempt goes to whichever peer; who goes home asks no more. */
export function attempting({ call, later, random }: UserClient, { untilMs, nowMs }: UserOptions): Attempt {
  function attempt(what: Call, done: (result: Result, tries: number) => void, tries: number): void {
    if (nowMs() >= untilMs) return;
    call(what, (result) => {
      if (isAnswered(result)) return done(result, tries);
      later(random.between(againMsMin, againMsMax), () => attempt(what, done, tries + 1));
    });
  }
  return (what, done) => attempt(what, done, 1);
}

/** What was asked for, and nobody has heard of, comes about within this long or never. */
const lateMsMax = 45_000, lookEveryMs = 3_000;

/** Deletes what a user leaves behind until it is gone, and nothing that was asked for can bring it back. */
export function tidyUp({ call, later }: UserClient, deletion: Call, { untilMs, nowMs }: UserOptions): void {
  const remove = (): void => call(deletion, (result) => {
    if (result?.status !== 404 || nowMs() < untilMs + lateMsMax) later(lookEveryMs, remove);
  });
  remove();
}

const clearEveryMs = 1_000;

/** Deletes all pods with this label until somebody says that none is left. `how`: further parameters. */
export function clearPods(client: UserClient, label: string, how = ''): void {
  clearAll(client, '/api/v1/namespaces/default/pods', label, how);
}

/** Likewise all objects of a kind, by its path. */
export function clearAll({ call, later }: UserClient, path: string, label: string, how = ''): void {
  const query = `labelSelector=${label}`;
  const remove = (): void => call({ method: 'DELETE', path, query: `${query}${how}` }, () => {
    call({ method: 'GET', path, query }, (result) => {
      const items = result?.status === 200 && result.warning === null
        ? (result.object as unknown as { readonly items: readonly unknown[] }).items : null;
      if (items === null || items.length > 0) later(clearEveryMs, remove);
    });
  });
  remove();
}

/** A user gives up on a call after this long. */
const patienceMs = 30_000;
/** A peer that lives and has not answered by then has forgotten the request: the oracle `answered`. */
const forgottenMs = 120_000;

const contentTypes = {
  merge: 'application/merge-patch+json', strategic: 'application/strategic-merge-patch+json',
  json: 'application/json-patch+json', apply: 'application/apply-patch+yaml',
} as const;

export function createUserClient(world: World, name: string, random: Random): UserClient {
  const { heap, plan, checker: { marks } } = world;
  const encoder = new TextEncoder();
  const pick = (): number => random.between(1, plan.peers);

  function headers({ method, patch, as }: Call): Readonly<Record<string, string>> {
    const type = patch === undefined ? 'application/json' : contentTypes[patch];
    return {
      accept: 'application/json', ...method === 'GET' ? {} : { 'content-type': type },
      ...as === undefined ? {} : { 'impersonate-user': as },
    };
  }

  function look({ method }: Call, { status, headers: { warning } }: ApiResponse): void {
    if (method === 'GET' && warning !== undefined) marks.reach('stale-read');
    else if (method !== 'GET' && status === 503) marks.reach('write-refused-without-quorum');
  }

  return {
    name, random, mark: marks.reach,
    call(call, done) {
      const number = call.through ?? pick(), peer = `peer-${number}`;
      let over = false;
      const finish = (result: Result | null, end = (): void => done(result)): void => {
        if (over) return;
        over = true;
        heap.cancel(timer);
        end();
      };
      const body = call.body === undefined ? null : encoder.encode(JSON.stringify(call.body));
      const request = world.request(number, {
        method: call.method, path: call.path, query: call.query ?? '', headers: headers(call), body,
      }, {
        answer(response) {
          look(call, response);
          finish(resultOf(response, peer));
        },
        broken: (reason) => finish(null, reason === notTaken ? call.unheard : undefined),
      });
      const timer = heap.at(heap.nowMs() + Math.min(patienceMs, call.diesAfterMs ?? Infinity), () => {
        if (call.method !== 'GET') marks.reach('outcome-unknown');
        finish(null);
        if (call.diesAfterMs !== undefined) return request.close();
        heap.at(heap.nowMs() + forgottenMs - patienceMs, () => request.close());
      });
    },
    watch(path, query, stream, refused) {
      let rest = '';
      const headersOfWatch = { accept: 'application/json' };
      return world.request(pick(), { method: 'GET', path, query, headers: headersOfWatch, body: null }, {
        answer: ({ status }) => refused(status),
        open: (_, { warning }) => stream.opened?.(warning ?? null),
        chunk(text) {
          const lines = (rest + text).split('\n');
          rest = lines.pop() ?? '';
          for (const line of lines) if (line !== '') stream.line(line);
        },
        end: () => stream.ended(),
        broken: () => stream.ended(),
      });
    },
    stream(path, query, { whole, none }) {
      let text = '';
      const headersOfStream = { accept: 'application/json' };
      world.request(pick(), { method: 'GET', path, query, headers: headersOfStream, body: null }, {
        answer: none,
        // What arrived before a break is still checked.
        broken: () => whole(text),
        chunk(part) { text += part; },
        end() { whole(text); },
      });
    },
    later(ms, work) { heap.at(heap.nowMs() + ms, work); },
  };
}

/** Somebody has looked at the call, and has said yes or no. */
export const isAnswered = (result: Result | null): result is Result =>
  result !== null && result.status !== 429 && result.status < 500;

/** The answer says that nothing was changed, and that nothing will be. */
export function isFinal(result: Result): boolean {
  if (result.status === 503) return !messageOf(result).includes('was applied');
  return result.status >= 400 && result.status < 500;
}

function resultOf({ status, body, headers }: ApiResponse, peer: string): Result {
  const object = JSON.parse(body) as KubeObject;
  return { status, object, warning: headers['warning'] ?? null, peer };
}

/** Why it was refused. */
export const messageOf = ({ object }: Result): string => (object as unknown as Status).message ?? '';
