// The handle under `net.Socket` and `net.Server`, and so under HTTP and `fetch`.

import { AsyncResource } from 'node:async_hooks';
import { programLimits } from '../limits.ts';
import { CallFailure } from '../protocol/messages.ts';
import type { ProcessEvent } from '../protocol/messages.ts';
import { errnoOf } from './errors.ts';
import { binding, refuse, replaceBinding } from './internals.ts';
import { call, chunksOf, request, setup, tell } from './kernel.ts';
import { watchForSecondSession } from './pglite.ts';

export function simulateTcp(): void {
  replaceBinding('tcp_wrap', () => ({ TCP }));
}

/** The handles that listen, connect or are connected. */
const handles = new Map<number, TCP>();

export function hasSocketsThatKeepAlive(): boolean {
  for (const handle of handles.values()) if (handle.keepsAlive()) return true;
  return false;
}

export function deliverToSocket(event: Extract<ProcessEvent, ['accepted' | 'data' | 'ended', ...unknown[]]>): void {
  const handle = handles.get(event[1]);
  if (event[0] === 'data' && event[1] < 0) watchForSecondSession(event[1], event[2], (id) => handles.has(id));
  if (event[0] !== 'accepted') return handle?.context.runInAsyncScope(handle.receive, handle, event[2]);
  const [, , id, ip, port] = event;
  if (handle === undefined) tell('closeSocket', id, true);
  else handle.context.runInAsyncScope(handle.accept, handle, id, ip, port);
}

interface Address {
  readonly address: string;
  readonly family: 'IPv4' | 'IPv6';
  readonly port: number;
}

interface Completion {
  oncomplete?(status: number, ...rest: unknown[]): void;
}

type StreamFields =
  | 'kReadBytesOrError'
  | 'kArrayBufferOffset'
  | 'kBytesWritten'
  | 'kLastWriteWasAsync'
  | 'kLastWriteErr';

/** Node passes the results of reads and writes through this array. */
const streams = binding<Record<StreamFields, number> & { streamBaseState: Int32Array }>('stream_wrap');
const { streamBaseState: results } = streams;

const schedule = setImmediate;
const firstEphemeralPort = 32_768;
const ephemeralPorts = 28_000;
const loopback = '127.0.0.1';
/** The pod network has no IPv6, but programs listen on these by default. */
const asIpv4: Readonly<Record<string, string>> = { '::': '0.0.0.0', '::1': loopback };
const isLoopback = (ip: string): boolean => ip.startsWith('127.');
let lastId = 0;

class TCP {
  // Node sets these.
  reading = false;
  onread!: (buffer?: ArrayBufferLike) => Uint8Array | undefined;
  onconnection!: (status: number, client: TCP) => void;

  /** Its callbacks run in the asynchronous context in which it was made. */
  readonly context = new AsyncResource('TCPWRAP');
  readonly fd = -1;
  bytesRead = 0;
  bytesWritten = 0;
  writeQueueSize = 0;
  #id = (lastId += 1);
  #own: Address = { address: '0.0.0.0', family: 'IPv4', port: 0 };
  #peer: Address | undefined;
  #isRef = true;
  #hasEnded = false;
  #hasReceivedEof = false;
  /** What the next write fails with. */
  #writeError: string | undefined;
  /** As the kernel was last told. */
  #hasUnread = false;
  /** Data, or the code with which the stream ends. The kernel's window bounds it. */
  readonly #inbox: (Uint8Array | string)[] = [];
  #userBuffer: Uint8Array | undefined;
  #bytesSinceRoom = 0;
  #bytesSinceCredit = 0;

  bind(address: string, port: number): number {
    if (address !== '0.0.0.0' && address !== setup.ip && !isLoopback(address)) return errnoOf('EADDRNOTAVAIL');
    this.#own = { address, family: 'IPv4', port };
    return 0;
  }

