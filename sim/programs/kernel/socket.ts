// One end of a TCP connection. Data arrives in order, in pieces that need not match the writes, and is sent again with
// Linux's pauses while the path is cut.

import type { Random } from '../../../cluster/random.ts';
import type { Machine } from '../../world/machine.ts';
import { clearPath } from '../../world/pods.ts';
import type { PathEnd, PathState } from '../../world/pods.ts';
import type { SimTask } from '../../world/ports/heap.ts';
import { programLimits } from '../limits.ts';
import type { KernelWorld } from './surroundings.ts';

/** A pod, or a node itself. */
export interface Endpoint extends PathEnd {
  readonly machine: Machine;
  readonly ip: string;
  readonly random: Random;
  /** The kubelet's probes pass whatever faults and policies there are. */
  readonly isKubelet?: boolean;
  /** A test's client, outside the cluster. It reaches every node, and only the faults of pods come between them. */
  readonly isOutside?: boolean;
  /** Whether anything answers at its address, if only with a reset. */
  isUp(): boolean;
  /** All data that it has sent on one of its connections has arrived. */
  onDelivered?(): void;
}

export interface Receiver {
  data(bytes: Uint8Array): void;
  /** With `EOF`, or an error code. */
  ended(code: string): void;
}

interface Segment {
  readonly sentMs: number;
  readonly arrivalMs: number;
  /** Data, or the code with which the stream ends. */
  readonly content: Uint8Array[] | string;
  bytes: number;
}

const firstResendMs = 200;
/** Fifteen resends take a quarter of an hour. */
const resendPausesMs = Array.from({ length: 15 }, (_, count) => Math.min(120_000, firstResendMs * 2 ** count));
/** Linux sends this many segments before it needs an acknowledgement, and only until its first resend. */
const unacknowledgedMax = 10;
/** As libuv sets them. */
const keepAliveProbes = 10;
const keepAlivePauseSeconds = 1;
/** Node reads at most this much at once. */
const segmentBytesMax = 65_536;

/** A suite may have the address of the service whose network it shares. No fault comes between the two. */
const shareNetwork = (from: Endpoint, to: Partial<Endpoint>): boolean =>
  from.ip === to.ip && from.pod !== to.pod && from.ip !== from.machine.hostIP && from.isUp() && to.isUp?.() === true;

function pathBetween({ world }: KernelWorld, from: Endpoint, to: PathEnd & Partial<Endpoint>): PathState {
  if (from.isKubelet === true || to.isKubelet === true || shareNetwork(from, to)) return clearPath;
  return from.isOutside || to.isOutside ? world.pods.disturbance(from, to) : world.pods.path(from, to);
}

/** Loopback neither splits a segment nor lets one connection's packets overtake another's. */
const isOnLoopback = (from: Endpoint, to: PathEnd): boolean =>
  from.pod !== undefined && (from.pod === to.pod || shareNetwork(from, to));
const loopbackMs = 0.02;
/** Computing takes no time, so this includes what a client and its database spend on a small request under Docker. */
const sharedNetworkMs = 0.1;

/** Most packets take under a millisecond, and one in a hundred up to 30. */
export function delayMs(kernel: KernelWorld, from: Endpoint, to: PathEnd): number {
  if (isOnLoopback(from, to)) return from.pod === to.pod ? loopbackMs : sharedNetworkMs;
  const { random } = from;
  const usualMs = random.chance(1, 100) ? random.between(1, 30) : random.between(100, 1_000) / 1_000;
  return usualMs + pathBetween(kernel, from, to).delayMs;
}

export function isLost(kernel: KernelWorld, from: Endpoint, to: PathEnd): boolean {
  const { isCut, loss } = pathBetween(kernel, from, to);
  return isCut || (loss > 0 && from.random.u32() < loss * 2 ** 32);
}

export class Socket {
  readonly end: Endpoint;
  peer: Socket | undefined;
  /** `closed` by its owner, although it may still be sending; or `gone` without a trace. */
  state: 'open' | 'closed' | 'gone' = 'open';
  /** It has opened the connection, so what it receives are replies. */
  isClient = false;
  /** What it has sent and the other program has not read. */
  unreadBytes = 0;
  /** Called once, when it stops being open. */
  onClose: () => void = () => {};
  readonly #kernel: KernelWorld;
  readonly #receiver: Receiver;
  readonly #outbox: Segment[] = [];
  #hasSentEnd = false;
  /** The segments that have arrived while the way back was cut, and the time of the first. */
  #unacknowledged: { count: number; readonly sinceMs: number } | undefined;
  #timeoutMs = Infinity;
  #keepAlive: SimTask | undefined;
  #awaitsRoom: ((error: string | null) => void) | undefined;

