// Swarm's `max_replicas_per_node`. A limit of 1 is a required anti-affinity. Nothing enforces a higher one, so it is
// accepted only where the service can't exceed it.

import { at, fieldsOf, numberAt } from '../../../../cluster/objects/fields.ts';
import { volumeGroupOf } from './claims.ts';
import { liveWorkloadOf, selectorOf, unlessEmpty } from './context.ts';
import type { ServiceContext } from './context.ts';
import { hostnameLabel, nodeOf } from './placement.ts';
import { isGlobal, networkOwnerOf } from './project.ts';

const key = 'deploy.placement.max_replicas_per_node';

/** As in Swarm, 0 means none. A global service has one replica on each node anyway. */
const limitOf = ({ service }: ServiceContext): number =>
  (!isGlobal(service) && service.deploy?.placement?.max_replicas_per_node) || Infinity;

/** `replicas` is undefined if the number that the cluster has stays. */
const countOf = ({ name, surroundings }: ServiceContext, replicas: number | undefined): number =>
  replicas ?? numberAt(liveWorkloadOf(surroundings, name), 'spec.replicas') ?? 1;

export function checkReplicaLimit(context: ServiceContext, replicas: number | undefined): void {
  const limit = limitOf(context);
  if (countOf(context, replicas) <= limit) return;
  const tie = whyOnOneNode(context);
  if (tie !== null) context.refuse(key, `${tie}; remove the limit, or lower the replicas to ${limit}`);
  else if (limit > 1)
    context.refuse(key, 'only a limit of 1 can be enforced; without a limit, replicas are still spread over the nodes');
}

function whyOnOneNode({ project, service }: ServiceContext): string | null {
  const [volume] = volumeGroupOf(project, service);
  if (volume !== undefined) return `the replicas share the volume ${volume}, so they run on one node`;
  const node = nodeOf(service);
  return node === undefined ? null : `all replicas are tied to ${node}`;
}

/** Under a limit, replicas that were added by hand count, or an update would stop them all at once. */
export const replicasToUpdate = (context: ServiceContext, replicas: number | undefined): number =>
  limitOf(context) === Infinity ? (replicas ?? 1) : countOf(context, replicas);

/** Whether an update must stop an old pod first, to keep to the limit. It warns if the file asks for the opposite. */
export function limitForbidsSurge(context: ServiceContext, replicas: number): boolean {
  const { service } = context;
  const limit = limitOf(context);
  const count = Math.max(1, replicas);
  const { order, parallelism = 1 } = service.deploy?.update_config ?? {};
  if (count + Math.min(count, parallelism || count) <= limit) return false;
  if (order !== 'start-first') return true;
  if (limit === 1 && whyOnOneNode(context) === null && !service.ownVolumes?.length) return false;
  context.warn(
    'deploy.update_config.order',
    'ignored: a new pod beside the old one could exceed max_replicas_per_node',
  );
  return true;
}

/** Services that share a pod have one replica, and never overlap. */
export function antiAffinityOf(context: ServiceContext): object | undefined {
  const { name, service, project } = context;
  const sharesPod =
    networkOwnerOf(service) !== undefined ||
    Object.values(project.services).some((other) => networkOwnerOf(other) === name);
  if (limitOf(context) !== 1 || sharesPod) return undefined;
  const term = { topologyKey: hostnameLabel, labelSelector: { matchLabels: selectorOf(name) } };
  return { requiredDuringSchedulingIgnoredDuringExecution: [term] };
}

/** For a pod that runs a command beside the workload's replicas. It isn't one of them, so it may share their nodes. */
export const affinityBeside = (workload: unknown): object | undefined =>
  unlessEmpty({ ...fieldsOf(at(workload, 'spec.template.spec.affinity')), podAntiAffinity: undefined });
