// Frames to and from one peer over one protocol. One long-lived stream carries both directions; a second
// one, of two peers that opened theirs at the same time, is read too. All frames of one tick leave in one
// call, which is what makes small messages cheap (measured: 101,000 a second against 21,000). Back-pressure
// is honoured: while a stream is full, frames wait in a queue with a bound; beyond it the newest are
// dropped. What always holds: frames leave in the order they came in; a link never writes to a stream that
// asked it not to.

import { limits } from '../../../cluster/limits.ts';
import { connectionLimits } from '../../../cluster/limits/connections.ts';
import { createFrameReader, frameHeaderBytes, joinFrames } from './frames.ts';
import type { NetworkCounters, Stream } from './types.ts';
import { spareWindowUpdates } from './window.ts';

export interface LinkOptions {
  /** Of what is heard … */
  readonly frameBytesMax: number;
  /** … and of what is said, where that may be longer. */
  readonly sentFrameBytesMax?: number;
  readonly queueBytesMax: number;
  /** Whether silence means death: both ends then say something from time to time. */
  readonly keepalive: boolean;
  readonly counters: NetworkCounters;
  onFrame(frame: Uint8Array): void;
  /** Anything was heard: the other end lets us in. */
  onHeard(): void;
  /** The stream's connection is of no use any more: the other end is silent or breaks the protocol. */
  onBroken(stream: Stream, why: string): void;
}

export interface Link {
  /** Reads from the stream from now on, and may write to it. */
  attach(stream: Stream): void;
  /** Frames that `canWait` leave in batches. The first after a pause leaves at once. */
  send(frame: Uint8Array, canWait?: boolean): void;
  isOpen(): boolean;
  /** Frames that wait for a stream. */
  readonly queued: number;
  /** Drops what waits. */
  clear(): void;
  /** Called every `limits.linkTendMs`. */
  tend(): void;
  close(): void;
}

interface Attached { readonly stream: Stream; silentTicks: number; idleTicks: number; ageTicks: number }

const keepaliveTicks = Math.ceil(limits.keepaliveMs / limits.linkTendMs);
const silenceTicksMax = Math.ceil(limits.streamSilenceMsMax / limits.linkTendMs);
const sameDialTicks = 2;
const empty = new Uint8Array(0);

