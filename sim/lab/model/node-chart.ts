// What some of a run's nodes did over time, as a grid with a row for each node.

import { z } from 'zod';

export const chartColumns = 280;
export const chartRowsMax = 100;

/** A task's cell is `firstTask + shades * sizeClass + shade`. Shades tell neighbouring tasks apart. */
export const cellCodes = { idle: 0, down: 1, drained: 2, service: 3, firstTask: 4, slow: 254, slowTask: 255 } as const;
export const shades = 3;

export const nodeChart = z.object({
  nodes: z.array(z.string()),
  clusterSize: z.number(),
  /** Row by row. See `pack`. */
  cells: z.string(),
});

export type NodeChart = z.output<typeof nodeChart>;
