// Keeps the user's files, and the tables and plots of another study, from being overwritten in a results folder.

import { closeSync, existsSync, mkdirSync, openSync, readdirSync, readFileSync, readSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { messageOf } from '../../../cluster/error-message.ts';
import { BadInput } from '../../world/artefact.ts';
import { detailTables } from '../model/details.ts';
import { caseName } from './compare.ts';
import type { Run } from './compare.ts';

const record = z.object({
  runs: z.array(z.object({ id: z.string(), cluster: z.string(), workload: z.string(), failures: z.string() })),
});

const tables = ['runs', 'summary', 'differences', 'outcomes', ...detailTables].map((name) => `${name}.csv`);

/** Throws `BadInput` if a file that the lab didn't write has the name of one of its tables, as an input may. */
export function refuseForeignTables(dir: string): void {
  const foreign = tables.map((name) => join(dir, name)).find((path) => existsSync(path) && !isOurTable(path));
  if (foreign !== undefined)
    throw new BadInput(
      `the results would replace ${foreign}, which the lab didn't write; choose another folder with --out`,
    );
}

/** A spreadsheet may have saved it again, with other separators and quotes. */
function isOurTable(path: string): boolean {
  const head = Buffer.alloc(64);
  const descriptor = openSync(path, 'r');
  try {
    readSync(descriptor, head);
  } finally {
    closeSync(descriptor);
  }
  return /^\W*cluster\W+workload\W+failures\W/.test(head.toString());
}

/**
 * Moves the folder's tables and plots to a new subfolder, unless `runs` includes every run that they show. Returns that
 * subfolder, or null.
 */
export function setAsideEarlier(dir: string, runs: readonly Run[]): string | null {
  const earlier = recordedRuns(dir);
  const ids = new Set(runs.map(({ id }) => id));
  if (earlier.every(({ id }) => ids.has(id))) return null;
  const prefixes = [...new Set(earlier.map(caseName))];
  const isPlot = (file: string): boolean =>
    file.endsWith('.svg') && prefixes.some((each) => file.startsWith(`${each}_`));
  let number = 1;
  while (existsSync(join(dir, `earlier-${number}`))) number += 1;
  const target = join(dir, `earlier-${number}`);
  try {
    const files = readdirSync(dir).filter((file) => tables.includes(file) || isPlot(file));
    mkdirSync(target);
    // The record goes last, so that an interrupted move is taken up again.
    for (const file of [...files, 'results.json']) renameSync(join(dir, file), join(target, file));
  } catch (error) {
    throw new BadInput(
      `cannot move earlier results to ${target}: ${messageOf(error)}; choose another folder with --out`,
    );
  }
  return target;
}

function recordedRuns(dir: string): z.output<typeof record>['runs'] {
  try {
    return record.parse(JSON.parse(readFileSync(join(dir, 'results.json'), 'utf8'))).runs;
  } catch {
    // There are no earlier results, or none that can be told from other files.
    return [];
  }
}
