// Groups a lost node's problem with those that follow from it, so that people get one entry and one alert for them all.

interface Identified {
  readonly reason: string;
  readonly subject: string;
  readonly causedBy?: string | undefined;
}

export interface Incident<T> {
  readonly problem: T;
  readonly consequences: readonly T[];
}

/** Keeps the order. A consequence whose cause isn't among the problems stands by itself. */
export function incidentsOf<T extends Identified>(problems: readonly T[]): Incident<T>[] {
  const lost = new Set<string | undefined>(problems.filter(isNodeLoss).map(({ subject }) => subject));
  const byCause = Map.groupBy(problems, ({ causedBy }) => causedBy);
  return problems
    .filter(({ causedBy }) => !lost.has(causedBy))
    .map((problem) => ({ problem, consequences: isNodeLoss(problem) ? (byCause.get(problem.subject) ?? []) : [] }));
}

/** Whether the problem says that a node runs no pods. */
export const isNodeLoss = ({ reason, subject }: Identified): boolean =>
  (reason === 'Unreachable' || reason === 'NotReady') && subject.startsWith('node/');

/** A key that a lost node's problem shares with its consequences, and that is unique for any other problem. */
export const incidentOf = (problem: Identified): string =>
  problem.causedBy ?? (isNodeLoss(problem) ? problem.subject : `${problem.reason} ${problem.subject}`);
