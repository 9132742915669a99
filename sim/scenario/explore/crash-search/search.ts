// Crash states as a source of runs: records the project once, and restarts it on what a crash may leave.

import type { ListedState, Span } from '../../../programs/recording/listing.ts';
import { isOnDocker } from '../../../programs/recording/states.ts';
import { PathPatterns } from '../../../programs/kernel/path-patterns.ts';
import { BadInput } from '../../../world/artefact.ts';
import type { PrintedLine } from '../../../world/pods.ts';
import type { Coverage } from '../../file/crash-guarantees.ts';
import type { Examination, RunSource } from '../../examine/examination.ts';
import type { Problem } from '../../examine/verdict.ts';
import { acceptanceOf, hidesData } from '../../runner/crash-trial/acceptance.ts';
import { FailsWithoutCrash } from '../../runner/crash-trial/clean-run.ts';
import { wordingOf } from '../../runner/crash-trial/complaints.ts';
import { playCourse } from '../../runner/crash-trial/course.ts';
import type { Course } from '../../runner/crash-trial/course.ts';
import { crashText, plainResult } from '../../runner/crash-trial/description.ts';
import type { Place } from '../../runner/crash-trial/host.ts';
import { savedStateOf } from '../../runner/crash-trial/replay.ts';
import { hasLastingMounts, subjectOf } from '../../runner/crash-trial/subject.ts';
import type { Crash, Damage } from '../../runner/crash-trial/trial.ts';
import { counted } from '../../runner/explain/phrases.ts';
import type { OpenScenario } from '../../runner/open.ts';
import type { ScenarioInput } from '../../file/schema.ts';
import { accountOf } from './account.ts';
import type { CrashAccount, Group, Remark, Tally } from './account.ts';
import { OutOfTime } from './attempt.ts';
import { requireVisibleData } from './blind-spots.ts';
import { fileOf, findCause, severities, severityOf } from './causes.ts';
import type { Cause } from './causes.ts';
import { budgetAdvice, coverageText, isCovered } from './coverage.ts';
import type { CoverageAccount } from './coverage.ts';
import { HiddenData } from './hidden-data.ts';
import { planStates, spansOf } from './plan.ts';
import type { Plan } from './plan.ts';
import { Pool, threadCountFor } from './pool.ts';
import { SecondCrashes } from './second-crashes.ts';
import { runThroughSetUp, showsTemplate, watchForTemplate } from './template-signs.ts';
import { isOver, Trials } from './trials.ts';
import type { Budget, Task, Tried } from './trials.ts';

export interface CrashSearchSetup extends Budget {
  readonly opened: Pick<OpenScenario, 'scenario' | 'written'>;
  readonly seed: number;
  /** Whether the user has asked for crash states. If not, what keeps them from being tried is only a note. */
  readonly isAskedFor: boolean;
  /** Whether they are all that the command tests. */
  readonly isAlone: boolean;
  /** A search that has neither a finding nor what a pass needs may go on for this long after its deadline. */
  readonly overtimeMs?: number;
  /** The threads that try states. By default only this one does. */
  readonly jobs?: number;
  readonly onProgress?: (text: string) => void;
  /** Saves what the services printed in a run that failed without a crash, and returns the file's name. */
  readonly saveOutput?: (text: string) => string;
}

interface Queued extends Task {
  /** Absent for a second crash. */
  readonly listed?: ListedState;
}

class IsTemplate extends Error {}

/** After the minimum and while other states are left, one trial in this many is a second crash. */
const triesPerSecondCrash = 5;
/** A second crash is queued behind this many tasks, so that another thread can begin it in time. */
const secondCrashLead = 4;
/** Where watching is costly, one state in this many gets it at first. */
const statesPerWatch = 10;
/** The threads look no further down the queue. */
const upcomingMax = 1_000;
/** The restarts that may go into the causes of a first start's findings: so many, and this share of all. */
const firstStartProbes = { initial: 10, share: 1 / 4 };
/** So many states are tried before any finding's cause is sought, if that leaves half the time and so many restarts. */
const statesBeforeCauses = 16;
const triesForCauses = 40;
const property = 'it must survive every crash state that was tried';
/** Of the budget, for a template's signal that comes late. */
const signalShare = 1 / 5;
/** A template may need more real time than that, or a cluster. */
const templateAdvice = 'if this project is a test template, pass --crash-budget 0 to search it as one';

