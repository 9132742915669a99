// Finds a project in the cluster, and its services by the names that the compose file gives them.

import { withAt } from '../../../cluster/objects/fields.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import type { Client } from '../../../sdk/client.ts';
import { endpointOf } from '../../client/kubeconfig.ts';
import type { Endpoint } from '../../client/kubeconfig.ts';
import { remoteCommand } from '../../client/remote-command.ts';
import type { ContainerName } from '../../client/remote-command.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { projectClient } from '../deploy/live/client.ts';
import { openCompose, readOutlineIfComplete } from '../deploy/compose/compose.ts';
import type { Compose, ComposeFlags } from '../deploy/compose/compose.ts';
import { namespaceFor } from '../deploy/live/history.ts';
import { kinds, podKind, serviceOf, workloadsIn, listKind } from '../deploy/live/installed.ts';
import { podsOf } from '../deploy/live/stop.ts';
import { objectName } from '../deploy/translate/context.ts';
import { claimsNamedBy, guestsOf } from '../deploy/translate/deployed.ts';
import type { Project } from '../deploy/translate/project.ts';
import { openWithStored } from '../deploy/variables/with-stored.ts';
import { unfinishedImportOf } from './import-marks.ts';
import type { Program } from './programs.ts';

export type ProjectFlags = ClientFlags & ComposeFlags;

export interface LiveProject {
  readonly client: Client;
  readonly endpoint: Endpoint;
  readonly name: string;
  readonly namespace: string;
  /** Null if only the project's name was given. */
  readonly file: Project | null;
  readonly compose: Compose | null;
  /** The names in the file, also those of profiles that are not active. */
  allServices(): Promise<string[]>;
}

export interface LiveService {
  /** As the file spells it. */
  readonly name: string;
  /** The value of its objects' service label. */
  readonly label: string;
  readonly workloads: readonly KubeObject[];
  /** The oldest first. */
  readonly pods: readonly Pod[];
}

/** As in Compose, `-p` without `-f` names a project whatever files there are, unless `needsFile`. */
export async function openProject(flags: ProjectFlags, needsFile = false): Promise<LiveProject> {
  const endpoint = endpointOf(flags);
  const compose = isNamed(flags) && !needsFile ? null : await openWithStored(flags, () => projectClient(endpoint));
  return locate(flags, endpoint, (await compose?.read()) ?? null, compose);
}

/**
 * A faster `openProject` for commands that only look for pods. It runs Compose less often, and the result may
 * have no `compose`.
 */
export async function findProject(flags: ProjectFlags): Promise<LiveProject> {
  const endpoint = endpointOf(flags);
  if (isNamed(flags)) return locate(flags, endpoint, null, null);
  const outline = await readOutlineIfComplete(flags);
  return outline === null ? openProject(flags) : locate(flags, endpoint, outline, null);
}

/** Finds the project by its name alone, so it works while the file still lacks a required variable. */
export async function nameProject(flags: ProjectFlags): Promise<LiveProject> {
  const projectName = flags.projectName ?? (await (await openCompose(flags)).projectName());
  return locate({ ...flags, projectName }, endpointOf(flags), null, null);
}

const isNamed = ({ projectName, file }: ProjectFlags): boolean => projectName !== undefined && file === undefined;

async function locate(
  flags: ProjectFlags,
  endpoint: Endpoint,
  file: Project | null,
  compose: Compose | null,
): Promise<LiveProject> {
  const client = projectClient(endpoint);
  const name = file?.name ?? flags.projectName ?? '';
  const allServices = async (): Promise<string[]> => (await compose?.allServices()) ?? [];
  return { client, endpoint, name, file, compose, allServices, namespace: await namespaceFor(client, name) };
}

