// Turns a course and its crashes into plain data for another thread, which has loaded the same subject, and back.

import { present } from '../../../../cluster/assert.ts';
import type { Operation } from '../../../programs/recording/operations.ts';
import type { Course, PlayedPhase } from '../../runner/crash-trial/course.ts';
import type { PlannedPod } from '../../runner/crash-trial/project.ts';
import type { Habits } from '../../runner/crash-trial/services.ts';
import type { Phase, Subject } from '../../runner/crash-trial/subject.ts';
import type { Crash } from '../../runner/crash-trial/trial.ts';

export interface PackedCourse extends Omit<Course, 'subject' | 'phases' | 'habits' | 'jobsDoneAt'> {
  readonly phases: readonly Omit<PlayedPhase, 'project' | 'action'>[];
  /** By phase. */
  readonly habits: readonly (Habits | undefined)[];
  /** In the order of `podsOf`. */
  readonly jobsDoneAt: readonly (number | undefined)[];
}

export interface PackedCrash extends Omit<Crash, 'operations' | 'earlier'> {
  /** Only those of a recovery, since the thread has the course's. */
  readonly operations: readonly Operation[] | undefined;
  readonly earlier: PackedCrash | undefined;
}

export function packCourse({ subject, phases, habits, jobsDoneAt, operations, ...plain }: Course): PackedCourse {
  return {
    ...plain,
    operations: withSharedData(operations),
    phases: phases.map(({ project: _project, action: _action, ...played }) => played),
    habits: phases.map(({ project }) => habits.get(project)),
    jobsDoneAt: podsOf(subject).map((pod) => jobsDoneAt.get(pod)),
  };
}

export function unpackCourse(packed: PackedCourse, subject: Subject): Course {
  const phases = packed.phases.map((played, index) => ({ ...(subject.phases[index] as Phase), ...played }));
  const habits = phases.map(({ project }, index) => [project, present(packed.habits[index], 'the habits')] as const);
  const jobsDoneAt = new Map<PlannedPod, number>();
  for (const [index, pod] of podsOf(subject).entries()) {
    const count = packed.jobsDoneAt[index];
    if (count !== undefined) jobsDoneAt.set(pod, count);
  }
  return { ...packed, subject, phases, habits: new Map(habits), jobsDoneAt };
}

export function packCrash({ operations, earlier, ...plain }: Crash): PackedCrash {
  return { ...plain, operations: earlier && operations, earlier: earlier && packCrash(earlier) };
}

export function unpackCrash({ operations, earlier, ...plain }: PackedCrash, course: Course): Crash {
  return { ...plain, operations: operations ?? course.operations, earlier: earlier && unpackCrash(earlier, course) };
}

const podsOf = ({ phases }: Subject): PlannedPod[] => [...new Set(phases.flatMap(({ project }) => project.pods))];

/** The written data is most of a recording, and all threads can read one copy of it. */
function withSharedData(operations: readonly Operation[]): Operation[] {
  const bytes = operations.reduce((sum, each) => sum + (('data' in each && each.data?.length) || 0), 0);
  const shared = new Uint8Array(new SharedArrayBuffer(bytes));
  let end = 0;
  return operations.map((operation) => {
    if (!('data' in operation) || !operation.data) return operation;
    const start = end;
    shared.set(operation.data, start);
    end += operation.data.length;
    return { ...operation, data: shared.subarray(start, end) };
  });
}
