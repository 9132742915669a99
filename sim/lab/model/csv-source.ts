// The schema with which a study refers to a CSV file: its path, its column headings, and the units of its bare numbers.

import { z } from 'zod';
import { duration, labelKey, positiveDuration } from '../../scenario/file/values.ts';
import { parseAmount, parseTimestamp } from './csv-cells.ts';
import type { Resource } from './use.ts';

export const nodeColumns = ['name', 'cpu', 'memory', 'gpu', 'pods', 'zone', 'region', 'rack', 'group'] as const;
export const podColumns = [
  'name',
  'cpu',
  'memory',
  'gpu',
  'replicas',
  'minReady',
  'maxPerNode',
  'priority',
  'application',
  'critical',
  'image',
  'toleration',
  'start',
  'end',
  'work',
  'cpuUse',
  'memoryUse',
  'gangSize',
  'gangMin',
  'gangWithin',
  'gangRestart',
  'gangHold',
  'timeLimit',
] as const;
export const useColumns = ['time', 'name', 'cpu', 'memory'] as const;
export const outageColumns = ['start', 'end', 'duration', 'node', 'zone', 'action', 'factor'] as const;

/** A schema for a study setting that uses the same syntax as a CSV cell. */
const cell = <T>(parse: (text: string) => T | null, expected: string): z.ZodType<T, string | number> =>
  z.union([z.string(), z.number()], expected).transform((given, context) => {
    const value = parse(String(given));
    if (value !== null) return value;
    context.addIssue({ code: 'custom', message: expected });
    return z.NEVER;
  });

const amountOf = (resource: Resource, example: string) =>
  cell((text) => parseAmount(text, ',', resource), `expected a quantity such as ${example}, or a share such as 1%`);

export const amounts = z.strictObject({
  cpu: amountOf('cpu', '1m').optional(),
  memory: amountOf('memory', '1Mi').optional(),
});

const file = z.string().min(1);
const origin = cell(parseTimestamp, 'expected a date such as 2025-06-21 10:54').describe('The date of time 0.');
const dates = z.enum(['month-first', 'day-first']).optional().describe('How to read 3/4/2025.');

export const swfLabels = ['user', 'group', 'executable', 'queue', 'partition'] as const;

export const swfSource = z.strictObject({
  format: z.literal('swf'),
  file,
  origin: z.int().min(0).optional().describe('The submit time, in seconds, that becomes time 0.'),
  labels: z.array(z.enum(swfLabels)).optional(),
});
export const sacctNodesSource = z.strictObject({ format: z.literal('sacct'), file, dates });
export const sacctSource = sacctNodesSource.extend({ origin: origin.optional(), labels: z.array(labelKey).optional() });
export const sacctmgrSource = z.strictObject({ format: z.literal('sacctmgr'), file, origin, dates });

const common = z.strictObject({
  format: z.literal('csv'),
  file,
  units: amounts.extend({ time: positiveDuration.optional() }).default({}).describe('What a bare 1 stands for.'),
  origin: origin.optional(),
  dates,
  clock: z.enum(['h:mm', 'm:ss']).optional().describe('How to read the duration 12:30.'),
  decimal: z.enum(['point', 'comma']).optional().describe('How to read 1.234 and 1,234.'),
  defaults: z
    .record(z.string(), z.union([z.string(), z.number(), z.boolean()]))
    .optional()
    .describe('Values for empty cells and absent columns.'),
});

const renamed = (columns: readonly string[]) =>
  z
    .strictObject(Object.fromEntries(columns.map((name) => [name, z.string().min(1).optional()])))
    .default({})
    .describe('What the file calls these columns.');

const labels = z.array(labelKey).default([]).describe('Further columns, which become labels.');

export const nodesSource = common.extend({ columns: renamed(nodeColumns), labels });
export const podsSource = common.extend({ columns: renamed(podColumns), labels });
export const outagesSource = common.extend({
  columns: renamed(outageColumns),
  repeat: positiveDuration.optional().describe('The time that the file covers. It plays again after each such period.'),
  from: z
    .union([z.literal('random'), duration], 'expected a duration such as 3d, or random')
    .optional()
    .describe('Where in the file the run begins. With random, the seed decides.'),
});
/** How to read a column of measured times. */
export const measuredSettings = {
  units: z.strictObject({ time: positiveDuration.optional() }).optional().describe('What a bare 1 stands for.'),
  clock: common.shape.clock,
  decimal: common.shape.decimal,
};
export const useSource = common.extend({
  columns: renamed(useColumns),
  resource: z.enum(['cpu', 'memory']).optional().describe('For a file with one column for each service or task.'),
});

export type OutagesSource = z.output<typeof outagesSource>;
export type Source = Omit<OutagesSource, 'repeat' | 'from'> & { readonly labels?: readonly string[] };
export type UseSource = z.output<typeof useSource>;
export type SwfSource = z.output<typeof swfSource>;
export type SacctSource = z.output<typeof sacctSource>;
export type SacctmgrSource = z.output<typeof sacctmgrSource>;
