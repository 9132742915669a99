// The table of the comparison. A ratio is taken within each round, because the machine's speed drifts between rounds.

import { median, ms, printTable, spread } from '../figures.ts';

/** One figure from both sides, measured one right after the other. */
export interface Pair {
  readonly row: string;
  readonly shoal: number;
  readonly other: number;
}

export function printReport(title: string, pairs: readonly Pair[]): void {
  const rows = [...Map.groupBy(pairs, ({ row }) => row)].map(([row, rounds]) => [
    row,
    ms(median(rounds.map(({ shoal }) => shoal))),
    ms(median(rounds.map(({ other }) => other))),
    spread(
      rounds.map(({ shoal, other }) => shoal / other),
      (ratio) => ratio.toFixed(2),
    ),
    String(rounds.length),
  ]);
  printTable(title, ['', 'Shoal', 'other', 'ratio: median (min to max)', 'rounds'], rows);
}
