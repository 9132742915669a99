// `sim run --real FILE`: plays a scenario on disposable hosts, with real peers and containers.

import { existsSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { messageOf } from '../../sdk/environment.ts';
import { withoutPulls } from '../real/manifests.ts';
import { refusePrivileged } from '../real/privileges.ts';
import { notesOnIgnored, refuseUnreal } from '../real/refusals.ts';
import { openRigFor, removalCommand } from '../real/rig.ts';
import type { Rig } from '../real/rig.ts';
import { runOnRig } from '../real/run.ts';
import type { RealRunOptions } from '../real/run.ts';
import {
  checkPage,
  checkSaveFolder,
  checkWritable,
  giveToUser,
  newSaveFolder,
  saveLogs,
  saveRun,
} from '../real/save.ts';
import { isCounted, tallyRuns } from '../real/tally.ts';
import type { RunVerdict } from '../real/tally.ts';
import { Examination } from '../scenario/examine/examination.ts';
import { asInterrupted } from '../scenario/examine/verdict.ts';
import { loadOutputChecks, loadWritten } from '../scenario/file/load.ts';
import type { Scenario, WrittenScenario } from '../scenario/file/load.ts';
import { wholeOutputLines } from '../scenario/output/pod-output.ts';
import { missedClause } from '../scenario/output/properties.ts';
import { plural, printable } from '../scenario/output/table.ts';
import { fileOrProject } from '../scenario/file/project-scenario.ts';
import type { PropertyTable } from '../scenario/runner/judging/properties.ts';
import type { ScenarioResult } from '../scenario/runner/result.ts';
import { hasFailed } from '../scenario/runner/run.ts';
import type { RunProgress } from '../scenario/runner/run.ts';
import { allManifests, withSeeds } from '../scenario/runner/images/used-images.ts';
import { BadInput } from '../world/artefact.ts';
import { conclude } from './conclude.ts';
import type { OutputFlags } from './outputs.ts';
import { RunPrinter } from './print-runs.ts';
import { createProgressLine } from './progress.ts';
import { countRemarks } from './remarks.ts';

interface RealFlags extends OutputFlags {
  readonly seed: number | undefined;
  readonly seeds?: readonly [number, number];
  readonly runs?: number;
  readonly strict?: boolean;
  readonly save?: string;
  readonly trace?: boolean;
  readonly requireFaults?: boolean;
  readonly keep?: boolean;
  readonly privileged?: boolean;
}

const stopSignals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
const progress = createProgressLine(process.stderr);

export async function runRealScenario(file: string, flags: RealFlags): Promise<void> {
  const { scenario: loaded, written } = await loadWritten(fileOrProject(file));
  refuseUnreal(loaded);
  if (!flags.privileged) refusePrivileged(allManifests(loaded));
  if (flags.save !== undefined) checkSaveFolder(flags.save);
  if (flags.page !== undefined) checkPage(flags.page);
  if (flags.junit !== undefined) checkWritable(flags.junit);
  const scenario = withoutPulls(withSeeds(loaded));
  const outputChecks = await loadOutputChecks(scenario);
  const stop = new AbortController();
  const { signal } = stop;
  for (const name of stopSignals) process.on(name, () => stop.abort(name));
  // Other commands exit as soon as their reader is gone, but this one has hosts to remove first.
  for (const output of [process.stdout, process.stderr])
    output.removeAllListeners('error').on('error', () => stop.abort('SIGPIPE'));
  // By default, a stray error would end the process with its hosts running and nothing saved.
  const onStrayError = (error: unknown): void => stop.abort(new Error('an unexpected error', { cause: error }));
  process.on('uncaughtException', onStrayError);
  let rig: Rig | undefined;
  try {
    const opened = await openRigFor(scenario, { signal, onProgress: (text) => progress.show(text, text) });
    ({ rig } = opened);
    const notes = [...notesOnIgnored(scenario), ...opened.notes];
    const allowsPrivileged = flags.privileged === true;
    await examineOnRig(rig, { scenario, written }, flags, { outputChecks, notes, signal, allowsPrivileged });
  } catch (error) {
    if (signal.reason instanceof Error)
      throw new BadInput(`stopped by a bug in Shoal: ${inspect(signal.reason.cause)}`);
    if (!signal.aborted) throw error instanceof BadInput ? error : new BadInput(messageOf(error));
    process.exitCode = exitCodeOf(signal);
  } finally {
    if (isInterrupted(signal)) progress.print('Interrupted; removing the hosts.');
    await Promise.resolve(rig?.close()).finally(() => process.off('uncaughtException', onStrayError));
    progress.end();
  }
}

/** By the user, and not by an error. */
const isInterrupted = ({ reason }: AbortSignal): boolean => typeof reason === 'string';

const exitCodeOf = ({ reason }: AbortSignal): number => 128 + constants.signals[reason as NodeJS.Signals];

interface PlannedRun {
  readonly seed: number;
  readonly title: string;
  readonly isLast: boolean;
}

function* plannedRuns(scenario: Scenario, flags: RealFlags): Generator<PlannedRun> {
  const { seed: only = scenario.seed, seeds: [first, last] = [only, only], runs = 1 } = flags;
  for (let seed = first; seed <= last; seed += 1) {
    for (let run = 1; run <= runs; run += 1)
      yield { seed, title: `seed ${seed}${runs > 1 ? ` run ${run}` : ''}`, isLast: seed === last && run === runs };
  }
}

/** Real runs don't repeat, so nothing is shrunk or explained. What happened is saved instead. */
async function examineOnRig(
  rig: Rig,
  { scenario, written }: WrittenScenario,
  flags: RealFlags,
  options: Omit<RealRunOptions, 'seed' | 'onProgress'>,
): Promise<void> {
  const verdicts: RunVerdict[] = [];
  const remarks = countRemarks();
  const printer = new RunPrinter(flags);
  let { save: folder } = flags;
  let kept: readonly string[] = [];
  const folderOf = (title: string): string => join((folder ??= newSaveFolder()), title.replaceAll(' ', '-'));
  const isKept = (result: ScenarioResult): boolean => flags.keep === true && hasFailed(result, flags.strict);
  const tally = (table: PropertyTable): ReturnType<typeof tallyRuns> =>
    tallyRuns(verdicts, flags.requireFaults, missedClause(table));

  async function play(examination: Examination): Promise<boolean> {
    for (const { seed, title, isLast } of plannedRuns(scenario, flags)) {
      const onProgress = progressOf(title, scenario.durationMs);
      let timeline: readonly string[] = [];
      const onError = (lines: readonly string[]): void => void (timeline = lines);
      const onWaiting = (reasons: readonly string[]): void =>
        reasons.forEach((reason) => progress.print(`${title}: ${printable(reason)}`));
      const ofRun = { ...options, seed, onProgress, onWaiting, onError, isKept };
      const run = await runOnRig(rig, scenario, ofRun).catch((error: unknown) => {
        if (!isInterrupted(options.signal) || flags.save !== undefined) saveLogs(folderOf(title), timeline, rig.hosts);
        throw new BadInput(`${title}: ${messageOf(error)}`);
      });
      const { result, lines, unstruck } = run;
      const verdict = { seed, unstruck, hasFailed: hasFailed(result, flags.strict), doubts: result.real?.doubts ?? [] };
      progress.end();
      if (flags.trace) for (const line of wholeOutputLines(result, lines)) printer.printTrace(line);
      printer.printRun(result, isLast || isKept(result));
      progress.print(`${title}: ${wordFor(verdict)}`);
      // The run can't be repeated, so it is saved before anything else can go wrong.
      if (verdict.hasFailed || flags.save !== undefined) saveRun(folderOf(title), run, rig.hosts);
      verdicts.push(verdict);
      remarks.add(result);
      await examination.take({ scenario: { ...written, seed }, result });
      if (!isKept(result)) continue;
      kept = [...(await rig.keep()), `Remove it with: ${removalCommand(rig.id)}`];
      return false;
    }
    return true;
  }

  const examination = new Examination(scenario, { isStrict: flags.strict, finds: 'first' });
  const examined = await examination.run({ play, problems: (table) => tally(table).problems });
  const wasStopped = examined.error !== undefined && isInterrupted(options.signal);
  const verdict = wasStopped ? { ...examined, ...asInterrupted(examined, exitCodeOf(options.signal)) } : examined;
  progress.end();
  printer.printReport(verdict);
  const overall = verdicts.length > 1 ? remarks.lines() : [];
  if (overall.length > 0) console.error(`\nOver all runs:\n${overall.map(printable).join('\n')}`);
  const saved = folder === undefined ? [] : [`What happened is saved in ${folder}`];
  if (verdicts.length + saved.length > 0) console.error(['', tally(verdict.table).text, ...saved, ...kept].join('\n'));
  await conclude(verdict, { subject: scenario.name, remarks: remarks.lines() }, flags).finally(() => {
    for (const file of [flags.page, flags.junit]) if (file !== undefined && existsSync(file)) giveToUser(file);
  });
}

const wordFor = (verdict: RunVerdict): string =>
  `${verdict.hasFailed ? 'failed' : 'passed'}${isCounted(verdict) ? '' : ", but doesn't count"}`;

/** Without a terminal, each phase gets one line. */
function progressOf(title: string, durationMs: number): (now: RunProgress) => void {
  let printed = '';
  return ({ elapsedMs, pods }) => {
    const later = (elapsedMs ?? 0) < durationMs ? 'playing the scenario' : 'judging';
    const phase = `${title}: ${elapsedMs === null ? 'starting the applications' : later}`;
    const time = elapsedMs === null ? '' : `, ${Math.floor(elapsedMs / 1000)} of ${durationMs / 1000} s`;
    progress.show(`${phase}${time}, ${plural(pods, 'pod')}`, phase === printed ? null : phase);
    printed = phase;
  };
}
