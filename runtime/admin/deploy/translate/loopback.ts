// Ports on 127.0.0.1. They are published only for a service on the host's network, such as a proxy in front of the others.

import { at, listAt } from '../../../../cluster/objects/fields.ts';
import { liveWorkloadOf, objectName } from './context.ts';
import type { ServiceContext } from './context.ts';
import { containerIn } from './deployed.ts';
import { nodeOf } from './placement.ts';
import { isGlobal } from './project.ts';

export interface HostPort {
  readonly hostIP: string;
  readonly hostPort: number;
  readonly containerPort: number;
  readonly protocol: string;
}

export function loopbackPortsOf(context: ServiceContext): HostPort[] {
  const { name, project, service, surroundings } = context;
  const live = liveWorkloadOf(surroundings, name),
    hasThem = listAt(containerIn(live), 'ports').some((each) => at(each, 'hostPort'));
  // A service of another profile may still be running.
  const services = { ...project.services, ...(hasThem && surroundings.otherServices) };
  const [client, onHost = {}] = Object.entries(services).find(([, each]) => each.network_mode === 'host') ?? [];
  const isWanted =
    client !== undefined &&
    service.network_mode !== 'host' &&
    service.network_mode !== 'none' &&
    (service.deploy?.replicas ?? service.scale ?? 1) <= 1 &&
    surroundings.original?.isGone !== false;
  // Release 0.5.0 published none, and its services must not restart unasked.
  const mayAdd = live === undefined || hasThem || surroundings.renews;
  const isNear =
    surroundings.hasOneNode ||
    isGlobal(service) ||
    (nodeOf(service) !== undefined && nodeOf(service) === nodeOf(onHost));

  return (service.ports ?? []).flatMap(({ target, published = '0', host_ip: hostIP = '', protocol = 'tcp' }) => {
    if (!isOnLoopback(hostIP)) return [];
    const hostPort = Number.parseInt(published, 10);
    const warn = (text: string): void => context.warn('ports', `${hostIP}:${hostPort} ${text}`);
    const forward = `kubectl -n ${objectName(project.name)} port-forward ${isGlobal(service) ? 'daemonset' : 'deployment'}/${objectName(name)} ${target}`;
    if (!isWanted || !hostPort || hostIP === '::1')
      warn(`is not published; reach it with \`${forward}\`, or set x-shoal.domain in place of a proxy on the host`);
    else if (!mayAdd) warn(`is not published; if ${client} needs it, deploy ${name} with --force-recreate`);
    else {
      if (!isNear)
        warn(
          `is open only on the service's own node; if ${client} needs it, give both deploy.placement.constraints: [node.hostname == NAME]`,
        );
      return { hostIP, hostPort, containerPort: target, protocol: protocol.toUpperCase() };
    }
    return [];
  });
}

type ContainerPort = Pick<HostPort, 'containerPort' | 'protocol'>;

/** A container lists each of its ports once. */
export function withHostPorts(named: readonly ContainerPort[], hostPorts: readonly HostPort[]): ContainerPort[] {
  const same = Map.groupBy([...named, ...hostPorts], (each) => `${each.containerPort}/${each.protocol}`);
  return [...same.values()].map((ports) => ports.reduce((a, b) => ({ ...b, ...a })));
}

export const isOnLoopback = (ip: string): boolean => /^(127\.|::1$)/.test(ip);
