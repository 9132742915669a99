// The cluster's problems as the front page shows them, and a few words for each that can be its headline.

import type { ShownApplication, View } from './view.ts';
import { incidentsOf } from '../../../../cluster/protocol/incidents.ts';
import { problemKindOf, severities } from '../../../../cluster/protocol/problem-kinds.ts';

export interface ShownProblem {
  readonly reason: string;
  readonly subject: string;
  readonly message: string;
  /** Null for advice: nothing has broken. */
  readonly headline: string | null;
  readonly application: ShownApplication | undefined;
  /** What follows from it, if it is about a lost node. */
  readonly consequences?: readonly ShownProblem[];
}

const headlineCharsMax = 70;

export function problemsOf({ cluster, applications }: View): ShownProblem[] {
  const bySubject = new Map(
    applications.map((each) => [`${each.kind.toLowerCase()}/${each.namespace}/${each.name}`, each]),
  );
  const all = (cluster?.problems ?? []).map((message, at) => {
    const id = cluster?.problemIds?.[at];
    const severity = problemKindOf(id?.reason ?? '')?.severity ?? 'warning';
    const headline =
      id === undefined || id.subject === 'more' || severity === 'advice' ? null : headlineOf(id, message);
    const application = bySubject.get(id?.subject ?? '');
    return { reason: '', subject: '', ...id, message, headline, application, rank: severities.indexOf(severity) };
  });
  const worstFirst = all.sort((a, b) => a.rank - b.rank);
  return incidentsOf(worstFirst).map(({ problem, consequences }) => ({ ...problem, consequences }));
}

/** The problems with their consequences, in one list. */
export const flattened = (problems: readonly ShownProblem[]): ShownProblem[] =>
  problems.flatMap((problem) => [problem, ...(problem.consequences ?? [])]);

/** An unknown reason is headed by the start of its message. */
function headlineOf({ reason, subject }: { reason: string; subject: string }, message: string): string {
  const name = subject.split('/').at(-1) ?? '';
  const [clause = ''] = message.split(/[.:,](?: |$)/);
  return (
    problemKindOf(reason)?.headline.replace('%', () => name) ??
    (clause.length > headlineCharsMax ? `${clause.slice(0, headlineCharsMax)}…` : clause)
  );
}

/** The headlines, worst first. An application that is down counts at once, even before it is a problem. */
export function brokenNow(view: View): string[] {
  const problems = problemsOf(view);
  const all = flattened(problems);
  const down = view.applications.filter(
    (application) => application.status === 'Down' && !all.some((each) => each.application === application),
  );
  return [...headlinesOf(view, problems), ...down.map(({ name }) => `${name} has no ready pod`)];
}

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
