// The crash states of `sim explore --run-images`: whether they are tried, for how long, and their own report.

import { relative, resolve } from 'node:path';
import { Examination } from '../scenario/examine/examination.ts';
import type { Found, Verdict } from '../scenario/examine/examination.ts';
import { Replayer } from '../scenario/examine/replayer.ts';
import { callsSchema } from '../scenario/file/calls/schema.ts';
import type { WrittenCalls } from '../scenario/file/calls/schema.ts';
import type { CrashSettings } from '../scenario/file/crash-schema.ts';
import type { CrashAccount } from '../scenario/explore/crash-search/account.ts';
import { CrashSearch } from '../scenario/explore/crash-search/search.ts';
import { budgetMsDefault } from '../scenario/explore/search.ts';
import { check, locator, readDocuments } from '../scenario/file/read.ts';
import type { Scenario } from '../scenario/file/load.ts';
import { crashStatesLines } from '../scenario/output/crash-states.ts';
import { fileOfProperty } from '../scenario/output/exploration.ts';
import { html } from '../scenario/output/html.ts';
import type { OpenScenario } from '../scenario/runner/open.ts';
import { duration } from '../scenario/file/values.ts';
import { BadInput } from '../world/artefact.ts';
import { conclude } from './conclude.ts';
import type { ReportFlags } from './conclude.ts';
import { finalExitCode } from './interrupt.ts';
import type { ProgressLine } from './progress.ts';
import { saveOutput } from './save-scenario.ts';

export interface CrashFlags {
  readonly step?: string[];
  readonly look?: string[];
  readonly upgrade?: string;
  readonly require?: CrashSettings['require'];
  readonly accept?: string[];
  readonly cover?: CrashSettings['cover'];
  readonly crashBudget?: string;
}

interface Search extends CrashFlags {
  readonly budgetMs: number | undefined;
  readonly runs?: number;
  readonly seed?: number;
  readonly workers: number;
  readonly out: string;
  readonly signal: AbortSignal;
}

export interface CrashPlan {
  readonly source: CrashSearch;
  /** No cluster is searched. */
  readonly isAlone: boolean;
}

/** Without a terminal, progress is printed this often. */
const plainProgressMs = 10_000;
/** Without a limit from the user, a slow project gets this much longer, since a second search would begin anew. */
const overtimeMs = 25 * 60_000;
/** Of the time of a scenario's search. */
const crashShare = 1 / 3;
/** A workload's long runs find much of what crash states do, and more. */
const crashShareOfWorkload = 1 / 10;
/** The search for faults keeps the rest, whatever `--crash-budget` asks for. */
const crashShareMax = 2 / 3;

/**
 * Plans the search of crash states. Undefined if no crash states are to be tried. `isProject` says that the user has
 * named a compose project.
 */
export async function planCrashStates(
  opened: OpenScenario,
  isProject: boolean,
  search: Search,
  progress: ProgressLine,
): Promise<CrashPlan | undefined> {
  const { scenario, written } = opened;
  const { runs = Infinity, seed = scenario.seed, workers, out, signal } = search;
  const given = settingsIn(search, scenario.baseDir);
  const isAskedFor = Object.keys(given).length > 0 || scenario.crashStates !== undefined;
  const { isPlain, isAlone, isTemplate } = kindOf(scenario, isProject);
  const budgetMs = budgetOf(search, isAlone, shareOf(scenario, isAskedFor));
  if (budgetMs === 0 && isAskedFor && isAlone) throw new BadInput('--crash-budget 0 leaves nothing to test');
  if (scenario.linux === undefined || budgetMs === 0 || (isTemplate && !isAskedFor)) return undefined;
  if (!isAlone && !isAskedFor && isExempt(written, search)) {
    progress.print(
      'Crash states are left out, since they ignore "spare" and "waive". Pass --crash-budget to try them.',
    );
    return undefined;
  }

  const { state: _state, ...inScenario } = scenario.crashStates ?? {};
  const crashStates = { ...inScenario, ...given };
  // A project is opened as a template, which its findings must not be.
  const { testTemplate: _template, duration: _duration, ...ofProject } = written;
  let printedMs = performance.now();
  const source = new CrashSearch({
    opened: { scenario: { ...scenario, crashStates }, written: { ...(isPlain ? ofProject : written), crashStates } },
    seed,
    isAlone,
    isAskedFor: isAskedFor || isAlone,
    deadlineMs: performance.now() + budgetMs,
    overtimeMs: overtimeOf(search, isAlone),
    triesMax: runs,
    jobs: workers,
    saveOutput: (text) => saveOutput(text, out),
    signal,
    onProgress(text) {
      const isDue = performance.now() >= printedMs + plainProgressMs;
      if (isDue) printedMs = performance.now();
      progress.show(text, isDue ? text : null);
    },
  });
  if (isPlain && !isAskedFor && !(await source.prepare(true))) return undefined;
  return { source, isAlone };
}