  constructor(kernel: KernelWorld, end: Endpoint, receiver: Receiver) {
    this.#kernel = kernel;
    this.end = end;
    this.#receiver = receiver;
  }

  send(data: Uint8Array): void {
    if (this.state !== 'open' || this.#hasSentEnd) return;
    this.#kernel.watcher?.onActivity({ kind: 'send', socket: this, data });
    const { random } = this.end;
    this.unreadBytes += data.length;
    const maySplit = this.peer === undefined || !isOnLoopback(this.end, this.peer.end);
    const cut = maySplit && data.length > 1 && random.chance(1, 20) ? random.between(1, data.length - 1) : 0;
    for (const [index, part] of [data.subarray(0, cut), data.subarray(cut)].entries()) {
      for (let start = 0; start < part.length; start += segmentBytesMax) {
        this.#append(part.subarray(start, start + segmentBytesMax), index === 0 || cut === 0);
      }
    }
  }

  /** Writes of one moment usually arrive together. */
  #append(data: Uint8Array, mayJoin: boolean): void {
    const last = this.#outbox.at(-1);
    const isJoinable = last?.sentMs === this.#kernel.nowMs() && last.bytes + data.length <= segmentBytesMax;
    if (!mayJoin || !isJoinable || typeof last.content === 'string') return this.#queue([data], data.length);
    last.content.push(data);
    last.bytes += data.length;
  }

  /** Calls `done` once the other side has read enough, or never will. */
  awaitRoom(done: (error: string | null) => void): void {
    if (this.state !== 'open') return done('EPIPE');
    this.#awaitsRoom = done;
    this.#checkRoom();
  }

  /** The owner has read this much. */
  consumed(bytes: number): void {
    if (this.peer === undefined) return;
    this.peer.unreadBytes -= bytes;
    this.peer.#checkRoom();
  }

