// The fields of a pod that decide its host name and how it resolves names.

import type { PodSpec } from '../types.ts';

export interface PodDnsConfig {
  readonly nameservers?: readonly string[];
  readonly searches?: readonly string[];
  readonly options?: readonly { readonly name: string; readonly value?: string }[];
}

export interface PodDnsSpec extends Pick<PodSpec, 'dnsPolicy' | 'hostname' | 'hostNetwork'> {
  readonly dnsConfig?: PodDnsConfig;
  readonly subdomain?: string;
  readonly setHostnameAsFQDN?: boolean;
  readonly hostnameOverride?: string;
  readonly hostAliases?: readonly { readonly ip: string; readonly hostnames?: readonly string[] }[];
}

export const clusterDomain = 'cluster.local';