export function createLink(options: LinkOptions): Link {
  const { counters, sentFrameBytesMax = options.frameBytesMax } = options;
  const attached: Attached[] = [];
  let current: Attached | undefined;
  let queue: Uint8Array[] = [];
  let queueBytes = 0;
  let scheduled = false, closed = false;
  let batching: NodeJS.Timeout | null = null;

  /**
   * Frames on two streams can overtake each other, so the link stays with one for as long as it lasts. Then it takes
   * the one that was heard last.
   */
  function usable(): Attached | undefined {
    if (current !== undefined && isWritable(current)) return current;
    current = undefined;
    for (const way of attached.filter(isWritable)) {
      if (current === undefined || way.silentTicks < current.silentTicks) current = way;
    }
    return current;
  }

  /**
   * Two microtasks away: what the disk was given in the same tick is on its way by then. The kernel may let
   * those who are woken by a packet go first, and a leader's own write should not wait for its followers
   * (measured, one client on 2 cores: an eighth more writes a second).
   */
  function schedule(): void {
    if (scheduled || closed) return;
    scheduled = true;
    queueMicrotask(() => queueMicrotask(() => {
      scheduled = false;
      flush();
    }));
  }
  function scheduleBatch(): void {
    if (batching === null || queueBytes >= connectionLimits.batchBytesMax) schedule();
    batching ??= setTimeout(endBatch, connectionLimits.batchMs).unref();
  }
  function endBatch(): void {
    batching = null;
    if (queue.length > 0 && usable() !== undefined) scheduleBatch();
  }
  function flush(): void {
    const way = usable();
    if (way === undefined) return;
    let from = 0;
    while (from < queue.length && !way.stream.writableNeedsDrain) {
      let to = from, bytes = 0;
      do {
        bytes += frameHeaderBytes + (queue[to] ?? empty).length;
        to += 1;
      } while (to < queue.length && bytes + (queue[to] ?? empty).length < limits.streamWriteBytesMax);
      if (!write(way, queue.slice(from, to), bytes)) break;
      from = to;
      queueBytes -= bytes;
    }
    if (from > 0) queue = queue.slice(from);
  }
  function write(way: Attached, frames: readonly Uint8Array[], bytes: number): boolean {
    try {
      way.stream.send(joinFrames(frames));
    } catch {
      return false; // The stream closed; its close event follows.
    }
    way.idleTicks = 0;
    counters.bytesOut += bytes;
    return true;
  }
  function detach(way: Attached): void {
    const at = attached.indexOf(way);
    if (at >= 0) attached.splice(at, 1);
    if (current === way) current = undefined;
  }
  function broken(way: Attached, why: string): void {
    detach(way);
    options.onBroken(way.stream, why);
  }
  function listen(way: Attached): void {
    const { stream } = way;
    const reader = createFrameReader(options.frameBytesMax, (frame) => {
      if (frame.length > 0 && !closed) options.onFrame(frame);
    });
    stream.addEventListener('message', ({ data }) => {
      if (closed || !attached.includes(way)) return;
      way.silentTicks = 0;
      counters.bytesIn += data.byteLength;
      options.onHeard();
      const chunks = data instanceof Uint8Array ? [data] : data;
      for (const chunk of chunks) {
        if (!reader.take(chunk)) return broken(way, `a frame longer than ${options.frameBytesMax} bytes`);
      }
    });
    // The stream's own listener has it send what it holds first, in a microtask before ours.
    stream.addEventListener('drain', schedule);
    stream.addEventListener('close', () => detach(way));
    stream.addEventListener('remoteCloseWrite', () => {
      detach(way);
      stream.close().catch((error: unknown) => { stream.abort(asError(error)); });
    });
  }
  return {
    attach(stream) {
      if (closed || stream.status !== 'open') return;
      spareWindowUpdates(stream);
      const way = { stream, silentTicks: 0, idleTicks: keepaliveTicks, ageTicks: 0 };
      attached.push(way);
      // The streams of a machine that lost its power look as open as before, so a newer one takes over. But two that
      // come together are those of peers that dialled each other at once.
      if (current === undefined || !options.keepalive || current.ageTicks > sameDialTicks) current = way;
      listen(way);
      // Says at once that this end has let the other one in.
      if (options.keepalive) write(way, [empty], frameHeaderBytes);
      schedule();
    },
    send(frame, canWait = false) {
      const bytes = frameHeaderBytes + frame.length;
      if (closed || frame.length > sentFrameBytesMax || queueBytes + bytes > options.queueBytesMax) {
        counters.dropped += 1;
        return;
      }
      queue.push(frame);
      queueBytes += bytes;
      if (canWait) scheduleBatch();
      else schedule();
    },
    isOpen: () => usable() !== undefined,
    get queued() { return queue.length; },
    clear() {
      counters.dropped += queue.length;
      queue = [];
      queueBytes = 0;
    },
    tend() {
      if (!options.keepalive) return;
      for (const way of [...attached]) {
        way.silentTicks += 1;
        way.idleTicks += 1;
        way.ageTicks += 1;
        if (way.silentTicks > silenceTicksMax) broken(way, `silent for ${limits.streamSilenceMsMax} ms`);
        else if (way.idleTicks >= keepaliveTicks && !way.stream.writableNeedsDrain) {
          write(way, [empty], frameHeaderBytes);
        }
      }
    },
    close() {
      closed = true;
      attached.length = 0;
      current = undefined;
      queue = [];
      queueBytes = 0;
    },
  };
}

const isWritable = ({ stream }: Attached): boolean => stream.status === 'open' && stream.writeStatus === 'writable';

const asError = (error: unknown): Error => (error instanceof Error ? error : new Error(String(error)));
