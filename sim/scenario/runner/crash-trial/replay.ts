// Plays the one crash state that a saved finding names, or copies out the files that it leaves.

import { EventEmitter } from 'node:events';
import { join } from 'node:path';
import { present } from '../../../../cluster/assert.ts';
import type { Operation } from '../../../programs/recording/operations.ts';
import { Volumes } from '../../../programs/recording/volumes.ts';
import type { Activity, StartedProgram } from '../../../programs/kernel/activity.ts';
import { PollingLoops } from '../../../programs/kernel/polling.ts';
import { BadInput } from '../../../world/artefact.ts';
import { createSimPods } from '../../../world/pods.ts';
import type { CrashSettings, SavedCrash } from '../../file/crash-schema.ts';
import type { Scenario } from '../../file/load.ts';
import type { ClusterEvents } from '../any-cluster.ts';
import { copyOut, requireEmptyFolder } from '../explain/copy-out.ts';
import { strikesOf } from '../explain/effects.ts';
import type { PodSource, RerunOptions } from '../explain/reruns.ts';
import type { CallListener } from '../judging/repeat.ts';
import type { ScenarioResult } from '../result.ts';
import { replayWarnings } from '../saved-failure.ts';
import { quoted } from './answers.ts';
import { playCourse, record, recordOn } from './course.ts';
import type { Course } from './course.ts';
import { crashText, operationText, resultOf, victimPath } from './description.ts';
import type { HostObserver } from './host.ts';
import { hostName, lastingMounts } from './mounts.ts';
import { subjectOf } from './subject.ts';
import { firstOf, phaseOf, remainsOf, spanOf, tryState } from './trial.ts';
import type { Crash, Remains } from './trial.ts';

export interface ReplayOptions extends RerunOptions {
  readonly seed?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly onCall?: CallListener;
}

type SavedState = NonNullable<CrashSettings['state']>;

/** On the page, beside those of the pods. No pod's name has a space. */
const testLane = 'the test';

/** A failure is played again to see whether it repeats, and again for its page. */
const courses = new WeakMap<Scenario, Course>();

/**
 * A crash state in the form that is saved. It has no inode numbers, and counts operations from the start of the phase.
 * Otherwise any new file in a bind mount, such as the finding itself, would shift them.
 */
export function savedStateOf(course: Course, state: Crash): SavedState {
  const again = state.earlier && savedCrashOf(course, state);
  const restart = state.restart ?? 'failover';
  return { phase: state.phase, restart, ...savedCrashOf(course, firstOf(state)), ...(again && { again }) };
}

function savedCrashOf(course: Course, state: Crash): SavedCrash {
  const { count, operations, loses, victim } = state;
  const { from } = spanOf(course, state);
  const saved = { operation: count - from, after: operationText(state), loses };
  if (victim === undefined) return saved;
  const lastWrite = operations
    .slice(from, count)
    .findLastIndex((each) => each.kind === 'data' && each.volume === victim.volume && each.inode === victim.inode);
  return { ...saved, file: { path: present(victimPath(state), "the lost file's path"), writtenBy: lastWrite + 1 } };
}

/** Undefined if these operations aren't the ones that it was saved from. */
function crashOf(course: Course, saved: SavedCrash, place: Omit<Crash, 'count' | 'loses'>): Crash | undefined {
  const { operation, after, loses, file } = saved;
  const { operations, phase } = place;
  if (phase >= course.phases.length) return undefined;
  const { from, to } = spanOf(course, place);
  const count = from + operation;
  if (count <= from || count > to || operationText({ ...place, count }) !== after) return undefined;
  if (file === undefined) return { ...place, count, loses };
  const write = operations.slice(from, count)[file.writtenBy - 1];
  if (write?.kind !== 'data') return undefined;
  const state = { ...place, count, loses, victim: { volume: write.volume, inode: write.inode } };
  return victimPath(state) === file.path ? state : undefined;
}

export async function replayCrashState(scenario: Scenario, options: ReplayOptions): Promise<ScenarioResult> {
  const { signal, onCall, watcher } = options;
  const onPause = (): void => signal?.throwIfAborted();
  const course = await courseOf(scenario, options.seed ?? scenario.seed, { onPause });
  const state = await savedCrashIn(course, scenario, { onPause });
  const remains = remainsOf(course, { ...state, isSuspect: true });
  const relay = watcher && new Relay(course, onPause);
  if (relay !== undefined) {
    watcher?.onPods(relay);
    await relay.showUpTo(course, remains);
    void watcher?.onStart(relay);
  }
  const trial = await tryState(course, remains, {
    ...(relay?.observer() ?? { onPause }),
    onBoot(host) {
      relay?.observer().onBoot?.(host);
      host.pods.events.on('call', (call) => onCall?.(call, (host.nowMs() - remains.atMs) / 1000));
    },
  });
  const result = resultOf(course, remains, trial);
  options.onEvidence?.({ losses: [], strikes: strikesOf(result, remains.atMs), originMs: remains.atMs });
  return { ...result, warnings: [...replayWarnings(scenario, result), ...course.warnings] };
}

