// `deploy.mode: global`: a service that runs on every node that meets its constraints, as a DaemonSet.

import { at } from '../../../../cluster/objects/fields.ts';
import { volumesOf } from './claims.ts';
import { lackOf, mayUse } from './context.ts';
import type { ServiceContext } from './context.ts';
import { isGlobal, isUnnamed, networkOwnerOf } from './project.ts';

/** Refuses what can't be on every node at once. */
export function checkMode(context: ServiceContext, isOneOff: boolean): void {
  const { name, service, project, surroundings } = context;
  const { mode = 'replicated', replicas = service.scale } = service.deploy ?? {};
  if (!['replicated', 'replicated-job', 'global'].includes(mode))
    context.refuse('deploy.mode', `expected replicated, replicated-job or global, not ${mode}`);
  if (!isGlobal(service)) return;
  if (!surroundings.isPortable && !mayUse(surroundings, 'global-services'))
    context.refuse('deploy.mode', lackOf('global-services'));
  if (isOneOff) context.refuse('deploy.mode', "a global service keeps running, so it can't be a one-off");
  if (replicas !== undefined)
    context.refuse('deploy.replicas', 'a global service has one replica on each node; choose nodes with constraints');
  if (at(service, 'x-shoal.schedule') !== undefined)
    context.refuse('x-shoal.schedule', 'a run would be on only one node; move the schedule to another service');
  if (
    networkOwnerOf(service) !== undefined ||
    Object.values(project.services).some((each) => networkOwnerOf(each) === name)
  )
    context.refuse('deploy.mode', "a global service can't share a network with `network_mode: service:NAME`");
  checkVolumes(context);
}

function checkVolumes(context: ServiceContext): void {
  const { name, service, project, surroundings } = context;
  for (const { source = '', target } of service.volumes ?? []) {
    if (!volumesOf(service).includes(source) || project.volumes?.[source]?.driver_opts) continue;
    context.refuse(
      'volumes',
      `the volume at ${target} is on one node at a time; for a folder on each node, mount an absolute path such as /srv/${name}`,
    );
  }
  const unnamed = (service.volumes ?? []).filter(isUnnamed).map(({ target }) => target);
  const fleeting = [...new Set([...unnamed, ...(surroundings.configOf?.(name)?.volumes ?? [])])].filter(
    (path) => !service.volumes?.some((mount) => !isUnnamed(mount) && mount.target === path),
  );
  if (fleeting.length > 0)
    context.warn('volumes', `as in Swarm, ${fleeting.join(', ')} starts afresh in each container of a global service`);
}

/** As in Swarm, a node's old pod stops before its new one starts, unless the file asks otherwise. */
export function daemonStrategyOf(context: ServiceContext, hasHostPorts: boolean): { value: object; overlaps: boolean } {
  const { network_mode: networkMode, deploy } = context.service;
  const { order, parallelism = 1 } = deploy?.update_config ?? {};
  const step = parallelism || '100%';
  const holdsPorts = networkMode === 'host' || hasHostPorts;
  if (order === 'start-first' && holdsPorts)
    context.warn('deploy.update_config.order', "ignored: two pods can't listen on the same port of a node");
  const surges = order === 'start-first' && !holdsPorts;
  const rollingUpdate = surges ? { maxSurge: step, maxUnavailable: 0 } : { maxSurge: 0, maxUnavailable: step };
  // In either order, other pods serve while one stops.
  return { value: { type: 'RollingUpdate', rollingUpdate }, overlaps: true };
}
