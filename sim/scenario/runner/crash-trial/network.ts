// How the pods of one host reach each other. It has no DNS server, so every name is in their hosts files.

import { listAt, textAt, withAt } from '../../../../cluster/objects/fields.ts';
import { clusterDomain } from '../../../../cluster/objects/kinds/pod-dns.ts';
import { dnsAliasAnnotation } from '../../../../cluster/objects/network/service-annotations.ts';
import { matchesLabels } from '../../../../cluster/objects/selector.ts';
import type { Service, ServicePort } from '../../../../cluster/objects/types.ts';
import type { Route } from '../../../../cluster/ports.ts';
import type { ObjectInput } from '../../../../sdk/client.ts';
import { ofKind } from '../../file/surroundings/objects.ts';
import { serviceOf } from '../../file/template-replicas.ts';
import type { PlacedPod } from './project.ts';

export interface PlannedNetwork {
  /** With their hosts files. */
  readonly pods: readonly PlacedPod[];
  /** With their cluster IPs. */
  readonly services: readonly Service[];
  readonly routes: readonly Route[];
  readonly addresses: ReadonlyMap<string, string>;
}

interface HostName {
  readonly name: string;
  readonly ip: string;
  /** Set for a short name, which only the pods of this namespace know. */
  readonly namespace?: string | undefined;
}

export function planNetwork(placed: readonly PlacedPod[], objects: readonly ObjectInput[]): PlannedNetwork {
  const services = ofKind<Service>(objects, 'Service').map((service, index) =>
    service.spec.clusterIP === 'None' ? service : withAt(service, 'spec.clusterIP', clusterIpOf(index)),
  );
  const names = services.flatMap((service) => namesOf(service, selectedBy(service, placed)));
  const pods = placed.map((each) => {
    const own = listAt(each.pod, 'spec.hostAliases');
    const taken = new Set(own.flatMap((alias) => listAt(alias, 'hostnames')));
    const further = names
      .filter(({ name, namespace }) => !taken.has(name) && [undefined, each.pod.metadata.namespace].includes(namespace))
      .map(({ name, ip }) => ({ ip, hostnames: [name] }));
    return { ...each, pod: withAt(each.pod, 'spec.hostAliases', [...own, ...further]) };
  });
  const ofWorkloads = placed.map(({ workload, ip }) => ({ name: serviceOf(workload) || workload.metadata.name, ip }));
  return {
    pods,
    services,
    routes: services.flatMap((service) => routesOf(service, selectedBy(service, placed))),
    // The first of equal names wins.
    addresses: new Map([...names, ...ofWorkloads].toReversed().map(({ name = '', ip }) => [name, ip])),
  };
}

const clusterIpOf = (index: number): string => `10.96.${Math.floor(index / 200) + 1}.${(index % 200) + 1}`;

const selectedBy = ({ metadata, spec }: Service, placed: readonly PlacedPod[]): PlacedPod[] =>
  placed.filter(
    ({ pod }) =>
      spec.selector !== undefined &&
      pod.metadata.namespace === metadata.namespace &&
      matchesLabels(spec.selector, pod.metadata.labels),
  );

function namesOf({ metadata, spec }: Service, backends: readonly PlacedPod[]): HostName[] {
  const { name, namespace, annotations } = metadata;
  const spellings = (short: string, ip: string): HostName[] => [
    { name: short, ip, namespace },
    ...['', '.svc', `.svc.${clusterDomain}`].map((suffix) => ({ name: `${short}.${namespace}${suffix}`, ip })),
  ];
  const ips = spec.clusterIP === 'None' ? backends.map(({ ip }) => ip) : [spec.clusterIP ?? ''];
  const aliases = annotations?.[dnsAliasAnnotation]?.split(',') ?? [];
  const members = backends.filter(({ pod }) => textAt(pod, 'spec.subdomain') === name);
  return [
    ...ips.flatMap((ip) => [...spellings(name, ip), ...aliases.map((alias) => ({ name: alias, ip, namespace }))]),
    ...members.flatMap(({ pod, ip }) => spellings(`${pod.spec.hostname}.${name}`, ip)),
  ];
}

function routesOf({ metadata, spec }: Service, backends: readonly PlacedPod[]): Route[] {
  const { clusterIP = 'None', ports = [] } = spec;
  if (clusterIP === 'None') return [];
  return ports.map((port) => ({
    name: `${metadata.namespace}/${metadata.name}:${port.port}`,
    protocol: port.protocol ?? 'TCP',
    clusterIP,
    port: port.port,
    nodePort: 0,
    backends: backends.map((backend) => ({ ip: backend.ip, port: targetOf(port, backend) })),
    // The Services of a compose project pass on the ports that they don't name.
    allPorts: true,
  }));
}

function targetOf({ port, targetPort = port }: ServicePort, { pod }: PlacedPod): number {
  if (typeof targetPort === 'number') return targetPort;
  const declared = pod.spec.containers.flatMap(({ ports = [] }) => ports);
  return declared.find(({ name }) => name === targetPort)?.containerPort ?? port;
}
