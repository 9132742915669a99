// The DNS names of a Service and of its ready endpoints.

import { resources, serviceNameLabel } from '../../../cluster/objects/objects.ts';
import { clusterDomain } from '../../../cluster/objects/pod-dns.ts';
import type { EndpointSlice, Service } from '../../../cluster/objects/types.ts';
import { list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';

export interface Target {
  readonly name: string;
  readonly address: string;
  readonly ports: NonNullable<EndpointSlice['ports']>;
  readonly node?: string | undefined;
}

export function serviceDomain({ metadata }: Service): string {
  return `${metadata.name}.${metadata.namespace}.svc.${clusterDomain}`;
}

export function targetsOf(state: State, service: Service): readonly Target[] {
  const domain = serviceDomain(service);
  return slicesOf(state, service).flatMap(({ endpoints, ports = [] }) => (endpoints ?? [])
    .filter(({ conditions }) => conditions?.ready !== false)
    .flatMap(({ addresses, hostname, nodeName }) => addresses.map((address) => ({
      name: `${hostname || address.replace(/[.:]/g, '-')}.${domain}`,
      address,
      // A Service without ports still has SRV records for its endpoints, with port 0.
      ports: ports.length > 0 ? ports : [{}],
      node: nodeName,
    }))));
}

/** `list` returns the same array until a slice changes, so the array can key the index. */
const indexes = new WeakMap<readonly EndpointSlice[], ReadonlyMap<string | undefined, readonly EndpointSlice[]>>();

function slicesOf(state: State, { metadata }: Service): readonly EndpointSlice[] {
  const slices = list<EndpointSlice>(state, resources.endpointSlices, metadata.namespace);
  const index = indexes.get(slices) ?? Map.groupBy(slices, (slice) => slice.metadata.labels?.[serviceNameLabel]);
  indexes.set(slices, index);
  return (index.get(metadata.name) ?? []).filter(({ addressType }) => addressType !== 'FQDN');
}
