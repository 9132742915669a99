// The kept logs on this node's disk: `ID.json` describes a run from its start, and `ID.log` is added when it has ended.

import { createReadStream } from 'node:fs';
import { mkdir, open, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { keptLogLimits } from '../../../cluster/limits/kept-logs.ts';
import type { LogOptions } from '../../../cluster/ports.ts';
import type { Run } from '../../../cluster/protocol/kept-logs.ts';
import { createStopwatches } from '../../../cluster/stopwatches.ts';
import type { Stopwatches } from '../../../cluster/stopwatches.ts';
import { spaceAt } from '../../host/reserve-size.ts';

export interface StoredRun extends Run {
  readonly namespaceUid: string;
  /** Its ids in the engine. */
  readonly container: string;
  readonly sandbox: string;
}

export interface ArchiveOptions {
  readonly dir: string;
  /** The free space below which this node evicts pods. */
  reservedBytes(capacity: number): number;
  /** A monotonic clock. */
  readonly nowMs?: () => number;
}

const { ageMsMax, overdueMs, bytesMax, namespaceShare, runBytesMin, dropBelow } = keptLogLimits;
const newline = 0x0a;

export class LogArchive {
  readonly runs = new Map<string, StoredRun>();
  readonly #options: ArchiveOptions;
  readonly #overdueFor: Stopwatches;
  /** Keeps the changes of files in order. */
  #writing: Promise<unknown> = Promise.resolve();

  constructor(options: ArchiveOptions) {
    this.#options = options;
    this.#overdueFor = createStopwatches(options.nowMs ?? (() => performance.now()));
  }

  /** Also removes what a crash has left half written. */
  async load(): Promise<void> {
    const names = await readdir(this.#options.dir).catch(() => []);
    for (const id of new Set(names.flatMap((name) => /^[0-9a-f]{32}(?=\.)/.exec(name)?.[0] ?? []))) {
      const run = await readFile(this.#pathOf(id, 'json'), 'utf8')
        .then((text) => JSON.parse(text) as StoredRun | null)
        .catch(() => null);
      if (run?.id === id) this.runs.set(id, run);
      else await this.drop(id);
    }
  }

  save(run: StoredRun): Promise<void> {
    this.runs.set(run.id, run);
    return this.#inTurn(async () => {
      await mkdir(this.#options.dir, { recursive: true, mode: 0o700 });
      await writeFile(this.#pathOf(run.id, 'tmp'), JSON.stringify(run), { flush: true });
      await rename(this.#pathOf(run.id, 'tmp'), this.#pathOf(run.id, 'json'));
    });
  }

  drop(id: string): Promise<void> {
    this.runs.delete(id);
    return this.#inTurn(async () => {
      for (const kind of ['json', 'log', 'tmp']) await rm(this.#pathOf(id, kind), { force: true });
    });
  }

  /** On a short disk it keeps nothing, and doesn't read `log`. */
  async keep(run: StoredRun, endedAtMs: number, log: AsyncIterable<Uint8Array>): Promise<void> {
    await this.#writing;
    if ((await this.#lackingBytes()) > 0) return;
    await using file = await open(this.#pathOf(run.id, 'log'), 'w', 0o600);
    let bytes = 0,
      lines = 0,
      isMidLine = false;
    for await (const chunk of log) {
      await file.writeFile(chunk);
      bytes += chunk.length;
      for (let at = chunk.indexOf(newline); at >= 0; at = chunk.indexOf(newline, at + 1)) lines += 1;
      isMidLine = chunk.at(-1) !== newline;
    }
    await file.datasync();
    await this.save({ ...run, endedAtMs, bytes, lines: lines + Number(isMidLine) });
  }

  /** Skips to the first line that the options ask for. */
  async *read({ id, lines = 0 }: StoredRun, { tailLines, sinceMs }: LogOptions): AsyncGenerator<Buffer> {
    let toSkip = lines - (tailLines ?? lines),
      rest: Buffer | null = Buffer.alloc(0);
    const isEarly = (line: Buffer): boolean =>
      toSkip > 0 || Date.parse(line.toString('latin1', 0, line.indexOf(' '))) < (sinceMs ?? 0);
    for await (const chunk of createReadStream(this.#pathOf(id, 'log')) as AsyncIterable<Buffer>) {
      if (rest === null) {
        yield chunk;
        continue;
      }
      rest = Buffer.concat([rest, chunk]);
      for (; rest.includes(newline) && isEarly(rest); toSkip--) rest = rest.subarray(rest.indexOf(newline) + 1);
      if (!rest.includes(newline)) continue;
      yield rest;
      rest = null;
    }
    if (rest !== null && !isEarly(rest)) yield rest;
  }

  async trim(): Promise<void> {
    if (this.runs.size === 0) return;
    const lackingBytes = await this.#lackingBytes();
    const runs = [...this.runs.values()];
    const overdue = runs.filter(({ endedAtMs = Infinity }) => Date.now() - endedAtMs >= ageMsMax);
    const overdueForMs = this.#overdueFor(overdue.map(({ id }) => id));
    const isExpired = ({ id }: StoredRun): boolean => (overdueForMs.get(id) ?? 0) >= overdueMs;
    await Promise.all(surplusOf(runs, isExpired, lackingBytes).map(({ id }) => this.drop(id)));
  }

  async #lackingBytes(): Promise<number> {
    const { bavail, blocks, bsize } = await spaceAt(join(this.#options.dir, '..'));
    return this.#options.reservedBytes(blocks * bsize) * dropBelow - bavail * bsize;
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.#writing.then(work);
    this.#writing = done.catch(() => undefined);
    return done;
  }

  #pathOf(id: string, kind: string): string {
    return join(this.#options.dir, `${id}.${kind}`);
  }
}

/** The logs to drop: expired ones, and then the oldest of the largest service in the largest namespace. */
export function surplusOf(
  runs: readonly StoredRun[],
  isExpired: (run: StoredRun) => boolean,
  lackingBytes: number,
): StoredRun[] {
  const ended = runs.filter(({ endedAtMs }) => endedAtMs !== undefined);
  const kept = new Set(ended.filter((run) => !isExpired(run)));
  if (lackingBytes >= [...kept].reduce((sum, { bytes = 0 }) => sum + bytes, 1)) return ended;
  for (let lack = lackingBytes; kept.size > 0;) {
    const ofNamespace = largest(kept, 'namespaceUid');
    if (lack <= 0 && chargeOf([...kept]) <= bytesMax && chargeOf(ofNamespace) <= bytesMax * namespaceShare) break;
    const ofService = largest(ofNamespace, 'service').sort((a, b) => (a.endedAtMs ?? 0) - (b.endedAtMs ?? 0));
    // A twentieth at a time, so that thousands of logs don't take thousands of rounds.
    for (const run of ofService.slice(0, Math.ceil(ofService.length / 20))) {
      kept.delete(run);
      lack -= run.bytes ?? 0;
    }
  }
  return ended.filter((run) => !kept.has(run));
}

const chargeOf = (runs: readonly StoredRun[]): number =>
  runs.reduce((sum, { bytes = 0 }) => sum + Math.max(bytes, runBytesMin), 0);

const largest = (runs: Iterable<StoredRun>, by: 'namespaceUid' | 'service'): StoredRun[] =>
  [...Map.groupBy(runs, (run) => run[by]).values()].reduce((a, b) => (chargeOf(b) > chargeOf(a) ? b : a));
