// Narrows a state that breaks the application down to its cause: the likeliest crash that does the same, the file
// that matters, and for how long a crash can do it.

import { volumeEngineLimits } from '../../../../cluster/limits/volume-engine.ts';
import { changeOf, inodeOf, pathOf } from '../../../programs/recording/operations.ts';
import type { Operation } from '../../../programs/recording/operations.ts';
import { bearsOn, isOnDocker } from '../../../programs/recording/states.ts';
import type { FileId, Restart } from '../../../programs/recording/states.ts';
import type { FileChange } from '../../../programs/kernel/disk-events.ts';
import { writeBackOf } from '../../../programs/kernel/disks.ts';
import type { Course } from '../../runner/crash-trial/course.ts';
import { lastCall, victimPath } from '../../runner/crash-trial/description.ts';
import { remainsOf, spanOf, unorderedAt } from '../../runner/crash-trial/trial.ts';
import type { Crash } from '../../runner/crash-trial/trial.ts';
import { changesData } from '../../runner/explain/phrases.ts';
import { OutOfTime } from './attempt.ts';
import { differsOnDocker } from './plan.ts';
import { singleCrashesLike } from './single-crash.ts';
import type { Tried, Trials } from './trials.ts';

export interface Cause {
  readonly example: Tried;
  /** The file of the operation, or the one whose loss matters. */
  readonly file: string;
  readonly needs: Severity;
  readonly reach: Reach;
  readonly window: Window;
  /** For a kill: the last count of operations at which it is known to do this. */
  readonly lastCount: number;
}

/** Whether the crash does its harm before each kind of restart. Null if that wasn't tried. */
export interface Reach {
  readonly failover: boolean | null;
  readonly docker: boolean | null;
}

/** The least that it takes, the likeliest first. Zeros need a file system without a data journal. */
export const severities = ['kill', 'power cut', 'zeros'] as const;
export type Severity = (typeof severities)[number];

export interface Window {
  /** Null if it stays open until the program does something else. */
  readonly localMs: number | null;
  /** Likewise, and 0 if such a claim never has it. */
  readonly replicatedMs: number | null;
  /** False if the search ended before it had found the ends or tried the milder crashes, so that it may be longer. */
  readonly isExact: boolean;
}

/** Restarts for the end of a kill's window, and for the file that matters. */
const probesMax = 5;
/** The start of the window gets more, since the finding names that operation. */
const openingProbesMax = 12;

/** Narrows a finding down to its cause. It takes at most `triesMax` restarts. */
export async function findCause(trials: Trials, found: Tried, triesMax: number): Promise<Cause> {
  const { course } = trials;
  const countMax = trials.count + triesMax;
  // A power cut that has lost nothing is a kill.
  let base: Crash = found.lost.length > 0 ? found.crash : { ...found.crash, loses: 'nothing', victim: undefined };
  let example = base === found.crash ? found : { ...found, crash: base, trial: undefined };

  /** Undefined once the budget has ended. */
  async function breaksAlike(change: Partial<Crash>): Promise<Tried | false | undefined> {
    if (!trials.mayGoOn() || trials.count >= countMax) return undefined;
    const crash = { ...base, ...change, isSuspect: found.damage?.wasHidden };
    const tried = await trials.try({ crash, mayBeBrief: false, needsWatch: true }).catch(ifOutOfTime);
    return tried && tried.isBroken && tried.damage?.symptom === found.damage?.symptom && tried;
  }

  for (const single of base.earlier === undefined ? [] : singleCrashesLike(course, base)) {
    const alone = await breaksAlike(single);
    if (!alone) continue;
    [example, base] = [alone, alone.crash];
    break;
  }
  const reach = await findReach(course, base, async (restart) => {
    const other = await breaksAlike({ restart });
    if (other && restart !== 'boot') [example, base] = [other, other.crash];
    return other === undefined ? null : other !== false;
  });

  let isLeast = true;
  async function simplify(): Promise<void> {
    for (const change of simplerCrashes(course, example)) {
      const simpler = await breaksAlike(change);
      if (simpler === undefined) isLeast = false;
      if (!simpler) continue;
      example = simpler;
      return;
    }
  }

  await simplify();
  // Only once the file that matters is known can a kill just before its oldest lost change be tried.
  if (base.victim === undefined && example.crash.victim !== undefined) await simplify();
  if (example.crash.loses !== 'nothing') {
    const needs = severityOf(course, example);
    const window = { ...windowOfLoss(course, example, needs), isExact: isLeast };
    return { example, file: fileOf(example), needs, reach, window, lastCount: 0 };
  }

  const counts = killCounts(course, example.crash);
  const position = counts.findLastIndex((count) => count <= example.crash.count);
  const killAt = (index: number): ReturnType<typeof breaksAlike> =>
    breaksAlike({ count: counts[index] as number, loses: 'nothing', victim: undefined });
  const opening = await farthest(position, openingProbesMax, (distance) => killAt(position - distance));
  const closing = await farthest(counts.length - 1 - position, probesMax, (distance) => killAt(position + distance));
  // A kill after a sync leaves the same as one after the change before it, which is the one to name.
  const followsSync = opening.tried === undefined && lastCall(example.crash).kind === 'sync';
  example = opening.tried ?? ((followsSync && position >= 0 && (await killAt(position))) || example);
  const { operations } = example.crash;
  const next = counts[position + closing.distance + 1];
  const ms = next === undefined ? null : timeOf(operations, next) - lastCall(example.crash).atMs;
  const window = { localMs: ms, replicatedMs: ms, isExact: opening.isExact && closing.isExact };
  return { example, file: fileOf(example), needs: 'kill', reach, window, lastCount: (next ?? Infinity) - 1 };
}

