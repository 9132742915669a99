// Runs the operations on one thing in the order in which they were asked for.

/** Runs `task` once all earlier tasks on any of `subjects` have ended, and before any later one. */
export type InTurn = <Result>(subjects: readonly object[], task: () => Promise<Result>) => Promise<Result>;

export function createTurns(): InTurn {
  const lastTasks = new WeakMap<object, Promise<unknown>>();
  return (subjects, task) => {
    const result = Promise.all(subjects.map((subject) => lastTasks.get(subject))).then(task);
    const ended = result.catch(() => undefined);
    for (const subject of subjects) lastTasks.set(subject, ended);
    return result;
  };
}
