// The simulator's half of `shoal rehearse`. The command line sends its flags, and the inventory of a live cluster,
// as JSON on standard input.

import { json } from 'node:stream/consumers';
import type { Inventory } from '../../sdk/inventory.ts';
import { schedulerSchema } from '../world/policy/load.ts';
import type { SchedulerSpec } from '../world/policy/load.ts';
import { rehearsalCsv, rehearsalPage, rehearsalText } from '../rehearse/output.ts';
import { rehearse } from '../rehearse/rehearse.ts';
import type { RehearseOptions } from '../rehearse/rehearse.ts';
import { check, readChecked } from '../scenario/file/read.ts';
import { checkPageName, writePage } from './outputs.ts';
import type { OutputFlags } from './outputs.ts';
import { bar, createProgressLine } from './progress.ts';

interface Request extends OutputFlags, Omit<RehearseOptions, 'workers'> {
  readonly jobs?: number;
  readonly source?: string | Inventory;
  readonly filename?: string[];
  /** In base64: what the user piped into `-f -`. */
  readonly stdin?: string;
  readonly nodes?: string;
  readonly detailedExitCode?: boolean;
  readonly schedulerPolicy?: string;
  readonly failure?: string[];
  readonly namespace?: string[];
}

/** Between lines of progress in a log. A rehearsal that ends sooner prints none. */
const plainProgressMs = 5_000;

export async function rehearseFromStdin(): Promise<void> {
  const request = (await json(process.stdin)) as Request;
  if (request.page !== undefined) checkPageName(request.page);
  const source = request.source ?? {
    nodes: request.nodes,
    files: request.filename ?? [],
    stdin: Buffer.from(request.stdin ?? '', 'base64'),
  };
  const progress = createProgressLine(process.stderr);
  let printedMs = performance.now();
  const rehearsal = await rehearse(source, {
    ...request,
    workers: request.jobs,
    failures: request.failure,
    namespaces: request.namespace,
    scheduler: schedulerOf(request.schedulerPolicy),
    onProgress({ round, done, total }) {
      const phase = round > 0 ? `, trying fixes (round ${round})` : '';
      const text = `${done} of ${total} failures${phase}`,
        isDue = performance.now() - printedMs > plainProgressMs;
      if (isDue) printedMs = performance.now();
      progress.show(`${bar(done, total)} ${text}`, isDue ? text : null);
    },
  }).finally(progress.end);
  if (request.output === 'csv') process.stdout.write(rehearsalCsv(rehearsal));
  else console.log(request.output === 'json' ? JSON.stringify(rehearsal, null, 2) : rehearsalText(rehearsal));
  if (request.page !== undefined) writePage(request.page, rehearsalPage(rehearsal));
  const isUnjudged = request.detailedExitCode === true && rehearsal.result === 'unknown';
  process.exitCode = rehearsal.survives ? 0 : 1;
  if (isUnjudged) process.exitCode = 3;
}

/** Takes the same values as a peer's --scheduler-policy. */
function schedulerOf(flag: string | undefined): SchedulerSpec | undefined {
  if (flag === undefined) return undefined;
  if (/\.[cm]?[jt]s$/.test(flag)) return { module: flag };
  if (/[./]/.test(flag)) return readChecked(flag, schedulerSchema).value;
  return check(flag, schedulerSchema, () => '--scheduler-policy');
}
