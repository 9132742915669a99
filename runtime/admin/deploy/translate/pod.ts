// The settings of a service's pod that are not its container's or its volumes'.

import { isIP } from 'node:net';
import {
  hostGatewayAnnotation,
  isHostsName,
} from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import { nameError } from '../../../../cluster/objects/values/names.ts';
import { needsShoal, mayUseShoal, objectName, unlessEmpty } from './context.ts';
import type { ServiceContext } from './context.ts';
import { hasNodeFiles, placementOf, tieAdvice } from './placement.ts';
import { antiAffinityOf } from './replica-limit.ts';
import { networkOwnerOf } from './project.ts';
import { idOf } from './security.ts';
import { isTemplate } from './swarm.ts';

/** `isAlone`: the service has a single replica. */
export function podSettingsOf(context: ServiceContext, isAlone: boolean): object {
  const { service } = context;
  const hostNetwork = isHosts(context, 'network_mode', [
      'bridge',
      'default',
      'none',
      `service:${networkOwnerOf(service)}`,
    ]),
    hostPID = isHosts(context, 'pid', []);
  // With its own name as its host name, a container reaches itself by that name before it is ready.
  const hostname = service.hostname ?? (isAlone ? objectName(context.name) : undefined);
  return {
    hostname: hostNetwork || hostname === undefined || isTemplate(hostname) ? undefined : hostnameOf(context, hostname),
    hostNetwork,
    hostPID,
    hostIPC: isHosts(context, 'ipc', ['private', 'shareable']),
    // The program then isn't process 1, which ignores signals that it doesn't handle.
    shareProcessNamespace: hostPID ? undefined : service.init,
    hostAliases: unlessEmpty(
      service.extra_hosts?.filter((entry) => !gatewayEntry.test(entry)).map((entry) => hostAliasOf(context, entry)),
    ),
    dnsPolicy: hostNetwork && 'ClusterFirstWithHostNet',
    dnsConfig: unlessEmpty({
      searches: service.dns_search,
      options: service.dns_opt?.map((option) => option.split(':')).map(([name, value]) => ({ name, value })),
    }),
    securityContext: unlessEmpty({
      supplementalGroups: service.group_add?.flatMap(
        (group) => idOf(context, 'group_add', 'group', String(group)) ?? [],
      ),
      sysctls: unlessEmpty(
        Object.entries(service.sysctls ?? {}).map(([name, value]) => ({ name, value: String(value) })),
      ),
    }),
    ...placementOf(context, antiAffinityOf(context)),
    // Variables such as DB_PORT=tcp://… would be mistaken for the application's settings.
    enableServiceLinks: false,
    automountServiceAccountToken: false,
  };
}

function isHosts(
  context: ServiceContext,
  key: 'network_mode' | 'pid' | 'ipc',
  ordinary: readonly string[],
): true | undefined {
  const mode = context.service[key];
  if (mode === 'host') return true;
  if (mode !== undefined && !ordinary.includes(mode))
    context.refuse(
      key,
      `each service is a pod of its own, so "${mode}" can't work; remove it, and reach other services by name`,
    );
  return undefined;
}

function hostnameOf(context: ServiceContext, name: string): string {
  if (nameError(name, 'label') === null) return name;
  context.warn('hostname', `the container's host name is ${objectName(name)}`);
  return objectName(name);
}

function hostAliasOf(context: ServiceContext, entry: string): object {
  const [, name = '', ip = ''] = /^(.*?)[=:]\[?(.*?)]?$/.exec(entry) ?? [];
  if (isIP(ip) === 0) context.refuse('extra_hosts', `expected an address or host-gateway, not "${ip}"`);
  return { ip, hostnames: [name.toLowerCase()] };
}

const gatewayEntry = /^(.*)[=:]host-gateway$/;

/** The pod's annotation for the names that lead to its node. */
export function hostGatewayOf(context: ServiceContext): object {
  const names = (context.service.extra_hosts ?? []).flatMap((entry) => gatewayEntry.exec(entry)?.[1] ?? []);
  if (names.length === 0) return {};
  for (const name of names.filter((each) => !isHostsName(each)))
    context.refuse('extra_hosts', `"${name}" is not a host name`);
  if (!mayUseShoal(context.surroundings)) context.refuse('extra_hosts', `host-gateway: ${needsShoal}`);
  else if (!hasNodeFiles(context.service))
    context.warn(
      'extra_hosts',
      `host-gateway is whichever node runs the service; if it must be a certain one, ${tieAdvice}`,
    );
  return { [hostGatewayAnnotation]: names.join(',') };
}
