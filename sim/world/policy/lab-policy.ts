// What a policy can do only in simulations: take parameters, and in the lab see past failures, order the queue of tasks,
// choose their checkpoint intervals, and restart those that are slow.

import { inspect } from 'node:util';
import { z } from 'zod';
import type { Candidate, PodRequest } from '../../../cluster/objects/kinds/requests.ts';
import type { SchedulingPolicy } from '../../../cluster/objects/records/applications/scheduling-policy.ts';
import type { Labels } from '../../../cluster/objects/selector.ts';

/** A module may export a function of this, which is called once for each run and returns the policy. */
export interface PolicyContext<Parameters = Readonly<Record<string, unknown>>> extends LabView {
  readonly parameters: Parameters;
}

export interface LabView {
  /** The simulated time. It is negative during a warm-up. */
  readonly nowMs: () => number;
  /** A node's failures so far, oldest first. */
  readonly failuresOf: (node: string) => readonly NodeFailure[];
}

export interface NodeFailure {
  /** Negative if it began before the run. */
  readonly startMs: number;
  /** Null while the node is down. */
  readonly endMs: number | null;
}

export interface LabPolicy extends SchedulingPolicy, TaskPolicy {
  /**
   * Promises that `score` depends only on this key, and on the node's labels, resources and pods. The lab then scores a
   * node again only after it has changed.
   */
  readonly scoreKey?: ((pod: Candidate) => string | number) | undefined;
}

export interface TaskPolicy {
  /**
   * Gets the waiting tasks by priority and arrival, and returns all of them in the order in which to try them. With a
   * preemptive queue it also gets the running ones, and a task preempts those that come after it.
   */
  readonly order?: ((queue: readonly PolicyTask[]) => readonly PolicyTask[]) | undefined;
  /** Called once whenever a task joins the queue. Lower ranks go first, and equal ones by priority and arrival. */
  readonly rank?: ((task: PolicyTask) => number) | undefined;
  /** Called whenever a task with checkpoints starts or restarts on these nodes. Null keeps the task's own interval. */
  readonly checkpointEveryMs?: ((task: PolicyTask, nodes: readonly string[]) => number | null) | undefined;
  /** Called for each running task at the end of each `progressWindow`. Null leaves it alone. */
  readonly checkProgress?:
    | ((task: PolicyTask, window: ProgressWindow) => ProgressAnswer | null | undefined)
    | undefined;
}

/** What a task's own timers show since it began to work, or since the last window. */
export interface ProgressWindow {
  readonly windowMs: number;
  /** Its mean speed, where 1 is that on healthy nodes. Slowness cost it `(1 - speed) * windowMs`. */
  readonly speed: number;
  /** `busy` is the share of the window in which the node computed, instead of waiting for a slower one. */
  readonly nodes: readonly { readonly name: string; readonly busy: number }[];
  /** The work since the last checkpoint, which a restart would lose. */
  readonly unsavedMs: number;
  /** What a restart takes: start-up, the gang's `restart`, and restoring the checkpoint. */
  readonly restartMs: number;
}

export interface ProgressAnswer {
  /** Keeps new pods off these nodes of the task, each for so many milliseconds. */
  readonly avoid?: Readonly<Record<string, number>> | undefined;
  /** Restarts the task from its last checkpoint, off the avoided nodes, if there is room elsewhere. */
  readonly restart?: boolean | undefined;
}

export interface PolicyTask {
  readonly id: number;
  readonly name: string;
  readonly labels: Labels;
  readonly priority: number;
  /** Of each pod. */
  readonly request: PodRequest;
  readonly pods: number;
  readonly podsMin: number;
  readonly arrivedMs: number;
  readonly timeLimitMs: number | null;
  /** Its running time so far, in all attempts. */
  readonly ranMs: number;
  /** Only with a preemptive queue, and not in `checkpointEveryMs`. */
  readonly running?: boolean;
  /** The attempts that a failure, a preemption or the policy ended, and those that a failure ended. */
  readonly interruptions: number;
  readonly failures: number;
  readonly checkpoint: { readonly everyMs: number; readonly takesMs: number; readonly restoreMs: number } | null;
}

function onlyInLab(): never {
  throw new Error("nowMs and failuresOf exist only in the lab's own model, not in the full simulator");
}

