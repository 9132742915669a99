// Tries one crash state: starts the project on it, looks at the data, and has it take the next write.

import { changeOf } from '../../../programs/recording/operations.ts';
import type { Operation } from '../../../programs/recording/operations.ts';
import { bearsOn, crash, isOnDocker } from '../../../programs/recording/states.ts';
import type { CrashState } from '../../../programs/recording/states.ts';
import { Volumes } from '../../../programs/recording/volumes.ts';
import type { LostChange } from '../../../programs/kernel/disk-events.ts';
import { PollingLoops } from '../../../programs/kernel/polling.ts';
import type { PrintedLine } from '../../../world/pods.ts';
import { acceptanceOf, cureOf } from './acceptance.ts';
import type { Outcome } from './actions.ts';
import {
  allLooks,
  answerOf,
  fits,
  hasShrunk,
  insteadOf,
  lacksCommonWords,
  lacksOldAndNew,
  partsOf,
  quoted,
} from './answers.ts';
import type { Answer, View } from './answers.ts';
import { lookUntil, showsLater } from './course.ts';
import type { Course, PlayedPhase } from './course.ts';
import type { HostObserver } from './host.ts';
import { crashLimits } from './limits.ts';
import type { PlannedPod } from './project.ts';
import { startsAtBoot } from './restarts.ts';
import { isScratchFailure } from './scratch-files.ts';
import type { Trouble } from './services.ts';
import { withSession } from './session.ts';
import type { Complaint, Session, SessionSetup } from './session.ts';

/** A state of the course's operations, or of those of the recovery from an earlier crash. */
export interface Crash extends CrashState {
  /** An index into the course's phases. */
  readonly phase: number;
  readonly operations: readonly Operation[];
  readonly earlier?: Crash | undefined;
  /** A similar state has hidden its damage until the next start but one, so this one gets that start too. */
  readonly isSuspect?: boolean | undefined;
}

/** What a crash has left. */
export interface Remains {
  readonly crash: Crash;
  readonly volumes: Volumes;
  readonly lost: readonly LostChange[];
  readonly atMs: number;
  /** Equal for crashes that must be judged alike. */
  readonly key: string;
  readonly digest: string;
  /** The damage may show only at the next start but one. */
  readonly mayHideDamage: boolean;
  /** It comes after a clean stop, and has lost nothing that was written until then. */
  readonly keepsStop: boolean;
}

export type Symptom =
  | 'does not start'
  | 'does not answer'
  | 'cannot write'
  | 'loses older data'
  | 'loses a later write'
  | 'wrong data'
  | 'half-done step'
  | 'lost step';

export interface Damage {
  readonly symptom: Symptom;
  /** One sentence, without its full stop. */
  readonly text: string;
  /** What the program or the look said. */
  readonly said: string;
  /** An error that a service has printed, if `said` is the look's or the step's. */
  readonly logged?: Complaint;
  /** It showed only after a further, clean restart. */
  readonly wasHidden?: boolean;
  /** It showed only after a step had succeeded on the recovered application. */
  readonly followsWrite?: boolean;
  readonly isCuredByNewVolumes?: boolean;
  /** New volumes would cure it, but for the change to this file of a bind mount that came with files. */
  readonly changedBoundFile?: string;
}

export interface CrashTrial {
  readonly damage: Damage | undefined;
  /** What the programs did to the volumes until they were up. */
  readonly recovery: readonly Operation[];
  /** It came up, but was judged without being watched. */
  readonly isBrief: boolean;
  /** The uids of the pods that failed at first. */
  readonly restarted: readonly string[];
  readonly lines: readonly PrintedLine[];
  readonly endMs: number;
  readonly hash: string;
}

/** Before a write that has failed is tried again. */
const writePauseMs = 10_000;

export const firstOf = (state: Crash): Crash => state.earlier ?? state;

export const phaseOf = ({ phases }: Course, { phase }: Pick<Crash, 'phase'>): PlayedPhase =>
  phases[phase] as PlayedPhase;

/** The operations of its phase, or of the recovery that it interrupts. */
export function spanOf(
  course: Course,
  state: Omit<Crash, 'count' | 'loses'>,
): { readonly from: number; readonly to: number } {
  return state.earlier === undefined ? phaseOf(course, state) : { from: 0, to: state.operations.length };
}

/** Whether the step had returned. */
export const isAnswered = (course: Course, state: Crash): boolean =>
  firstOf(state).count >= phaseOf(course, state).answeredAt;

