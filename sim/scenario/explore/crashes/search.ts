// Crash states as a source of runs: records the project once, and restarts it on what a crash may leave.

import { listStates } from '../../../programs/crashes/listing.ts';
import type { Span } from '../../../programs/crashes/listing.ts';
import { PathPatterns } from '../../../programs/kernel/path-patterns.ts';
import { BadInput } from '../../../world/artefact.ts';
import type { Examination, RunSource } from '../../examine/examination.ts';
import type { Problem } from '../../examine/verdict.ts';
import { playCourse } from '../../runner/crashes/course.ts';
import type { Course } from '../../runner/crashes/course.ts';
import { crashText, plainResult } from '../../runner/crashes/description.ts';
import { savedStateOf } from '../../runner/crashes/replay.ts';
import { hasLastingMounts, subjectOf } from '../../runner/crashes/subject.ts';
import type { Crash, Damage } from '../../runner/crashes/trial.ts';
import type { OpenScenario } from '../../runner/open.ts';
import type { ScenarioInput } from '../../schema.ts';
import { accountOf } from './account.ts';
import type { CrashAccount, Group, Tally } from './account.ts';
import { fileOf, findCause, severities, severityOf } from './causes.ts';
import type { Cause } from './causes.ts';
import { SecondCrashes } from './second-crashes.ts';
import { runThroughSetUp, showsTemplate, watchForTemplate } from './template-signs.ts';
import { isOver, OutOfTime, Trials } from './trials.ts';
import type { Budget, Tried } from './trials.ts';

export interface CrashSearchSetup extends Budget {
  readonly opened: Pick<OpenScenario, 'scenario' | 'written'>;
  readonly seed: number;
  /** Whether the user has asked for crash states. If not, what keeps them from being tried is only a note. */
  readonly isAskedFor: boolean;
  /** Whether they are all that the command tests. */
  readonly isAlone: boolean;
  readonly onProgress?: (text: string) => void;
}

class IsTemplate extends Error {}

/** While other states are left, one trial in this many is a second crash. */
const triesPerSecondCrash = 5;
/** The restarts that may go into the causes of a first start's findings: so many, and this share of all. */
const firstStartProbes = { initial: 10, share: 1 / 4 };
const property = 'it must survive every crash state that was tried';
/** Of the budget, for a template's signal that comes late. */
const signalShare = 1 / 5;
/** A template may need more real time than that, or a cluster. */
const templateAdvice = 'if this project is a test template, pass --crash-budget 0 to search it as one';

