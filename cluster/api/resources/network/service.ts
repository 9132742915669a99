// Service: one address for pods that come and go. Addresses and node ports are given out when the write is
// applied (`cluster/state/allocate.ts`), so that no two peers can give out the same.
// Source: Kubernetes, core/v1 SetDefaults_Service, pkg/registry/core/service and printService.

import type { Resource } from '../../model/resource.ts';
import type { KubeObject, Service, ServicePort } from '../../../objects/types.ts';
import { ageColumn, formatLabels, nameColumn, orNone, text, wide } from '../shared/columns.ts';
import { kind, statusStrategy, withStatus } from '../shared/kind.ts';
import { allocatesNodePorts } from '../../../state/allocate.ts';
import { needsHealthCheck } from '../../../state/health-check-ports.ts';
import { isExternallyAccessible } from './service-traffic.ts';
import { validateService } from './servicevalidate.ts';
import type { Loose } from '../shared/validate.ts';

/** With the fields that have but one value here, and that `types.ts` therefore does not name. */
export type ServiceSpec = NonNullable<Loose<Service>['spec']> & {
  readonly ipFamilies?: readonly string[]; readonly ipFamilyPolicy?: string;
};
type Port = Loose<ServicePort>;

const specOf = (one: KubeObject): ServiceSpec => (one as { spec?: ServiceSpec }).spec ?? {};
const withSpec = (one: KubeObject, spec: ServiceSpec): KubeObject => Object.assign({ ...one }, { spec });

export const service: Resource = kind({
  group: '', version: 'v1', resource: 'services', singular: 'service', kind: 'Service', shortNames: ['svc'],
  categories: ['all'], subresources: ['status', 'proxy'], nameRule: 'label',
  columns: [
    nameColumn,
    text('Type', 'Type of the service.', (one) => specOf(one).type ?? ''),
    text('Cluster-IP', 'Internal IP address.',
      (one) => orNone(specOf(one).clusterIPs?.[0] || specOf(one).clusterIP)),
    text('External-IP', 'External IP addresses.', externalAddress),
    text('Port(s)', 'Service ports, as port:nodePort/protocol.',
      (one) => orNone((specOf(one).ports ?? []).map(portText).join(','))),
    ageColumn,
    wide(text('Selector', 'Label selector for pods.',
      (one) => formatLabels(specOf(one).selector))),
  ],
  fields: {
    'spec.clusterIP': (one) => specOf(one).clusterIP ?? '',
    'spec.type': (one) => specOf(one).type ?? '',
  },
  defaults: (one) => withSpec(one, defaultSpec(specOf(one))),
  prepareCreate: (one) => withStatus(withSpec(one, allocated(specOf(one))), { loadBalancer: {} }),
  prepareUpdate: (one, old) =>
    statusStrategy.prepareUpdate(withSpec(one, keepAllocated(allocated(specOf(one)), specOf(old))), old),
  prepareStatus: statusStrategy.prepareStatus,
  validate: (one, old) => validateService(specOf(one), old === null ? null : specOf(old)),
});

function defaultSpec(spec: ServiceSpec): ServiceSpec {
  const type = spec.type || 'ClusterIP';
  const { sessionAffinityConfig, ...rest } = spec;
  const timeoutSeconds = sessionAffinityConfig?.clientIP?.timeoutSeconds ?? 10_800;
  const whole: ServiceSpec = {
    ...rest, type, sessionAffinity: spec.sessionAffinity || 'None',
    ...(spec.sessionAffinity === 'ClientIP' ? { sessionAffinityConfig: { clientIP: { timeoutSeconds } } } : {}),
    ...(spec.ports === undefined ? {} : { ports: spec.ports.map(defaultPort) }),
  };
  if (type === 'ExternalName') return whole;
  return {
    ...whole,
    internalTrafficPolicy: spec.internalTrafficPolicy || 'Cluster',
    ...(isExternallyAccessible(whole) ? { externalTrafficPolicy: spec.externalTrafficPolicy || 'Cluster' } : {}),
    ...(type === 'LoadBalancer'
      ? { allocateLoadBalancerNodePorts: spec.allocateLoadBalancerNodePorts ?? true } : {}),
  };
}

/** What Kubernetes' allocator fills in, and who makes the Service therefore does not own. */
function allocated(spec: ServiceSpec): ServiceSpec {
  const isShort = spec.clusterIP && spec.clusterIPs === undefined;
  const addressed = isShort ? { ...spec, clusterIPs: [spec.clusterIP] } : spec;
  if (spec.type === 'ExternalName') return addressed;
  return {
    ...addressed,
    // The cluster has IPv4 addresses only.
    ipFamilies: spec.ipFamilies ?? ['IPv4'],
    ipFamilyPolicy: spec.ipFamilyPolicy || 'SingleStack',
  };
}

