// The outbound port of the simulator: servers of the users' own are functions, the way to them is slow, lossy
// and at times shut, as the seed has it.
//
// What always holds: the same seed gives the same fates in the same order; a call has one completion, in its
// time, and none once it is cancelled or its peer has crashed; no byte is shared between caller and server.

import { limits } from '../../../cluster/limits.ts';
import type { OutboundEvent, OutboundPort, OutboundRequest, OutboundResult } from '../../../cluster/ports.ts';
import { createRandom } from '../../../cluster/random.ts';
import type { SimScheduler, SimTask } from './heap.ts';

/** What a server answers, and how long it thinks; null: it closes the connection. */
export type SimServer = (request: OutboundRequest) => {
  readonly status: number; readonly headers?: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array; readonly afterMs?: number;
  /** What it adds later still. */
  readonly more?: { readonly body: string; readonly afterMs: number };
} | null;

/** Servers by `host:port`, shared by all machines of a world. */
export type SimServers = ReadonlyMap<string, SimServerEntry>;

export interface SimServerEntry {
  readonly serve: SimServer;
  /** The bundle by which its certificate is trusted, and the name in it. */
  readonly caBundle: string | null;
  readonly serverName: string;
}

export interface OutboundFaults {
  readonly latencyMsMax: number;
  /** Calls of a hundred that are never answered, and that are refused. */
  readonly lostPercent: number;
  readonly refusedPercent: number;
}

export const noOutboundFaults: OutboundFaults = { latencyMsMax: 2, lostPercent: 0, refusedPercent: 0 };

export interface SimOutbound extends OutboundPort {
  /** A crash: nothing more comes of any call. */
  stop(): void;
}

/** What becomes of a call: its answer begins after so long, and what is said later is added to it. */
interface Fate {
  readonly afterMs: number;
  readonly result: OutboundResult;
  readonly more?: { readonly body: Uint8Array; readonly afterMs: number };
}

/** A call, and what of its answer waits to be told where that streams. */
interface Open { tasks: SimTask[]; credit: number; left: Uint8Array; whole: boolean }

export function createSimOutbound(
  scheduler: SimScheduler, seed: number, servers: SimServers, deliver: (event: OutboundEvent) => void,
  faults: OutboundFaults = noOutboundFaults,
): SimOutbound {
  const random = createRandom(seed), open = new Map<string, Open>();
  let stopped = false;

  function start(id: string, credit = 0): Open {
    const one: Open = { tasks: [], credit, left: new Uint8Array(), whole: false };
    open.set(id, one);
    return one;
  }

  function later(one: Open, afterMs: number, work: () => void): void {
    one.tasks.push(scheduler.at(scheduler.nowMs() + afterMs, () => { if (!stopped) work(); }));
  }

  function end(id: string, event: OutboundEvent): void {
    open.delete(id);
    deliver(event);
  }

  function pour(id: string, one: Open): void {
    const data = one.left.slice(0, one.credit);
    one.left = one.left.slice(data.length);
    one.credit -= data.length;
    if (data.length > 0) deliver({ type: 'outbound-chunk', id, data });
    if (one.whole && one.left.length === 0 && open.has(id)) {
      end(id, { type: 'outbound-end', id, failure: null });
    }
  }

  function fate(request: OutboundRequest): Fate {
    const { address, timeoutMs } = request, { latencyMsMax, lostPercent, refusedPercent } = faults;
    const latencyMs = 1 + random.below(Math.max(1, latencyMsMax));
    const refused = random.below(100) < refusedPercent, lost = random.below(100) < lostPercent;
    const failed = (reason: 'refused' | 'untrusted' | 'timeout' | 'too-large' | 'broken', detail = ''):
    OutboundResult => ({ ok: false, failure: { reason, address, detail } });
    const tooLate = { afterMs: timeoutMs, result: failed('timeout') };
    const inTime = (afterMs: number, result: OutboundResult, rest: Pick<Fate, 'more'> = {}): Fate =>
      afterMs >= timeoutMs ? tooLate : { afterMs, result, ...rest };
    const server = servers.get(`${address.host}:${address.port}`);
    if (server === undefined || refused) return inTime(latencyMs, failed('refused'));
    if (lost) return tooLate;
    if (request.unverified !== true && request.caBundle !== server.caBundle) {
      return inTime(latencyMs, failed('untrusted', 'certificate signed by unknown authority'));
    }
    if (request.unverified !== true && request.serverName !== server.serverName) {
      return inTime(latencyMs, failed('untrusted', `certificate is not valid for ${request.serverName}`));
    }
    const answer = server.serve(structuredClone(request));
    if (answer === null) return inTime(latencyMs, failed('broken', 'connection reset by peer'));
    const { status, headers = {}, body: given, afterMs = 0, more } = answer;
    const body = typeof given === 'string' ? new TextEncoder().encode(given) : given.slice();
    return inTime(2 * latencyMs + afterMs, { ok: true, status, headers, body }, more === undefined ? {}
      : { more: { body: new TextEncoder().encode(more.body), afterMs: more.afterMs } });
  }

  function whole({ result, more }: Fate, request: OutboundRequest): OutboundResult {
    if (!result.ok) return result;
    const body = more === undefined ? result.body : joined(result.body, more.body);
    return body.length <= limits.calloutAnswerBytesMax ? { ...result, body }
      : { ok: false, failure: { reason: 'too-large', address: request.address, detail: '' } };
  }

  return {
    call(id, request) {
      if (stopped) return;
      const found = fate(request), afterMs = found.afterMs + (found.more?.afterMs ?? 0);
      later(start(id), afterMs, () => end(id, { type: 'outbound-done', id, result: whole(found, request) }));
    },
    stream(id, request, credit) {
      if (stopped) return;
      const { afterMs, result, more } = fate(request), one = start(id, credit);
      later(one, afterMs, () => {
        if (!result.ok) return end(id, { type: 'outbound-end', id, failure: result.failure });
        const { status, headers, body } = result;
        one.left = body;
        one.whole = more === undefined;
        deliver({ type: 'outbound-head', id, status, headers });
        pour(id, one);
      });
      if (more === undefined) return;
      later(one, afterMs + more.afterMs, () => {
        one.left = joined(one.left, more.body);
        one.whole = true;
        pour(id, one);
      });
    },
    grant(id, bytes) {
      const one = open.get(id);
      if (one === undefined || stopped) return;
      one.credit += bytes;
      later(one, 0, () => pour(id, one));
    },
    cancel(id) {
      for (const task of open.get(id)?.tasks ?? []) scheduler.cancel(task);
      open.delete(id);
    },
    stop() { stopped = true; },
  };
}

function joined(first: Uint8Array, second: Uint8Array): Uint8Array {
  const all = new Uint8Array(first.length + second.length);
  all.set(first);
  all.set(second, first.length);
  return all;
}