/** Many programs promise neither that a step is all or nothing, nor that it is on the disk when it returns. */
export function isFinding(course: Course, damage: Damage): boolean {
  const { required } = course.subject;
  const { symptom } = damage;
  if (acceptanceOf(course, damage) !== undefined) return false;
  if (symptom === 'half-done step') return required.includes('atomicity');
  return symptom !== 'lost step' || required.includes('durability');
}

export function remainsOf(course: Course, state: Crash, journalsData = false): Remains {
  const volumes = new Volumes({ ...course.subject.settings, journalsData });
  const lostEarlier = state.earlier && crash(volumes, state.earlier.operations, state.earlier);
  const lost = crash(volumes, state.operations, state);
  const digest = volumes.digest();
  const hasReturned = isAnswered(course, state);
  // A program may append behind a torn record, or work from memory while two of its files disagree.
  const mayHideDamage = lost.some(({ fate }) => fate === 'torn') || endsWithRename(course, state, lost);
  const { stoppedAt } = phaseOf(course, state);
  const stoppedMs = course.operations[stoppedAt - 1]?.atMs ?? 0;
  const keepsStop =
    firstOf(state).count >= stoppedAt && (lostEarlier ?? lost).every(({ change }) => change.atMs > stoppedMs);
  const isOnlySuspect = state.isSuspect === true && !mayHideDamage;
  const key = [
    digest,
    state.phase,
    hasReturned,
    mayHideDamage,
    isOnlySuspect,
    keepsStop,
    doneJobsAt(course, state).size,
    isOnDocker(state),
    unorderedAt(course, state).length,
  ].join(' ');
  const atMs = state.operations[state.count - 1]?.atMs ?? 0;
  return { crash: state, volumes, lost, atMs, key, digest, mayHideDamage, keepsStop };
}

/** Whether the last change that survives is a rename, and the program had more to do. */
function endsWithRename(course: Course, state: Crash, lost: readonly LostChange[]): boolean {
  const { operations, count } = state;
  const { from, to } = spanOf(course, state);
  const undone = new Set(lost.map(({ change }) => change));
  for (let index = count - 1; index >= from; index -= 1) {
    const change = changeOf(operations[index]);
    if (change === undefined || undone.has(change) || !bearsOn(state, operations[index] as Operation)) continue;
    return (
      change.kind === 'rename' && operations.slice(index + 1, to).some((each) => bearsOn(state, each) && changeOf(each))
    );
  }
  return false;
}

/** The services that start before their dependencies. Until a version is up, Compose has yet to start some of them. */
export function unorderedAt(course: Course, state: Crash): PlannedPod[] {
  const { kind, project } = phaseOf(course, state);
  const wasUp = kind === 'step' || kind === 'restart' || isAnswered(course, state);
  if (state.restart !== 'boot' || !wasUp) return [];
  return project.pods.filter((pod) => startsAtBoot(pod) && pod.needs.length + pod.follows.length > 0);
}

function doneJobsAt({ jobsDoneAt }: Course, state: Crash): Set<PlannedPod> {
  return new Set(jobsDoneAt.keys().filter((job) => (jobsDoneAt.get(job) as number) <= firstOf(state).count));
}

/**
 * Restarts the project on a crash state and judges it, which changes the volumes of `remains`. With `mayBeBrief`, it
 * leaves out a costly watch.
 */
export function tryState(
  course: Course,
  remains: Remains,
  observer?: HostObserver,
  mayBeBrief = false,
): Promise<CrashTrial> {
  const { project } = phaseOf(course, remains.crash);
  return withRecovery(course, remains, observer, async (session, volumes) => {
    const { operations } = volumes.record();
    const atBoot = await session.boot(project, course.habits.get(project));
    const recovery = [...operations];
    const { services } = session;
    let trouble = atBoot ?? (await services.stayUp(crashLimits.steadyMs, crashLimits.settleMs));
    const isBrief = trouble === undefined && mayBeBrief && course.watching === 'costly';
    if (!isBrief && course.watching !== 'useless') trouble ??= await services.watch(crashLimits.watchMs);
    volumes.recording = undefined;
    const restarted = services.restarted();
    const found = trouble === undefined ? await judge(course, remains, session) : notStarted(trouble);
    const logged = found && found.symptom !== 'does not start' && (found.logged ?? session.complaint(course.lines));
    const damage = found && {
      ...found,
      ...(logged && { logged }),
      ...cureOf(course, remains.crash, operations, found),
    };
    const { host } = session;
    return { damage, recovery, isBrief, restarted, lines: session.lines(), endMs: host.nowMs(), hash: host.hash() };
  });
}