/** The services that `names` lists, or all that are deployed. One that is only in the file has no workloads. */
export async function servicesOf(project: LiveProject, names: readonly string[] = []): Promise<LiveService[]> {
  const { client, namespace, file } = project;
  const owners = await Promise.all(
    [kinds.deployment, kinds.daemonSet, kinds.job].map((kind) => listKind(client, kind, namespace)),
  );
  const { items: pods } = await client.list<Pod>(podKind, { namespace });
  const all = workloadsIn(owners.flat());
  const deployed = new Set(all.flatMap(labelsOf)),
    inFile = Object.keys(file?.services ?? {});
  for (const name of names) {
    if (deployed.has(objectName(name)) || inFile.includes(name)) continue;
    const known = deployed.size === 0 ? 'is not deployed' : `has ${[...deployed].sort().join(', ')}`;
    throw new Error(`no such service: ${name}; the project ${project.name} ${known}`);
  }
  return [...(names.length > 0 ? new Set(names.map(objectName)) : deployed)].sort().map((label) => {
    const workloads = all.filter((each) => labelsOf(each).includes(label));
    return {
      name: [...inFile, ...names].find((name) => objectName(name) === label) ?? label,
      label,
      workloads,
      pods: workloads.flatMap((workload) => podsOf(workload, pods).sort(byAge)).map((pod) => withFirst(pod, label)),
    };
  });
}

/** The labels of a workload's own service, and of those that use its network. */
export const labelsOf = (workload: KubeObject): string[] => [serviceOf(workload) ?? [], guestsOf(workload)].flat();

/** Commands act on a pod's first container. This makes it the named one. */
export function withFirst(pod: Pod, container: string): Pod {
  if (pod.spec.containers.length === 1) return pod;
  const ahead = (a: { name: string }, b: { name: string }): number =>
    Number(b.name === container) - Number(a.name === container);
  const statuses = pod.status?.containerStatuses?.toSorted(ahead);
  return withAt(
    withAt(pod, 'spec.containers', pod.spec.containers.toSorted(ahead)),
    'status.containerStatuses',
    statuses,
  );
}

const byAge = ({ metadata: a }: Pod, { metadata: b }: Pod): number =>
  `${a.creationTimestamp} ${a.name}` < `${b.creationTimestamp} ${b.name}` ? -1 : 1;

/** One sentence for each of these claims that an import has left unfinished. */
export async function unfinishedImports(
  { client, namespace }: LiveProject,
  claims: readonly string[],
): Promise<string[]> {
  const { items } = await client.list(kinds.claim, { namespace });
  return items.flatMap((claim) => (claims.includes(claim.metadata.name) && unfinishedImportOf(claim)) || []);
}

export const isRunning = ({ metadata, status }: Pod): boolean =>
  metadata.deletionTimestamp === undefined && status?.containerStatuses?.[0]?.state?.running !== undefined;

export async function refuseUnfinishedImports(
  project: LiveProject,
  services: readonly { readonly workloads: readonly unknown[] }[],
): Promise<void> {
  const doubts = await unfinishedImports(
    project,
    services.flatMap(({ workloads }) => workloads.flatMap(claimsNamedBy)),
  );
  if (doubts.length > 0) throw new Error(`${doubts.join('\n')}\nTo use the data as it is, run \`shoal compose up\`.`);
}

/** The service's running pods, or the one at `index`, counted from 1. Never empty. */
export async function runningPods(project: LiveProject, name: string, index?: number): Promise<[Pod, ...Pod[]]> {
  const running = (await servicesOf(project, [name])).flatMap(({ pods }) => pods.filter(isRunning));
  const [first, ...rest] = index === undefined ? running : running.slice(index - 1, index);
  if (first !== undefined) return [first, ...rest];
  throw new Error(
    running.length === 0
      ? `service "${name}" is not running; see \`shoal compose ps --all\``
      : `service "${name}" has no replica ${index}, only ${running.length}`,
  );
}

export const containerOf = ({ metadata, spec }: Pod): ContainerName => ({
  namespace: metadata.namespace ?? '',
  pod: metadata.name,
  container: spec.containers[0]?.name ?? '',
});

/** A program that runs in the pod. Its arguments are the whole command. */
export const podProgram =
  ({ endpoint }: Pick<LiveProject, 'endpoint'>, pod: Pod): Program =>
  (args, streams) =>
    remoteCommand(endpoint, containerOf(pod), args, streams);
