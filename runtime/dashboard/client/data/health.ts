// The one judgement of health. Every page takes the status of a pod, an application or a node from here, and this takes
// it from the list of problems first, and from counts of ready pods only where that list is still silent.

import { subjectOf } from '../../../../cluster/objects/kinds/applications.ts';
import { podsToBlame } from '../../../../cluster/protocol/dashboard.ts';
import type { ApplicationView, PodView, ProblemView, Workloads } from '../../../../cluster/protocol/dashboard.ts';
import { problemKindOf, severities } from '../../../../cluster/protocol/problem-kinds.ts';
import type { ProblemReason } from '../../../../cluster/protocol/problem-kinds.ts';
import { byName } from './format.ts';
import type { Answer, Marked, ShownApplication, ShownNode, ShownPod, Tone, View } from './view.ts';

/** With `isLost`, the answer is the last one before the connection broke. */
export function judged(answer: Answer, isLost = false): View {
  const { cluster, workloads, quorum, staleMs } = answer;
  const isOutdated = isLost || !quorum || staleMs !== undefined;
  // A peer without a quorum still hears from the other nodes.
  const nodes = (cluster?.nodes ?? [])
    .map((node): ShownNode => ({ ...node, ...asKnown({ status: node.status, tone: nodeTones[node.status] }, isLost) }))
    .sort(byName);
  const problems = (answer.problems ?? clusterProblemsOf(answer)).toSorted((a, b) => rankOf(a) - rankOf(b));
  const bySubject = Map.groupBy(problems.filter(isTrouble), ({ subject }) => subject);
  const unreachable = new Set(nodes.filter(({ status }) => status === 'Unreachable').map(({ name }) => name));
  const culprits = new Map(
    problems.flatMap((problem) => podsToBlame(problem).map((pod) => [`${problem.namespace}/${pod}`, problem])),
  );
  const pods = workloads.pods
    .map((pod) => shownPod(pod, unreachable.has(pod.node), culprits.get(`${pod.namespace}/${pod.name}`)))
    .sort(byName);
  const podsOf = Map.groupBy(pods, ({ application }) => application);
  const podAsKnown = (pod: ShownPod): ShownPod => ({ ...pod, ...asKnown(pod, isOutdated) });
  const applications = workloads.applications.map((application) => {
    const own = podsOf.get(application.id) ?? [];
    const shown = withProblem(withCounts(application, own, workloads), bySubject);
    const isUnknown = isOutdated && shown.tone === 'good';
    return { ...shown, ...(isUnknown && { ...unknown, ready: '–' }), pods: own.map(podAsKnown) };
  });
  const claims = workloads.claims ?? [];
  return { ...answer, isLost, isOutdated, problems, nodes, pods: pods.map(podAsKnown), applications, claims };
}

export const unknown: Marked = { status: 'Unknown', tone: 'idle' };

/** What was good may have failed since. What was broken is still the best guess. */
export const asKnown = ({ status, tone }: Marked, isOutdated: boolean): Marked =>
  isOutdated && tone === 'good' ? unknown : { status, tone };

/** Whether the answer has the objects of a namespace, or with '' of all. */
export const covers = ({ workloads }: Answer, namespace: string): boolean =>
  workloads.namespace === '' || workloads.namespace === namespace;

/** The shortened list of the status. */
export function clusterProblemsOf({ cluster }: Pick<Answer, 'cluster'>): ProblemView[] {
  return (cluster?.problems ?? []).map((message, at) => {
    const { reason = '', subject = '', causedBy } = cluster?.problemIds[at] ?? {};
    return { reason, subject, causedBy, message, namespace: /^[^/]+\/([^/]+)\/./.exec(subject)?.[1] ?? '' };
  });
}

type Reasoned = Pick<ProblemView, 'reason'>;

/** Lower is worse. A newer peer may report a reason that this page doesn't know. */
export const rankOf = ({ reason }: Reasoned): number =>
  severities.indexOf(problemKindOf(reason)?.severity ?? 'warning');

export const isTrouble = (problem: Reasoned): boolean => rankOf(problem) < severities.indexOf('advice');

/** Whether something doesn't do its work. A schedule that always fails is such a thing, although no visitor notices. */
export const isOutage = (problem: Reasoned): boolean =>
  rankOf(problem) <= severities.indexOf('outage') || problem.reason === 'CronJobFailing';

export const isAiling = ({ tone }: Marked): boolean => tone === 'bad' || tone === 'warn';

