// Writes events.csv and the other tables of rows. It reads the saved runs one by one, since all may not fit in memory.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { csvText } from '../../scenario/output/csv.ts';
import { detailColumns, detailTables } from '../model/details.ts';
import type { Run } from './compare.ts';
import { savedResult, writeWhole } from './store.ts';
import { runColumns } from './text.ts';

export function writeDetails(runs: readonly Run[], dir: string): void {
  for (const table of detailTables) {
    let count = 0;
    function* chunks(): Generator<string> {
      yield csvText([[...runColumns, ...detailColumns[table]]]);
      for (const run of runs) {
        const rows = savedResult(dir, run)?.details?.[table] ?? [];
        const names = runColumns.map((column) => run[column]);
        count += rows.length;
        yield csvText(rows.map((row) => [...names, ...row]));
      }
    }
    const path = join(dir, `${table}.csv`);
    writeWhole(path, chunks());
    if (count === 0) rmSync(path);
  }
}
