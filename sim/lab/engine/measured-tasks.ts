// The tasks that a run measures: those that arrive in its window. The run follows each to its end, because a mean
// over the tasks that happen to end early favours the policy that delays the others.

import type { Measurement } from '../model/metrics.ts';
import type { Gang, GangRecord } from './gangs/gang.ts';
import { addGangRows, gangMetrics } from './gangs/outcome.ts';
import type { ClusterTime } from './gangs/outcome.ts';
import { addTaskRows } from './timeline/outcome.ts';
import type { Pods } from './timeline/pods.ts';
import { summarizeTasks, summaryMetrics } from './timeline/task-summary.ts';
import { makespanMsOf, slownessMetrics, taskMetrics } from './timeline/task.ts';
import type { Task, TaskRecord } from './timeline/task.ts';
import type { TimelineOptions } from './timeline/types.ts';

export class MeasuredTasks {
  readonly #pods: Pods;
  readonly #options: TimelineOptions;
  readonly #plain: readonly Task[];
  readonly #gangs: readonly Gang[];
  /** The tasks that have too much work to end within the limit under any policy. They are measured over the window. */
  readonly #endlessPlain: ReadonlyMap<Task, TaskRecord>;
  readonly #endlessGangs: ReadonlyMap<Gang, GangRecord>;
  readonly #followed: (Task | Gang)[];

  /** Call it at the window's end. */
  constructor(pods: Pods, gangs: readonly Gang[], options: TimelineOptions) {
    const limitMs = options.sequel?.limitMs ?? options.durationMs;
    const isMeasured = ({ arrivedMs }: Task | Gang): boolean => arrivedMs >= 0;
    const isEndless = ({ arrivedMs, work }: Task | Gang): boolean => arrivedMs + work.ms > limitMs;
    this.#pods = pods;
    this.#options = options;
    this.#plain = pods.tasks.filter(isMeasured);
    this.#gangs = gangs.filter(isMeasured);
    this.#endlessPlain = new Map([...pods.cutOffTasks()].filter(([task]) => isEndless(task)));
    this.#endlessGangs = new Map(this.#gangs.filter(isEndless).map((gang) => [gang, gang.record()]));
    this.#followed = [...this.#plain, ...this.#gangs].filter((task) => !isEndless(task));
  }

  haveEnded(): boolean {
    while (this.#followed.length > 0 && this.#followed.at(-1)?.endedMs !== null) this.#followed.pop();
    return this.#followed.length === 0;
  }

  /** Adds the tasks' rows, and returns their records and metrics. */
  finish(clusterTime: ClusterTime | null): Pick<Measurement, 'metrics' | 'taskSummary'> & { records: TaskRecord[] } {
    const { maySlow = false, sequel } = this.#options;
    const open = this.#pods.cutOffTasks();
    const gangs = this.#gangs.map((gang) => this.#endlessGangs.get(gang) ?? gang.record());
    const records = [...this.#plain.map((task) => this.#endlessPlain.get(task) ?? open.get(task) ?? task), ...gangs];
    addTaskRows(records, this.#pods.rows);
    addGangRows(gangs, this.#pods.rows);
    const taskSummary = summarizeTasks(records);
    const makespanMs = sequel?.hasOtherTasks ? undefined : makespanMsOf(records);
    const metrics = {
      ...taskMetrics(records),
      ...gangMetrics(gangs),
      ...(maySlow && slownessMetrics(records)),
      ...summaryMetrics(taskSummary),
      ...(makespanMs !== undefined && { makespan: makespanMs / 1000 }),
      ...(makespanMs !== undefined && clusterTime && { utilization: clusterTime.utilization(gangs, makespanMs) }),
    };
    return { records, metrics, ...(taskSummary && { taskSummary }) };
  }
}
