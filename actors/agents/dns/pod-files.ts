// A pod's host name, /etc/resolv.conf and /etc/hosts. Source: Kubernetes, "DNS for Services and Pods".

import { dnsLimits } from '../../../cluster/limits/dns.ts';
import { clusterDomain } from '../../../cluster/objects/kinds/pod-dns.ts';
import type { PodDnsSpec } from '../../../cluster/objects/kinds/pod-dns.ts';
import type { ObjectMeta } from '../../../cluster/objects/types.ts';
import type { NodeDns } from '../../../cluster/ports/dns.ts';
import { formatResolvConf, parseResolvConf } from './resolv-conf.ts';
import type { ResolverConfig } from './resolv-conf.ts';
import { templatedHostname } from '../../../cluster/objects/records/projects/swarm-templates.ts';

interface DnsPod {
  readonly metadata: Pick<ObjectMeta, 'name' | 'namespace'>;
  readonly spec: PodDnsSpec;
}

/** To be recorded as a Warning event of the pod. */
export interface DnsWarning {
  readonly reason: string;
  readonly message: string;
}

export interface PodResolvConf {
  /** Null if this node knows no nameserver that the pod can reach: keep the container runtime's own file. */
  readonly text: string | null;
  readonly warnings: readonly DnsWarning[];
}

/** The name that `hostname` prints in the pod. */
export function podHostname(pod: DnsPod): string {
  return (pod.spec.setHostnameAsFQDN === true ? qualifiedName(pod) : null) ?? shortName(pod);
}

/** Why the pod's sandbox can't be created with its host name, or null if it can. */
export function podHostnameError(pod: DnsPod): string | null {
  const name = podHostname(pod);
  if (name.length <= dnsLimits.hostnameLengthMax || pod.spec.hostNetwork === true) return null;
  return (
    `failed to construct FQDN from pod hostname and cluster domain, FQDN ${name} is too long ` +
    `(${dnsLimits.hostnameLengthMax} characters is the max, ${name.length} characters requested)`
  );
}

export function podHostsFile(pod: DnsPod, podIP: string, node: Pick<NodeDns, 'hosts'>): string {
  const { hostNetwork = false, hostAliases = [] } = pod.spec;
  const lines = hostNetwork
    ? ['# Kubernetes-managed hosts file (host network).', node.hosts.trimEnd()]
    : ['# Kubernetes-managed hosts file.', ...standardHosts];
  if (!hostNetwork && podIP !== '') {
    lines.push([podIP, qualifiedName(pod), shortName(pod)].filter((field) => field !== null).join('\t'));
  }
  if (hostAliases.length > 0) lines.push('', '# Entries added by HostAliases.');
  for (const { ip, hostnames = [] } of hostAliases) lines.push([ip, ...hostnames].join('\t'));
  return `${lines.join('\n')}\n`;
}

export function podResolvConf(pod: DnsPod, node: Pick<NodeDns, 'servers' | 'resolvConf'>): PodResolvConf {
  const { nameservers = [], searches = [], options = [] } = pod.spec.dnsConfig ?? {};
  const warnings: DnsWarning[] = [];
  if (wantsClusterDns(pod.spec) && node.servers.length === 0) {
    warnings.push({
      reason: 'MissingClusterDNS',
      message: 'This node does not serve cluster DNS; see its peer\'s log. Falling back to "Default" policy.',
    });
  }
  // A standby server must not push the pod's own nameservers over the limit.
  const servers = node.servers.slice(0, Math.max(1, dnsLimits.nameserversMax - nameservers.length));
  const base = policyConfig(pod, servers, parseResolvConf(node.resolvConf));
  const allOptions = [...base.options, ...options.map(({ name, value }) => (value ? `${name}:${value}` : name))];
  const config = truncate(
    {
      nameservers: [...new Set([...base.nameservers, ...nameservers])],
      searches: [...new Set([...base.searches, ...searches])],
      options: [...new Map(allOptions.map((option) => [option.split(':')[0], option])).values()],
    },
    warnings,
  );
  const keepRuntimeFile = config.nameservers.length === 0 && searches.length === 0 && options.length === 0;
  return { text: keepRuntimeFile ? null : formatResolvConf(config), warnings };
}

const standardHosts = [
  '127.0.0.1\tlocalhost',
  '::1\tlocalhost ip6-localhost ip6-loopback',
  'fe00::0\tip6-localnet',
  'fe00::0\tip6-mcastprefix',
  'fe00::1\tip6-allnodes',
  'fe00::2\tip6-allrouters',
];

function shortName({ metadata, spec }: DnsPod): string {
  const name = spec.hostname || templatedHostname({ metadata, spec }) || metadata.name;
  return spec.hostnameOverride || name.slice(0, 63).replace(/[-.]+$/, '');
}

function qualifiedName(pod: DnsPod): string | null {
  const { subdomain, hostnameOverride } = pod.spec;
  if (!subdomain || hostnameOverride) return null;
  return `${shortName(pod)}.${subdomain}.${pod.metadata.namespace}.svc.${clusterDomain}`;
}

function wantsClusterDns({ dnsPolicy = 'ClusterFirst', hostNetwork = false }: PodDnsSpec): boolean {
  return dnsPolicy === 'ClusterFirstWithHostNet' || (dnsPolicy === 'ClusterFirst' && !hostNetwork);
}

/** What `dnsPolicy` alone gives the pod. */
function policyConfig({ metadata, spec }: DnsPod, servers: readonly string[], host: ResolverConfig): ResolverConfig {
  if (spec.dnsPolicy === 'None') return { nameservers: [], searches: [], options: [] };
  if (wantsClusterDns(spec) && servers.length > 0) {
    const searches = [`${metadata.namespace}.svc.${clusterDomain}`, `svc.${clusterDomain}`, clusterDomain];
    return { nameservers: servers, searches: [...searches, ...host.searches], options: ['ndots:5'] };
  }
  if (spec.hostNetwork === true) return host;
  // Pods reach neither the host's loopback (systemd-resolved, dnsmasq) nor IPv6. The peer forwards for them.
  const reachable = host.nameservers.filter((address) => !/^127\.|^0\.|:/.test(address));
  return { ...host, nameservers: reachable.length > 0 ? reachable : servers };
}

function truncate(config: ResolverConfig, warnings: DnsWarning[]): ResolverConfig {
  const nameservers = config.nameservers.slice(0, dnsLimits.nameserversMax);
  const searches = config.searches.slice(0, dnsLimits.searchesMax);
  while (searches.join(' ').length > dnsLimits.searchCharactersMax) searches.pop();
  if (nameservers.length < config.nameservers.length) {
    warnings.push({
      reason: 'DNSConfigForming',
      message:
        'Nameserver limits were exceeded, some nameservers have been omitted, ' +
        `the applied nameserver line is: ${nameservers.join(' ')}`,
    });
  }
  if (searches.length < config.searches.length) {
    warnings.push({
      reason: 'DNSConfigForming',
      message:
        'Search Line limits were exceeded, some search paths have been omitted, ' +
        `the applied search line is: ${searches.join(' ')}`,
    });
  }
  return { ...config, nameservers, searches };
}