  #checkRoom(): void {
    if (this.unreadBytes <= programLimits.windowBytes) this.#stopWaiting(null);
  }

  #stopWaiting(error: string | null): void {
    const done = this.#awaitsRoom;
    this.#awaitsRoom = undefined;
    done?.(error);
  }

  shutDown(): void {
    if (this.state !== 'open' || this.#hasSentEnd) return;
    this.#hasSentEnd = true;
    this.#queue('EOF', 0);
  }

  close(isReset = false): void {
    if (this.state !== 'open') return;
    this.#kernel.watcher?.onActivity({ kind: 'close', socket: this });
    // The other side would otherwise wait for room for ever.
    const hasUnread = (this.peer?.unreadBytes ?? 0) > programLimits.windowBytes;
    if (isReset || hasUnread) this.#queue('ECONNRESET', 0);
    else this.shutDown();
    this.#leave('closed');
    this.#stopWaiting('ECANCELED');
  }

  /** Ends it with an error for its owner, and without a word to the other side. */
  abort(code: string): void {
    const wasOpen = this.state === 'open';
    this.vanish();
    if (!wasOpen) return;
    this.#stopWaiting(code);
    this.#receiver.ended(code);
  }

  /** As in a power cut. */
  vanish(): void {
    this.#leave('gone');
    this.#outbox.length = 0;
  }

  #leave(state: 'closed' | 'gone'): void {
    if (this.state === 'open') this.onClose();
    this.state = state;
    this.keepAlive(0);
  }

  /** With a `timeoutMs`, which is TCP_USER_TIMEOUT, neither data nor probes may go unanswered for longer. */
  keepAlive(
    idleSeconds: number,
    pauseSeconds: number = keepAlivePauseSeconds,
    probes: number = keepAliveProbes,
    timeoutMs: number = 0,
  ): void {
    this.#timeoutMs = timeoutMs > 0 ? timeoutMs : Infinity;
    const probesMax = timeoutMs > 0 ? Math.max(1, (timeoutMs / 1000 - idleSeconds) / pauseSeconds) : probes;
    const kernel = this.#kernel;
    if (this.#keepAlive !== undefined) kernel.world.heap.cancel(this.#keepAlive);
    if (idleSeconds <= 0 || this.state !== 'open') return;
    const probe = (unanswered: number): void => {
      const { peer } = this;
      const isIdle = peer !== undefined && this.#outbox.length === 0;
      const isSilent = isIdle && (this.#failsToReach(peer) || peer.#failsToReach(this));
      if (isSilent && unanswered >= probesMax) return this.abort('ETIMEDOUT');
      if (isIdle && !isSilent && peer.state === 'gone') return this.abort('ECONNRESET');
      const pauseMs = (isSilent ? pauseSeconds : idleSeconds) * 1000;
      this.#keepAlive = kernel.after(pauseMs, () => probe(isSilent ? unanswered + 1 : 0));
    };
    this.#keepAlive = kernel.after(idleSeconds * 1000, () => probe(0));
  }

  #failsToReach(peer: Socket): boolean {
    return !peer.end.isUp() || isLost(this.#kernel, this.end, peer.end);
  }

  #queue(content: Segment['content'], bytes: number): void {
    if (this.peer === undefined) return;
    const sentMs = this.#kernel.nowMs();
    const arrivalMs = sentMs + delayMs(this.#kernel, this.end, this.peer.end);
    if (this.#outbox.push({ sentMs, arrivalMs, content, bytes }) === 1) this.#scheduleDelivery(arrivalMs, 0);
  }

  #scheduleDelivery(atMs: number, resends: number): void {
    this.#kernel.world.heap.at(atMs, () => this.#deliver(resends));
  }

  #deliver(resends: number): void {
    const kernel = this.#kernel;
    const { peer } = this;
    const [segment] = this.#outbox;
    if (peer === undefined || segment === undefined) return;
    const { content } = segment;
    const isRefused = peer.state === 'gone' || (peer.state === 'closed' && typeof content !== 'string');
    if (this.#failsToReach(peer) || (isRefused && peer.#failsToReach(this)))
      return this.#resend(segment, peer, resends);
    if (isRefused) return this.#resetBy(peer);
    if (!this.#fitsIntoWindow(segment, peer)) return this.#resend(segment, peer, resends);
    this.#outbox.shift();
    const [next] = this.#outbox;
    // Pieces keep a distance, so that the program reads them one by one.
    if (next !== undefined) this.#scheduleDelivery(Math.max(next.arrivalMs, kernel.nowMs() + 0.01), 0);
    if (peer.state !== 'open') return;
    if (typeof content !== 'string') peer.#receiver.data(Buffer.concat(content));
    else if (content === 'EOF') peer.#receiver.ended(content);
    else peer.abort(content);
    if (segment.bytes > 0 && !next?.bytes && !peer.end.isKubelet) this.end.onDelivered?.();
  }

  /** Counts the segment if it fits. A cut of only the way back stops the acknowledgements, and soon the sender. */
  #fitsIntoWindow({ content }: Segment, peer: Socket): boolean {
    const kernel = this.#kernel;
    if (content === 'ECONNRESET') return true;
    if (!pathBetween(kernel, peer.end, this.end).isCut) {
      this.#unacknowledged = undefined;
      return true;
    }
    this.#unacknowledged ??= { count: 0, sinceMs: kernel.nowMs() };
    const { count, sinceMs } = this.#unacknowledged;
    if (count >= unacknowledgedMax || kernel.nowMs() - sinceMs >= firstResendMs) return false;
    this.#unacknowledged.count += 1;
    return true;
  }

  #resend(segment: Segment, peer: Socket, resends: number): void {
    const kernel = this.#kernel;
    if (resends === 0)
      kernel.watcher?.onActivity({ kind: 'stall', socket: this, ip: peer.end.ip, node: peer.end.node });
    const pauseMs = resendPausesMs[resends];
    const deadlineMs = segment.sentMs + this.#timeoutMs;
    if (pauseMs === undefined || kernel.nowMs() >= deadlineMs) return this.abort('ETIMEDOUT');
    this.#scheduleDelivery(Math.min(kernel.nowMs() + pauseMs, deadlineMs), resends + 1);
  }

  /** The reset follows whatever the other side has sent before it closed. */
  #resetBy(peer: Socket): void {
    if (peer.state === 'closed') return peer.#queue('ECONNRESET', 0);
    this.#kernel.after(delayMs(this.#kernel, peer.end, this.end), () => this.abort('ECONNRESET'));
  }
}
