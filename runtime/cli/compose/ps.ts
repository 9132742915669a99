// `shoal compose ps`: one row for each pod of the project, and for each service that has none.

import type { PeerStatus, Problem } from '../../../actors/peer/status.ts';
import { messageOf } from '../../../cluster/error-message.ts';
import { isReady } from '../../../cluster/objects/conditions.ts';
import { at, listAt, numberAt, textAt } from '../../../cluster/objects/fields.ts';
import { isServingPod, subjectOf } from '../../../cluster/objects/kinds/applications.ts';
import { audienceOf, portsFor } from '../../../cluster/objects/network/public-ports.ts';
import type { Audience } from '../../../cluster/objects/network/public-ports.ts';
import { fencedReason } from '../../../cluster/objects/records/nodes/fencing.ts';
import type { KubeObject, Pod, Service, ServicePort } from '../../../cluster/objects/types.ts';
import { podsToBlame } from '../../../cluster/protocol/dashboard.ts';
import { problemKindOf } from '../../../cluster/protocol/problem-kinds.ts';
import { listOneOffs, oneOffLabel } from '../../admin/compose/one-off-pod.ts';
import { findProject, servicesOf } from '../../admin/compose/project.ts';
import type { LiveProject, ProjectFlags } from '../../admin/compose/project.ts';
import { historyOf } from '../../admin/compose/runs.ts';
import { balancersIn, howToOpen } from '../../admin/deploy/changes/port-access.ts';
import { kinds, serviceOf } from '../../admin/deploy/live/installed.ts';
import { computer } from '../../client/computer.ts';
import { table } from '../../client/table.ts';
import { ageText } from '../terminal/age.ts';
import { compileTemplate } from './template.ts';
import { isServer, wantsNoPods } from '../../../cluster/objects/records/projects/servers.ts';
import { notesOf } from '../../admin/deploy/translate/deployed.ts';
import { portOrRange } from '../../../cluster/objects/network/service-claims.ts';

export interface PsFlags extends ProjectFlags {
  readonly all?: boolean;
  readonly quiet?: boolean;
  readonly services?: boolean;
  readonly status?: readonly string[];
  /** The value of `status=…`. */
  readonly filter?: string;
  /** `table`, `json` or a template. */
  readonly format: string;
}

/** The names and values of Compose's JSON. */
interface Condition {
  readonly State: 'created' | 'running' | 'restarting' | 'removing' | 'exited';
  readonly Status: string;
  readonly Health?: string;
  readonly ExitCode?: number;
}

interface Publisher {
  readonly URL: string;
  readonly TargetPort: number;
  readonly PublishedPort: number;
  readonly Protocol: string;
}

type Row = Condition & Record<string, unknown>;

