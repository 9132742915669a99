// The files of a node's samples: a folder for each day, and in it a file for each scope with a line for each sample.

import { appendFile, mkdir, readdir, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { usageHistoryLimits } from '../../../cluster/limits/usage-history.ts';
import { measures, merged } from '../../../cluster/protocol/usage-history.ts';
import type { Point, Sample } from '../../../cluster/protocol/usage-history.ts';

export interface SampleFiles {
  /** Takes the points of one step, by scope. */
  append(points: ReadonlyMap<string, Point>): Promise<void>;
  /** Returns one point for each step. */
  read(scope: string, fromMs: number, toMs: number, stepMs: number): Promise<Point[]>;
}

const dayMs = 86_400_000;
/** What even the smallest file takes of a disk. */
const blockBytes = 4_096;
const isScope = (text: string): boolean => /^[\w-]{1,40}$/.test(text);
const dayOf = (atMs: number): number => Math.floor(atMs / dayMs);

export function openSampleFiles(dir: string): SampleFiles {
  const folderOf = (day: number): string => join(dir, `day-${day}`);
  let today = { day: NaN, bytes: 0, files: new Set<string>() };

  /** Keeps the days that are nearest to this one. Going by age would empty the folder whenever the clock is wrong. */
  async function begin(day: number): Promise<void> {
    await mkdir(folderOf(day), { recursive: true, mode: 0o700 });
    const days = (await readdir(dir)).flatMap((name) => /^day-(\d+)$/.exec(name)?.[1] ?? []).map(Number);
    days.sort((a, b) => Math.abs(a - day) - Math.abs(b - day));
    for (const old of days.slice(usageHistoryLimits.days)) await rm(folderOf(old), { recursive: true, force: true });
    const files = await readdir(folderOf(day));
    let bytes = 0;
    for (const file of files) bytes += blockBytes + (await stat(join(folderOf(day), file))).size;
    today = { day, bytes, files: new Set(files) };
  }

  return {
    async append(points) {
      for (const [scope, point] of points) {
        if (dayOf(point.atMs) !== today.day) await begin(dayOf(point.atMs));
        const file = `${scope}.jsonl`;
        // The line break comes first, so that a line which a crash has cut short doesn't spoil the next.
        const line = `\n${encode(point)}`;
        const bytes = Buffer.byteLength(line) + (today.files.has(file) ? 0 : blockBytes);
        if (!isScope(scope) || today.bytes + bytes > usageHistoryLimits.dayBytesMax) continue;
        today.bytes += bytes;
        today.files.add(file);
        await appendFile(join(folderOf(today.day), file), line, { mode: 0o600 });
      }
    },
    async read(scope, fromMs, toMs, stepMs) {
      const points: Point[] = [];
      for (let day = dayOf(fromMs); day <= dayOf(toMs) && isScope(scope); day++) {
        const text = await readFile(join(folderOf(day), `${scope}.jsonl`), 'utf8').catch(emptyIfMissing);
        const ofDay = text.split('\n').flatMap(decode);
        points.push(
          ...merged(
            ofDay.filter(({ atMs }) => atMs >= fromMs),
            stepMs,
            'one node',
          ),
        );
      }
      return points;
    },
  };
}

function emptyIfMissing(error: NodeJS.ErrnoException): string {
  if (error.code === 'ENOENT') return '';
  throw error;
}

type Row = readonly (number | string | null)[];

/** `[atMs, observedMs, {SERIES: [cause, MEASURE…]}]`, without the nulls at a row's end. */
function encode({ atMs, observedMs, series }: Point): string {
  const rows = Object.entries(series).map(([name, sample]) => {
    const row = [sample.cause ?? null, ...measures.map((measure) => sample[measure] ?? null)];
    return [name, row.slice(0, row.findLastIndex((value) => value !== null) + 1)];
  });
  return JSON.stringify([atMs, observedMs, Object.fromEntries(rows)]);
}

/** Empty for a damaged line. */
function decode(line: string): Point[] {
  try {
    const [atMs, observedMs, rows] = JSON.parse(line) as [number, number, Record<string, Row>];
    const series = Object.entries(rows).map(([name, row]) => [name, sampleOf(row)]);
    return Number.isFinite(atMs + observedMs) ? [{ atMs, observedMs, series: Object.fromEntries(series) }] : [];
  } catch {
    return [];
  }
}

function sampleOf([cause, ...numbers]: Row): Sample {
  const measured = measures
    .map((name, index) => [name, numbers[index]])
    .filter(([, value]) => typeof value === 'number');
  return { ...Object.fromEntries(measured), ...(typeof cause === 'string' && { cause }) };
}
