// Reads a study's outages from a CSV file with one row per outage of a node or a zone.

import { labLimits } from '../../model/limits.ts';
import { labActions } from '../../model/types.ts';
import type { OutageAction } from '../../model/types.ts';
import { isMissing } from '../../model/csv-cells.ts';
import { outageColumns } from '../../model/csv-source.ts';
import type { Source } from '../../model/csv-source.ts';
import { Remarks } from '../remarks.ts';
import { readTable } from './table.ts';
import type { Cells, Files } from './table.ts';

export interface OutageRow {
  /** `node NAME` or `zone NAME`. */
  readonly target: string;
  readonly fromMs: number;
  readonly untilMs: number;
  readonly action: OutageAction;
  readonly factor?: number;
}

export function readOutages(source: Source, files: Files): readonly OutageRow[] {
  const remarks = new Remarks();
  const rows = readTable(source, files, {
    columns: outageColumns,
    required: ['start'],
    mayBeEmpty: true,
    ifEmpty: {
      end: 'the outage is permanent unless it has a duration',
      duration: 'the outage is permanent',
      action: 'it is kill',
    },
    read(cells): OutageRow | string {
      // In lower case, these could be the name of a node.
      const kind = /^(|NA|NaN|<NA>|#?N\/A|n\/a|NULL)$/.test(cells.text('node') ?? '') ? 'zone' : 'node';
      const name = cells.text(kind);
      if (name === undefined) return 'it names neither a node nor a zone';
      const fromMs = cells.timeMs('start', true);
      if (fromMs === undefined) return 'start is empty';
      const untilMs = cells.timeMs('end', true) ?? fromMs + (cells.spanMs('duration') ?? Infinity);
      if (untilMs < fromMs) cells.refuse('end', 'a time after the start');
      if (untilMs === fromMs) return 'no downtime';
      if (untilMs <= 0) return 'it ends before the origin';
      const given = cells.word('action')?.toLowerCase() ?? 'kill';
      const action = labActions.find((each) => each === given);
      if (action === undefined) return cells.refuse('action', `one of ${labActions.join(', ')}`);
      const row = { target: `${kind} ${name}`, fromMs, untilMs, action };
      if (action === 'slow') return { ...row, factor: factorOf(cells) };
      if (source.defaults?.['factor'] === undefined && !isMissing(cells.text('factor') ?? ''))
        remarks.add('factor is ignored, because the action is not slow');
      return row;
    },
  });
  remarks.report(source.file, files);
  return rows;
}

/** A factor of 1 is accepted, because a measured one may round to it. */
function factorOf(cells: Cells<(typeof outageColumns)[number]>): number {
  const expected = `a number from 1 to ${labLimits.slowdownMax}, such as 2 for half the speed`;
  const factor = cells.number('factor', expected) ?? 0;
  return factor >= 1 && factor <= labLimits.slowdownMax ? factor : cells.refuse('factor', expected);
}
