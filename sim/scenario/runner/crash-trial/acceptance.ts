// Which damage a user has accepted. A text excuses only an open failure, and never lost or wrong data.

import { changeOf } from '../../../programs/recording/operations.ts';
import type { Operation } from '../../../programs/recording/operations.ts';
import type { FileChange } from '../../../programs/kernel/disk-events.ts';
import type { Course, PlayedPhase } from './course.ts';
import { hostVolume } from './mounts.ts';
import type { MountSource } from './mounts.ts';
import type { Crash, Damage } from './trial.ts';

/** Among the accepted texts, this one stands for all that new volumes cure, whatever the programs say. */
export const wholeFirstStart = 'first start';

/** The text by which the user has accepted this damage. */
export function acceptanceOf({ subject }: Course, damage: Damage): string | undefined {
  const { said, logged, isCuredByNewVolumes: isCured } = damage;
  // A program may have got over an earlier error.
  const lines = logged === undefined || logged.isEarlier ? [said] : [said, `${logged.service}: ${logged.line}`];
  return subject.accepted.find((text) =>
    text === wholeFirstStart ? isCured : isRefusal(damage) && lines.some((line) => line.includes(text)),
  );
}

/** Whether the application fails openly. Otherwise it has lost data, or shows wrong data. */
export const isRefusal = ({ symptom, followsWrite }: Damage): boolean =>
  symptom === 'does not start' || symptom === 'does not answer' || (symptom === 'cannot write' && !followsWrite);

/** Whether it has kept the look from showing any data. */
export const hidesData = ({ symptom, followsWrite }: Damage): boolean =>
  (symptom === 'does not start' && !followsWrite) || symptom === 'does not answer';

/**
 * Deleting the new volumes cures the damage if no step has succeeded yet, and no program has changed a bind mount that
 * came with files. Even a new file or an append may stay torn there.
 */
export function cureOf(
  course: Course,
  crash: Crash,
  recovery: readonly Operation[],
  damage: Damage,
): Pick<Damage, 'isCuredByNewVolumes' | 'changedBoundFile'> {
  if (crash.phase > 0 || damage.followsWrite) return { isCuredByNewVolumes: false };
  const first = course.operations.slice((course.phases[0] as PlayedPhase).from, (crash.earlier ?? crash).count);
  const second = crash.earlier === undefined ? [] : crash.operations.slice(0, crash.count);
  const change = changeOf([...first, ...second, ...recovery].find((each) => changesFilledMount(course, each)));
  if (change === undefined) return { isCuredByNewVolumes: true };
  return { isCuredByNewVolumes: false, changedBoundFile: change.to ?? change.path };
}

function changesFilledMount(course: Course, operation: Operation): boolean {
  const change = changeOf(operation);
  if (change === undefined || operation.volume !== hostVolume) return false;
  const source = mountOf(course, change);
  return source === undefined || course.subject.folders.cameWithFiles(source);
}

/** The innermost, since an empty data folder may be mounted inside the project's own. */
function mountOf({ phases }: Course, { pod, path }: FileChange): MountSource | undefined {
  const { pods } = (phases[0] as PlayedPhase).project;
  const containers = pods.find((each) => each.pod.metadata.uid === pod.uid)?.containers ?? [];
  const mounts = containers.flatMap(({ sources }) => [...sources]);
  const around = mounts.filter(([target]) => `${path}/`.startsWith(`${target}/`));
  return around.sort(([a], [b]) => b.length - a.length)[0]?.[1];
}
