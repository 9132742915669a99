// Runs the search of `sim explore`, saves its findings as they come, and reports.

import { rmSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import type { OptionalChaosKind } from '../scenario/file/chaos-kinds.ts';
import type { Verdict } from '../scenario/examine/examination.ts';
import { search } from '../scenario/explore/search.ts';
import type { Exploration, Finding } from '../scenario/explore/search.ts';
import type { CrashAccount } from '../scenario/explore/crash-search/account.ts';
import { crashStatesLines } from '../scenario/output/crash-states.ts';
import { inline, readInputs } from '../scenario/file/manifests.ts';
import {
  explorationSummary,
  explorationText,
  fileOfProperty,
  tableOfSavedRuns,
} from '../scenario/output/exploration.ts';
import { propertyLines } from '../scenario/output/properties.ts';
import { plural, printable } from '../scenario/output/table.ts';
import { interruptedJunit } from '../scenario/output/verdict.ts';
import { openScenario } from '../scenario/runner/open.ts';
import type { OpenOptions } from '../scenario/runner/open.ts';
import { hasAssertions } from '../scenario/runner/judging/properties.ts';
import type { ScenarioInput } from '../scenario/file/schema.ts';
import { chooseNodes } from '../scenario/file/surroundings/nodes.ts';
import { positiveDuration } from '../scenario/file/values.ts';
import { BadInput } from '../world/artefact.ts';
import { conclude } from './conclude.ts';
import type { ReportFlags } from './conclude.ts';
import { crashStatesJson, exploreCrashStates, planCrashStates } from './explore-crashes.ts';
import type { CrashFlags } from './explore-crashes.ts';
import { finalExitCode, onFirstInterrupt } from './interrupt.ts';
import { writePage } from './outputs.ts';
import { createProgressLine } from './progress.ts';
import { checkFolder, reserveFile, saveScenario } from './save-scenario.ts';
import { optimizeLater, tuneForImages } from './v8-flags.ts';

export interface ExploreFlags extends OpenOptions, ReportFlags, CrashFlags {
  readonly filename?: string[];
  readonly nodes?: number;
  readonly faults?: number;
  readonly also?: OptionalChaosKind[];
  readonly budget?: string;
  readonly runs?: number;
  readonly seed?: number;
  readonly jobs: number;
  readonly out: string;
  readonly output: 'text' | 'json';
}

/** Without a terminal, progress is printed after every so many runs. */
const plainProgressRuns = 20;

export async function exploreScenario(file: string | undefined, flags: ExploreFlags): Promise<void> {
  const budget = positiveDuration.optional().safeParse(flags.budget);
  if (!budget.success) throw new BadInput(`--budget needs a duration such as 90s or 5m, not ${flags.budget}`);
  checkFolder(flags.out);
  const { source, assumptions } = file === undefined ? fromManifests(flags) : { source: file, assumptions: [] };
  const subject = file === undefined ? (flags.filename?.join(', ') ?? '') : nameOf(file);
  const stopQuitting = quitWithReportOnInterrupt(subject, flags);
  const opened = await openScenario(source, flags);
  optimizeLater(opened.scenario.runsPrograms);
  if (flags.runImages) tuneForImages();
  const progress = createProgressLine(process.stderr);
  const files: string[] = [];

  function onRun(runs: number, findings: number): void {
    const text = `${plural(runs, 'run')}, ${plural(findings, 'finding')}`;
    // One run of images can take minutes.
    progress.show(text, flags.runImages || runs % plainProgressRuns === 0 ? text : null);
  }

  function onFinding({ scenario, failures }: Finding, index: number): void {
    const isNew = files[index] === undefined;
    saveScenario(scenario, (files[index] ??= reserveFile(flags.out)));
    const { key, wording } = failures[0] ?? {};
    if (!isNew) return;
    progress.print(printable(`Saved ${files[index]}, which violates: ${key}${wording ? ` (${wording} …)` : ''}`));
    if (index === 0 && basename(files[index]) !== '1.yaml')
      progress.print(printable(`The files with lower numbers in ${flags.out} are those of earlier searches.`));
  }

  function onShrink(index: number): void {
    if (opened.scenario.runsPrograms) progress.print(printable(`Shrinking ${files[index]}; Ctrl-C skips that.`));
  }

  /** The report of a crash has its whole cause, so it is worth printing even if the disk is full. */
  function onCrashFinding(finding: Finding, index: number): void {
    try {
      onFinding(finding, index);
    } catch (error) {
      if (!(error instanceof BadInput)) throw error;
      progress.print(`Warning: finding ${index + 1} was not saved: ${error.message}`);
      if (files[index]) rmSync(files[index], { force: true });
      files[index] = '';
    }
  }

  const interrupt = new AbortController();
  onFirstInterrupt((signal) => {
    interrupt.abort();
    const again = signal === 'SIGINT' ? 'Press Ctrl-C again' : 'Send SIGTERM again';
    console.error(`\nFinishing the runs that have begun. ${again} to quit without a report.`);
  });
  // Node drops a pending signal when its last listener goes, so the two overlap.
  stopQuitting();
  const options = {
    ...flags,
    workers: flags.jobs,
    budgetMs: budget.data,
    signal: interrupt.signal,
    onRun,
    onFinding,
    onShrink,
  };
  const crashes = await planCrashStates(opened, opened.source !== source, options, progress);
  if (crashes?.isAlone)
    return exploreCrashStates(
      opened,
      crashes.source,
      { ...options, subject, files, onFinding: onCrashFinding },
      progress,
    );
  const {
    verdict,
    exploration: found,
    replayer,
  } = await search(opened, options, crashes?.source).finally(progress.end);
  const crashStates = crashes?.source.account();
  if (crashStates && flags.output === 'text') console.log([...crashStatesLines(crashStates, files), ''].join('\n'));
  if (found === undefined) {
    if (crashStates && flags.output === 'json') console.log(crashStatesJson(verdict, crashStates, files));
    return conclude(verdict, { subject, remarks: [] }, flags);
  }
  const exploration = { ...found, assumptions: [...assumptions, ...found.assumptions] };
  const ofSavedRuns = { ...verdict, table: tableOfSavedRuns(exploration) };
  print({ ...exploration, ...(crashStates && { crashStates }) }, ofSavedRuns, files, flags);
  const exampleOf = fileOfProperty(exploration, files);
  const summary = explorationSummary(exploration, files);
  await conclude(ofSavedRuns, { subject, remarks: exploration.warnings, exampleOf, summary }, flags, replayer);
}

/** A path such as `.` would make a poor name for a test suite. */
const nameOf = (path: string): string => (/^[./]+$/.test(path) ? basename(resolve(path)) : path);

/** Unpacking images can't be interrupted, and leaves nothing to report but that. Returns a function that ends this. */
function quitWithReportOnInterrupt(subject: string, { junit }: ReportFlags): () => void {
  if (junit === undefined) return () => {};
  const stopListening = onFirstInterrupt((signal) => {
    try {
      writePage(junit, interruptedJunit(subject));
    } finally {
      stopListening();
      process.kill(process.pid, signal);
    }
  });
  return stopListening;
}

function print(
  exploration: Exploration & { readonly crashStates?: CrashAccount },
  { table }: Verdict,
  files: readonly string[],
  flags: ExploreFlags,
): void {
  const verdict = { ...exploration.verdict, exitCode: finalExitCode(exploration.verdict.exitCode) };
  if (flags.output === 'json') return console.log(JSON.stringify({ ...exploration, verdict, files }, null, 2));
  // The findings have said all that a table of symptoms could.
  const isWorthShowing = hasAssertions(table) || exploration.hasPrograms;
  const lines = isWorthShowing ? propertyLines(table, fileOfProperty(exploration, files)) : [];
  const text = explorationText(exploration, files, exploration.crashStates?.findings.length);
  console.log([text, ...(lines.length === 0 ? [] : ['', ...lines])].join('\n'));
}

function fromManifests(flags: ExploreFlags): { source: ScenarioInput; assumptions: readonly string[] } {
  const { filename = [], nodes: count, platform } = flags;
  const inputs = filename.map((path) => ({ path, manifests: readInputs([path], '-f') }));
  const all = inputs.flatMap(({ manifests }) => manifests);
  const hasNodes = all.some(({ object }) => object.kind === 'Node');
  const { nodes, assumptions } = chooseNodes(all, count?.toString() ?? (hasNodes ? undefined : '3'), false);
  const manifests = inputs.flatMap<string | ReturnType<typeof inline>>((each) =>
    each.path === '-' ? each.manifests.map(inline) : each.path,
  );
  const name = filename.map((path) => (path === '-' ? 'standard input' : basename(path))).join(', ');
  const length = platform === 'kubernetes' ? { duration: '10m', untilSettled: true } : { duration: '2m' };
  return { source: { name, ...length, standIns: true, nodes, manifests }, assumptions };
}