/** A loop that one recovery finds stays unknown to the others, so that no trial depends on those before it. */
function withRecovery<T>(
  course: Course,
  remains: Remains,
  observer: HostObserver | undefined,
  work: (session: Session, volumes: Volumes) => Promise<T>,
): Promise<T> {
  const pollingLoops = new PollingLoops(course.loops);
  let attempts = 0;
  return pollingLoops.settle(() => {
    attempts += 1;
    const own = attempts === 1 ? remains : remainsOf(course, remains.crash);
    return withSession({ ...setupAfter(course, own), pollingLoops, observer }, (session) => work(session, own.volumes));
  });
}

function setupAfter(course: Course, remains: Remains): Omit<SessionSetup, 'pollingLoops' | 'observer'> {
  const { subject } = course;
  const startMs = remains.atMs + crashLimits.downMs;
  const doneJobs = doneJobsAt(course, remains.crash);
  const layers = isOnDocker(remains.crash) ? 'kept' : undefined;
  const unordered = unorderedAt(course, remains.crash);
  return { subject, volumes: remains.volumes, seed: subject.seed, startMs, doneJobs, layers, unordered };
}

const notStarted = ({ service, what, line }: Trouble, when = ''): Damage => ({
  symptom: 'does not start',
  text: `${service} does not come back${when}: it ${what}`,
  said: line,
});

async function judge(course: Course, remains: Remains, session: Session): Promise<Damage | undefined> {
  const { crash: state } = remains;
  const phase = phaseOf(course, state);
  // A start that is interrupted is made again, but a step isn't.
  const before = phase.kind === 'step' ? course.phases[state.phase - 1]?.answer : undefined;
  const mayBeUndone = before !== undefined && !isAnswered(course, state);
  const seen = await lookUntil(session, (each) => fits(phase.answer, each) || (mayBeUndone && fits(before, each)));
  const trouble = session.services.isDown() ? await session.services.comeUp() : undefined;
  if (trouble !== undefined) return notStarted(trouble);
  if (hasOtherIds(course, state, seen)) return olderDataDamage(insteadOf(seen, phase.answer));
  const shown = await phaseShown(course, state, seen, session.observer);
  if (shown !== undefined) {
    const lostStep = shown === state.phase || mayBeUndone ? undefined : lostStepDamage(phase, seen);
    return judgeWorking(course, remains, session, shown, seen, lostStep);
  }
  const isBlind = !(before ?? phase.answer).isOk && (!seen.isOk || seen.parts !== undefined);
  if (isBlind) return judgeEachLook(course, remains, session, seen);
  return answerDamage(course, remains, seen, session.observer, allLooks);
}

async function answerDamage(
  course: Course,
  remains: Remains,
  seen: Outcome,
  observer: HostObserver | undefined,
  view: View,
): Promise<Damage> {
  const unsaved = await unsavedStepsDamage(course, remains, seen, observer, view);
  return unsaved ?? wrongAnswerDamage(course, remains.crash, seen, view);
}

/** Where a look also fails before the step, only the other looks and the step itself can tell what the crash has done. */
async function judgeEachLook(
  course: Course,
  remains: Remains,
  session: Session,
  seen: Outcome,
): Promise<Damage | undefined> {
  const { crash: state } = remains;
  const phase = phaseOf(course, state);
  const sights: Sight[] = [];
  for (const index of partsOf(seen).keys())
    sights.push(await sightOf(course, remains, seen, session.observer, (whole) => whole.parts?.[index] ?? whole));
  const damages = sights.filter((sight) => typeof sight === 'object');
  const grave = damages.find(({ symptom }) => symptom !== 'lost step' && symptom !== 'half-done step');
  if (grave !== undefined) return grave;
  const isUndone = sights.includes('before');
  const logged = session.complaint(course.lines);
  const refusal = { ...failedLookDamage(seen), ...(logged && { logged }) };
  let [ofStep] = damages;
  if (isUndone && isAnswered(course, state)) {
    if (!seen.isOk && !isFinding(course, refusal)) return refusal;
    ofStep ??= lostStepDamage(phase, seen);
  }
  if (isUndone && sights.includes('after')) ofStep ??= halfDoneDamage(phase.title, insteadOf(seen, phase.answer));
  if (ofStep !== undefined && seen.isOk) return ofStep;
  const isDone = phase.kind !== 'step' || (!isUndone && sights.includes('after'));
  return judgeWorking(course, remains, session, isDone ? state.phase : state.phase - 1, seen, ofStep);
}