export class CrashSearch implements RunSource {
  readonly #setup: CrashSearchSetup;
  readonly #budget: Budget;
  readonly #patterns = new PathPatterns();
  readonly #tally: Tally = {
    listed: 0,
    covered: 0,
    coveredOnDocker: 0,
    secondCrashes: 0,
    kinds: 0,
    coveredKinds: new Set(),
    coveredPhases: new Set(),
    restarted: new Set(),
    groups: [],
    remarks: new Map(),
    accepted: new Map(),
  };
  readonly #seconds: SecondCrashes;
  readonly #startMs = performance.now();
  /** The states that break the application, and have yet to be traced to their causes. */
  readonly #unexplained: Tried[] = [];
  #trials: Trials | undefined;
  #pool: Pool | undefined;
  #coverage: CoverageAccount | undefined;
  /** The listed states that have had their turn. */
  #reached = 0;
  /** How many of them a pass needs. Infinite until they are listed. */
  #needed = Infinity;
  /** False if a pass needs more states than can be listed, or if the recording lacks a phase. */
  #canPass = true;
  #preparationMs = 0;
  /** Why no state could be tried. */
  #obstacle: string | undefined;
  #mayBeTemplate = false;
  #firstStartProbeCount = 0;
  #stage = '';

  constructor(setup: CrashSearchSetup) {
    this.#setup = setup;
    const deadlineMs = (): number => setup.deadlineMs + (this.#awaitsVerdict() ? (setup.overtimeMs ?? 0) : 0);
    this.#budget = {
      triesMax: setup.triesMax,
      signal: setup.signal,
      get deadlineMs() {
        return deadlineMs();
      },
    };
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
    const startMs = performance.now();
    let isTemplate = false;
    const onPause = (): void => {
      if (isTemplate) throw new IsTemplate();
      if (isOver(this.#budget)) throw new OutOfTime();
      this.#showProgress();
    };
    let place: Place | undefined;
    const onAbandon = (given: Place): void => void (place = given);
    const observer = { onPause, onAbandon, ...(mayBeTemplate && watchForTemplate(() => (isTemplate = true))) };
    try {
      const subject = await subjectOf(opened.scenario, seed);
      if (!mayBeTemplate && !hasLastingMounts(subject)) throw new BadInput('no service has a volume');
      if (mayBeTemplate) {
        this.#stage = "waiting for a test template's signal";
        const patienceMs = (this.#setup.deadlineMs - performance.now()) * signalShare;
        this.#mayBeTemplate = !(await runThroughSetUp(subject, observer, patienceMs));
      }
      this.#stage = 'recording a run without a crash';
      const threads = threadCountFor(Math.min(this.#setup.jobs ?? 1, this.#setup.triesMax));
      if (threads > 1) this.#pool = new Pool(threads, { written: opened.written, linux: opened.scenario.linux, seed });
      const course = await playCourse(subject, observer, () => (this.#stage = 'making the control run'));
      requireVisibleData(course);
      await this.#pool?.learn(course);
      this.#trials = new Trials(course, this.#budget, { onPause }, this.#pool);
    } catch (error) {
      await this.#pool?.close();
      if (error instanceof OutOfTime) this.#obstacle = this.#outOfTimeText(place);
      else if (error instanceof FailsWithoutCrash) this.#obstacle = error.message + this.#savedOutputOf(error.lines);
      else if (error instanceof BadInput) this.#obstacle = error.message;
      else if (!(error instanceof IsTemplate)) throw error;
    }
    this.#preparationMs = performance.now() - startMs;
    if (isTemplate) await this.#pool?.close();
    return !isTemplate;
  }

  async play(examination: Examination): Promise<boolean> {
    if (this.#trials === undefined && this.#obstacle === undefined) await this.prepare();
    const trials = this.#trials;
    if (trials !== undefined) {
      const startMs = performance.now();
      const plan = planStates(trials.course, this.#patterns, this.#setup.seed, this.#level());
      const hidden = new HiddenData(trials.course);
      try {
        await this.#search(plan, trials, hidden, examination);
      } catch (error) {
        if (!(error instanceof OutOfTime)) throw error;
      } finally {
        await this.#pool?.close();
      }
      this.#coverage = this.#coverageOf(plan, trials, hidden, performance.now() - startMs);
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
    if (unjudged !== undefined)
      return [{ kind: 'error', name: 'every state is judged', message: `a crash state was not judged, ${unjudged}` }];
    const coverage = this.#coverage;
    if (coverage === undefined || isCovered(coverage) || this.#tally.groups.length > 0) return [];
    const message = `inconclusive: the search ${coverageText(coverage)}`;
    return [{ kind: 'error', name: 'enough states are covered', message }];
  }

  account(): CrashAccount {
    const coverage = this.#coverage;
    const account = { ...accountOf(this.#trials, this.#tally, this.#obstacle), ...(coverage && { coverage }) };
    if (!this.#mayBeTemplate) return account;
    if (account.obstacle === undefined) return { ...account, notes: [...account.notes, templateAdvice] };
    return { ...account, obstacle: `${account.obstacle}\nNote: ${templateAdvice}.` };
  }

  #awaitsVerdict(): boolean {
    return this.#canPass && this.#reached < this.#needed && this.#tally.groups.length === 0;
  }

  #level(): Coverage {
    return this.#setup.opened.scenario.crashStates?.cover ?? 'minimum';
  }

  #budgetFlag(): '--budget' | '--crash-budget' {
    return this.#setup.isAlone ? '--budget' : '--crash-budget';
  }

  #outOfTimeText(place: Place | undefined): string {
    const where =
      place === undefined ? '' : `, in ${place.title}, at ${(place.atMs / 1000).toFixed(1)} simulated seconds`;
    const text = `the time ran out while ${this.#stage}${where}; raise ${this.#budgetFlag()}`;
    const last = place?.lines.at(-1);
    if (place === undefined || last === undefined || this.#setup.signal?.aborted) return text;
    return `${text}\nThe last line, from ${last.pod.name}, was: ${last.text}${this.#savedOutputOf(place.lines)}`;
  }

  #savedOutputOf(printed: readonly PrintedLine[]): string {
    const { saveOutput, isAskedFor } = this.#setup;
    if (printed.length === 0 || !isAskedFor || !saveOutput) return '';
    const lines = printed.map(({ atMs, pod, text }) => `${(atMs / 1000).toFixed(3)} ${pod.name}  ${text}\n`);
    return `\nThe services' output is in ${saveOutput(lines.join(''))}.`;
  }

  #coverageOf({ states }: Plan, { count, course }: Trials, hidden: HiddenData, searchMs: number): CoverageAccount {
    const needed = this.#needed;
    const level = this.#level();
    const reached = Math.min(this.#reached, needed);
    const unrecorded = course.subject.phases[course.phases.length]?.title;
    if (unrecorded !== undefined) return { level, needed, reached, unrecorded };
    const unchecked = reached === needed && this.#tally.groups.length === 0 ? hidden.unchecked() : undefined;
    if (unchecked !== undefined) return { level, needed, reached, unchecked };
    if (reached === needed || needed > states.length) return { level, needed, reached };
    const flag = count >= this.#setup.triesMax ? '--runs' : this.#budgetFlag();
    const effort = { preparationMs: this.#preparationMs, searchMs, restarts: count, flag } as const;
    return { level, needed, reached, advice: budgetAdvice(level, needed - reached, effort) };
  }

  async #search(plan: Plan, trials: Trials, hidden: HiddenData, examination: Examination): Promise<void> {
    const { operations } = trials.course;
    const spans = spansOf(trials.course);
    this.#tally.listed = plan.total;
    this.#tally.kinds = plan.kinds;
    const { phases, subject } = trials.course;
    this.#needed = plan.wanted;
    this.#canPass = plan.wanted <= plan.states.length && phases.length === subject.phases.length;
    const taskOf = (listed: ListedState, index: number): Queued => {
      const { span: phase, count, loses, victim, restart } = listed;
      const mayBeBrief = index % statesPerWatch > 0 && this.#level() !== 'all';
      return { listed, crash: { phase, operations, count, loses, victim, restart }, mayBeBrief };
    };
    const queue = plan.states.map(taskOf);
    const briefs = new Map<Crash, Damage | undefined>();
    let triesAtLastSecond = 0;
    await this.#work(queue, trials, examination, async (task, position) => {
      const { listed, crash } = task;
      if (listed === undefined) return this.#crashAgain(task, trials);
      const tried = await this.#cover(task, listed, trials);
      if (tried === undefined) return;
      hidden.note(listed, tried.damage, this.#reached <= plan.wanted);
      if (this.#reached === plan.wanted) this.#addSubstitutes(queue, position, hidden, taskOf);
      if (tried.trial?.isBrief) briefs.set(crash, tried.damage);
      this.#learn(trials, tried);
      if (tried.trial !== undefined && tried.damage === undefined && !isOnDocker(crash))
        this.#seconds.offer(crash, tried.trial.recovery, (spans[listed.span] as Span).group);
      if (this.#reached < plan.minimum || trials.count < triesAtLastSecond + triesPerSecondCrash) return;
      triesAtLastSecond = trials.count;
      const second = this.#seconds.next();
      if (second !== undefined) queue.splice(position + 1 + secondCrashLead, 0, fullTrialOf(second));
    });
    // The states that have had a brief trial get a full one.
    await this.#work([...briefs.keys()].map(fullTrialOf), trials, examination, async (task) => {
      const tried = await trials.try(task);
      const isCounted = !tried.isBroken && tried.damage?.symptom === briefs.get(task.crash)?.symptom;
      this.#learn(trials, isCounted ? { ...tried, damage: undefined } : tried);
    });
    await this.#work(this.#seconds.rest().map(fullTrialOf), trials, examination, (task) =>
      this.#crashAgain(task, trials),
    );
  }

  /** They come right after this position, and a pass needs them too. */
  #addSubstitutes(
    queue: Queued[],
    position: number,
    hidden: HiddenData,
    taskOf: (listed: ListedState, index: number) => Queued,
  ): void {
    if (!this.#canPass || this.#tally.groups.length + this.#unexplained.length > 0) return;
    const later = queue.splice(position + 1);
    const listedTasks = new Map(
      later.flatMap((task) => (task.listed === undefined ? [] : [[task.listed, task] as const])),
    );
    const substitutes = hidden.substitutes([...listedTasks.keys()]);
    for (const state of substitutes) queue.push(listedTasks.get(state) ?? taskOf(state, 0));
    for (const task of later) if (task.listed === undefined || !substitutes.has(task.listed)) queue.push(task);
    this.#needed += substitutes.size;
  }

  /** Handles one task after the other while the budget lasts. `handle` may add later ones. */
  async #work(
    queue: Queued[],
    trials: Trials,
    examination: Examination,
    handle: (task: Queued, position: number) => Promise<void>,
  ): Promise<void> {
    for (const [position, task] of queue.entries()) {
      if (!trials.mayGoOn()) return;
      this.#showProgress();
      const isWanted = (each: Queued): boolean => each.listed === undefined || !this.#windowAround(each.crash);
      trials.upcoming = () =>
        queue
          .slice(position + 1, position + upcomingMax)
          .values()
          .filter(isWanted);
      await handle(task, position);
      if (position === queue.length - 1 || !this.#mayPutOffCauses(trials)) await this.#explainAll(trials, examination);
    }
  }

  /** Kills between the two ends of a known window need no trial. */
  #windowAround(state: Crash): Group | undefined {
    if (state.loses !== 'nothing') return undefined;
    return this.#tally.groups.find((group) => reaches(group, state) && isInWindow(state, group));
  }

  /** Undefined if the state needed no trial. */
  async #cover(task: Task, { kind, span }: ListedState, trials: Trials): Promise<Tried | undefined> {
    const known = this.#windowAround(task.crash);
    const tried = known === undefined ? await trials.try(task) : undefined;
    trials.forget(task.crash);
    this.#reached += 1;
    if (tried?.isJudged !== false) this.#tally.covered += 1;
    this.#tally.coveredKinds.add(kind);
    this.#tally.coveredPhases.add(span);
    this.#tally.coveredOnDocker += Number(isOnDocker(task.crash));
    if (known !== undefined) known.states += 1;
    return tried;
  }

  async #crashAgain(task: Task, trials: Trials): Promise<void> {
    const tried = await trials.try(task);
    this.#tally.secondCrashes += Number(tried.trial !== undefined);
    this.#learn(trials, tried);
  }

  #learn(trials: Trials, tried: Tried): void {
    const { course } = trials;
    const { damage } = tried;
    if (!tried.isBroken) for (const uid of tried.trial?.restarted ?? []) this.#tally.restarted.add(uid);
    if (damage === undefined) return;
    this.#tally.changedBoundFile ??= damage.changedBoundFile;
    if (tried.isBroken) return void this.#unexplained.push(tried);
    const remark = { states: 1, unchecked: Number(hidesData(damage)), damage, crash: crashText(course, tried.crash) };
    const acceptance = acceptanceOf(course, damage);
    if (acceptance === undefined) addRemark(this.#tally.remarks, damage.symptom, remark);
    else addRemark(this.#tally.accepted, acceptance, remark);
  }

  /** The likeliest states each take one restart, and a cause takes many, so causes wait unless the budget is short. */
  #mayPutOffCauses({ count }: Trials): boolean {
    const { triesMax, deadlineMs } = this.#setup;
    const isInTime = performance.now() < (this.#startMs + deadlineMs) / 2;
    return this.#reached < statesBeforeCauses && triesMax - count > triesForCauses && isInTime;
  }

  async #explainAll(trials: Trials, examination: Examination): Promise<void> {
    for (const tried of this.#unexplained.splice(0)) await this.#explain(trials, tried, examination);
  }

  async #explain(trials: Trials, tried: Tried, examination: Examination): Promise<void> {
    const { course } = trials;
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
      if (!reaches(group, tried.crash)) return false;
      if (isInWindow(tried.crash, group) && tried.damage?.symptom === example.damage?.symptom) return true;
      if (severities.indexOf(needs) > rank || (isFirstStart(example) && !isFirstStart(tried))) return false;
      if (isMild(example) && !isMild(tried)) return false;
      return files.has(this.#patterns.of(file)) || complaintOf(example.damage) === complaintOf(tried.damage);
    });
  }

  async #conclude(trials: Trials, examination: Examination): Promise<void> {
    await this.#explainAll(trials, examination);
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
      this.#obstacle =
        trials.firstObstacle ?? `the time ran out after the runs without a crash; raise ${this.#budgetFlag()}`;
    if (this.#obstacle !== undefined || groups.length > 0 || !this.#setup.isAlone) return;
    const actual = `${trials.count} were tried, which ${coverageText(this.#coverage as CoverageAccount)}`;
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
    const found = Math.max(groups.length, Math.min(1, this.#unexplained.length));
    const counts = `${covered} of ${listed} covered in ${counted(this.#trials?.count ?? 0, 'restart')}, ${found} found`;
    const isOvertime = performance.now() > this.#setup.deadlineMs && !isOver(this.#budget);
    const reason = isOvertime ? '; going on until it has a verdict' : '';
    const isShort = found === 0 && this.#awaitsVerdict() && this.#needed < Infinity;
    const goal = isShort ? `, a pass needs ${this.#needed}` : '';
    this.#setup.onProgress?.(`crash states: ${this.#trials === undefined ? this.#stage : counts}${goal}${reason}`);
  }
}

const fullTrialOf = (crash: Crash): Task => ({ crash, mayBeBrief: false, needsWatch: true });

function addRemark<Key>(remarks: Map<Key, Remark>, key: Key, next: Remark): void {
  const known = remarks.get(key) ?? { ...next, states: 0, unchecked: 0 };
  remarks.set(key, { ...known, states: known.states + next.states, unchecked: known.unchecked + next.unchecked });
}

const isMild = ({ damage }: Tried): boolean => damage?.symptom === 'lost step' || damage?.symptom === 'half-done step';

const isFirstStart = ({ crash }: Tried): boolean => crash.phase === 0;

const reaches = ({ reach }: Group, state: Crash): boolean =>
  (isOnDocker(state) ? reach.docker : reach.failover) !== false;

/** Whether a mere kill at that moment is known to do the group's harm. */
function isInWindow(state: Crash, { example: { crash }, needs, lastCount }: Group): boolean {
  const isSameRun = state.operations === crash.operations && state.phase === crash.phase;
  return needs === 'kill' && isSameRun && state.count >= crash.count && state.count <= lastCount;
}

const complaintOf = (damage: Damage | undefined): string =>
  wordingOf(`${damage?.symptom} ${damage?.said || damage?.text}`);
