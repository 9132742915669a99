// The table of the comparison, as it is published. Each ratio is that of the two medians beside it.

import { median, ms, printTable } from '../figures.ts';

/** One figure from both sides, measured one right after the other. */
export interface Pair {
  readonly row: string;
  readonly shoal: number;
  readonly other: number;
}

export function printReport(title: string, pairs: readonly Pair[]): void {
  const rows = [...Map.groupBy(pairs, ({ row }) => row)].map(([row, rounds]) => {
    const shoal = ms(median(rounds.map((round) => round.shoal)));
    const other = ms(median(rounds.map((round) => round.other)));
    const ratios = rounds.map((round) => round.shoal / round.other);
    const range = `${Math.min(...ratios).toFixed(2)}–${Math.max(...ratios).toFixed(2)}`;
    return [row, shoal, other, (shown(shoal) / shown(other)).toFixed(2), rounds.length > 1 ? range : 'one round'];
  });
  printTable(title, ['', 'Shoal', 'Kubernetes', 'Ratio', 'In single rounds'], rows);
}

const shown = (text: string): number => Number(text.replaceAll(',', ''));