/** Whether a look shows the data from before a step or from after it, or can't tell them apart. */
type Sight = 'before' | 'after' | 'either' | Damage;

async function sightOf(
  course: Course,
  remains: Remains,
  whole: Outcome,
  observer: HostObserver | undefined,
  view: View,
): Promise<Sight> {
  const { crash: state } = remains;
  const { kind, answer } = phaseOf(course, state);
  const [seen, after] = [view(whole), view(answer)];
  const before = kind === 'step' ? view(phaseOf(course, { phase: state.phase - 1 }).answer) : after;
  if (!seen.isOk && !before.isOk) return after.isOk ? 'before' : 'either';
  const shown = await phaseShown(course, state, seen, observer, view);
  if (shown === undefined) return answerDamage(course, remains, seen, observer, view);
  if (fits(before, after)) return 'either';
  return shown === state.phase ? 'after' : 'before';
}

/** Has the application take a write. Where the step has suffered too, it reports whichever of the two is a finding. */
async function judgeWorking(
  course: Course,
  { crash: state, mayHideDamage }: Remains,
  session: Session,
  reached: number,
  seen: Outcome,
  ofStep: Damage | undefined,
): Promise<Damage | undefined> {
  // A replay suspects every state, and must still end where the search did.
  const isFound = ofStep !== undefined && isFinding(course, ofStep);
  const checksNextStart = mayHideDamage || (state.isSuspect === true && !isFound);
  const later = await judgeWrite(course, state, session, reached, seen, checksNextStart);
  if (later === undefined) return ofStep;
  return isFound && !isFinding(course, later) ? ofStep : later;
}

/** The interrupted phase, or the one before an interrupted step, if the look shows what that leaves without a crash. */
async function phaseShown(
  course: Course,
  state: Crash,
  seen: Outcome,
  observer: HostObserver | undefined,
  view: View = allLooks,
): Promise<number | undefined> {
  const candidates = phaseOf(course, state).kind === 'step' ? [state.phase, state.phase - 1] : [state.phase];
  const exact = candidates.find((phase) => fits(view(phaseOf(course, { phase }).answer), seen));
  if (exact !== undefined) return exact;
  for (const phase of candidates) if (await showsLater(course, phase, seen, observer, view)) return phase;
  return undefined;
}

const failedLookDamage = (seen: Outcome): Damage => ({
  symptom: 'does not answer',
  text: 'the look fails',
  said: quoted(seen),
});

const olderDataDamage = (said: string): Damage => ({ symptom: 'loses older data', text: 'older data is lost', said });

/** Whether the data looks right, except that an id or a key from before the phase has been replaced. */
function hasOtherIds(course: Course, state: Crash, seen: Outcome): boolean {
  const { answer, storedIds } = phaseOf(course, state);
  const before = course.phases[state.phase - 1];
  if (before === undefined || !(fits(answer, seen) || fits(before.answer, seen))) return false;
  const older = new Set(before.storedIds);
  return storedIds.some((id) => older.has(id) && !seen.text.includes(id));
}

/** Some programs save only now and then, or as they stop. Steps that never were on the disk aren't older data. */
async function unsavedStepsDamage(
  course: Course,
  { crash: state, keepsStop }: Remains,
  seen: Outcome,
  observer: HostObserver | undefined,
  view: View,
): Promise<Damage | undefined> {
  const { kind, title, answer } = phaseOf(course, state);
  const reached = course.phases.slice(0, state.phase).findLast((each) => fits(view(each.answer), seen));
  if (reached === undefined || kind === 'upgrade' || keepsStop) return undefined;
  if (!fits(view(reached.answer), view(await storedBefore(course, state.phase, observer)))) return undefined;
  const text = `the steps after ${reached.title} are lost, as they are after a kill before ${title}`;
  return { symptom: 'lost step', text, said: insteadOf(seen, view(answer)) };
}

const storedLooks = new WeakMap<PlayedPhase, Outcome>();