function kindOf(scenario: Scenario, isProject: boolean): Record<'isPlain' | 'isAlone' | 'isTemplate', boolean> {
  const { suite, workload, hasNoCluster = false, crashStates, testTemplate } = scenario;
  const hasOwnTest = (suite ?? workload) !== undefined;
  // Whether a project is a template shows only once it is looked into.
  const isPlain = isProject && !hasOwnTest;
  const isAlone = isPlain || hasNoCluster || crashStates?.state !== undefined;
  return { isPlain, isAlone, isTemplate: !isProject && testTemplate !== undefined && !hasOwnTest };
}

/** Crash states hit every pod and judge every recovery, whatever the scenario spares or waives. */
function isExempt({ spare = [], waive = [] }: OpenScenario['written'], { crashBudget }: CrashFlags): boolean {
  return crashBudget === undefined && spare.length + waive.length > 0;
}

/** Only those that were given. */
function settingsIn(flags: CrashFlags, baseDir: string): CrashSettings {
  const { step, look, upgrade, require: required, accept, cover } = flags;
  if (accept?.some((text) => text.trim() === '')) throw new BadInput('--accept needs a part of what the program says');
  return {
    ...(step && { steps: step.map((text) => callsIn(text, '--step')) }),
    ...(look && { looks: look.map((text) => callsIn(text, '--look')) }),
    ...(upgrade && { upgrade: relative(baseDir, resolve(upgrade)) || '.' }),
    ...(required && { require: required }),
    ...(accept && { accept }),
    ...(cover && { cover }),
  };
}

/** A mapping or a list is YAML, as in a scenario. */
function callsIn(text: string, flag: string): WrittenCalls {
  if (!/^\s*[[{]/.test(text)) return text;
  return check(
    readDocuments(flag, Buffer.from(text))[0]?.value,
    callsSchema,
    locator(() => flag),
  );
}

const overtimeOf = ({ budgetMs, crashBudget, runs }: Search, isAlone: boolean): number =>
  isAlone && (budgetMs ?? crashBudget ?? runs) === undefined ? overtimeMs : 0;

const shareOf = ({ workload }: Scenario, isAskedFor: boolean): number =>
  workload === undefined || isAskedFor ? crashShare : crashShareOfWorkload;

function budgetOf({ crashBudget, budgetMs, runs }: Search, isAlone: boolean, share: number): number {
  const given = duration.optional().safeParse(crashBudget === '0' ? 0 : crashBudget);
  if (!given.success) throw new BadInput(`--crash-budget needs a duration such as 90s, or 0, not ${crashBudget}`);
  const wholeMs = budgetMs ?? (runs === undefined ? budgetMsDefault : Infinity);
  if (given.data === undefined) return isAlone ? wholeMs : wholeMs * share;
  if (!isAlone && given.data > wholeMs * crashShareMax) {
    const needed = `${Math.ceil(given.data / crashShareMax / 1000)}s`;
    throw new BadInput(
      `--crash-budget ${crashBudget} leaves too little time to search for faults; add --budget ${needed} or more`,
    );
  }
  return Math.min(given.data, budgetMs ?? Infinity);
}

interface Report extends ReportFlags {
  readonly subject: string;
  readonly output: 'text' | 'json';
  /** The saved findings, which `onFinding` adds to. */
  readonly files: readonly string[];
  readonly signal: AbortSignal;
  onFinding(finding: Found, index: number): void;
}

/** For a command that tries nothing else. */
export async function exploreCrashStates(
  { scenario }: OpenScenario,
  source: CrashSearch,
  report: Report,
  progress: ProgressLine,
): Promise<void> {
  const { subject, files, signal, onFinding } = report;
  const examination = new Examination({ ...scenario, testTemplate: undefined }, { finds: 'each', onFinding, signal });
  const verdict = await examination.run(source).finally(progress.end);
  const crashStates = source.account();
  const lines = crashStatesLines(crashStates, files);
  const isCutShort = signal.aborted && crashStates.obstacle === undefined && crashStates.findings.length === 0;
  if (isCutShort) lines.push('The search was interrupted, so it gives no verdict.');
  if (report.output === 'json') console.log(crashStatesJson(verdict, crashStates, files));
  else if (crashStates.obstacle === undefined) console.log(lines.join('\n'));
  else if (signal.aborted) console.log('Interrupted before any crash state was judged.');
  const exampleOf = fileOfProperty(verdict, files);
  const summary = html`<h2>Crash states</h2><pre>${lines.join('\n')}</pre>`;
  const replayer = new Replayer({ linux: scenario.linux, jobs: 1, usesThisThread: true });
  await conclude(verdict, { subject, remarks: lines, exampleOf, summary }, report, replayer);
}

/** The report of a command that has searched no cluster. */
export function crashStatesJson(verdict: Verdict, crashStates: CrashAccount, files: readonly string[]): string {
  const { findings, table, outcome, problems } = verdict;
  const exitCode = finalExitCode(verdict.exitCode);
  return JSON.stringify({ findings, crashStates, table, verdict: { outcome, exitCode, problems }, files }, null, 2);
}
