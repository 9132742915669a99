// Copies one container's output off its host as it is printed. After an interruption it goes on where it stopped.

import { once } from 'node:events';
import { get } from 'node:http';
import type { IncomingMessage } from 'node:http';
import { endsLine, parseLogRecords } from '../../runtime/engines/docker/log-records.ts';

export interface LogCopy {
  /** Reads until the container ends, its host goes down, `signal` is aborted or lines may have been skipped. */
  follow(signal: AbortSignal): Promise<void>;
  /** Reads what the engine has now. Resolves to whether it has nothing more. */
  catchUp(): Promise<boolean>;
  /** Whether the engine has rotated lines away before they were copied. */
  hasGap(): boolean;
}

export interface LogSource {
  readonly socketPath: string;
  readonly id: string;
  readonly hasTerminal: boolean;
}

/** A longer line is split. */
const lineBytesMax = 1024 * 1024;
/** The container is gone, or is being removed. */
const removedCodes = [404, 409];
const catchUpMsMax = 30_000;
/** The two streams are stamped separately, so the log isn't strictly in order. */
const overlapMs = 5_000;
/** The engine rotates a log at 10 MB, with its escapes, and takes longer than this to write as much. */
const rotation = { bytesMin: 1_000_000, fillMsMin: 50 };

export function copyLog(source: LogSource, onLine: (wallMs: number, text: string) => void): LogCopy {
  /** By stream: the timestamp of the last line that was passed on. Such timestamps sort as text. */
  const lastStamps = new Map<number, string>();
  let newestMs = 0;
  let copiedBytes = 0;
  let hasGap = false;

  async function read(follows: boolean, signal: AbortSignal): Promise<void> {
    const known = new Map(lastStamps);
    const unfinished = new Map<number, { stamp: string; text: Buffer }>();
    const knownUntilMs = newestMs;
    const openedMs = Date.now();
    let previous: { wallMs: number; arrivedMs: number } | undefined;

    /**
     * A follower that falls behind by a whole file of the log goes on in the newest, without a word. That looks like a
     * pause that was over before its beginning arrived. A new read gets both files, and its overlap shows a loss.
     */
    function mayHaveSkippedTo(wallMs: number): boolean {
      if (!follows || previous === undefined || copiedBytes < rotation.bytesMin || wallMs < openedMs) return false;
      return wallMs - previous.wallMs > rotation.fillMsMin && wallMs < previous.arrivedMs;
    }

    function passOn(stream: number, stamp: string, text: Buffer): void {
      unfinished.delete(stream);
      lastStamps.set(stream, stamp);
      const wallMs = wallMsOf(stamp);
      newestMs = Math.max(newestMs, wallMs);
      copiedBytes += stamp.length + text.length;
      onLine(wallMs, text.toString().replace(/\r?\n$/, ''));
    }
    for await (const records of parseLogRecords(await open(follows, signal), source.hasTerminal)) {
      for (const record of records) {
        const { stream, bytes } = record;
        const stamp = bytes.toString('latin1', 0, bytes.indexOf(' '));
        const wallMs = wallMsOf(stamp);
        if (previous === undefined && known.size > 0 && wallMs > knownUntilMs) hasGap = true;
        if (mayHaveSkippedTo(wallMs)) return;
        previous = { wallMs, arrivedMs: Date.now() };
        if (stamp <= (known.get(stream) ?? '')) continue;
        const text = Buffer.concat([unfinished.get(stream)?.text ?? Buffer.of(), bytes.subarray(stamp.length + 1)]);
        if (endsLine(record) || text.length >= lineBytesMax) passOn(stream, stamp, text);
        else unfinished.set(stream, { stamp, text });
      }
    }
    if (!follows) for (const [stream, { stamp, text }] of unfinished) passOn(stream, stamp, text);
  }

  async function open(follows: boolean, signal: AbortSignal): Promise<IncomingMessage> {
    const since = Math.max(0, Math.floor((newestMs - overlapMs) / 1000));
    const path = `/containers/${source.id}/logs?stdout=1&stderr=1&timestamps=1&follow=${follows}&since=${since}`;
    const request = get({ socketPath: source.socketPath, path, signal, agent: false }).on('error', () => undefined);
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    if (response.statusCode === 200) return response;
    response.destroy();
    throw new Error(`the engine answered with HTTP ${response.statusCode}`, { cause: response.statusCode });
  }

  return {
    hasGap: () => hasGap,
    follow: (signal) => read(true, signal).catch(() => undefined),
    catchUp: () =>
      read(false, AbortSignal.timeout(catchUpMsMax)).then(
        () => true,
        ({ cause }: Error) => removedCodes.includes(Number(cause)),
      ),
  };
}

/** With the digits after the milliseconds, which tell a request in one pod from its answer in another. */
function wallMsOf(stamp: string): number {
  const [, rest = '0'] = /\.\d{3}(\d+)/.exec(stamp) ?? [];
  return Date.parse(stamp) + Number(`0.${rest}`);
}
