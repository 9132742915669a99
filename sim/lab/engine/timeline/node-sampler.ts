// Records the chart of nodes over time. Pods are sampled in the middle of each column. An outage marks every column
// that it touches, so that a short one can't hide.

import { cellCodes, chartColumns, chartRowsMax, shades } from '../../model/node-chart.ts';
import type { NodeChart } from '../../model/node-chart.ts';
import { sizeClassOf } from '../../model/outcomes.ts';
import { pack } from '../../model/packed.ts';
import { isSlow } from '../../model/types.ts';
import type { Drain, Outage } from '../../model/types.ts';
import type { Host, Slot } from './types.ts';

export class NodeSampler {
  readonly #hosts: readonly Host[];
  readonly #clusterSize: number;
  #columnMs: number;
  readonly #cells: Uint8Array;
  #column = 0;

  /** If the run lasts longer than `durationMs`, the columns widen. */
  constructor(hosts: readonly Host[], durationMs: number) {
    const length = Math.min(hosts.length, chartRowsMax);
    this.#hosts = Array.from({ length }, (_, row) => hosts[Math.floor((row * hosts.length) / length)] as Host);
    this.#clusterSize = hosts.length;
    this.#columnMs = durationMs / chartColumns;
    this.#cells = new Uint8Array(length * chartColumns);
  }

  /** Call it before the clock advances to this time. */
  sampleUntil(ms: number): void {
    while (chartColumns * this.#columnMs < ms - 1) {
      this.#sample(chartColumns * this.#columnMs);
      this.#stretch(2 * this.#columnMs);
      this.#column = chartColumns / 2;
    }
    this.#sample(ms);
  }

  #sample(untilMs: number): void {
    for (; (this.#column + 0.5) * this.#columnMs < untilMs && this.#column < chartColumns; this.#column += 1) {
      this.#hosts.forEach(({ slots }, row) => {
        let code: number = cellCodes.idle;
        for (const slot of slots) code = Math.max(code, codeOf(slot));
        this.#cells[row * chartColumns + this.#column] = code;
      });
    }
  }

  /** Gives each column of the new width the sample that lies nearest to its middle. */
  #stretch(columnMs: number): void {
    const before = this.#cells.slice();
    for (let column = 0; column < chartColumns; column++) {
      const nearest = Math.min(this.#column - 1, Math.floor(((column + 0.5) * columnMs) / this.#columnMs));
      for (let row = 0; row < before.length; row += chartColumns)
        this.#cells[row + column] = before[row + Math.max(0, nearest)] as number;
    }
    this.#columnMs = columnMs;
  }

  finish(outages: readonly Outage[], drains: readonly Drain[], endMs: number): NodeChart {
    this.#stretch(Math.max(1, endMs) / chartColumns);
    const cells = this.#cells;
    for (const cell of this.#cellsOf(drains)) if (cells[cell] === cellCodes.idle) cells[cell] = cellCodes.drained;
    for (const cell of new Set(this.#cellsOf(outages.filter(isSlow)))) {
      cells[cell] = (cells[cell] as number) < cellCodes.firstTask ? cellCodes.slow : cellCodes.slowTask;
    }
    for (const cell of this.#cellsOf(outages.filter((outage) => !isSlow(outage)))) cells[cell] = cellCodes.down;
    return { nodes: this.#hosts.map(({ node }) => node.name), clusterSize: this.#clusterSize, cells: pack(cells) };
  }

  *#cellsOf(spans: readonly Drain[]): Generator<number> {
    const rows = new Map(this.#hosts.map(({ node }, row) => [node.name, row]));
    for (const { node, fromMs, untilMs } of spans) {
      const row = rows.get(node);
      if (row === undefined) continue;
      const end = Math.min(chartColumns, untilMs / this.#columnMs);
      for (let at = Math.max(0, Math.floor(fromMs / this.#columnMs)); at < end; at++) yield row * chartColumns + at;
    }
  }
}

function codeOf({ gang, task, number }: Slot): number {
  if (gang !== null) return cellCodes.firstTask + shades * sizeClassOf(gang.shape.size) + (gang.id % shades);
  return task === null ? cellCodes.service : cellCodes.firstTask + (number % shades);
}
