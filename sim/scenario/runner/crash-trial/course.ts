// Takes a project through its phases without any crash, twice. The first run is recorded. The second is the control:
// it has another seed and date, and restarts cleanly after each phase. What fails there can't be blamed on a crash.

import type { Reads } from '../../../programs/recording/file-kinds.ts';
import { maskedPath } from '../../../programs/recording/file-kinds.ts';
import type { Operation } from '../../../programs/recording/operations.ts';
import { Volumes } from '../../../programs/recording/volumes.ts';
import { PollingLoops } from '../../../programs/kernel/polling.ts';
import type { Loop } from '../../../programs/kernel/polling.ts';
import { forgetLastPod } from '../../../programs/linux/volume-owners.ts';
import { BadInput } from '../../../world/artefact.ts';
import type { PrintedLine } from '../../../world/pods.ts';
import { hasTarget } from './actions.ts';
import type { Outcome } from './actions.ts';
import { allLooks, allowing, answerOf, fits, hasSameShape, quoted, storedIds } from './answers.ts';
import type { Answer, View } from './answers.ts';
import { withCleanRun, withComplaint } from './clean-run.ts';
import { wordingOf } from './complaints.ts';
import type { HostObserver } from './host.ts';
import { crashLimits } from './limits.ts';
import type { PlannedPod, Project } from './project.ts';
import { findScratchFailures } from './scratch-files.ts';
import type { Habits, Trouble } from './services.ts';
import { withSession } from './session.ts';
import type { Session } from './session.ts';
import type { Phase, Subject } from './subject.ts';

export interface Course {
  readonly subject: Subject;
  readonly operations: readonly Operation[];
  readonly phases: readonly PlayedPhase[];
  readonly habits: ReadonlyMap<Project, Habits>;
  /** How many operations were done when each Job completed. */
  readonly jobsDoneAt: ReadonlyMap<PlannedPod, number>;
  readonly lines: readonly PrintedLine[];
  /** The uids of the pods that fail at first even without a crash. */
  readonly restarted: readonly string[];
  /** What the control has read after its clean restarts. */
  readonly reads: Reads;
  /** The loops that the recorded run has met, and those with which every trial begins. */
  readonly recordedLoops: readonly Loop[];
  readonly loops: readonly Loop[];
  /** The last step succeeds if it is taken again after the last phase. */
  readonly canRepeatLastStep: boolean;
  /** What the looks show then. */
  readonly afterRepeat?: Answer | undefined;
  /** By phase, what a step says when it is taken again in a container that still has its scratch files. */
  readonly scratchFailures: ReadonlyMap<number, Outcome>;
  /** How much it takes to watch a recovery. It is useless if the services or their data don't last without a crash. */
  readonly watching: 'cheap' | 'costly' | 'useless';
  /** A program maps files into its memory, so the kernel learns late of its stores. */
  readonly mapsFiles: boolean;
  readonly warnings: readonly string[];
}

/** Its places are numbers of operations. */
export interface PlayedPhase extends Phase {
  readonly from: number;
  /** Where the step returned, or the services were up. Programs may go on writing until `to`. */
  readonly answeredAt: number;
  readonly to: number;
  /** What the looks show afterwards. */
  readonly answer: Answer;
  readonly storedIds: readonly string[];
  /** In a restart, where the clean stop had ended. */
  readonly stoppedAt: number;
}

/** Every field of a date differs. */
const controlShiftMs = ((25 * 60 + 1) * 60 + 1) * 1000;
/** So that an uptime differs too. */
const controlLookPauseMs = 1_500;

/** Rejects with `BadInput` if something fails without a crash. */
export async function playCourse(subject: Subject, observer?: HostObserver, onControl?: () => void): Promise<Course> {
  const recorded = await record(subject, observer);
  onControl?.();
  const pollingLoops = new PollingLoops(recorded.loops);
  return pollingLoops.settle(() => withControl(recorded, observer, pollingLoops));
}

export function record(subject: Subject, observer: HostObserver | undefined): Promise<Course> {
  const pollingLoops = new PollingLoops();
  return pollingLoops.settle(() => recordOn(new Volumes(subject.settings), subject, observer, pollingLoops));
}

