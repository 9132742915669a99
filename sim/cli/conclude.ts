// The last step of every command that plays a scenario: the files and the exit code of its verdict.

import type { Verdict } from '../scenario/examine/examination.ts';
import type { Replayer } from '../scenario/examine/replayer.ts';
import { verdictJunit, verdictPage } from '../scenario/output/verdict.ts';
import type { Presentation } from '../scenario/output/verdict.ts';
import { BadInput } from '../world/artefact.ts';
import { writePage } from './outputs.ts';

export interface ReportFlags {
  readonly page?: string;
  readonly junit?: string;
  readonly payloads?: boolean;
}

/** Rejects with the reason if the verdict is inconclusive. Without a replayer, the page has no debugger. */
export async function conclude(
  verdict: Verdict,
  presentation: Presentation,
  flags: ReportFlags,
  replayer?: Replayer,
): Promise<void> {
  const { shown, error, outcome, problems, exitCode } = verdict;
  writeJunit(verdict, presentation, flags);
  if (flags.page !== undefined) {
    const recorded = shown && (await replayer?.record(shown, flags.payloads === true));
    writePage(flags.page, verdictPage(verdict, presentation, recorded ?? shown?.result));
  }
  process.exitCode = exitCode;
  if (error !== undefined) throw error;
  if (outcome === 'inconclusive') throw new BadInput(problems.map(({ message }) => message).join('\n'));
}

/** For a command that quits at once. The page has no debugger, which would take another run. */
export function writeReports(verdict: Verdict, presentation: Presentation, flags: ReportFlags): void {
  writeJunit(verdict, presentation, flags);
  if (flags.page !== undefined) writePage(flags.page, verdictPage(verdict, presentation, verdict.shown?.result));
}

function writeJunit(verdict: Verdict, presentation: Presentation, { junit }: ReportFlags): void {
  if (junit !== undefined) writePage(junit, verdictJunit(verdict, presentation));
}