/** Gives each service a folder with its volumes, at their paths in its containers. Returns the number of files. */
export async function copyCrashState(scenario: Scenario, seed: number | undefined, folder: string): Promise<number> {
  requireEmptyFolder(folder);
  // Only a trial needs the control run, and only a second crash needs a trial.
  const play = scenario.crashStates?.state?.again === undefined ? record : playCourse;
  const course = await play(await subjectOf(scenario, seed), undefined);
  const state = await savedCrashIn(course, scenario, undefined);
  const { volumes } = remainsOf(course, state);
  const pods = phaseOf(course, state).project.pods.filter(({ role }) => role !== 'seed');
  let files = 0;
  for (const { pod, containers } of pods) {
    const mounts = containers.flatMap(({ sources }) => lastingMounts(sources, volumes, course.subject.folders));
    if (mounts.length > 0) files += copyOut(mounts, join(folder, pod.metadata.name));
  }
  return files;
}

async function courseOf(scenario: Scenario, seed: number, observer: HostObserver): Promise<Course> {
  if (scenario.crashStates?.state === undefined)
    throw new BadInput(
      `${scenario.locate(['nodes'])}: without nodes, it is only for \`shoal sim explore --run-images\``,
    );
  const known = courses.get(scenario);
  const course = known?.subject.seed === seed ? known : await playCourse(await subjectOf(scenario, seed), observer);
  courses.set(scenario, course);
  return course;
}

async function savedCrashIn(course: Course, scenario: Scenario, observer: HostObserver | undefined): Promise<Crash> {
  const saved = present(scenario.crashStates?.state, 'a saved state');

  function find(wanted: SavedCrash, operations: readonly Operation[], earlier?: Crash): Crash {
    const state = crashOf(course, wanted, { phase: saved.phase, restart: saved.restart, operations, earlier });
    if (state !== undefined) return state;
    const { operation, after, file } = wanted;
    const ofFile = file === undefined ? '' : `, or operation ${file.writtenBy} no longer writes ${file.path}`;
    throw new BadInput(
      `${scenario.locate(['crashStates', 'state'])}: operation ${operation} is no longer ${after}${ofFile}; ` +
        'the programs have changed, so pass this file to `shoal sim explore --run-images` to search again',
    );
  }

  const first = find(saved, course.operations);
  if (saved.again === undefined) return first;
  const { recovery } = await tryState(course, remainsOf(course, first), observer);
  return find(saved.again, recovery, first);
}

/** Shows a watcher one timeline: the recorded run up to the crash, what that loses, and the boots that follow. */
class Relay implements PodSource {
  readonly events = new EventEmitter<ClusterEvents>();
  readonly pods = createSimPods(
    () => this.nowMs(),
    () => true,
  );
  nowMs = (): number => this.#clock();
  state: PodSource['state'];
  #clock = (): number => 0;
  readonly #onPause: () => void;
  readonly #running = new Set<StartedProgram>();

  constructor({ phases }: Course, onPause: () => void) {
    this.state = () => present(phases[0], 'the first start').project.state;
    this.#onPause = onPause;
  }

  async showUpTo(course: Course, remains: Remains): Promise<void> {
    const { earlier } = remains.crash;
    const first = earlier === undefined ? remains : remainsOf(course, earlier);
    const volumes = new Volumes(course.subject.settings);
    await recordOn(volumes, course.subject, this.#until(first, volumes), new PollingLoops(course.recordedLoops));
    this.#showCrash(course, first);
    if (first === remains) return;
    await tryState(course, first, this.#until(remains, first.volumes));
    this.#showCrash(course, remains);
  }

  observer(isShown: () => boolean = () => true): HostObserver {
    return {
      onPause: this.#onPause,
      onBoot: (host) => {
        this.#clock = host.nowMs;
        host.pods.events.on('line', (line) => isShown() && this.pods.events.emit('line', line));
      },
      onAction: (kind, { text }, outcome) => {
        const end = outcome && (outcome.isOk ? 'succeeds' : 'fails');
        if (isShown())
          this.events.emit('mark', testLane, kind, `${text} ${end ?? 'begins'}`, outcome && quoted(outcome));
      },
      onActivity: (activity) => void (isShown() && this.#show(activity)),
    };
  }

  #until({ crash, atMs }: Remains, volumes: Volumes): HostObserver {
    let isOver = false;
    return this.observer(() => {
      isOver ||= this.nowMs() > atMs || (volumes.recording?.operations.length ?? 0) > crash.count;
      return !isOver;
    });
  }

  #show(activity: Activity): void {
    if (activity.kind === 'start') this.#running.add(activity.program);
    if (activity.kind === 'stop') this.#running.delete(activity.program);
    this.events.emit('activity', activity);
  }

  #showCrash(course: Course, { crash, lost, atMs }: Remains): void {
    const hasPower = crash.loses === 'nothing';
    this.#clock = () => atMs;
    this.events.emit('mark', testLane, 'crash', crashText(course, crash));
    this.events.emit('fault', [hostName], 'begin', hasPower ? 'crash' : 'kill', true);
    for (const program of this.#running) this.#show({ kind: 'stop', program, hasPower });
    if (lost.length > 0) this.#show({ kind: 'loss', loss: { cause: 'power cut', node: hostName, changes: lost } });
  }
}
