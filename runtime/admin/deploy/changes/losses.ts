// Finds the domains, passwords and services that a plan takes away from a project.

import { hostsOf } from '../../../../cluster/objects/network/ingress.ts';
import { hasPassword } from '../../../../cluster/objects/network/site.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { isOurs, serviceOf, workloadsIn } from '../live/installed.ts';
import { supersededIn } from './leftovers.ts';
import type { Situation } from '../situation.ts';
import { runsIn } from '../translate/workload.ts';

/** One sentence for each. */
export function lossesOf({
  plan,
  installed,
  inFile,
  prune,
}: Pick<Situation, 'plan' | 'installed' | 'inFile' | 'prune'>): string[] {
  const isPlanned = (object: KubeObject): boolean => plan.units.some((unit) => runsIn(unit, serviceOf(object)));
  const hasLeft = (object: KubeObject): boolean => !isPlanned(object) && !inFile.includes(serviceOf(object) ?? '');
  const isRemoved = (object: KubeObject): boolean =>
    hasLeft(object) && (prune || supersededIn(plan, [object]).length > 0);
  const before = installed.filter((object) => object.kind === 'Ingress' && isOurs(object));
  const planned = plan.units.flatMap(({ network }) => network.filter(({ kind }) => kind === 'Ingress'));
  const after = [...(planned as KubeObject[]), ...before.filter((each) => !isPlanned(each) && !isRemoved(each))];
  const ofSites = before.flatMap((old) =>
    hostsOf(old).flatMap((host) => {
      const next = after.find((each) => hostsOf(each).includes(host));
      if (next === undefined) return [domainLoss(host)];
      return hasPassword(old) && !hasPassword(next) ? [`${host} would no longer ask for a password`] : [];
    }),
  );
  const pruned = workloadsIn(installed).filter((each) => prune && hasLeft(each));
  return [...ofSites, ...new Set(pruned.map((each) => serviceLoss(serviceOf(each) ?? '')))];
}

export const domainLoss = (host: string): string => `the domain ${host} would no longer be served`;
export const serviceLoss = (service: string): string => `the service ${service} would be removed`;