export const outsideLab: LabView = { nowMs: onlyInLab, failuresOf: onlyInLab };

/** Wraps the functions so that their answers are checked. `onError` hears of a failure before it is thrown on. */
export function checkedLabFunctions(
  { order, rank, checkpointEveryMs, checkProgress, scoreKey }: LabPolicy,
  onError: (error: unknown) => void,
): Pick<LabPolicy, 'scoreKey'> & { readonly tasks: TaskPolicy } {
  function guarded<T>(run: () => T): T {
    try {
      return run();
    } catch (error) {
      onError(error);
      throw error;
    }
  }
  const checkedOrder = order && checkingOrder(order);
  return {
    scoreKey: scoreKey && ((pod) => guarded(() => checkKey(scoreKey(pod)))),
    tasks: {
      order: checkedOrder && ((queue) => guarded(() => checkedOrder(queue))),
      rank: rank && ((task) => guarded(() => checkRank(rank(task)))),
      checkpointEveryMs:
        checkpointEveryMs && ((task, nodes) => guarded(() => checkInterval(checkpointEveryMs(task, nodes)))),
      checkProgress: checkProgress && ((task, window) => guarded(() => askAboutProgress(checkProgress, task, window))),
    },
  };
}

function checkKey(answer: unknown): string | number {
  if (typeof answer === 'string' || typeof answer === 'number') return answer;
  throw new Error(`scoreKey returned ${String(answer)}; return a string or a number`);
}

function checkingOrder(order: NonNullable<TaskPolicy['order']>): NonNullable<TaskPolicy['order']> {
  // By the task's id. This runs after every event, where a Set would cost more than the policy itself.
  let isAwaited = new Uint8Array(0);
  return (queue) => {
    const count = queue.length;
    for (const { id } of queue) {
      if (id >= isAwaited.length) isAwaited = new Uint8Array(isAwaited.buffer.transfer(2 * id + 1));
      isAwaited[id] = 1;
    }
    const answer: unknown = order(queue);
    const isNew = (task: PolicyTask | undefined): boolean => {
      if (typeof task?.id !== 'number' || isAwaited[task.id] !== 1) return false;
      isAwaited[task.id] = 0;
      return true;
    };
    if (Array.isArray(answer) && answer.length === count && answer.findIndex((task) => !isNew(task)) < 0) return answer;
    throw new Error(`the order must be a list with each of the ${count} waiting tasks once`);
  };
}

function checkRank(answer: unknown): number {
  if (typeof answer === 'number' && Number.isFinite(answer)) return answer;
  throw new Error(`rank is ${String(answer)}; return a finite number`);
}

const progressAnswer = z.strictObject({
  avoid: z.record(z.string(), z.union([z.number().positive(), z.literal(Infinity)])).optional(),
  restart: z.boolean().optional(),
});

function askAboutProgress(
  checkProgress: NonNullable<TaskPolicy['checkProgress']>,
  task: PolicyTask,
  window: ProgressWindow,
): ProgressAnswer | null {
  // The policy may change the list, as in `nodes.sort(…).pop()`.
  const given: unknown = checkProgress(task, { ...window, nodes: [...window.nodes] });
  if (given === null || given === undefined) return null;
  const { data: answer } = progressAnswer.safeParse(given);
  if (!answer || given instanceof Promise) {
    const expected = 'null, or {avoid: {NODE: MILLISECONDS}, restart: true} with times above 0';
    throw new Error(`checkProgress returned ${inspect(given, { breakLength: Infinity })}; return ${expected}`);
  }
  const avoided = Object.keys(answer.avoid ?? {});
  const own = new Set(window.nodes.map(({ name }) => name));
  const stranger = avoided.find((name) => !own.has(name));
  if (stranger !== undefined) throw new Error(`checkProgress avoids "${stranger}", which is not a node of the task`);
  if (answer.restart && avoided.length === 0)
    throw new Error('checkProgress restarts a task without a node to leave; name one in "avoid"');
  return answer;
}

function checkInterval(answer: unknown): number | null {
  if (answer === null || (typeof answer === 'number' && answer > 0)) return answer;
  throw new Error(`checkpointEveryMs is ${String(answer)}; return a positive number of milliseconds, or null`);
}
