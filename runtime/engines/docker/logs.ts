// Streams one container's log out of Docker, no faster than its reader grants credit.
//
// A log is followed by polling. The engine's own follow mode repeats and drops lines when the file is rotated, and
// drops a last line that has no newline.

import type Dockerode from 'dockerode';
import type { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '../../../cluster/limits.ts';
import { containerLogLimits } from '../../../cluster/limits/container-logs.ts';
import type { LogOptions } from '../../../cluster/ports.ts';
import { messageOf } from '../shared/errors.ts';
import { label } from '../shared/labels.ts';
import { createLogCursor } from './log-cursor.ts';
import { endsLine, parseLogRecords } from './log-records.ts';
import type { LogRecord } from './log-records.ts';
import type { OpenLog } from '../shared/engine-port.ts';

export type DockerLog = OpenLog;

interface Modem { dial(options: object, done: (error: Error | null, stream: Readable) => void): void }

/** Follows or reads a log until it ends; `ended` is called once, unless it was closed first. */
export function openDockerLog(
  container: Dockerode.Container, options: LogOptions, credit: number,
  chunk: (data: Uint8Array) => void, ended: (error: string | null) => void,
): DockerLog {
  const closing = new AbortController();
  const render = createRenderer(options);
  let granted = credit;
  let credited = Promise.withResolvers<void>();
  let sandbox: string | undefined;
  let removing = false;

  async function send(data: Buffer): Promise<void> {
    for (let at = 0; at < data.length;) {
      closing.signal.throwIfAborted();
      const part = data.subarray(at, at + Math.min(granted, limits.logChunkBytes));
      at += part.length;
      granted -= part.length;
      if (part.length > 0) {
        chunk(part);
      } else {
        credited = Promise.withResolvers();
        await credited.promise;
      }
    }
  }

  async function stream(): Promise<void> {
    const { Config: config } = await container.inspect();
    sandbox = config.Labels[label.sandbox];
    const readNew = createLogCursor(async function* read(tail) {
      yield* parseLogRecords(await open(container, tail), config.Tty);
    }, options.tailLines);
    for (let pollMs: number = containerLogLimits.pollMsMin; ; pollMs = Math.min(2 * pollMs, containerLogLimits.pollMsMax)) {
      // Ask before reading, so that the last read comes after the container's exit.
      const isLast = !options.follow || removing || !(await container.inspect()).State.Running;
      for await (const records of readNew()) {
        if (records.length > 0) pollMs = containerLogLimits.pollMsMin;
        await send(Buffer.concat(records.flatMap(render)));
      }
      if (isLast) return;
      await sleep(pollMs, undefined, { signal: closing.signal });
    }
  }

  const finished = stream().then(() => null, messageOf).then((error) => {
    if (!closing.signal.aborted) ended(error);
  });
  return {
    credit(bytes) {
      granted += bytes;
      credited.resolve();
    },
    async drain(id) {
      if (id !== container.id && id !== sandbox) return;
      removing = true;
      await Promise.race([finished, sleep(containerLogLimits.drainMs, undefined, { ref: false })]);
    },
    close() {
      closing.abort();
      credited.resolve();
    },
  };
}

/** Gives a line one timestamp, however many pieces it has. */
function createRenderer({ timestamps, sinceMs }: LogOptions): (record: LogRecord) => Buffer[] {
  const midLine = new Map<number, boolean>();
  return (record) => {
    const { stream, bytes } = record;
    const space = bytes.indexOf(0x20);
    if (sinceMs !== null && Date.parse(bytes.toString('latin1', 0, space)) < sinceMs) return [];
    const stamped = timestamps && midLine.get(stream) !== true;
    midLine.set(stream, !endsLine(record));
    return [stamped ? bytes : bytes.subarray(space + 1)];
  };
}

/** Dockerode hands out a whole log as one buffer unless it is followed; a log may be larger than memory. */
function open(container: Dockerode.Container, tail: number | null): Promise<Readable> {
  const modem = container.modem as Modem;
  return new Promise((done, fail) => {
    modem.dial({
      path: `/containers/${container.id}/logs?`, method: 'GET', isStream: true,
      statusCodes: { 200: true, 404: 'no such container', 500: 'server error' },
      options: { stdout: true, stderr: true, timestamps: true, tail: tail ?? 'all' },
    }, (error, stream) => error === null ? done(stream) : fail(error));
  });
}