/** Rejects with `BeginAgain` at a loop that it doesn't know. */
export async function recordOn(
  volumes: Volumes,
  subject: Subject,
  observer: HostObserver | undefined,
  pollingLoops: PollingLoops,
): Promise<Course> {
  const recording = volumes.record();
  const { operations } = recording;
  const jobsDoneAt = new Map<PlannedPod, number>();
  const habits = new Map<Project, Habits>();
  const phases: PlayedPhase[] = [];
  const warnings = new Set<string>();
  let mapsFiles = false;
  const onBoot: HostObserver['onBoot'] = (host) => {
    host.pods.events.on('call', ({ name }) => void (mapsFiles ||= name === 'mapsFiles'));
    observer?.onBoot?.(host);
  };
  const setup = { subject, volumes, seed: subject.seed, startMs: 0, doneJobs: new Set<PlannedPod>() };
  const onJobDone = (job: PlannedPod): void => void jobsDoneAt.set(job, operations.length);
  subject.folders.fill(volumes);

  const layers = subject.recordsLayers ? 'renewed' : undefined;
  return withCleanRun(
    { ...setup, layers, pollingLoops, onJobDone, observer: { ...observer, onBoot } },
    async (session) => {
      for (const phase of subject.phases) {
        await fillNewVolumes(session, phase, subject);
        if (isNewVersion(phase)) volumes.discardLayers();
        // Each phase begins on a clean disk, so that one finding doesn't hide the others.
        volumes.sync();
        const from = operations.length;
        if (phase.kind === 'restart') await session.stop();
        const stoppedAt = phase.kind === 'restart' ? operations.length : Infinity;
        await begin(session, phase);
        const answeredAt = operations.length;
        await settle(session, phase);
        if (isNewVersion(phase)) habits.set(phase.project, session.services.habits());
        const { seen, to } = await lookAfter(session, phase, phases.at(-1)?.answer, operations);
        await requireAdded(session, phase, seen);
        if (recording.isFull) warnings.add(`the recording is full in ${phase.title}, so nothing later was crashed`);
        for (const warning of session.host.kernel.warnings) warnings.add(warning);
        phases.push({
          ...phase,
          from,
          answeredAt: recording.isFull ? Infinity : answeredAt,
          to,
          answer: answerOf(seen),
          storedIds: [],
          stoppedAt,
        });
        if (recording.isFull) break;
      }
      await requireLastLook(session, phases);
      const lines = session.lines();
      const course = {
        subject,
        operations,
        phases,
        habits,
        jobsDoneAt,
        lines,
        mapsFiles,
        restarted: session.restarted(),
        reads: { atStart: new Set<string>(), byLooks: new Set<string>() },
        recordedLoops: pollingLoops.known(),
        loops: pollingLoops.known(),
      };
      const unlearned = { canRepeatLastStep: false, scratchFailures: new Map(), watching: 'useless' } as const;
      return { ...course, ...unlearned, warnings: [...warnings] };
    },
  );
}

async function requireAdded(session: Session, { action, title }: Phase, seen: Outcome): Promise<void> {
  if (action?.kind !== 'calls' || action.adds === undefined || seen.text.includes(action.adds)) return;
  const message = `the workload's read does not show ${action.adds} after ${title} (${action.text}), without any crash`;
  throw await withComplaint(session, `${message}: it gives ${quoted(seen)}`);
}

async function requireLastLook(session: Session, phases: readonly PlayedPhase[]): Promise<void> {
  if (phases.at(-1)?.answer.isOk) return;
  const index = phases.findLastIndex(({ answer }) => answer.isOk);
  const worked = phases[index];
  if (worked === undefined)
    throw await withComplaint(
      session,
      `the look always fails, without any crash: ${quoted((phases.at(-1) as PlayedPhase).answer)}`,
    );
  const { answer, title, kind } = phases[index + 1] as PlayedPhase;
  const advice = kind === 'restart' ? '; check that the data is on a volume' : '';
  throw await withComplaint(
    session,
    `the look works after ${worked.title}, but fails after ${title}, without any crash: ${quoted(answer)}${advice}`,
  );
}

