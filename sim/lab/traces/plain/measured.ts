// Reads the column of measured times from which a distribution draws.

import type { Distribution } from '../../model/distribution.ts';
import { readTable } from './table.ts';
import type { Files } from './table.ts';

/** Returns any other distribution as it is. */
export function withMeasured(distribution: Distribution, files: Files): Distribution {
  if (distribution.measured === undefined) return distribution;
  const { source } = distribution.measured;
  const rows = readTable(source, files, {
    columns: ['value'],
    required: ['value'],
    // The file's other columns are expected, so they need no note.
    readsOthers: true,
    read(cells): { ms: number } | string {
      const ms = cells.spanMs('value');
      return ms === undefined ? `${source.columns['value']} is empty` : { ms };
    },
  });
  // Like every random time, each lasts at least 1 ms.
  return { ...distribution, measured: { source, values: rows.map(({ ms }) => Math.max(1, ms)) } };
}