/** What the look shows after a kill just before the phase. */
async function storedBefore(course: Course, index: number, given: HostObserver | undefined): Promise<Outcome> {
  const phase = phaseOf(course, { phase: index });
  const known = storedLooks.get(phase);
  if (known !== undefined) return known;
  const remains = remainsOf(course, {
    phase: index,
    operations: course.operations,
    count: phase.from,
    loses: 'nothing',
  });
  const { answer } = phaseOf(course, { phase: index - 1 });
  const observer = { onPause: () => given?.onPause?.() };
  const seen = await withRecovery(course, remains, observer, async (session) => {
    await session.boot(phase.project, course.habits.get(phase.project));
    return lookUntil(session, (each) => fits(answer, each));
  });
  storedLooks.set(phase, seen);
  return seen;
}

const lostStepDamage = ({ title, answer }: PlayedPhase, seen: Outcome): Damage => ({
  symptom: 'lost step',
  text: `${title} is lost, although it had returned`,
  said: insteadOf(seen, answer),
});

const halfDoneDamage = (title: string, said: string): Damage => ({
  symptom: 'half-done step',
  text: `${title} is left half done`,
  said,
});

function wrongAnswerDamage(course: Course, state: Crash, seen: Outcome, view: View): Damage {
  const { title, kind } = phaseOf(course, state);
  const answer = view(phaseOf(course, state).answer);
  const earlier = course.phases.slice(0, state.phase).map((phase) => view(phase.answer));
  const before = earlier.at(-1);
  const said = insteadOf(seen, answer);
  const isInStep = kind === 'step' && !isAnswered(course, state);
  const older = olderDataDamage(isInStep ? insteadOf(seen, before ?? answer) : said);
  const wentBack = kind !== 'upgrade' && earlier.some((each) => fits(each, seen));
  if (wentBack) return older;
  if (!seen.isOk && answer.isOk) return failedLookDamage(seen);
  if (before?.isOk && answer.isOk && lacksCommonWords(before, answer, seen)) return older;
  // A start has been made again to its end, so what is wrong now stays wrong.
  if (kind !== 'step') return { symptom: 'wrong data', text: `${title} leaves wrong data`, said };
  if (destroysEarlierStep(earlier, answer, seen)) return older;
  if (!isInStep) return { symptom: 'lost step', text: `a part of ${title} is lost, although it had returned`, said };
  return halfDoneDamage(title, said);
}

/** A step may overwrite what an earlier one has stored, but one of the two must remain. */
function destroysEarlierStep(earlier: readonly Answer[], after: Answer, seen: Outcome): boolean {
  const atFirst = earlier[0];
  const before = earlier.at(-1);
  if (atFirst === undefined || !before?.isOk || !after.isOk) return false;
  return !fits(atFirst, before) && lacksOldAndNew(before, after, seen);
}

/** `reached` is the last phase whose effects are there, as far as the look can tell. */
async function judgeWrite(
  course: Course,
  state: Crash,
  session: Session,
  reached: number,
  seen: Outcome,
  checksNextStart: boolean,
): Promise<Damage | undefined> {
  const steps = stepsAfter(course, state, reached, seen);
  const target = steps.at(-1);
  if (target === undefined) return undefined;
  const expected = course.phases.indexOf(target) > reached ? target.answer : undefined;
  const { answer } = phaseOf(course, { phase: reached });
  const before = fits(answer, seen) ? { ...answer, text: seen.text } : answerOf(seen);
  let result = await takeSteps(course, session, steps, before, expected);
  let logged: Complaint | undefined;
  if (!result.hasWritten) {
    await session.host.sleep(writePauseMs);
    logged = session.complaint(course.lines);
    const trouble = session.services.isDown() ? await session.services.comeUp() : undefined;
    if (trouble !== undefined)
      return { ...notStarted(trouble, ` after ${target.title}`), followsWrite: result.hasReturned };
    // The next step may need the interrupted one, whose loss no look need show.
    const interrupted = phaseOf(course, state);
    const again = interrupted.kind === 'step' ? [...new Set([interrupted, ...steps])] : steps;
    const retried = await takeSteps(course, session, again, before, expected);
    // A step that fails again may only have met what its first attempt has left, so that one is quoted.
    const metOwn = retried.metScratch.some((step) => steps.includes(step) && !result.metScratch.includes(step));
    const isOtherAttempt = again.length > steps.length && !metOwn;
    if (retried.hasWritten || isOtherAttempt) [result, logged] = [retried, undefined];
  }
  if (!result.hasWritten) {
    if (isOnDocker(state) && result.metScratch.length > 0) return undefined;
    return unwrittenDamage(target, result, logged ?? session.complaint(course.lines));
  }
  if (!result.isAsExpected) {
    // Such a step has now been taken more than once.
    if (wasHalfDone(answer, seen)) return undefined;
    return lossByWrite(course, session, target, before, expected ?? course.afterRepeat);
  }
  const hidden = checksNextStart ? await judgeNextStart(course, session, target) : undefined;
  return hidden && { ...hidden, wasHidden: true, followsWrite: true };
}

