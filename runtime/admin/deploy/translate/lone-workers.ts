// Decides which services must never run twice. Compose never runs two containers of one replica, and a scheduler counts
// on that. A service that others call is better off overlapping its successor, and running on without a quorum.

import { numberAt } from '../../../../cluster/objects/fields.ts';
import { loneAnnotation } from '../../../../cluster/objects/records/applications/lone-workers.ts';
import { liveWorkloadOf, mayUse } from './context.ts';
import type { ServiceContext } from './context.ts';
import type { Reach } from './network.ts';

/** `replicas` is undefined if the number that the cluster has stays. */
export function isLoneWorker(context: ServiceContext, reach: Reach, replicas: number | undefined): boolean {
  const { name, service, project, surroundings } = context;
  if (surroundings.isAsUnderDocker === true) return false;
  const count = replicas ?? numberAt(liveWorkloadOf(surroundings, name), 'spec.replicas') ?? 1;
  const mayRunTwice = count > 1 || (service.ownVolumes?.length ?? 0) > 1;
  if (mayRunTwice || service.deploy?.update_config?.order === 'start-first') return false;
  const imagePorts = surroundings.configOf?.(name)?.ports ?? [];
  if (reach.ports.length > 0 || reach.webPort !== undefined || imagePorts.length > 0) return false;
  const services = Object.values({ ...surroundings.otherServices, ...project.services });
  return !services.some(({ depends_on: needs = {} }) => Object.hasOwn(needs, name));
}

/** For the Deployment. Its pod template stays as it is, so a service that becomes lone, or ceases to be, isn't restarted. */
export const loneMarkOf = ({ surroundings }: ServiceContext, isLone: boolean): Record<string, string> =>
  isLone && mayUse(surroundings, 'lone-workers') ? { [loneAnnotation]: 'true' } : {};

/** Kubernetes doesn't know the mark, but can at least stop the old pod first, though before the new image is pulled. */
export const loneStrategyOf = ({ surroundings }: ServiceContext, isLone: boolean): object | undefined =>
  isLone && surroundings.isPortable ? { type: 'Recreate' } : undefined;
