// Runs an operator without faults, then under each derived fault in turn, and confirms what it finds.

import { join } from 'node:path';
import { BadInput } from '../world/artefact.ts';
import { operatorLimits } from '../serve/limits.ts';
import { createBaseline } from './baseline.ts';
import type { Baseline } from './baseline.ts';
import { leakNotes } from './doubts.ts';
import { derivePlans } from './plans.ts';
import type { OperatorFault, Run, Symptom } from './records.ts';
import { describeFault, storyOf, troubleLines } from './story.ts';
import { runTrial } from './trial.ts';
import type { Bench, TrialSettings } from './play.ts';
import { hasWebhook } from './webhooks.ts';

export interface SearchOptions {
  readonly budgetMs: number;
  /** Whether one fault of each type, and all that could expose a wrong deletion or a duplicate, outlast the budget. */
  readonly triesCritical: boolean;
  /** Runs at a time. */
  readonly parallel: number;
  /** Parts of the headlines of known findings. */
  readonly waivers: readonly string[];
  readonly settleMs: number;
  readonly repeat: number;
  readonly failFast: boolean;
  /** Try only this. */
  readonly plan: OperatorFault | null;
  /** The folder for logs. */
  readonly out: string;
  readonly onProgress: (done: number, of: number, doing: string) => void;
  readonly onFinding: (finding: Finding) => void;
}

export interface Finding {
  /** From 1. */
  readonly number: number;
  /** Null if the operator fails without any. */
  readonly fault: OperatorFault | null;
  readonly symptom: Symptom;
  readonly story: readonly string[];
  readonly logFile: string;
  /** In how many of `runs` runs of this fault the symptom appeared. */
  readonly seen: number;
  readonly runs: number;
  readonly isWaived: boolean;
}

export interface Attempt {
  readonly fault: OperatorFault | null;
  readonly title: string;
  /** `not-reached`: the operator didn't make the write or the read that the fault needs. */
  readonly outcome: 'passed' | 'failed' | 'not-reached' | 'not-tried';
  readonly ms: number;
  readonly isCritical?: boolean;
  readonly finding?: Finding;
}

export interface SearchResult {
  /** The first stands for the clean runs. */
  readonly attempts: readonly Attempt[];
  readonly findings: readonly Finding[];
  readonly notes: readonly string[];
  /** Whether the operator was refused, or kept logging errors, in a run without faults. */
  readonly isTroubled?: boolean;
}

type LoggedRun = Run & { readonly logFile: string };
type Verdict = Pick<Attempt, 'outcome' | 'finding'>;

/** Two, with different seeds, tell random values from fixed ones. Later runs add to them until their fault strikes. */
const cleanRunCount = 2;
/** A few errors are usual, such as conflicts. */
const usualErrorsMax = 4;