async function withControl(
  recorded: Course,
  given: HostObserver | undefined,
  pollingLoops: PollingLoops,
): Promise<Course> {
  const { subject } = recorded;
  const volumes = new Volumes({ ...subject.settings, epochMs: subject.settings.epochMs + controlShiftMs });
  const habits = new Map<Project, Habits>();
  const phases: PlayedPhase[] = [];
  const warnings = new Set(recorded.warnings);
  const reads = { atStart: new Set<string>(), byLooks: new Set<string>() };
  let reading: Set<string> | undefined;
  const observer = { ...given, onRead: (path: string) => void reading?.add(maskedPath(path)) };
  const setup = { subject, volumes, seed: subject.seed + 1, startMs: 0, doneJobs: new Set<PlannedPod>(), observer };
  subject.folders.fill(volumes);

  async function lookAroundRestart(
    session: Session,
    phase: Phase,
    before: Outcome | undefined,
  ): Promise<[live: Outcome, restarted: Outcome]> {
    await fillNewVolumes(session, phase, subject);
    await begin(session, phase);
    await settle(session, phase);
    if (isNewVersion(phase))
      habits.set(phase.project, common(session.services.habits(), recorded.habits.get(phase.project)));
    if (subject.looks.length > 0) await session.host.sleep(controlLookPauseMs);
    const played = recorded.phases[phases.length] as PlayedPhase;
    const { seen: live } = await lookAfter(session, phase, before, []);
    await session.stop();
    // A recovery applies `fsGroup` again, as a new pod does, and what fails by that needs no crash.
    for (const volume of volumes.byName.values()) forgetLastPod(volume);
    session.title = `a clean restart after ${phase.title}`;
    reading = reads.atStart;
    requireUp(await session.boot(phase.project, habits.get(phase.project)), session.title);
    reading = reads.byLooks;
    const expected = allowing(played.answer, live);
    const restarted = await lookUntil(session, (seen) => fits(expected, seen));
    reading = undefined;
    return [live, restarted];
  }

  // Only the reads of files that are on a volume are reported.
  const layers = subject.recordsLayers ? 'renewed' : undefined;
  return withCleanRun({ ...setup, layers, pollingLoops }, async (session) => {
    let seen: [Outcome, Outcome] | undefined;
    for (const phase of recorded.phases) {
      if (seen === undefined || phase.kind !== 'restart') seen = await lookAroundRestart(session, phase, seen?.[1]);
      const answer = agreedAnswer(phase, ...seen, phases.at(-1), warnings);
      phases.push({ ...phase, answer, storedIds: storedIds(answer, ...seen) });
    }
    const final = phases.at(-1) as PlayedPhase;
    const { watching, later } = await tryWatching(session, final.answer, warnings);
    // A program may renew a stored token by itself.
    const keepsIds = storedIds(final.answer, seen?.[0] ?? later, later).length >= final.storedIds.length;
    const agreed = keepsIds ? phases : phases.map((phase) => ({ ...phase, storedIds: [] }));
    const last = phases.findLast(({ kind }) => kind === 'step')?.action;
    // An upgrade may have renamed or dropped its service.
    const canRepeatLastStep =
      last !== undefined && hasTarget(session.host.project, last) && (await session.step(last)).isOk;
    const afterRepeat = canRepeatLastStep ? answerOf(await session.look()) : undefined;
    const restarted = [...recorded.restarted, ...session.restarted()];
    const scratchFailures = await findScratchFailures(session, recorded, habits);
    const learned = { habits, restarted, reads, scratchFailures, afterRepeat, loops: pollingLoops.known() };
    return { ...recorded, ...learned, phases: agreed, canRepeatLastStep, watching, warnings: [...warnings] };
  });
}