export async function ps(names: readonly string[], flags: PsFlags): Promise<void> {
  const project = await findProject(flags),
    { client, namespace } = project;
  const [services, doors, oneOffs, history] = await Promise.all([
    servicesOf(project, names),
    Promise.all([kinds.service, kinds.ingress].map((kind) => client.list(kind, { namespace }))),
    listOneOffs(client, namespace),
    historyOf(project),
  ]);
  const runs = oneOffs.filter((pod) => pod.metadata.labels?.[oneOffLabel] === 'run');
  const { ends = [] } = history ?? {};
  const problems = services.some(({ pods }) => pods.some(isSuspect)) ? await problemsIn(project) : [];
  const crashing = new Set(problems.filter(({ reason }) => reason === 'CrashLoop').flatMap(podsToBlame));
  const isCrashing = (pod: Pod): boolean => crashing.has(pod.metadata.name);
  const all = services.flatMap(({ name, label, workloads, pods }): Row[] => {
    const addresses = doors.flatMap(({ items }) => items.filter((each) => serviceOf(each) === label)),
      end = ends.find(({ service }) => service === label);
    const row = (pod: Pod | undefined, own: readonly KubeObject[]): Row => ({
      ID: pod?.metadata.name ?? label,
      Name: pod?.metadata.name ?? label,
      Names: pod?.metadata.name ?? label,
      ...detailsOf(pod),
      Project: project.name,
      Service: name,
      Image: textAt(listAt(pod?.spec ?? templateOf(workloads), 'containers')[0], 'image').replace(/@.*/, ''),
      Node: pod?.spec.nodeName ?? '',
      Ports: [...new Set(own.flatMap((each) => portsOf(each, pod)))].join(', '),
      Publishers: pod === undefined ? [] : publishersOf(pod, own),
      LastEnded: end === undefined ? '' : `${ageText(computer().wallMs() - Date.parse(end.at))} ago: ${end.cause}`,
      LastEndedAt: end?.at ?? '',
      Health: '',
      ExitCode: 0,
      ...(pod === undefined ? conditionWithoutPods(workloads) : conditionOf(pod, computer().wallMs(), isCrashing(pod))),
    });
    const own = runs.filter((pod) => flags.all === true && pod.spec.containers[0]?.name === label);
    return [
      ...(pods.length === 0 && workloads.length > 0 ? [row(undefined, [])] : pods.map((pod) => row(pod, addresses))),
      ...own.map((pod) => ({ ...row(pod, []), LastEnded: '', LastEndedAt: '' })),
    ];
  });
  const states = [flags.status ?? [], flags.filter ?? []].flat();
  const rows = all.filter(({ State }) =>
    states.length > 0 ? states.includes(State) : flags.all || State !== 'exited',
  );
  const lines =
    flags.services || flags.quiet
      ? new Set(rows.map((row) => row[flags.services ? 'Service' : 'Name']))
      : formatted(rows, flags.format);
  for (const line of lines) computer().console.log(line);
  const isForPeople = flags.format === 'table' && !flags.services && !flags.quiet;
  const subjects = services.flatMap(({ workloads }) =>
    workloads.map(({ kind, metadata }) => subjectOf({ kind, namespace, name: metadata.name })),
  );
  for (const { subject, message } of isForPeople ? problems : [])
    if (subjects.includes(subject)) computer().console.error(message);
  const shown = balancersIn(doors.flatMap(({ items }) => items)).filter((each) =>
    services.some(({ name, label }) => label === serviceOf(each) && rows.some((row) => row['Service'] === name)),
  );
  if (isForPeople && shown.some((each) => portsFor(each, 'private').length > 0))
    computer().console.error(
      `A private port admits private networks, nodes and pods. To admit everyone, ${howToOpen}.`,
    );
}

const isSuspect = (pod: Pod): boolean =>
  isServingPod(pod) && (!isReady(pod) || pod.status?.containerStatuses?.some((each) => each.restartCount) === true);

/** The project's problems in the status, without advice. The pods are still listed if the status can't be read. */
async function problemsIn({ client, namespace }: LiveProject): Promise<Problem[]> {
  const status = await client.request<PeerStatus>('GET', '/shoal/v1/status?problems=all').catch(warnOfProblems);
  const own = status?.problems.filter((problem) => problem.namespace === namespace) ?? [];
  return own.filter(({ reason }) => problemKindOf(reason)?.severity !== 'advice');
}

function warnOfProblems(error: unknown): null {
  computer().console.error(`warning: problems are left out, because the status couldn't be read: ${messageOf(error)}`);
  return null;
}

export function formatted(rows: readonly Record<string, unknown>[], format: string): string[] {
  if (format === 'json') return rows.map((row) => JSON.stringify(row));
  if (!format.startsWith('table')) return rows.map(compileTemplate(format));
  const usual = ['Name', 'Image', 'Service', 'Status', 'Node', 'Ports'];
  if (rows.some((row) => row['LastEnded'] !== '')) usual.push('LastEnded');
  const template = format.slice('table'.length).trim() || usual.map((name) => `{{.${name}}}`).join('\t');
  const titleOf = (action: string): string =>
    (/\.(\w+)/.exec(action)?.[1] ?? '').replace(/(?<=[a-z])(?=[A-Z])/g, ' ').toUpperCase();
  const cells = rows.map(compileTemplate(template)).map((line) => line.split('\t'));
  return [table(template.replace(/\{\{.*?\}\}/g, titleOf).split(/\t|\\t/), cells)];
}

function detailsOf(pod: Pod | undefined): Record<string, string> {
  const { command = [], args = [] } = pod?.spec.containers[0] ?? {},
    { creationTimestamp = '', labels = {} } = pod?.metadata ?? {};
  return {
    Command: JSON.stringify([...command, ...args].join(' ')),
    CreatedAt: creationTimestamp.replace('T', ' ').replace('Z', ' +0000 UTC'),
    RunningFor: creationTimestamp && `${ageText(computer().wallMs() - Date.parse(creationTimestamp))} ago`,
    Labels: Object.entries(labels)
      .map((label) => label.join('='))
      .join(),
  };
}

