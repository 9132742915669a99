// The tables with a row for each service, task, gang, outage and pod event of a run. Times are in seconds.

import type { Cell } from '../../scenario/output/csv.ts';

export const detailColumns = {
  services: [
    'service',
    'application',
    'critical',
    'priority',
    'cpu',
    'memory',
    'minReady',
    'replicas',
    'ready',
    'up',
    'downtime',
  ],
  tasks: [
    'name',
    'replica',
    'arrived',
    'started',
    'completed',
    'work',
    'ran',
    'lost',
    'interruptions',
    'outcome',
    'size',
    'boundedSlowdown',
    'slow',
  ],
  events: ['time', 'event', 'name', 'replica', 'node', 'reason'],
  gangs: [
    'name',
    'replica',
    'size',
    'ettr',
    'failures',
    'useful',
    'lost',
    'checkpoints',
    'restarts',
    'waiting',
    'slow',
  ],
  // A study's own input is often called outages.csv.
  nodeOutages: ['node', 'zone', 'rack', 'start', 'end', 'action', 'factor'],
} as const;

export type DetailTable = keyof typeof detailColumns;

export const detailTables = Object.keys(detailColumns) as DetailTable[];

/** The most rows in each table. 0 turns a table off. */
export type RowsMax = number | Readonly<Record<DetailTable, number>>;

export type Details = Partial<Record<DetailTable, readonly (readonly Cell[])[]>>;

/** Collects one run's rows. A table over `rowsMax` is dropped entirely, because a partial table would mislead. */
export class DetailRows {
  readonly #rowsMax: Readonly<Record<DetailTable, number>>;
  readonly #rows: Record<DetailTable, Cell[][]> = { services: [], tasks: [], events: [], gangs: [], nodeOutages: [] };
  readonly #counts: Record<DetailTable, number> = { services: 0, tasks: 0, events: 0, gangs: 0, nodeOutages: 0 };

  constructor(max: RowsMax) {
    this.#rowsMax =
      typeof max === 'number' ? { services: max, tasks: max, events: max, gangs: max, nodeOutages: max } : max;
  }

  add<T extends DetailTable>(
    table: T,
    row: Partial<Record<(typeof detailColumns)[T][number], Cell | undefined>>,
  ): void {
    this.#counts[table] += 1;
    if (this.#counts[table] > this.#rowsMax[table]) return;
    const columns: readonly (keyof typeof row)[] = detailColumns[table];
    this.#rows[table].push(columns.map((column) => row[column] ?? null));
  }

  details(): Details {
    const whole = detailTables.filter((table) => this.#counts[table] <= this.#rowsMax[table]);
    return Object.fromEntries(whole.map((table) => [table, this.#rows[table]]));
  }

  warnings(): string[] {
    return detailTables
      .filter((table) => this.#rowsMax[table] > 0 && this.#counts[table] > this.#rowsMax[table])
      .map(
        (table) =>
          `${table}.csv leaves out runs with more than ${this.#rowsMax[table]} rows, and this one has ${this.#counts[table]}; raise rowsPerRun`,
      );
  }
}