async function tryWatching(
  session: Session,
  answer: Answer,
  warnings: Set<string>,
): Promise<{ watching: Course['watching']; later: Outcome }> {
  let turns = 0;
  session.host.pods.events.on('call', ({ name }) => void (turns += Number(name === 'wait')));
  const trouble = await session.services.watch(crashLimits.watchMs);
  const cost = turns > crashLimits.cheapWatchTurnsMax ? 'costly' : 'cheap';
  const later = await session.look();
  if (trouble === undefined && fits(answer, later)) return { watching: cost, later };
  const what = trouble === undefined ? 'the look changes over time' : `${trouble.service} ${trouble.what}`;
  warnings.add(`even without a crash, ${what}, so only the first seconds of each recovery were judged`);
  return { watching: 'useless', later };
}

const laterLooks = new WeakMap<PlayedPhase, Outcome>();

/**
 * Whether the look also comes to show this without a crash, if no step follows the phase. A worker may finish a job
 * while a recovery is watched. The control has watched only the last phase, and this takes another run.
 */
export async function showsLater(
  course: Course,
  index: number,
  seen: Outcome,
  observer: HostObserver | undefined,
  view: View = allLooks,
): Promise<boolean> {
  const isLast = course.phases.slice(index + 1).every(({ kind }) => kind === 'restart');
  if (isLast || course.watching === 'useless' || !seen.isOk) return false;
  const phase = course.phases[index] as PlayedPhase;
  const loops = new PollingLoops(course.loops);
  const quiet = { onPause: () => observer?.onPause?.() };
  const later = laterLooks.get(phase) ?? (await loops.settle(() => lookLater(course, index, quiet, loops)));
  laterLooks.set(phase, later);
  return hasSameShape(view(later), seen) && fits(allowing(view(phase.answer), view(later)), seen);
}

function lookLater(
  { subject, phases, habits }: Course,
  last: number,
  observer: HostObserver,
  pollingLoops: PollingLoops,
): Promise<Outcome> {
  const volumes = new Volumes(subject.settings);
  const setup = { subject, volumes, seed: subject.seed, startMs: 0, doneJobs: new Set<PlannedPod>(), observer };
  const { project } = phases[last] as PlayedPhase;
  subject.folders.fill(volumes);
  return withSession({ ...setup, pollingLoops }, async (session) => {
    for (const [index, phase] of phases.slice(0, last + 1).entries()) {
      await fillNewVolumes(session, phase, subject);
      await begin(session, phase);
      await settle(session, phase);
      await lookAfter(session, phase, phases[index - 1]?.answer, []);
    }
    await session.boot(project, habits.get(project));
    await session.services.watch(crashLimits.watchMs);
    return session.look();
  });
}

/** The recorded answer, without the words that differ in the control. */
function agreedAnswer(
  { answer: recorded, title, kind }: PlayedPhase,
  live: Outcome,
  restarted: Outcome,
  before: PlayedPhase | undefined,
  warnings: Set<string>,
): Answer {
  const advice = 'have it print only stored data, in a fixed order';
  if (live.isOk !== recorded.isOk)
    throw new BadInput(
      `after ${title}, the look shows ${quoted(recorded, live)} in one run, and ${quoted(live, recorded)} in another; ${advice}`,
    );
  const answer = allowing(recorded, live);
  if (answer.lastWords !== undefined)
    warnings.add(`the look's output varies in length between clean runs, so only its ends were compared; ${advice}`);
  if (fits(answer, restarted)) return answer;
  const difference = `the look shows ${quoted(live, restarted)} after ${title}, but ${quoted(restarted, live)} after a clean restart`;
  const isUndone = kind === 'step' && before !== undefined && fits(before.answer, restarted);
  if (isUndone || !hasSameShape(live, restarted))
    throw new BadInput(`${difference}; check that the data is on a volume, and ${advice}`);
  if (kind !== 'restart') warnings.add(`${difference}, so the words that differ were ignored`);
  return allowing(answer, restarted);
}

/**
 * A program may show a step only later, as after indexing it, and the phase lasts until then. What the last look writes
 * is part of the next phase's disk, but no crash interrupts it.
 */
