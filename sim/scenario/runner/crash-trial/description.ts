// Puts a crash into words, and into a run's result.

import { changeOf, inodeOf, pathOf } from '../../../programs/recording/operations.ts';
import type { Operation } from '../../../programs/recording/operations.ts';
import { bearsOn, isOnDocker } from '../../../programs/recording/states.ts';
import type { LossKind } from '../../../programs/recording/states.ts';
import type { LostChange } from '../../../programs/kernel/disk-events.ts';
import type { PrintedLine } from '../../../world/pods.ts';
import type { OutputLine } from '../../file/lines.ts';
import { counted, nameOfChange } from '../explain/phrases.ts';
import { toExactSeconds, toSeconds } from '../result.ts';
import type { ExpectationResult, FaultResult, ScenarioResult } from '../result.ts';
import type { Course } from './course.ts';
import { crashLimits } from './limits.ts';
import { hostName } from './mounts.ts';
import { firstOf, isAnswered, isFinding, phaseOf, unorderedAt } from './trial.ts';
import type { Crash, Damage, Remains, CrashTrial } from './trial.ts';

const lossPhrases: Readonly<Record<Exclude<LossKind, 'nothing'>, (file: string) => string>> = {
  everything: () => 'loses all that is unsynced',
  'all data': () => 'keeps the names of files, but loses their unsynced data',
  data: (file) => `loses the unsynced data of ${file}`,
  end: (file) => `tears the last write to ${file}`,
  sectors: (file) => `stores the size of ${file}, but not its unsynced data`,
};

const linesBeforeMax = 50;
const damagedFilesMax = 20;

/** Describes a crash, such as "a kill after the rename of /a to /b, in step 2". */
export function crashText(course: Course, state: Crash): string {
  const { loses, earlier } = state;
  const after = `after ${operationText(state)}`;
  const { title, kind } = phaseOf(course, state);
  const ofPhase = kind === 'step' && isAnswered(course, state) ? `once ${title} has returned` : `in ${title}`;
  const when = earlier === undefined ? ofPhase : `in the recovery from ${crashText(course, earlier)}`;
  if (loses === 'nothing') return `a kill ${after}, ${when}`;
  return `a power cut that ${lossPhrases[loses](victimPath(state) ?? 'a file')}, ${after}, ${when}`;
}

export const victimPath = ({ operations, count, victim }: Crash): string | undefined =>
  victim && pathOf(operations, count, victim.volume, victim.inode);

type Moment = Pick<Crash, 'operations' | 'count' | 'restart'>;

/** The last operation before the crash that a program has asked for. */
export function lastCall(state: Moment): { readonly index: number } & Operation {
  const { operations, count } = state;
  const isCall = (each: Operation): boolean =>
    bearsOn(state, each) && (changeOf(each) !== undefined || each.kind === 'sync');
  let index = Math.max(0, count - 1);
  while (index > 0 && !isCall(operations[index] as Operation)) index -= 1;
  return { ...(operations[index] as Operation), index };
}

export function operationText(state: Moment): string {
  const { operations } = state;
  const call = lastCall(state);
  const change = changeOf(call);
  if (change !== undefined) return nameOfChange(change);
  if (inodeOf(call) === undefined) return 'a sync of all files';
  return `the sync of ${pathOf(operations, call.index, call.volume, inodeOf(call)) ?? 'a folder or an older file'}`;
}

/** One crash state's outcome, as a scenario's result. Its times count from the crash. */
export function resultOf(course: Course, remains: Remains, trial: CrashTrial): ScenarioResult {
  const { crash: state, atMs } = remains;
  const { damage } = trial;
  const at = toExactSeconds(trial.endMs - atMs);
  const isBroken = damage !== undefined && isFinding(course, damage);
  const told = damage && damageText(damage);
  const expected = `it must survive ${crashText(course, state)}`;
  const fault: FaultResult = {
    action: state.loses === 'nothing' ? 'crash' : 'kill',
    target: state.loses === 'nothing' ? 'all pods' : `node ${hostName}`,
    nodes: [hostName],
    from: 0,
    to: toSeconds(crashLimits.downMs),
  };
  const firstMs = firstOf(state).operations[firstOf(state).count - 1]?.atMs ?? 0;
  const before = course.lines.filter((line) => line.atMs <= firstMs).slice(-linesBeforeMax);
  const lines = [...before, ...trial.lines].map((line) => outputLineOf(line, atMs));
  const pods = phaseOf(course, state).project.pods.filter(({ role }) => role !== 'seed');
  return {
    ...plainResult(course, { expected, actual: told ?? 'it does', passed: !isBroken, ...(isBroken && { at }) }),
    durationSeconds: toSeconds(trial.endMs - atMs),
    faults: [fault],
    effects: [...lossTexts(remains).map((text) => ({ fault: 0, at: 0, text })), ...restartEffects(course, state)],
    ...(isBroken && { diagnosis: { isCause: true, at: 0, text: `${crashText(course, state)}.` } }),
    output: {
      pods: pods.map(({ pod: { metadata } }) => `${metadata.namespace}/${metadata.name}`),
      lines,
      linesLeftOut: 0,
      faultsAt: [0],
    },
    trace: trial.hash,
  };
}

function damageText({ text, said, logged }: Damage): string {
  const told = said === '' ? text : `${text}: ${said}`;
  return logged === undefined ? told : `${told}; ${logged.service} said: ${logged.line}`;
}

function restartEffects(course: Course, state: Crash): NonNullable<ScenarioResult['effects']> {
  if (!isOnDocker(state)) return [];
  const order = unorderedAt(course, state).length > 0 ? ', and ignored depends_on, as it does after a reboot' : '';
  const text = `Docker started the same containers again, with their own files${order}.`;
  return [{ fault: 0, at: toSeconds(crashLimits.downMs), text }];
}

/** What the crash has left of each file that it has damaged. */
function lossTexts({ crash, lost }: Remains): string[] {
  if (lost.length === 0)
    return [`All programs stopped at once after ${operationText(crash)}, and the volumes kept every change.`];
  const files = [...Map.groupBy(lost, ({ change }) => change.to ?? change.path).values()];
  const shown = files.slice(0, damagedFilesMax).map((changes) => {
    const { change, fate } = changes[0] as LostChange;
    const more = changes.length === 1 ? '' : `, and ${counted(changes.length - 1, 'later change')} to that file`;
    return `Lost ${fate === 'torn' ? 'a part of ' : ''}${nameOfChange(change)}${more}.`;
  });
  const which = files.length > shown.length ? `, of which these are the first ${shown.length}` : '';
  return [`All programs stopped at once, and the crash damaged ${counted(files.length, 'file')}${which}.`, ...shown];
}

/** A result with nothing but this expectation. */
export function plainResult({ subject }: Course, expectation: ExpectationResult): ScenarioResult {
  return {
    name: subject.name,
    seed: subject.seed,
    passed: expectation.passed,
    durationSeconds: 0,
    secondsWithoutQuorum: 0,
    quorumOutages: [],
    applications: [],
    faults: [],
    expectations: [expectation],
    symptoms: [],
    repairSeconds: 0,
    controllers: [],
    warnings: [],
    log: [],
    placements: {},
    trace: '',
  };
}

const outputLineOf = ({ atMs, pod, container, node, text }: PrintedLine, originMs: number): OutputLine => ({
  at: toExactSeconds(atMs - originMs),
  namespace: pod.namespace,
  pod: pod.name,
  container,
  node,
  text,
});
