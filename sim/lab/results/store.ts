// The results folder. Each finished run is a file named by its id, so an interrupted or extended experiment only
// executes what is missing. The id covers the inputs, and `../reuse.ts` a user's code.

import { appendFileSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { z } from 'zod';
import type { Cell } from '../../scenario/output/csv.ts';
import { BadInput } from '../../world/artefact.ts';
import { detailTables } from '../model/details.ts';
import { metricNames } from '../model/metrics.ts';
import { nodeChart } from '../model/node-chart.ts';
import { taskSummary } from '../model/outcomes.ts';
import type { Run, RunResult } from './compare.ts';
import { messageOf } from '../../../cluster/error-message.ts';

const runResult = z.object({
  id: z.string(),
  cluster: z.string(),
  workload: z.string(),
  failures: z.string(),
  policy: z.string(),
  seed: z.number(),
  metrics: z.partialRecord(z.enum(metricNames), z.number()),
  curve: z.object({
    xLabel: z.string(),
    yLabel: z.string(),
    unitMs: z.number().optional(),
    points: z.array(z.tuple([z.number(), z.number()])),
  }),
  evidence: z
    .object({
      isRandom: z.boolean(),
      outages: z.number(),
      halts: z.number().nullable(),
      costs: z.partialRecord(z.enum(metricNames), z.array(z.number())),
    })
    .optional(),
  played: z
    .object({ digest: z.number(), traceShare: z.number().optional(), endsWithRecord: z.literal(true).optional() })
    .optional(),
  taskSummary: taskSummary.optional(),
  nodeChart: nodeChart.optional(),
  settings: z.record(z.string(), z.string()).optional(),
  warnings: z.array(z.string()).optional(),
  details: z.partialRecord(z.enum(detailTables), z.array(z.custom<Cell[]>(Array.isArray))).optional(),
});

/** Reads a run's result from a line. Null for anything else, such as a torn file or another line of a pod's log. */
export function parseResult(line: string): RunResult | null {
  try {
    return runResult.parse(JSON.parse(line.slice(line.indexOf('{'))));
  } catch {
    return null;
  }
}

const pathOf = (dir: string, { id }: Run): string => join(dir, 'runs', `${id}.json`);

export function savedResult(dir: string, run: Run): RunResult | null {
  return existsSync(pathOf(dir, run)) ? parseResult(readFileSync(pathOf(dir, run), 'utf8')) : null;
}

export function saveResult(dir: string, result: RunResult): void {
  writeWhole(pathOf(dir, result), `${JSON.stringify(result)}\n`);
}

export function forgetResult(dir: string, run: Run): void {
  rmSync(pathOf(dir, run), { force: true });
}

export function writeWhole(path: string, text: string | Iterable<string>): void {
  const draft = `${path}.${process.pid}`;
  try {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(draft, '');
    for (const chunk of typeof text === 'string' ? [text] : text) appendFileSync(draft, chunk);
    renameSync(draft, path);
  } catch (error) {
    throw new BadInput(`cannot write ${path}: ${messageOf(error)}; choose another folder with --out`);
  }
}