async function lookAfter(
  session: Session,
  { kind }: Phase,
  before: Outcome | undefined,
  operations: readonly Operation[],
): Promise<{ seen: Outcome; to: number }> {
  const first = { to: operations.length, seen: await session.look() };
  // A database may listen before it has started up again.
  if (kind !== 'step' && before?.isOk && !first.seen.isOk)
    return { ...first, seen: await lookUntil(session, ({ isOk }) => isOk) };
  if (kind !== 'step' || !session.hasLooks || before === undefined || !hasSameShape(before, first.seen)) return first;
  // A second look tells the step's effect from words that always change.
  await session.host.sleep(controlLookPauseMs);
  let seen = await session.look();
  if (!hasSameShape(first.seen, seen)) return { seen, to: operations.length };
  const unchanged = allowing(answerOf(first.seen), seen);
  if (!fits(unchanged, before)) return { ...first, seen };
  for (const pauseMs of crashLimits.lookPausesMs) {
    await session.host.sleep(pauseMs);
    const to = operations.length;
    seen = await session.look();
    if (!fits(unchanged, seen)) return { to, seen };
  }
  return { seen, to: seen.text === first.seen.text ? first.to : operations.length };
}

/** A program may answer before it has recovered, so a wrong answer is asked for again. */
export async function lookUntil(session: Session, isRight: (seen: Outcome) => boolean): Promise<Outcome> {
  let seen = await session.look();
  for (const pauseMs of crashLimits.lookPausesMs) {
    if (isRight(seen)) break;
    await session.host.sleep(pauseMs);
    if (session.services.isDown() && (await session.services.comeUp()) !== undefined) break;
    seen = await session.look();
  }
  return seen;
}

const isNewVersion = ({ kind }: Phase): boolean => kind === 'first start' || kind === 'upgrade';

/** The upgrade's states are those of the new version, so the old one stops first. */
export async function fillNewVolumes(session: Session, phase: Phase, { phases: [first] }: Subject): Promise<void> {
  if (!isNewVersion(phase)) return;
  const earlier = phase.kind === 'upgrade' ? (first?.project.pods ?? []) : [];
  const seeds = phase.project.pods.filter(
    ({ role, pod }) => role === 'seed' && !earlier.some((other) => other.pod.metadata.uid === pod.metadata.uid),
  );
  if (seeds.length > 0) requireUp(await session.boot(phase.project, undefined, seeds), 'filling the new volumes');
  await session.stop();
}

async function begin(session: Session, { action, project, title }: Phase): Promise<void> {
  session.title = title;
  if (action === undefined) return requireUp(await session.boot(project, undefined), title);
  const outcome = await session.step(action);
  if (!outcome.isOk)
    throw await withComplaint(session, `${title} (${action.text}) fails without any crash: ${lastPart(outcome.text)}`);
}

/** Without a health check, only time tells that a service has finished starting. */
async function settle(session: Session, { kind, title }: Phase): Promise<void> {
  const { services } = session;
  const { startMs, steadyMs, steadyUncheckedMs, settleMs, settleUncheckedMs } = crashLimits;
  if (kind !== 'step' && services.isUnchecked()) {
    // Findings from before 0.11.0 were recorded with the shorter wait.
    await services.awaitPorts(settleUncheckedMs, session.subject.recordsLayers ? startMs : settleUncheckedMs);
    requireUp(await services.stayUp(steadyUncheckedMs, settleUncheckedMs), title);
  } else {
    requireUp(await services.stayUp(steadyMs, settleMs), title);
  }
}

function requireUp(trouble: Trouble | undefined, what: string): void {
  if (trouble === undefined) return;
  const said = trouble.line === '' ? '' : `. It said: ${trouble.line}`;
  const isOther = trouble.firstLine !== '' && wordingOf(trouble.firstLine) !== wordingOf(trouble.line);
  const first = isOther ? `\nAt its first start, it said: ${trouble.firstLine}` : '';
  throw new BadInput(`${what} fails without any crash: ${trouble.service} ${trouble.what}${said}${first}`);
}

const lastPart = (text: string): string => text.split('\n').slice(-10).join('\n').slice(-2_000);

/** A program may choose a port at random. */
function common(one: Habits, other: Habits = one): Habits {
  const ports = one.ports
    .entries()
    .map(([uid, own]) => [uid, own.filter((port) => other.ports.get(uid)?.includes(port))] as const);
  return { ports: new Map(ports), ending: new Set([...one.ending, ...other.ending]) };
}