export class CrashSearch implements RunSource {
  readonly #setup: CrashSearchSetup;
  readonly #patterns = new PathPatterns();
  readonly #tally: Tally = {
    listed: 0,
    covered: 0,
    secondCrashes: 0,
    kinds: 0,
    coveredKinds: new Set(),
    coveredPhases: new Set(),
    restarted: new Set(),
    groups: [],
    remarks: new Map(),
  };
  readonly #seconds: SecondCrashes;
  #trials: Trials | undefined;
  /** Why no state could be tried. */
  #obstacle: string | undefined;
  #mayBeTemplate = false;
  #firstStartProbeCount = 0;
  #stage = '';

  constructor(setup: CrashSearchSetup) {
    this.#setup = setup;
    this.#seconds = new SecondCrashes(this.#patterns, setup.seed);
  }

  /**
   * Makes the runs without a crash. With `mayBeTemplate`, it resolves to false as soon as a container shows test
   * commands or uses the SDK. `play` calls it if nobody has.
   */
  async prepare(mayBeTemplate = false): Promise<boolean> {
    const { opened, seed } = this.#setup;
    this.#mayBeTemplate = mayBeTemplate;
    if (mayBeTemplate && showsTemplate(opened.scenario)) return false;
    let isTemplate = false;
    const onPause = (): void => {
      if (isTemplate) throw new IsTemplate();
      if (isOver(this.#setup)) throw new OutOfTime();
      this.#showProgress();
    };
    const observer = { onPause, ...(mayBeTemplate && watchForTemplate(() => (isTemplate = true))) };
    try {
      const subject = await subjectOf(opened.scenario, seed);
      if (!mayBeTemplate && !hasLastingMounts(subject)) throw new BadInput('no service has a volume');
      if (mayBeTemplate) {
        this.#stage = "waiting for a test template's signal";
        const patienceMs = (this.#setup.deadlineMs - performance.now()) * signalShare;
        this.#mayBeTemplate = !(await runThroughSetUp(subject, observer, patienceMs));
      }
      this.#stage = 'recording a run without a crash';
      const course = await playCourse(subject, observer, () => (this.#stage = 'making the control run'));
      this.#trials = new Trials(course, this.#setup, { onPause });
    } catch (error) {
      const flag = this.#setup.isAlone ? '--budget' : '--crash-budget';
      if (error instanceof OutOfTime) this.#obstacle = `the time ran out while ${this.#stage}; raise ${flag}`;
      else if (error instanceof BadInput) this.#obstacle = error.message;
      else if (!(error instanceof IsTemplate)) throw error;
    }
    return !isTemplate;
  }

  async play(examination: Examination): Promise<boolean> {
    if (this.#trials === undefined && this.#obstacle === undefined) await this.prepare();
    const trials = this.#trials;
    if (trials !== undefined) {
      await this.#search(trials, examination).catch((error: unknown) => {
        if (!(error instanceof OutOfTime)) throw error;
      });
      await this.#conclude(trials, examination);
    }
    return this.#setup.signal?.aborted !== true;
  }

  problems(): Problem[] {
    const { isAskedFor, signal } = this.#setup;
    if (!isAskedFor || signal?.aborted) return [];
    const { obstacle } = this.account();
    if (obstacle !== undefined)
      return [{ kind: 'error', name: 'a crash state is tried', message: `no crash state was tried: ${obstacle}` }];
    // A program that loops for ever on a torn file must not pass.
    const unjudged = this.#trials?.firstObstacle;
    if (unjudged === undefined) return [];
    return [{ kind: 'error', name: 'every state is judged', message: `a crash state was not judged, ${unjudged}` }];
  }

  account(): CrashAccount {
    const account = accountOf(this.#trials, this.#tally, this.#obstacle);
    if (!this.#mayBeTemplate) return account;
    if (account.obstacle === undefined) return { ...account, notes: [...account.notes, templateAdvice] };
    return { ...account, obstacle: `${account.obstacle}\nNote: ${templateAdvice}.` };
  }

  async #search(trials: Trials, examination: Examination): Promise<void> {
    const { phases, operations } = trials.course;
    const spans = phases.map(({ from, to, kind }) => ({ from, to, group: kind === 'step' ? 'use' : kind }));
    const { total, states } = listStates(operations, spans, this.#patterns, this.#setup.seed);
    this.#tally.listed = total;
    this.#tally.kinds = new Set(states.map(({ kind }) => kind)).size;
    const briefs: Pick<Tried, 'crash' | 'damage'>[] = [];
    for (const { span, kind, count, loses, victim } of states) {
      if (!trials.mayGoOn()) return;
      this.#showProgress();
      const state = { phase: span, operations, count, loses, victim };
      // Kills between the two ends of a known window need no trial.
      const known = this.#tally.groups.find((group) => loses === 'nothing' && isInWindow(state, group));
      const tried = known === undefined ? await trials.try(state, true) : undefined;
      if (tried?.isJudged !== false) this.#tally.covered += 1;
      this.#tally.coveredKinds.add(kind);
      this.#tally.coveredPhases.add(span);
      if (known !== undefined) known.states += 1;
      if (tried === undefined) continue;
      if (tried.trial?.isBrief) briefs.push({ crash: state, damage: tried.damage });
      await this.#learn(trials, tried, examination);
      if (tried.trial !== undefined && tried.damage === undefined)
        this.#seconds.offer(state, tried.trial.recovery, (spans[span] as Span).group);
      const isDue = trials.count + 1 >= triesPerSecondCrash * (this.#tally.secondCrashes + 1);
      if (isDue) await this.#crashAgain(trials, examination);
    }
    await this.#watch(briefs, trials, examination);
    while (await this.#crashAgain(trials, examination)) this.#showProgress();
  }

  /** Gives a full trial to the states that have had a brief one. */
  async #watch(
    briefs: readonly Pick<Tried, 'crash' | 'damage'>[],
    trials: Trials,
    examination: Examination,
  ): Promise<void> {
    for (const { crash, damage } of briefs) {
      if (!trials.mayGoOn()) return;
      const tried = await trials.try(crash);
      const isCounted = tried.damage?.symptom === damage?.symptom;
      await this.#learn(trials, isCounted ? { ...tried, damage: undefined } : tried, examination);
    }
  }

  /** Resolves to false if there was no state or no time for it. */
  async #crashAgain(trials: Trials, examination: Examination): Promise<boolean> {
    const state = trials.mayGoOn() ? this.#seconds.next() : undefined;
    if (state === undefined) return false;
    const tried = await trials.try(state);
    this.#tally.secondCrashes += Number(tried.trial !== undefined);
    await this.#learn(trials, tried, examination);
    return true;
  }

  async #learn(trials: Trials, tried: Tried, examination: Examination): Promise<void> {
    const { course } = trials;
    const { damage } = tried;
    if (!tried.isBroken) for (const pod of tried.trial?.restarted ?? []) this.#tally.restarted.add(pod);
    if (damage === undefined) return;
    if (!tried.isBroken) {
      const remark = this.#tally.remarks.get(damage.symptom) ?? {
        states: 0,
        damage,
        crash: crashText(course, tried.crash),
      };
      this.#tally.remarks.set(damage.symptom, { ...remark, states: remark.states + 1 });
      return;
    }
    // Second crashes aren't among the listed states.
    const states = Number(tried.crash.earlier === undefined);
    const known = this.#groupOf(course, tried);
    if (known !== undefined) return void (known.states += states);
    const cause = await this.#causeOf(trials, tried);
    const same = this.#groupOf(course, cause.example);
    if (same !== undefined) return void (same.states += states);
    const group: Group = { ...cause, states: 1 };
    this.#tally.groups.push(group);
    // A finding of the first start waits, since its cause may turn out to hit the application in use too.
    if (!isFirstStart(cause.example)) await this.#report(trials, group, examination);
  }

  /** A database's set-up can break in many ways, and explaining them all would leave no time for the application in use. */
  async #causeOf(trials: Trials, tried: Tried): Promise<Cause> {
    if (!isFirstStart(tried)) return findCause(trials, tried, Infinity);
    const before = trials.count;
    const allowed = firstStartProbes.initial + before * firstStartProbes.share - this.#firstStartProbeCount;
    const cause = await findCause(trials, tried, Math.max(1, allowed));
    this.#firstStartProbeCount += trials.count - before;
    return cause;
  }

  async #report(trials: Trials, group: Group, examination: Examination): Promise<void> {
    const { example } = group;
    const result = await trials.resultOf(example);
    const scenario = this.#saved(trials.course, example.crash);
    const { isFinding } = await examination.take({ scenario, result, isFinal: true });
    if (isFinding) group.index = examination.findings.length - 1;
  }

  /** A finding stands for the states that damage the same kind of file or draw the same complaint, and are no likelier. */
  #groupOf(course: Course, tried: Tried, groups: readonly Group[] = this.#tally.groups): Group | undefined {
    if (groups.length === 0) return undefined;
    const rank = severities.indexOf(severityOf(course, tried));
    const paths = tried.crash.victim ? [] : tried.lost.map(({ change }) => change.to ?? change.path);
    const files = new Set([fileOf(tried), ...new Set(paths)].map((path) => this.#patterns.of(path)));
    return groups.find((group) => {
      const { example, file, needs } = group;
      if (isInWindow(tried.crash, group) && tried.damage?.symptom === example.damage?.symptom) return true;
      if (severities.indexOf(needs) > rank || (isFirstStart(example) && !isFirstStart(tried))) return false;
      if (isMild(example) && !isMild(tried)) return false;
      return files.has(this.#patterns.of(file)) || complaintOf(example.damage) === complaintOf(tried.damage);
    });
  }

  async #conclude(trials: Trials, examination: Examination): Promise<void> {
    const { listed, groups } = this.#tally;
    const rankOf = ({ needs }: Group): number => severities.indexOf(needs);
    for (const group of groups.filter(({ example }) => isFirstStart(example)).sort((a, b) => rankOf(a) - rankOf(b))) {
      const reported = groups.filter(({ index }) => index !== undefined);
      const same = this.#groupOf(trials.course, group.example, reported);
      if (same === undefined) await this.#report(trials, group, examination);
      else same.states += group.states;
    }
    if (listed === 0)
      this.#obstacle = "no service writes to a volume; give it one, or use it with --step 'SERVICE: COMMAND'";
    else if (trials.count === trials.unjudged)
      this.#obstacle = trials.firstObstacle ?? 'the time ran out after the runs without a crash; raise --budget';
    if (this.#obstacle !== undefined || groups.length > 0 || !this.#setup.isAlone) return;
    const actual = `${trials.count} were tried`;
    const result = plainResult(trials.course, { expected: property, actual, passed: true });
    await examination.take({ scenario: this.#setup.opened.written, result });
  }

  #saved(course: Course, state: Crash): ScenarioInput {
    const { opened, seed } = this.#setup;
    const { faults: _faults, expect: _expect, traffic: _traffic, crashStates, ...rest } = opened.written;
    return { ...rest, seed, crashStates: { ...crashStates, state: savedStateOf(course, state) } };
  }

  #showProgress(): void {
    const { covered, listed, groups } = this.#tally;
    const counts = `${covered} of ${listed} covered in ${this.#trials?.count} restarts, ${groups.length} found`;
    this.#setup.onProgress?.(`crash states: ${this.#trials === undefined ? this.#stage : counts}`);
  }
}

const isMild = ({ damage }: Tried): boolean => damage?.symptom === 'lost step' || damage?.symptom === 'half-done step';

const isFirstStart = ({ crash }: Tried): boolean => crash.phase === 0;

/** Whether a mere kill at that moment is known to do the group's harm. */
function isInWindow(state: Crash, { example: { crash }, needs, lastCount }: Group): boolean {
  const isSameRun = state.operations === crash.operations && state.phase === crash.phase;
  return needs === 'kill' && isSameRun && state.count >= crash.count && state.count <= lastCount;
}

/** Without its numbers, which differ from state to state. */
const complaintOf = (damage: Damage | undefined): string =>
  `${damage?.symptom} ${damage?.said || damage?.text}`.replaceAll(/\w*\d\w*/g, '').replaceAll(/\W+/g, ' ');