function defaultPort(port: Port): Port {
  const targetPort = port.targetPort || port.port;
  return {
    ...port, protocol: port.protocol || 'TCP', ...(targetPort === undefined ? {} : { targetPort }),
  };
}

const hasClusterIp = (spec: ServiceSpec): boolean => spec.type !== 'ExternalName';
const hasNodePorts = (spec: ServiceSpec): boolean => spec.type === 'NodePort' || spec.type === 'LoadBalancer';

/** An update that leaves out what was given out keeps it; one that changes the type gives it back. */
function keepAllocated(spec: ServiceSpec, old: ServiceSpec): ServiceSpec {
  let kept = spec;
  if (hasClusterIp(spec) && hasClusterIp(old)) {
    const clusterIP = spec.clusterIP || old.clusterIP;
    const addresses = spec.clusterIPs ?? (clusterIP === old.clusterIP ? old.clusterIPs : undefined);
    kept = {
      ...kept, ...(clusterIP === undefined ? {} : { clusterIP }),
      ...(addresses === undefined ? {} : { clusterIPs: addresses }),
    };
  }
  if (!hasClusterIp(spec) && hasClusterIp(old) && spec.clusterIP === old.clusterIP) {
    const { clusterIP: _, clusterIPs: __, ipFamilies: ___, ipFamilyPolicy: ____, ...rest } = kept;
    kept = rest;
  }
  if (needsHealthCheck(spec) && !spec.healthCheckNodePort && old.healthCheckNodePort) {
    kept = { ...kept, healthCheckNodePort: old.healthCheckNodePort };
  }
  const ports = kept.ports?.map((port) => keepNodePort(port, spec, old));
  return withoutOutdated(ports === undefined ? kept : { ...kept, ports }, old);
}

/** What defaults once filled in for a type that it is no more, and nobody has changed since, goes with it. */
function withoutOutdated(spec: ServiceSpec, old: ServiceSpec): ServiceSpec {
  const isBalanced = ({ type }: ServiceSpec): boolean => type === 'LoadBalancer';
  const fields = [
    ['externalTrafficPolicy', isExternallyAccessible], ['healthCheckNodePort', needsHealthCheck],
    ['allocateLoadBalancerNodePorts', isBalanced], ['loadBalancerClass', isBalanced],
  ] as const;
  const kept = { ...spec };
  for (const [field, applies] of fields) {
    if (applies(old) && !applies(spec) && spec[field] === old[field]) delete kept[field];
  }
  return kept;
}

function keepNodePort(port: Port, spec: ServiceSpec, old: ServiceSpec): Port {
  if (!hasNodePorts(old)) return port;
  if (!hasNodePorts(spec)) {
    const same = old.ports?.find((one) => one.port === port.port && one.protocol === port.protocol);
    if (same === undefined || port.nodePort !== same.nodePort) return port;
    const { nodePort: _, ...rest } = port;
    return rest;
  }
  if (!allocatesNodePorts(spec)) return port;
  // By its name: who moves a port to another number keeps the way in from outside.
  const before = old.ports?.find(({ name = '' }) => name === (port.name ?? ''))?.nodePort;
  if (before === undefined) return port;
  const taken = spec.ports?.some((one) => one.nodePort === before && one.protocol === port.protocol);
  return port.nodePort || taken === true ? port : { ...port, nodePort: before };
}

function portText(port: Port): string {
  const node = port.nodePort ? `:${port.nodePort}` : '';
  return `${port.port}${node}/${port.protocol ?? 'TCP'}`;
}

function externalAddress(one: KubeObject): string {
  const spec = specOf(one) as ServiceSpec & { readonly externalIPs?: readonly string[] };
  const externalIps = (spec.externalIPs ?? []).join(',');
  switch (spec.type) {
    case 'ExternalName': return spec.externalName ?? '';
    case 'LoadBalancer': {
      const all = [balancerAddresses(one), externalIps].filter((list) => list !== '');
      return all.length === 0 ? '<pending>' : all.join(',');
    }
    default: return orNone(externalIps);
  }
}

function balancerAddresses(one: KubeObject): string {
  const { status } = one as {
    status?: { loadBalancer?: { ingress?: readonly { ip?: string; hostname?: string }[] } };
  };
  const all = (status?.loadBalancer?.ingress ?? []).map((entry) => entry.ip || entry.hostname || '');
  return [...new Set(all)].filter((address) => address !== '').join(',');
}