function publishersOf(pod: Pod, doors: readonly KubeObject[]): Publisher[] {
  const named = (name: string): unknown =>
    pod.spec.containers.flatMap(({ ports = [] }) => ports).find((port) => port.name === name);
  const publisher = (port: unknown, target: string, published: string): Publisher => ({
    URL: textAt(port, 'hostIP') || '0.0.0.0',
    TargetPort: numberAt(port, target) ?? numberAt(named(textAt(port, target)), 'containerPort') ?? 0,
    PublishedPort: numberAt(port, published) ?? 0,
    Protocol: textAt(port, 'protocol').toLowerCase(),
  });
  return [
    ...doors.flatMap(balancedPortsOf).map((port) => publisher(port, 'targetPort', 'port')),
    ...listAt(pod.spec.containers[0], 'ports').map((port) => publisher(port, 'containerPort', 'hostPort')),
  ].filter(({ PublishedPort }) => PublishedPort > 0);
}

const balancedPortsOf = (object: KubeObject): readonly unknown[] =>
  textAt(object, 'spec.type') === 'LoadBalancer' ? listAt(object, 'spec.ports') : [];

const templateOf = ([workload]: readonly KubeObject[]): unknown => at(workload, 'spec.template.spec');

function portsOf(object: KubeObject, pod: Pod | undefined): string[] {
  const published = (balancedPortsOf(object) as ServicePort[]).map((port) => {
    const audience =
      pod?.spec.hostNetwork === true ? "host's firewall" : audienceWords[audienceOf(object as Service, port)];
    return `${portOrRange(object, port)}/${textAt(port, 'protocol').toLowerCase()} (${audience})`;
  });
  return [...listAt(object, 'spec.rules').map((rule) => textAt(rule, 'host') || '80/tcp'), ...published];
}

const audienceWords: Readonly<Record<Audience, string>> = {
  private: 'private',
  public: 'public',
  listed: 'source ranges',
  oldDefault: 'public by the old default',
};

function conditionWithoutPods([workload]: readonly KubeObject[]): Condition {
  if (notesOf(workload)?.job !== undefined) return { State: 'exited', Status: 'Job' };
  const isWanted = isServer(workload) && !wantsNoPods(workload);
  return isWanted ? { State: 'created', Status: 'Waiting for a pod' } : { State: 'exited', Status: 'Stopped' };
}

export function conditionOf(pod: Pod, nowMs = computer().wallMs(), isCrashing = false): Condition {
  const { state, lastState, restartCount = 0 } = pod.status?.containerStatuses?.[0] ?? {};
  const end = state?.terminated ?? lastState?.terminated,
    hasEnded = pod.status?.phase === 'Succeeded' || pod.status?.phase === 'Failed';
  const ExitCode = end?.exitCode ?? (hasEnded ? 137 : 0);
  const how = end?.reason === fencedReason ? 'fenced' : ExitCode;
  if (hasEnded) return { State: 'exited', Status: `Exited (${how})`, ExitCode };
  if (pod.metadata.deletionTimestamp !== undefined) return { State: 'removing', Status: 'Stopping' };
  if (state?.running !== undefined) {
    const hasCheck = pod.spec.containers[0]?.readinessProbe?.exec !== undefined;
    const Health = hasCheck ? (isReady(pod) ? 'healthy' : 'unhealthy') : '';
    const readiness = Health || (isReady(pod) ? '' : 'not ready');
    const notes = [isCrashing ? 'crashing in a loop' : readiness, restartCount > 0 ? `restarts: ${restartCount}` : ''];
    const age = ageText(nowMs - Date.parse(state.running.startedAt ?? ''));
    return { State: 'running', Health, Status: `Up ${age} (${notes.filter(Boolean).join(', ')})`.replace(' ()', '') };
  }
  if (end !== undefined) return { State: 'restarting', Status: `Restarting (${how})`, ExitCode };
  return { State: 'created', Status: state?.waiting?.reason ?? 'Waiting for a node' };
}
