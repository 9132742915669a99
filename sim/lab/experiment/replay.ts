// Plays a CSV file of outages from a given or seeded point, once or repeatedly.

import { uniform } from '../../../cluster/random.ts';
import type { OutagesSource } from '../model/csv-source.ts';
import { randomFor } from '../model/distribution.ts';
import type { Span } from '../model/types.ts';
import type { OutageRow } from '../traces/plain/outages.ts';
import { extentMsOf } from './played.ts';
import { mistake } from './section.ts';
import type { Section } from './section.ts';

export interface Replay extends Pick<OutagesSource, 'repeat' | 'from'> {
  /** Where the seed's window of a job log begins. The run begins that much later in the file. */
  readonly originMs?: number;
}

export function checkReplay(rows: readonly OutageRow[], source: OutagesSource, section: Section): void {
  const { file, repeat, from = 0 } = source;
  if (repeat !== undefined) {
    const late = rows.filter(({ fromMs }) => fromMs >= repeat).length;
    const refuse = (cause: string): Error => mistake(section, ['trace', 'repeat'], cause);
    if (late > 0)
      throw refuse(`${late} of the outages in ${file} begin after this period; give the time that the file covers`);
    if (rows.some(({ untilMs }) => untilMs === Infinity))
      throw refuse(`an outage in ${file} has no end, so it can't repeat; give it an end or a duration`);
    return;
  }
  const { lastMs } = extentMsOf(rows);
  if (from === 'random') {
    if (lastMs > section.durationMs) return;
    throw mistake(
      section,
      ['trace', 'from'],
      `${file} is no longer than the run; add "repeat", or shorten the duration`,
    );
  }
  if (from > 0 && from >= lastMs && rows.every(({ untilMs }) => untilMs <= from))
    throw mistake(section, ['trace', 'from'], `all outages in ${file} have ended by then; choose an earlier time`);
  const late = rows.filter(({ fromMs }) => fromMs >= from + section.durationMs).length;
  if (late > 0) section.note(`${late} of the ${rows.length} outages in ${file} begin after the run ends.`);
}

/** Yields the rows on the run's clock. Those from before the run have negative times. Repeats fill the span. */
export function* replayed(
  rows: readonly OutageRow[],
  { repeat, from = 0, originMs = 0 }: Replay,
  seed: number,
  durationMs: number,
  span: Span = { fromMs: 0, untilMs: durationMs },
): Generator<OutageRow> {
  const randomMsMax = repeat ?? extentMsOf(rows).lastMs - durationMs;
  const startMs = originMs + (from === 'random' ? Math.floor(uniform(randomFor(seed, 'from')) * randomMsMax) : from);
  const shifted = (row: OutageRow, byMs: number): OutageRow => ({
    ...row,
    fromMs: row.fromMs + byMs,
    untilMs: row.untilMs + byMs,
  });
  for (const row of rows) yield shifted(row, -startMs);
  const repeated = rows.filter(({ fromMs }) => fromMs >= 0);
  if (repeat === undefined || repeated.length === 0) return;
  // Without the outages that reach over from the period before, a random start would favour healthy nodes.
  // A warm-up needs the earlier periods too.
  if (from === 'random' || span.fromMs < 0) {
    const { lastMs } = extentMsOf(repeated);
    for (let byMs = -repeat - startMs; lastMs + byMs > span.fromMs; byMs -= repeat) {
      for (const row of repeated) if (row.untilMs + byMs > span.fromMs) yield shifted(row, byMs);
    }
  }
  for (let byMs = repeat - startMs; byMs < span.untilMs; byMs += repeat) {
    for (const row of repeated) yield shifted(row, byMs);
  }
}
