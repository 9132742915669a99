// Finds the domains, guards, services and clients that a plan takes away from a project, and the domains that its labels expose.

import { hostsOf } from '../../../../cluster/objects/network/ingress.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { findIn, isOurs, serviceOf, workloadsIn } from '../live/installed.ts';
import { guardLosses, newLabelDomains } from './exposures.ts';
import { isOnHost } from './host-network.ts';
import { supersededIn } from './leftovers.ts';
import type { Situation } from '../situation.ts';
import { runsIn } from '../translate/workload.ts';
import type { Unit } from '../translate/workload.ts';

/** One sentence for each. */
export function lossesOf({
  plan,
  installed,
  inFile,
  prune,
  original,
  before: deployed,
}: Pick<Situation, 'before' | 'plan' | 'installed' | 'inFile' | 'prune' | 'original'>): string[] {
  const isPlanned = (object: KubeObject): boolean => plan.units.some((unit) => runsIn(unit, serviceOf(object)));
  const hasLeft = (object: KubeObject): boolean => !isPlanned(object) && !inFile.includes(serviceOf(object) ?? '');
  const isRemoved = (object: KubeObject): boolean =>
    hasLeft(object) && (prune || supersededIn(plan, [object]).length > 0);
  const before = installed.filter((object) => object.kind === 'Ingress' && isOurs(object));
  const planned = plan.units.flatMap(({ network }) => network.filter(({ kind }) => kind === 'Ingress'));
  const after = [...(planned as KubeObject[]), ...before.filter((each) => !isPlanned(each) && !isRemoved(each))];
  const served = new Set(after.flatMap(hostsOf));
  const ofSites = [
    ...[...new Set(before.flatMap(hostsOf))].filter((host) => !served.has(host)).map(domainLoss),
    ...guardLosses(before, after),
    ...newLabelDomains({ installed, before: deployed }, planned as KubeObject[]),
  ];
  const pruned = workloadsIn(installed).filter((each) => prune && hasLeft(each));
  const isolated = plan.units.filter((unit) => isNewlyIsolated(unit, deployed, installed));
  // Release 0.11.0 left a copy on the host's network.
  const offHost = plan.units.filter(
    ({ workload }) => original?.isGone === false && isOnHost(findIn(installed, workload)),
  );
  return [
    ...ofSites,
    ...new Set(offHost.map(({ name }) => `${name} would leave the host's network, since this is a restored copy`)),
    ...new Set(pruned.map((each) => serviceLoss(serviceOf(each) ?? ''))),
    ...new Set(isolated.map(({ name }) => clientLoss(name))),
  ];
}

/** Release 0.11.0 recorded no shared networks, and left a service on an external one open to every pod. */
function isNewlyIsolated(unit: Unit, deployed: readonly Unit[], installed: readonly KubeObject[]): boolean {
  const policy = unit.network.find(({ kind }) => kind === 'NetworkPolicy');
  if (policy === undefined || !unit.sharedNetworks?.some(({ isExternal }) => isExternal)) return false;
  if (findIn(installed, unit.workload) === undefined || findIn(installed, policy) !== undefined) return false;
  return !deployed.some(({ name, sharedNetworks }) => name === unit.name && sharedNetworks !== undefined);
}

const clientLoss = (service: string): string =>
  `only services that share a network with ${service} would still reach it, except at its domains and published ports`;

export const domainLoss = (host: string): string => `the domain ${host} would no longer be served`;
export const serviceLoss = (service: string): string => `the service ${service} would be removed`;