/** Whether one look has failed, and another has shown something other than `answer`. */
const wasHalfDone = (answer: Answer, seen: Outcome): boolean =>
  !seen.isOk && partsOf(answer).some((part, index) => part.isOk && !fits(part, partsOf(seen)[index] ?? seen));

function unwrittenDamage(
  { title }: PlayedPhase,
  { hasReturned, said }: Written,
  logged: Complaint | undefined,
): Damage {
  const what = hasReturned ? "succeeds afterwards, but the look doesn't show it" : 'fails afterwards';
  return {
    symptom: 'cannot write',
    text: `${title} ${what}`,
    said,
    followsWrite: hasReturned,
    ...(logged && { logged }),
  };
}

/** A torn index or length may do its harm only at the next write. */
async function lossByWrite(
  course: Course,
  session: Session,
  { title }: PlayedPhase,
  before: Answer,
  expected: Answer | undefined,
): Promise<Damage | undefined> {
  if (expected === undefined || !session.hasLooks || course.watching === 'useless') return undefined;
  const seen = await lookUntil(session, (each) => !hasShrunk(before, expected, each));
  if (!hasShrunk(before, expected, seen)) return undefined;
  const text = `${title} works afterwards, but destroys older data`;
  return { symptom: 'loses older data', text, said: insteadOf(seen, expected), followsWrite: true };
}

/** The steps up to the first that the look can show. After the last step, that one is taken again if it can be. */
function stepsAfter(course: Course, state: Crash, reached: number, seen: Outcome): PlayedPhase[] {
  const { phases, canRepeatLastStep } = course;
  const later = phases.slice(reached + 1).filter(({ kind }) => kind === 'step');
  const shown = later.findIndex(({ answer }) => !fits(answer, seen));
  if (later.length > 0) return later.slice(0, Math.max(0, shown) + 1);
  const isLastVersion = phaseOf(course, state).project === phases.at(-1)?.project;
  return canRepeatLastStep && isLastVersion ? phases.filter(({ kind }) => kind === 'step').slice(-1) : [];
}

interface Written {
  readonly hasReturned: boolean;
  readonly hasWritten: boolean;
  readonly isAsExpected: boolean;
  readonly said: string;
  /** The steps that have failed on their own scratch files. */
  readonly metScratch: readonly PlayedPhase[];
}

/** A crash may use up a serial number, so a step has worked if it succeeds and changes what the look shows. */
async function takeSteps(
  course: Course,
  session: Session,
  steps: readonly PlayedPhase[],
  before: Answer,
  expected: Answer | undefined,
): Promise<Written> {
  let last: Outcome = before;
  const metScratch: PlayedPhase[] = [];
  for (const step of steps) {
    if (step.action === undefined) continue;
    last = await session.step(step.action);
    if (isScratchFailure(course, step, last)) metScratch.push(step);
  }
  const hasReturned = last.isOk;
  if (expected === undefined || fits(expected, before))
    return {
      hasReturned,
      hasWritten: hasReturned,
      isAsExpected: false,

      said: quoted(last),
      metScratch,
    };
  const seen = await lookUntil(session, (each) => fits(expected, each));
  const isAsExpected = fits(expected, seen);
  const hasChanged = last.isOk && seen.isOk && !fits(before, seen);
  const said = last.isOk ? insteadOf(seen, expected) : quoted(last);
  return { hasReturned, hasWritten: isAsExpected || hasChanged, isAsExpected, said, metScratch };
}

async function judgeNextStart(course: Course, session: Session, step: PlayedPhase): Promise<Damage | undefined> {
  const { project, title, answer } = step;
  await session.host.settle(crashLimits.steadyMs, crashLimits.settleMs);
  const trouble = await session.boot(project, course.habits.get(project));
  if (trouble !== undefined) return notStarted(trouble, ' from the next clean restart');
  const seen = await lookUntil(session, (each) => fits(answer, each));
  if (fits(answer, seen)) return undefined;
  const text = `${title} works afterwards, but the next clean restart loses data`;
  return { symptom: 'loses a later write', text, said: insteadOf(seen, answer) };
}
