// The cluster's problems as the front page shows them, and a few words for each that can be its headline.

import { subjectOf } from '../../../../cluster/objects/kinds/applications.ts';
import type { ProblemView } from '../../../../cluster/protocol/dashboard.ts';
import { incidentsOf, isNodeLoss } from '../../../../cluster/protocol/incidents.ts';
import { problemKindOf } from '../../../../cluster/protocol/problem-kinds.ts';
import { capitalize } from './format.ts';
import { causeOf, clusterProblemsOf, isTrouble, rankOf } from './health.ts';
import type { ShownApplication, View } from './view.ts';

export interface ShownProblem extends ProblemView {
  /** Null if nothing has broken. */
  readonly headline: string | null;
  readonly application: ShownApplication | undefined;
  /** What follows from it, if it is about a lost node. */
  readonly consequences?: readonly ShownProblem[];
}

const headlineCharsMax = 70;

/** Worst first. A user who may not list nodes has only the problems of their namespaces. */
export function problemsOf(view: View): ShownProblem[] {
  const bySubject = new Map(view.applications.map((each) => [subjectOf(each), each]));
  const listed = (view.cluster === null ? view.problems : clusterProblemsOf(view)).map((problem): ShownProblem => {
    const headline = problem.subject === 'more' || !isTrouble(problem) ? null : headlineOf(problem);
    return { ...problem, headline, application: bySubject.get(problem.subject) };
  });
  const lost = new Set(listed.filter(isNodeLoss).map(({ subject }) => subject));
  const early = view.applications
    .filter(({ status, problem }) => problem === undefined && earlyReasons.has(status))
    .map((application) => earlyProblemOf(application, lost));
  const worstFirst = [...listed, ...early].sort((a, b) => rankOf(a) - rankOf(b));
  return incidentsOf(worstFirst).map(({ problem, consequences }) => ({ ...problem, consequences }));
}

/** By an application's status. Only an outage has a reason, which ranks it among the others. */
const earlyReasons = new Map([
  ['Down', 'NoReadyPod'],
  ['Degraded', ''],
  ['Failed', ''],
]);

/** The status gives pods a minute to start, but the page says at once what it sees. */
function earlyProblemOf(application: ShownApplication, lost: ReadonlySet<string>): ShownProblem {
  const { kind, namespace, name, status, ready, pods } = application;
  const state = status === 'Failed' ? 'has failed' : `has ${ready} pods ready`;
  const nodes = pods.filter((pod) => pod.status !== 'Completed').map(({ node }) => `node/${node}`);
  return {
    reason: earlyReasons.get(status) ?? '',
    subject: subjectOf(application),
    namespace,
    message: `${kind} ${namespace}/${name} ${state}. ${capitalize(causeOf(application)).replace(/\.?$/, '.')}`,
    causedBy: nodes.find((node) => lost.has(node)),
    headline:
      status === 'Down' ? `${name} has ${ready.startsWith('0/') ? 'no ready pod' : 'too few ready pods'}` : null,
    application,
  };
}

/** The problems with their consequences, in one list. */
export const flattened = (problems: readonly ShownProblem[]): ShownProblem[] =>
  problems.flatMap((problem) => [problem, ...(problem.consequences ?? [])]);

/** An unknown reason is headed by the start of its message. */
export function headlineOf({ reason, subject, message }: ProblemView): string {
  const name = subject.split('/').at(-1) ?? '';
  const [clause = ''] = message.split(/[.:,](?: |$)/);
  return (
    problemKindOf(reason)?.headline.replace('%', () => name) ??
    (clause.length > headlineCharsMax ? `${clause.slice(0, headlineCharsMax)}…` : clause)
  );
}

/** The headlines, worst first. */
export const brokenNow = (view: View): string[] => headlinesOf(view, problemsOf(view));

/** Whether the status leaves out problems that no headline counts. */
export const hasUncounted = (view: View): boolean =>
  problemsOf(view).some(
    ({ reason, subject }) =>
      subject === 'more' && reason !== 'Unreachable' && problemKindOf(reason)?.severity !== 'advice',
  );

/** The status names only the first of many unreachable nodes, so those share one headline that counts them all. */
function headlinesOf({ nodes }: View, problems: readonly ShownProblem[]): string[] {
  const areMany = problems.some(({ reason, subject }) => reason === 'Unreachable' && subject === 'more');
  const named = areMany ? problems.filter(({ reason }) => reason !== 'Unreachable') : problems;
  const headlines = named.flatMap(({ headline }) => headline ?? []);
  if (!areMany) return headlines;
  // A suspected node has that problem too.
  const count = nodes.filter(({ status }) => status === 'Unreachable' || status === 'Suspect').length;
  return [`${count} nodes are unreachable`, ...headlines];
}
