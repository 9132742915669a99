// The log files that containerd writes. CRI leaves it to its client to rotate and read them.

import { existsSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '../../../cluster/limits.ts';
import { containerLogLimits } from '../../../cluster/limits/container-logs.ts';
import { containerdLimits } from '../../../cluster/limits/containerd.ts';
import type { LogOptions } from '../../../cluster/ports.ts';
import { thawed } from '../../host/thawed.ts';
import { messageOf } from '../shared/errors.ts';
import type { OpenLog } from '../shared/engine-port.ts';
import { createLogReader } from '../shared/log-reader.ts';
import type { LogReader } from '../shared/log-reader.ts';
import { rotateLog } from '../shared/log-rotation.ts';
import type { OnFallback } from '../shared/log-rotation.ts';
import { hasCode } from './client.ts';
import type { CriClient } from './client.ts';
import { label } from './labels.ts';
import { containerState } from './messages.ts';
import type { Container } from './messages.ts';

interface ActiveLog {
  readonly path: string;
  /** containerd may still write to the older file. */
  rotating: boolean;
  /** The log is being rotated or reopened. */
  reopening: boolean;
  ending: boolean;
}

export class LogFiles {
  readonly #cri: CriClient;
  readonly #runtimeDir: string | undefined;
  readonly #onFallback: OnFallback | undefined;
  /** The logs that may still grow, by container. */
  readonly #active = new Map<string, ActiveLog>();
  readonly #timer: NodeJS.Timeout;
  #isClosed = false;

  constructor(cri: CriClient, runtimeDir?: string, onFallback?: OnFallback) {
    this.#cri = cri;
    this.#runtimeDir = runtimeDir;
    this.#onFallback = onFallback;
    this.#timer = setInterval(() => {
      for (const [id, log] of this.#active) if (!log.reopening && !log.ending) void this.#rotateIfFull(id, log);
    }, containerdLimits.logCheckMs).unref();
  }

  /** Call with every status that containerd reports. */
  observe({ id, state, logPath, finishedAtNs }: Container): void {
    const justExited = Math.abs(Date.now() - finishedAtNs / 1e6) < containerdLimits.logFlushMs;
    if ((state === containerState.running || justExited) && !this.#active.has(id)) {
      this.#active.set(id, {
        path: logPath,
        rotating: state === containerState.running && mayBeRotating(logPath),
        reopening: false,
        ending: false,
      });
    }
    if (state === containerState.exited) this.end(id);
  }

  /** The container has exited or is gone. */
  end(id: string): void {
    const log = this.#active.get(id);
    if (log === undefined || log.ending) return;
    log.ending = true;
    setTimeout(() => this.#active.delete(id), containerdLimits.logFlushMs).unref();
  }

  /** Calls `ended` once, unless the log is closed first. */
  open(
    lookup: Promise<Container>,
    options: LogOptions,
    credit: number,
    chunk: (data: Uint8Array) => void,
    ended: (error: string | null) => void,
  ): OpenLog {
    const finished = Promise.withResolvers<void>();
    let reader: LogReader | undefined;
    let poll: NodeJS.Timeout | undefined;
    let removedWith: (string | undefined)[] = [];
    let earlyCredit = credit;
    let closed = false;

    const close = (): void => {
      closed = true;
      clearInterval(poll);
      reader?.close();
      finished.resolve();
    };
    const end = (error: string | null): void => {
      if (!closed) ended(error);
      close();
    };
    lookup
      .then(({ id, logPath, labels }) => {
        if (closed) return;
        removedWith = [id, labels[label.sandbox]];
        reader = createLogReader(
          {
            dir: dirname(logPath),
            path: logPath,
            mergesStreams: true,
            chunk,
            end,
            ended: () => !this.#active.has(id),
            isRotating: () => options.follow && this.#active.get(id)?.rotating === true,
          },
          options,
          earlyCredit,
        );
        if (options.follow) poll = setInterval(reader.pump, containerLogLimits.pollMsMin);
        reader.pump();
      })
      .catch((error: unknown) => end(messageOf(error)));

    return {
      close,
      credit: (bytes) =>
        queueMicrotask(() => {
          if (reader === undefined) earlyCredit += bytes;
          else reader.credit(bytes);
        }),
      async drain(id) {
        if (!removedWith.includes(id)) return;
        await Promise.race([finished.promise, sleep(containerLogLimits.drainMs, undefined, { ref: false })]);
      },
    };
  }

  /** The end of an exited container's log. */
  lastLines(container: Container, tailLines: number): Promise<Buffer> {
    const parts: Uint8Array[] = [];
    const options = { follow: true, timestamps: false, tailLines, sinceMs: null };
    return new Promise((resolve) => {
      this.open(
        Promise.resolve(container),
        options,
        Infinity,
        (data) => parts.push(data),
        () => resolve(Buffer.concat(parts)),
      );
    });
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#timer);
  }

  async #rotateIfFull(id: string, log: ActiveLog): Promise<void> {
    try {
      const file = statSync(log.path, { throwIfNoEntry: false });
      if (!log.rotating && file !== undefined) {
        if (file.size < limits.containerLogBytesMax) return;
        log.reopening = true;
        await thawed(dirname(log.path), this.#runtimeDir ?? dirname(log.path));
        if (log.ending || this.#isClosed) return;
        rotateLog(log.path, this.#runtimeDir, this.#onFallback);
      }
      log.rotating = true;
      log.reopening = true;
      await this.#cri.call('ReopenContainerLog', { id });
      await sleep(containerdLimits.logFlushMs);
      log.rotating = false;
    } catch (error) {
      // After any other failure, containerd keeps writing to the old file and the next check tries again.
      if (hasCode(error, 'NOT_FOUND')) this.end(id);
    } finally {
      log.reopening = false;
    }
  }
}

/** An earlier peer may have stopped between the rename and containerd's reopening. Reopening twice does no harm. */
const mayBeRotating = (path: string): boolean =>
  existsSync(`${path}.1`) && !statSync(path, { throwIfNoEntry: false })?.size;