  bind6(address: string, port: number): number {
    if (asIpv4[address] === undefined) return errnoOf('EADDRNOTAVAIL');
    this.#own = { address, family: 'IPv6', port };
    return 0;
  }

  listen(): number {
    const { address, port } = this.#own;
    try {
      this.#own = { ...this.#own, port: call('listen', this.#id, asIpv4[address] ?? address, port) };
    } catch (failure) {
      if (failure instanceof CallFailure) return errnoOf(failure.code);
      throw failure;
    }
    handles.set(this.#id, this);
    return 0;
  }

  accept(id: number, ip: string, port: number): void {
    const { family } = this.#own;
    const prefix = family === 'IPv6' ? '::ffff:' : '';
    const client = new TCP();
    client.#id = id;
    client.#own = { address: prefix + (isLoopback(ip) ? loopback : setup.ip), family, port: this.#own.port };
    client.#peer = { address: prefix + ip, family, port };
    handles.set(id, client);
    this.onconnection(0, client);
  }

  connect(completion: Completion, address: string, port: number): number {
    const ip = address === '0.0.0.0' ? loopback : address;
    const ownPort = this.#own.port || firstEphemeralPort + (this.#id % ephemeralPorts);
    this.#own = { address: isLoopback(ip) ? loopback : setup.ip, family: 'IPv4', port: ownPort };
    this.#peer = { address: ip, family: 'IPv4', port };
    handles.set(this.#id, this);
    const done = (code: string | null): void => completion.oncomplete?.(errnoOf(code), this, completion, true, true);
    tell('connect', this.#id, ip, port, ownPort, request(done));
    return 0;
  }

  connect6(completion: Completion, address: string, port: number): number {
    const ip = asIpv4[address] ?? /^::ffff:([\d.]+)$/.exec(address)?.[1];
    return ip === undefined ? errnoOf('ENETUNREACH') : this.connect(completion, ip, port);
  }

  /** If Node passes no request for the write, it expects one back when the write has to wait. */
  writeBuffer(given: Completion | null, data: ArrayBufferView): number | Completion {
    if (this.#writeError !== undefined) return errnoOf(this.#writeError);
    for (const chunk of chunksOf(data)) tell('send', this.#id, chunk);
    this.bytesWritten += data.byteLength;
    this.#bytesSinceRoom += data.byteLength;
    const waits = this.#bytesSinceRoom > programLimits.windowBytes;
    results[streams.kBytesWritten] = data.byteLength;
    results[streams.kLastWriteWasAsync] = Number(waits);
    if (!waits) return 0;
    const completion = given ?? ({ writeStatus: null } as Completion);
    this.writeQueueSize = data.byteLength;
    const done = (code: string | null): void => {
      this.#bytesSinceRoom = 0;
      this.writeQueueSize = 0;
      completion.oncomplete?.(errnoOf(code));
    };
    tell('awaitRoom', this.#id, request(done));
    if (given !== null) return 0;
    results[streams.kLastWriteErr] = 0;
    return completion;
  }

  /** Unless all are buffers, each chunk is followed by its encoding. */
  writev(given: Completion | null, chunks: (Uint8Array | string)[], areBuffers: boolean): number | Completion {
    const buffers: Uint8Array[] = [];
    for (let i = 0; i < chunks.length; i += areBuffers ? 1 : 2) {
      const chunk = chunks[i] as Uint8Array | string;
      buffers.push(typeof chunk === 'string' ? Buffer.from(chunk, chunks[i + 1] as BufferEncoding) : chunk);
    }
    return this.writeBuffer(given, Buffer.concat(buffers));
  }

  writeUtf8String(given: Completion | null, text: string): number | Completion {
    return this.writeBuffer(given, Buffer.from(text));
  }

  writeLatin1String(given: Completion | null, text: string): number | Completion {
    return this.writeBuffer(given, Buffer.from(text, 'latin1'));
  }

  writeAsciiString(given: Completion | null, text: string): number | Completion {
    return this.writeLatin1String(given, text);
  }

  writeUcs2String(given: Completion | null, text: string): number | Completion {
    return this.writeBuffer(given, Buffer.from(text, 'ucs2'));
  }

  receive(item: Uint8Array | string): void {
    if (typeof item === 'string') {
      if (item !== 'EOF') this.#writeError = item === 'ECONNRESET' && this.#hasReceivedEof ? 'EPIPE' : item;
      // Nothing reads beyond the end, so only a write can meet a later error.
      if (this.#hasReceivedEof) return;
      this.#hasReceivedEof = item === 'EOF';
    }
    this.#inbox.push(item);
    this.#drain();
  }

  #reportUnread(): void {
    const hasUnread = this.#inbox[0] instanceof Uint8Array;
    if (hasUnread === this.#hasUnread || !handles.has(this.#id)) return;
    this.#hasUnread = hasUnread;
    tell('hasUnread', this.#id, hasUnread);
  }

  readStart(): number {
    if (this.#inbox.length > 0) schedule(() => this.context.runInAsyncScope(this.#drain, this));
    return 0;
  }

  #drain(): void {
    while (this.reading && handles.has(this.#id)) {
      const item = this.#inbox.shift();
      if (item === undefined) return;
      this.#reportUnread();
      if (typeof item === 'string') this.#end(item);
      else this.#read(item);
    }
    this.#reportUnread();
  }

  #end(code: string): void {
    this.#hasEnded = true;
    results[streams.kReadBytesOrError] = errnoOf(code);
    this.onread();
  }

  #read(item: Uint8Array): void {
    const data = item.subarray(0, this.#userBuffer?.length);
    if (data.length < item.length) this.#inbox.unshift(item.subarray(data.length));
    this.bytesRead += data.length;
    this.#bytesSinceCredit += data.length;
    if (this.#bytesSinceCredit >= programLimits.windowBytes / 4) {
      tell('consumed', this.#id, this.#bytesSinceCredit);
      this.#bytesSinceCredit = 0;
    }
    this.#userBuffer?.set(data);
    results[streams.kReadBytesOrError] = data.length;
    results[streams.kArrayBufferOffset] = 0;
    // Each read has an ArrayBuffer of its own, which web streams may take over.
    this.#userBuffer = this.onread(new Uint8Array(data).buffer) ?? this.#userBuffer;
  }

  useUserBuffer(buffer: Uint8Array): void {
    this.#userBuffer = buffer;
  }

  /** 1 means that it has finished at once. */
  shutdown(): number {
    tell('shutDown', this.#id);
    return 1;
  }

  close(done?: () => void): void {
    this.#writeError = 'EBADF';
    if (handles.delete(this.#id)) tell('closeSocket', this.#id, false);
    if (done !== undefined) schedule(done);
  }

  reset(done?: () => void): number {
    if (handles.delete(this.#id)) tell('closeSocket', this.#id, true);
    this.close(done);
    return 0;
  }

  setKeepAlive(isOn: boolean, seconds: number): number {
    tell('keepAlive', this.#id, isOn ? seconds : 0);
    return 0;
  }

  getsockname(out: object): number {
    Object.assign(out, this.#own);
    return 0;
  }

  getpeername(out: object): number {
    Object.assign(out, this.#peer);
    return this.#peer === undefined ? errnoOf('ENOTCONN') : 0;
  }

  keepsAlive(): boolean {
    return this.#isRef && (this.#peer === undefined || (this.reading && !this.#hasEnded));
  }

  ref(): void {
    this.#isRef = true;
  }

  unref(): void {
    this.#isRef = false;
  }

  hasRef(): boolean {
    return this.#isRef;
  }

  open(): never {
    refuse('sockets from file descriptors');
  }
}

// These have no effect on a simulated connection.
for (const name of ['readStop', 'getAsyncId', 'setNoDelay', 'setBlocking', 'setTypeOfService', 'getTypeOfService']) {
  Object.assign(TCP.prototype, { [name]: () => 0 });
}
