// `shoal compose ps`: one row for each pod of the project, and for each service that has none.

import { isReady } from '../../../cluster/objects/conditions.ts';
import { at, listAt, numberAt, textAt } from '../../../cluster/objects/fields.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import { listOneOffs, oneOffLabel } from '../../admin/compose/one-off-pod.ts';
import { openProject, servicesOf } from '../../admin/compose/project.ts';
import type { ProjectFlags } from '../../admin/compose/project.ts';
import { kinds, serviceOf } from '../../admin/deploy/installed.ts';
import { table } from '../status.ts';

export interface PsFlags extends ProjectFlags {
  readonly all?: boolean;
  readonly quiet?: boolean;
  readonly services?: boolean;
  readonly status?: readonly string[];
  readonly format: 'table' | 'json';
}

/** The names and values of Compose's JSON. */
interface Condition {
  readonly State: 'created' | 'running' | 'restarting' | 'removing' | 'exited';
  readonly Status: string;
  readonly Health?: string;
  readonly ExitCode?: number;
}

export async function ps(names: readonly string[], flags: PsFlags): Promise<void> {
  const project = await openProject(flags),
    { client, namespace } = project;
  const services = await servicesOf(project, names);
  const doors = await Promise.all([kinds.service, kinds.ingress].map((kind) => client.list(kind, { namespace })));
  const runs = (await listOneOffs(client, namespace)).filter((pod) => pod.metadata.labels?.[oneOffLabel] === 'run');
  const all = services.flatMap(({ name, label, workloads, pods }) => {
    const addresses = doors.flatMap(({ items }) => items.filter((each) => serviceOf(each) === label).flatMap(portsOf));
    const row = (pod: Pod | undefined, ports: readonly string[]): Condition & Record<string, string | number> => ({
      Name: pod?.metadata.name ?? label,
      Project: project.name,
      Service: name,
      Image: textAt(listAt(pod?.spec ?? templateOf(workloads), 'containers')[0], 'image').replace(/@.*/, ''),
      Node: pod?.spec.nodeName ?? '',
      Ports: ports.join(', '),
      Health: '',
      ExitCode: 0,
      ...(pod === undefined ? conditionWithoutPods(workloads) : conditionOf(pod)),
    });
    const own = runs.filter((pod) => flags.all === true && pod.spec.containers[0]?.name === label);
    return [
      ...(pods.length === 0 && workloads.length > 0 ? [row(undefined, [])] : pods.map((pod) => row(pod, addresses))),
      ...own.map((pod) => row(pod, [])),
    ];
  });
  const rows = all.filter(({ State }) => flags.status?.includes(State) ?? (flags.all === true || State !== 'exited'));
  const columns = ['Name', 'Image', 'Service', 'Status', 'Node', 'Ports'];
  const lines =
    flags.services || flags.quiet
      ? new Set(rows.map((row) => row[flags.services ? 'Service' : 'Name']))
      : flags.format === 'json'
        ? rows.map((row) => JSON.stringify(row))
        : [
            table(
              columns.map((column) => column.toUpperCase()),
              rows.map((row) => columns.map((column) => `${row[column]}`)),
            ),
          ];
  for (const line of lines) console.log(line);
}

const templateOf = ([workload]: readonly KubeObject[]): unknown => at(workload, 'spec.template.spec');

function portsOf(object: KubeObject): string[] {
  const ports = textAt(object, 'spec.type') === 'LoadBalancer' ? listAt(object, 'spec.ports') : [];
  return [
    ...listAt(object, 'spec.rules').map((rule) => textAt(rule, 'host') || '80/tcp'),
    ...ports.map((port) => `${numberAt(port, 'port')}/${textAt(port, 'protocol').toLowerCase()}`),
  ];
}

function conditionWithoutPods([workload]: readonly KubeObject[]): Condition {
  const isWanted = workload?.kind === 'Deployment' && numberAt(workload, 'spec.replicas') !== 0;
  return isWanted ? { State: 'created', Status: 'Waiting for a pod' } : { State: 'exited', Status: 'Stopped' };
}

export function conditionOf(pod: Pod, nowMs = Date.now()): Condition {
  const { state, lastState, restartCount = 0 } = pod.status?.containerStatuses?.[0] ?? {};
  const end = state?.terminated ?? lastState?.terminated,
    hasEnded = pod.status?.phase === 'Succeeded' || pod.status?.phase === 'Failed';
  const ExitCode = end?.exitCode ?? (hasEnded ? 137 : 0);
  if (hasEnded) return { State: 'exited', Status: `Exited (${ExitCode})`, ExitCode };
  if (pod.metadata.deletionTimestamp !== undefined) return { State: 'removing', Status: 'Stopping' };
  if (state?.running !== undefined) {
    const hasCheck = pod.spec.containers[0]?.readinessProbe?.exec !== undefined;
    const Health = hasCheck ? (isReady(pod) ? 'healthy' : 'unhealthy') : '';
    const notes = [Health || (isReady(pod) ? '' : 'not ready'), restartCount > 0 ? `restarts: ${restartCount}` : ''];
    const age = ageText(nowMs - Date.parse(state.running.startedAt ?? ''));
    return { State: 'running', Health, Status: `Up ${age} (${notes.filter(Boolean).join(', ')})`.replace(' ()', '') };
  }
  if (end !== undefined) return { State: 'restarting', Status: `Restarting (${ExitCode})`, ExitCode };
  return { State: 'created', Status: state?.waiting?.reason ?? 'Waiting for a node' };
}

function ageText(ms: number): string {
  const units = { day: 86_400_000, hour: 3_600_000, minute: 60_000 };
  const [name, size] = Object.entries(units).find(([, each]) => ms >= 2 * each) ?? ['second', 1000];
  const count = Math.max(0, Math.floor(ms / size));
  return `${count} ${name}${count === 1 ? '' : 's'}`;
}
