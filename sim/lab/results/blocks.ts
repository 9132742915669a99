// The parts of a study's report, from which both the terminal's text and the page are made.

import { printable, textTable } from '../../scenario/output/table.ts';
import type { MetricName } from '../model/metrics.ts';
import type { Plot } from './plots.ts';

export interface Table {
  readonly kind: 'table';
  readonly title: string;
  /** The first is the header. */
  readonly rows: readonly (readonly (string | number)[])[];
  readonly footer?: string | undefined;
}

export type Block = (
  | Table
  | { readonly kind: 'heading' | 'remark' | 'warning'; readonly text: string }
  | ({ readonly kind: 'plot'; readonly file: string } & Plot)
) & {
  /** The metric, if the block is part of the answer to what the study asks. */
  readonly answers?: MetricName;
};

export const table = (title: string, rows: Table['rows'], footer?: string): Table => ({
  kind: 'table',
  title,
  rows,
  footer,
});

export const tableText = ({ title, rows, footer }: Table): string =>
  [title, ...textTable(rows).split('\n'), ...(footer === undefined ? [] : [footer])].join('\n  ');

export const reportText = (blocks: readonly Block[]): string => blocks.flatMap(blockText).join('\n\n');

function blockText(block: Block): string[] {
  if (block.kind === 'plot') return [];
  if (block.kind === 'table') return [tableText(block)];
  const prefix = { heading: '== ', remark: '', warning: 'Warning: ' }[block.kind];
  return [prefix + printable(block.text)];
}