/** `breaks` tries the same crash before another restart. A failover is the simplest of them, and a boot the least so. */
async function findReach(
  course: Course,
  crash: Crash,
  breaks: (restart: Restart) => Promise<boolean | null>,
): Promise<Reach> {
  if (!course.subject.recordsLayers) return { failover: true, docker: null };
  if (!differsOnDocker(course)) return { failover: true, docker: true };
  // The operations of a recovery belong to one kind of restart.
  if (crash.earlier !== undefined) return { failover: true, docker: null };
  if (!isOnDocker(crash)) return { failover: true, docker: await breaks('boot') };
  const failover = await breaks('failover');
  if (!failover && unorderedAt(course, crash).length > 0) await breaks('docker');
  return { failover, docker: true };
}

function ifOutOfTime(error: unknown): undefined {
  if (error instanceof OutOfTime) return undefined;
  throw error;
}

/** The likeliest first. */
function simplerCrashes(course: Course, { crash, lost }: Tried): Partial<Crash>[] {
  const { loses, operations, count, victim } = crash;
  if (loses === 'nothing') return [];
  const kill = { loses: 'nothing', victim: undefined } as const;
  const changes = new Set<FileChange | undefined>(lost.map(({ change }) => change));
  const { from } = spanOf(course, crash);
  const lostOperations = operations.slice(from, count).filter((each) => changes.has(changeOf(each)));
  const oldest = operations.indexOf(lostOperations[0] as Operation, from);
  const kills = oldest > from ? [kill, { ...kill, count: oldest }] : [kill];
  if (victim !== undefined) return loses === 'data' ? kills : [...kills, { loses: 'data' }];
  const files = new Map<string, FileId>();
  for (const each of lostOperations) {
    if (each.kind === 'data') files.set(`${each.volume} ${each.inode}`, { volume: each.volume, inode: each.inode });
  }
  const single = [...files.values()].slice(-probesMax).reverse();
  return [...kills, ...single.map((file) => ({ loses: 'data', victim: file }) as const)];
}

const timeOf = (operations: readonly Operation[], count: number): number => operations[count - 1]?.atMs ?? 0;

/** The counts at which a kill leaves something else than before. */
function killCounts(course: Course, state: Crash): number[] {
  const { from, to } = spanOf(course, state);
  const counts: number[] = [];
  for (let index = from; index < to; index += 1) {
    const operation = state.operations[index] as Operation;
    if (changeOf(operation) && bearsOn(state, operation)) counts.push(index + 1);
  }
  return counts;
}

/** The largest distance, up to `most`, at which the application still breaks. It gallops, and then bisects. */
async function farthest(
  most: number,
  probesLeft: number,
  probe: (distance: number) => Promise<Tried | false | undefined>,
): Promise<{ distance: number; tried: Tried | undefined; isExact: boolean }> {
  let distance = 0;
  let tried: Tried | undefined;
  let harmless: number | undefined;
  const isExact = (): boolean => distance === most || harmless === distance + 1;
  for (let probes = 0; probes < probesLeft && !isExact(); probes += 1) {
    const next = harmless === undefined ? Math.min(most, 4 * distance + 1) : (distance + harmless) >>> 1;
    const outcome = await probe(next);
    if (outcome === undefined) break;
    if (outcome === false) harmless = next;
    else [distance, tried] = [next, outcome];
  }
  return { distance, tried, isExact: isExact() };
}

export function severityOf(course: Course, { crash, digest, lost }: Tried): Severity {
  if (lost.length === 0) return 'kill';
  const mayHaveZeros = lost.some(({ fate }) => fate === 'torn') && course.subject.settings.model === 'ext4';
  return mayHaveZeros && remainsOf(course, crash, true).digest !== digest ? 'zeros' : 'power cut';
}

export function fileOf({ crash, lost }: Tried): string {
  const call = lastCall(crash);
  const change = crash.loses === 'nothing' ? changeOf(call) : lost[0]?.change;
  const path = victimPath(crash) ?? change?.to ?? change?.path;
  return path ?? pathOf(crash.operations, call.index, call.volume, inodeOf(call)) ?? '';
}

/** From the oldest lost change until a sync stores it. Without one, the kernel or Shoal writes it back. */
function windowOfLoss(course: Course, { crash, lost }: Tried, needs: Severity): Omit<Window, 'isExact'> {
  const { operations, count } = crash;
  const oldest = lost[0]?.change;
  const made = operations.findLast((each) => changeOf(each) === oldest);
  const isData = oldest !== undefined && changesData(oldest);
  const isStoring = (each: Operation): boolean =>
    each.kind === 'sync' &&
    each.volume === made?.volume &&
    (!isData || each.inode === undefined || each.inode === inodeOf(made));
  const { to } = spanOf(course, crash);
  const sync = operations.slice(count, to).find(isStoring);
  // ext4 writes some data out with the names, as that of a file that was rewritten.
  const afterCommit = remainsOf(course, { ...crash, count: to, loses: 'all data', victim: undefined });
  const waitsForData = afterCommit.lost.some(({ change }) => change === oldest) || (isData && sync !== undefined);
  const { dataMs, namesMs } = writeBackOf(course.subject.settings.model);
  const localMs = Math.min((sync?.atMs ?? Infinity) - (oldest?.atMs ?? 0), waitsForData ? dataMs : namesMs);
  const replicatedMs = needs === 'zeros' ? 0 : Math.min(localMs, volumeEngineLimits.writeBackMs);
  return { localMs, replicatedMs };
}