export async function search(bench: Bench, options: SearchOptions): Promise<SearchResult> {
  const { scenario, stages } = bench,
    startedAt = performance.now();
  const findings: Finding[] = [],
    attempts: Attempt[] = [],
    notes: string[] = [];
  /** The signatures of symptoms that appeared before any fault. */
  const unprovoked: string[] = [];
  /** By stage, whether a longer run without faults reached another state. */
  const controls = new Map<number, Promise<boolean>>();
  /** By signature. Null if it turned out to be usual. */
  const confirmations = new Map<string, Promise<Finding | null>>();
  /** Faults claim symptoms in the plan's order, so that a finding's fault doesn't depend on which run ends first. */
  let claims = Promise.resolve();
  let { parallel } = options;
  let baseline: Baseline | null = null,
    settleMs = options.settleMs,
    runCount = 0;

  async function trial(fault: OperatorFault | null, more: Partial<TrialSettings> = {}): Promise<LoggedRun> {
    const run = await trialOnce(fault, more);
    // An operator that is starved of CPU time loses its lease and exits, through no fault of its own.
    const isDoubtful = run.hasStalled || (run.symptom?.type === 'exits' && run.struck === null);
    if (!isDoubtful) return run;
    const again = await trialOnce(fault, more);
    if (again.hasStalled && again.symptom?.type === 'exits' && again.struck === null) {
      throw new BadInput(
        `this machine is too busy: the simulator was held up for seconds, and the operator exited. See ${again.logFile}`,
      );
    }
    if (again.symptom === null)
      notes.push(`In ${run.logFile}, ${run.symptom?.headline}. That didn't repeat, and may be due to a busy machine.`);
    return again;
  }

  async function trialOnce(fault: OperatorFault | null, more: Partial<TrialSettings>): Promise<LoggedRun> {
    const logFile = join(options.out, `run-${String((runCount += 1)).padStart(3, '0')}.log`);
    const known = new Set(findings.map(({ symptom }) => symptom.signature));
    const patienceMs = Math.max(operatorLimits.patienceFactor * options.settleMs, 2 * settleMs);
    const run = await runTrial(bench, {
      seed: scenario.seed,
      logFile,
      baseline,
      fault,
      settleMs,
      patienceMs,
      known,
      ...more,
    });
    for (const note of run.notes) if (!notes.includes(note)) notes.push(note);
    if (run.struck === null && run.symptom !== null) unprovoked.push(run.symptom.signature);
    return { ...run, logFile };
  }

  function report(fault: OperatorFault | null, run: LoggedRun, seen: number, runs: number): Finding {
    const story = storyOf(fault, run, stages, baseline);
    const finding = {
      number: findings.length + 1,
      fault,
      symptom: run.symptom as Symptom,
      story,
      logFile: run.logFile,
      seen,
      runs,
      isWaived: options.waivers.some((text) => run.symptom?.headline.includes(text)),
    };
    findings.push(finding);
    options.onFinding(finding);
    return finding;
  }

  const reportUnprovoked = (run: LoggedRun): Finding =>
    report(null, run, unprovoked.filter((signature) => signature === run.symptom?.signature).length, runCount);

  /** An operator that has paused once may pause as long again. */
  function adaptTo({ longestPauseMs }: Run): void {
    settleMs = Math.max(settleMs, 1.25 * longestPauseMs);
  }

  /** Whether the operator also reaches this end state without a fault, if it is given as long. */
  async function isUsual({ symptom }: Run, checkAgain: () => Promise<Run>): Promise<boolean> {
    if (symptom?.type !== 'end-state') return false;
    const isNew = controls.get(symptom.stage) ?? runControl(symptom.stage);
    controls.set(symptom.stage, isNew);
    return (await isNew) && (await checkAgain()).symptom === null;
  }

  async function runControl(stage: number): Promise<boolean> {
    const before = baseline?.sampleCount(stage);
    const control = await trial(null, { controlStage: stage, seed: scenario.seed + runCount });
    adaptTo(control);
    if (control.longestPauseMs > options.settleMs) {
      notes.push(
        `The operator went on after ${Math.round(control.longestPauseMs / 1000)} s of silence. Give --settle more than that.`,
      );
    }
    return baseline?.sampleCount(stage) !== before;
  }

  async function attempt(fault: OperatorFault, progress: (doing: string) => void): Promise<Verdict> {
    const earlierClaims = claims;
    const claim = Promise.withResolvers<void>();
    claims = earlierClaims.then(() => claim.promise);
    let run = await trial(fault),
      runs = 1;
    // A saved plan is worth all its runs, since its bug may depend on timing.
    for (; options.plan !== null && run.symptom === null && runs < options.repeat; runs += 1) run = await trial(fault);
    if (run.symptom !== null) await earlierClaims;
    const verdict = judge(fault, run, runs, progress);
    claim.resolve();
    return verdict;
  }

  /** Claims a new symptom for this fault before it first waits. */
  async function judge(
    fault: OperatorFault,
    run: LoggedRun,
    runs: number,
    progress: (doing: string) => void,
  ): Promise<Verdict> {
    const { symptom } = run;
    if (symptom === null) return { outcome: run.struck === null ? 'not-reached' : 'passed' };
    const earlier = findings.find((each) => each.symptom.signature === symptom.signature);
    if (earlier !== undefined) return { outcome: 'failed', finding: earlier };
    if (run.struck === null) return { outcome: 'failed', finding: reportUnprovoked(run) };
    progress(`checking that ${symptom.headline}`);
    const confirmed = confirmations.get(symptom.signature) ?? confirm(fault, run, symptom, runs);
    confirmations.set(symptom.signature, confirmed);
    const finding = await confirmed;
    if (finding === null) confirmations.delete(symptom.signature);
    return finding === null ? { outcome: 'passed' } : { outcome: 'failed', finding };
  }

  async function confirm(
    fault: OperatorFault,
    run: LoggedRun,
    symptom: Symptom,
    runs: number,
  ): Promise<Finding | null> {
    if (await isUsual(run, () => trial(fault))) return null;
    const known = new Set([symptom.signature]);
    let seen = 1;
    for (let i = runs; i < options.repeat; i += 1)
      if ((await trial(fault, { known })).symptom?.type === symptom.type) seen += 1;
    return report(fault, run, seen, Math.max(runs, options.repeat));
  }

  /** Also finds out whether the operator can run beside itself. One that listens on a fixed port can't. */
  async function runClean(count: number): Promise<LoggedRun[]> {
    const seeds = Array.from({ length: count }, (_, i) => ({ seed: scenario.seed + i }));
    const runs: LoggedRun[] = [];
    let tried: PromiseSettledResult<LoggedRun>[] = [];
    if (parallel > 1 && count > 1) {
      options.onProgress(0, 0, `${count} runs without faults`);
      tried = await Promise.allSettled(seeds.map((seed) => trialOnce(null, seed)));
    }
    for (const [i, seed] of seeds.entries()) {
      const early = tried[i];
      if (early?.status === 'fulfilled' && early.value.symptom === null) {
        runs.push(early.value);
        continue;
      }
      if (early !== undefined) parallel = 1;
      options.onProgress(0, 0, `run ${i + 1} without faults`);
      const run = await trial(null, seed);
      if (run.symptom !== null) return [run];
      adaptTo(run);
      runs.push(run);
    }
    if (parallel < options.parallel)
      notes.push('Faults ran one at a time, because the operator failed beside a second copy.');
    return runs;
  }

  const title = 'no faults';
  const isCleanOnly = options.budgetMs === 0 && options.plan === null;
  const clean = await runClean(isCleanOnly ? 1 : cleanRunCount);
  const first = clean[0] as LoggedRun;
  if (first.symptom !== null) {
    const finding = reportUnprovoked(first);
    const attempted = [{ fault: null, title, outcome: 'failed', ms: performance.now() - startedAt, finding } as const];
    return { attempts: attempted, findings, notes: ['No faults were tried, because the operator fails without them.'] };
  }
  const idle = clean.find(({ writes }) => writes.length === 0);
  if (idle !== undefined && !isCleanOnly) {
    const advice =
      'the operator changed nothing, so there is nothing to test. Give it objects to work on in "manifests" or ' +
      `"changes", or more time with --settle. Its output is in ${idle.logFile}`;
    throw new BadInput([advice, ...troubleLines(idle)].join('\n'));
  }
  clean.forEach(adaptTo);
  const isTroubled = first.refusals.size > 0 || first.errors.count > usualErrorsMax;
  if (isTroubled) notes.push(`Without faults (${first.logFile}):`, ...troubleLines(first).map((line) => `  ${line}`));
  attempts.push({ fault: null, title, outcome: 'passed', ms: performance.now() - startedAt });
  notes.push(...new Set(leakNotes(first)));
  if (isCleanOnly) return { attempts, findings, notes, isTroubled };

  const usual = createBaseline(clean, { nodes: new Set(scenario.nodes.map(({ name }) => name)), ignore: bench.ignore });
  baseline = usual;
  // While the operator is down, its webhooks refuse the scenario's steps. A second instance can't have their port.
  const derived = derivePlans(usual).filter(
    ({ fault }) => !['downtime', 'two-instances'].includes(fault.type) || !scenario.manifests.some(hasWebhook),
  );
  const plans = options.plan === null ? derived : [{ fault: options.plan, isCritical: true, isFirstOfType: true }];
  const queue = plans.entries();

  async function work(): Promise<void> {
    for (const [i, { fault, isCritical, isFirstOfType }] of queue) {
      const began = performance.now();
      const described = describeFault(fault, stages, usual);
      const hasFound = findings.some(({ isWaived }) => !isWaived);
      const isLate = began - startedAt > options.budgetMs && (i >= operatorLimits.faultsMin || hasFound);
      const isOver =
        (isLate && !((isCritical || isFirstOfType) && options.triesCritical)) || (options.failFast && hasFound);
      const progress = (doing: string): void => options.onProgress(i, plans.length, doing);
      if (!isOver) progress(described);
      const result = isOver ? { outcome: 'not-tried' as const } : await attempt(fault, progress);
      attempts[i + 1] = { fault, title: described, isCritical, ...result, ms: performance.now() - began };
    }
  }

  await Promise.all(Array.from({ length: parallel }, work));
  return { attempts, findings, isTroubled, notes: [...notes, ...notesOn(first)] };
}

function notesOn({ cached, unscriptedExecs }: Run): string[] {
  const [command] = unscriptedExecs;
  return [
    ...(cached.size > 0
      ? []
      : ['Stale views were not tried: the operator never reads with resourceVersion=0, which alone allows them.']),
    ...(command === undefined
      ? []
      : [
          `Commands run in pods, such as \`${command.slice(0, 60)}\`, succeeded with no output. ` +
            'The scenario\'s "exec" rules can answer them.',
        ]),
  ];
}
