// Reads a container's log for one reader: the older file and the newer, then what is appended, within credit.
// What always holds: no more bytes are delivered than were granted; a stream ends once, unless it is closed.

import { closeSync, existsSync, fstatSync, openSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { limits } from '../../../cluster/limits.ts';
import { containerLogLimits } from '../../../cluster/limits/container-logs.ts';
import type { LogOptions } from '../../../cluster/ports.ts';

export interface LogReader {
  credit(bytes: number): void;
  /** The log grew, or its container ended. */
  pump(): void;
  close(): void;
}

export interface LogSource {
  /** The container's directory. */
  readonly dir: string;
  /** The log, if it isn't `log` in that directory. */
  readonly path?: string | undefined;
  /** A chunk may mix stdout and stderr. */
  readonly mergesStreams?: boolean;
  /** Nothing will be appended any more. */
  ended(): boolean;
  /** The older file may still grow, so the reader must not move on from it yet. */
  isRotating?(): boolean;
  /** `error`: what the program wrote to its standard error. */
  chunk(data: Uint8Array, error: boolean): void;
  end(error: string | null): void;
}

const blockBytes = 64 * 1024;
/** In a record, after its stamp. */
const errorMark = ' stderr ';

export function createLogReader(source: LogSource, options: LogOptions, credit: number): LogReader {
  const lines = createLineReader(source.path ?? join(source.dir, 'log'), options.tailLines);
  let granted = credit, closed = false, pending: Buffer = Buffer.alloc(0), isError = false;
  /** A record that was read, but belongs to the other stream than `pending`. */
  let lookahead: Buffer | null = null;
  let midLine = false, nextTurn: NodeJS.Immediate | null = null;

  /** Fills `pending` with about a chunk of records of one stream. Returns how many it read. */
  function refill(): number {
    const parts: Buffer[] = [];
    for (let bytes = 0; bytes < limits.logChunkBytes && parts.length < containerLogLimits.turnRecordsMax;) {
      const line = lookahead ?? lines.next();
      if (line === null) break;
      const fromStderr = line.indexOf(errorMark) === line.indexOf(0x20);
      lookahead = parts.length > 0 && fromStderr !== isError && source.mergesStreams !== true ? line : null;
      if (lookahead !== null) break;
      isError = fromStderr;
      const text = render(line, midLine ? { ...options, timestamps: false } : options);
      if (text.length > 0) midLine = text.at(-1) !== 0x0a;
      parts.push(text);
      bytes += text.length;
    }
    pending = Buffer.concat(parts);
    return parts.length;
  }

  /** Sends one batch of records, and leaves the next to a later turn of the event loop. */
  function pump(): void {
    if (closed || nextTurn !== null || source.isRotating?.()) return;
    try {
      // Asked before reading: what is appended after that is read the next time.
      const isLast = !options.follow || source.ended();
      if (pending.length === 0 && refill() === 0) return isLast ? finish(null) : undefined;
      while (pending.length > 0) {
        if (granted <= 0) return;
        const size = Math.min(granted, pending.length, limits.logChunkBytes);
        granted -= size;
        const data = pending.subarray(0, size);
        pending = pending.subarray(size);
        source.chunk(new Uint8Array(data), isError);
      }
      nextTurn ??= setImmediate(() => {
        nextTurn = null;
        pump();
      });
    } catch (error) {
      finish(error instanceof Error ? error.message : String(error));
    }
  }

  function finish(error: string | null): void {
    if (closed) return;
    close();
    source.end(error);
  }

  function close(): void {
    closed = true;
    lines.close();
  }

  return {
    pump, close,
    credit(bytes) {
      granted += bytes;
      pump();
    },
  };
}

/** A record as the reader wants it: empty if it is too old, without a line's end if it is a piece of one. */
function render(line: Buffer, { timestamps, sinceMs }: LogOptions): Buffer {
  const stampEnd = line.indexOf(0x20), streamEnd = line.indexOf(0x20, stampEnd + 1);
  const tagEnd = line.indexOf(0x20, streamEnd + 1);
  if (tagEnd < 0) return Buffer.alloc(0);
  const stamp = line.subarray(0, stampEnd).toString('latin1');
  if (sinceMs !== null && Date.parse(stamp) < sinceMs) return Buffer.alloc(0);
  const whole = line[tagEnd - 1] === 0x46;
  const text = line.subarray(tagEnd + 1);
  return Buffer.concat([
    Buffer.from(timestamps ? `${withNanoseconds(stamp)} ` : ''), text, Buffer.from(whole ? '\n' : ''),
  ]);
}

/** containerd drops trailing zeros. Clients sort and cut lines by their stamps, so a kubelet gives those one width. */
const withNanoseconds = (stamp: string): string =>
  stamp.replace(/(T\d\d:\d\d:\d\d)\.?(\d*)/, (_, time: string, part: string) => `${time}.${part.padEnd(9, '0')}`);

/** Line by line through `log.1` and `log`, and through what they are renamed to meanwhile. */
function createLineReader(current: string, tailLines: number | null) {
  const older = `${current}.1`;
  let fd: number | null = null, inode = 0, position = 0, buffer: Buffer = Buffer.alloc(0);

  function open(path: string, at: number): void {
    fd = openSync(path, 'r');
    inode = fstatSync(fd).ino;
    position = at;
  }

  /** `lines`: so many of what is there already; null: all. */
  function begin(lines: number | null): boolean {
    const start = lines === null ? { path: existsSync(older) ? older : current, at: 0 }
      : tailStart(older, current, lines);
    if (!existsSync(start.path)) return false;
    open(start.path, start.at);
    return true;
  }

  /** At the end of a file: the one that follows it, if there is one. */
  function follow(): boolean {
    if (fd === null || !existsSync(current) || statSync(current).ino === inode) return false;
    const isOlder = existsSync(older) && statSync(older).ino === inode;
    closeSync(fd);
    // Renamed twice while we read: what lay between is lost, as in any rotation.
    open(isOlder || !existsSync(older) ? current : older, 0);
    return true;
  }

  function next(): Buffer | null {
    if (fd === null && !begin(null)) return null;
    for (;;) {
      const end = buffer.indexOf(0x0a);
      if (end >= 0) {
        const line = buffer.subarray(0, end);
        buffer = buffer.subarray(end + 1);
        return line;
      }
      const block = Buffer.alloc(blockBytes);
      const length = readSync(fd as number, block, 0, blockBytes, position);
      position += length;
      if (length > 0) buffer = Buffer.concat([buffer, block.subarray(0, length)]);
      else if (!follow()) return null;
    }
  }

  // The end is where it is when somebody asks, not when it is first looked at; if there is no log yet, all of
  // it is new.
  if (tailLines !== null) begin(tailLines);
  return {
    next,
    close() {
      if (fd !== null) closeSync(fd);
      fd = null;
    },
  };
}

interface Place { readonly path: string; readonly at: number }

/** Where the last `count` lines of both files together begin. */
function tailStart(older: string, current: string, count: number): Place {
  const inCurrent = existsSync(current) ? lastLines(current, count) : { at: 0, found: 0 };
  if (inCurrent.found >= count || !existsSync(older)) return { path: current, at: inCurrent.at };
  return { path: older, at: lastLines(older, count - inCurrent.found).at };
}

/** The position at which the last `count` lines of a file begin, and how many there are. */
function lastLines(path: string, count: number): { readonly at: number; readonly found: number } {
  const fd = openSync(path, 'r');
  try {
    const { size } = fstatSync(fd);
    if (count === 0) return { at: size, found: 0 };
    const block = Buffer.alloc(blockBytes);
    let found = 0;
    for (let to = size; to > 0;) {
      const from = Math.max(0, to - blockBytes);
      readSync(fd, block, 0, to - from, from);
      for (let at = to - from - 1; at >= 0; at--) {
        // The end of the last line is not the start of another.
        if (block[at] !== 0x0a || from + at === size - 1) continue;
        found += 1;
        if (found === count) return { at: from + at + 1, found };
      }
      to = from;
    }
    return { at: 0, found: size === 0 ? 0 : found + 1 };
  } finally {
    closeSync(fd);
  }
}
