// Finds the services through which users reach a project, and tells whether they serve.

import { isReady } from '../../../../cluster/objects/conditions.ts';
import { at, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import { webPortName } from '../../../../cluster/objects/network/site.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import type { Client } from '../../../../sdk/client.ts';
import { serviceOf } from '../live/installed.ts';
import { isServerError, visit } from './site-checks.ts';
import type { CheckedSite } from './site-checks.ts';
import { containersPath } from '../translate/deployed.ts';
import { runsIn } from '../translate/workload.ts';
import type { Unit } from '../translate/workload.ts';
import { isServer } from '../../../../cluster/objects/records/projects/servers.ts';

/**
 * The services with a site or a published port. In a project that has neither, any service may be doing its users' work,
 * except a backend: one that others depend on, that depends on none, and that isn't among the `changed` services.
 */
export function entrancesOf(units: readonly Unit[], changed: readonly string[] = []): Unit[] {
  const servers = units.filter(({ workload }) => isServer(workload));
  if (servers.some(isPublic)) return servers.filter((unit) => isPublic(unit) || hasOtherPort(unit));
  const isNeeded = (unit: Unit): boolean => units.some(({ after }) => after.some(({ name }) => runsIn(unit, name)));
  const isBackend = (unit: Unit): boolean => isNeeded(unit) && unit.after.length === 0 && !changed.includes(unit.name);
  return servers.filter((unit) => !isBackend(unit) || hasOtherPort(unit));
}

const isLoadBalancer = (object: object): boolean => textAt(object, 'spec.type') === 'LoadBalancer';

/** Whether the object lets users in from outside the cluster. */
export const isPublicRoute = (object: { readonly kind: string }): boolean =>
  object.kind === 'Ingress' || isLoadBalancer(object);

export const isPublic = ({ network, paths = [] }: Unit): boolean => network.some(isPublicRoute) || paths.length > 0;

/** Whether the service publishes a port other than its site's. A failing page says nothing about that port. */
function hasOtherPort({ workload, network }: Unit): boolean {
  if (at(workload, 'spec.template.spec.hostNetwork') === true) return true;
  const ports = listAt(workload, containersPath).flatMap((container) => listAt(container, 'ports'));
  const web = ports.find((port) => at(port, 'name') === webPortName);
  const onHost = ports.filter((port) => at(port, 'hostPort') !== undefined).map((port) => at(port, 'containerPort'));
  const balanced = network.filter(isLoadBalancer).flatMap((service) => listAt(service, 'spec.ports'));
  const targets = [...onHost, ...balanced.map((port) => at(port, 'targetPort'))];
  return targets.some((target) => target !== at(web, 'containerPort'));
}

export const takesRequests = (pod: Pod): boolean => isReady(pod) && pod.metadata.deletionTimestamp === undefined;

export const sitesOf = ({ name }: Unit, sites: readonly CheckedSite[]): CheckedSite[] =>
  sites.filter(({ ingress }) => serviceOf(ingress) === name);

/** A ready entrance may be serving users, unless its `sites` are the only way in, and all answer with an error. */
export async function mayServe(client: Client, entrance: Unit, sites: readonly CheckedSite[]): Promise<boolean> {
  if (sites.length === 0 || hasOtherPort(entrance)) return true;
  for (const site of sites) if (!isServerError(await visit(client, site))) return true;
  return false;
}