/** Why an application is not healthy: its problem, its own cause, or that of its worst pod. */
export function causeOf({ problem, cause, pods }: ShownApplication): string {
  const worst = ['bad', 'warn'].flatMap((tone) => pods.filter((pod) => pod.tone === tone));
  const stranded = pods.find(({ isStranded }) => isStranded);
  return (
    problem?.message ||
    cause ||
    (stranded && `node ${stranded.node} is unreachable`) ||
    worst.find((pod) => pod.cause)?.cause ||
    (worst[0]?.status ?? 'some of its pods have not been created; see its events')
  );
}

/** The pod whose log is the likeliest to explain the application's trouble. */
export function suspectOf({ problem, pods }: ShownApplication): ShownPod | undefined {
  const urgency = ({ tone }: ShownPod): number => tonesByUrgency.indexOf(tone);
  return pods.find(({ name }) => name === problem?.culprit?.pod) ?? pods.toSorted((a, b) => urgency(a) - urgency(b))[0];
}

export const tonesByUrgency: readonly Tone[] = ['bad', 'warn', 'good', 'info', 'idle'];

const nodeTones = { Ready: 'good', Cordoned: 'idle', Suspect: 'warn', NotReady: 'warn', Unreachable: 'bad' } as const;
const podTones = { ready: 'good', waiting: 'warn', failing: 'bad', ended: 'idle' } as const;

const statusByReason: ReadonlyMap<string, string> = new Map<ProblemReason, string>([
  ['CrashLoop', 'Crashing'],
  ['CronJobFailing', 'Failing'],
  ['Flapping', 'Flapping'],
  ['MemoryLeak', 'Keeps growing'],
  ['NoReadyPod', 'Down'],
  ['RepeatedlyFenced', 'Often fenced'],
  ['RolloutStuck', 'Rollout stuck'],
  ['TooFewReadyPods', 'Down'],
]);

export function markOfProblem(problem: Reasoned): Marked {
  const status = statusByReason.get(problem.reason);
  return isOutage(problem)
    ? { status: status ?? 'Failing', tone: 'bad' }
    : { status: status ?? 'Needs attention', tone: 'warn' };
}

function shownPod(pod: PodView, isUnreachable: boolean, problem: ProblemView | undefined): ShownPod {
  // The status of a pod on an unreachable node is only what that node last reported.
  if (isUnreachable && pod.health !== 'ended') return { ...pod, ...unknown, isStranded: true };
  // Between two crashes, a pod is running and may be ready.
  if (problem !== undefined && pod.health === 'ready')
    return { ...pod, ...markOfProblem(problem), cause: problem.message };
  return { ...pod, tone: podTones[pod.health] };
}

/** The worst of the application's own problems, and of those that stop one of its claims. */
function withProblem(
  application: ShownApplication,
  bySubject: ReadonlyMap<string, readonly ProblemView[]>,
): ShownApplication {
  const { namespace, pods } = application;
  const claims = new Set(pods.flatMap((pod) => (pod.health === 'ended' ? [] : (pod.claims ?? []))));
  const ofClaims = [...claims].flatMap((name) => bySubject.get(`claim/${namespace}/${name}`) ?? []).filter(isOutage);
  const [problem] = [...(bySubject.get(subjectOf(application)) ?? []), ...ofClaims].sort(
    (a, b) => rankOf(a) - rankOf(b),
  );
  if (problem === undefined) return application;
  // A lesser problem doesn't explain an outage, and one replica's claim doesn't stop the others.
  const isOwn = !ofClaims.includes(problem);
  if (isAiling(application) && (!isOwn || !isOutage(problem))) return application;
  return { ...application, ...markOfProblem(problem), problem };
}

function withCounts(application: ApplicationView, pods: readonly ShownPod[], workloads: Workloads): ShownApplication {
  const ready = pods.filter(({ health, isStranded }) => health === 'ready' && !isStranded).length;
  const desired = application.desired ?? pods.filter(({ health }) => health !== 'ended').length;
  const shown = (status: string, tone: Tone, count = `${ready}/${desired}`): ShownApplication => ({
    ...application,
    pods,
    status,
    tone,
    ready: count,
  });
  if (application.outcome) return shown(application.outcome, application.outcome === 'Failed' ? 'bad' : 'idle', '–');
  if (application.kind === 'Pod' && pods[0]?.status === 'Completed') return shown('Completed', 'idle', '–');
  const needed = application.needed ?? 1;
  if (ready >= Math.max(desired, needed)) return shown('Healthy', 'good');
  if (workloads.omitted > 0 || !workloads.namespaces.includes(application.namespace))
    return shown('Unknown', 'idle', '–');
  if (desired === 0) return shown('Idle', 'idle');
  if (application.kind.endsWith('Job'))
    return shown(pods.some(({ health }) => health === 'failing') ? 'Has failed pods' : 'Starting', 'warn');
  return ready >= needed ? shown('Degraded', 'warn') : shown('Down', 'bad');
}
