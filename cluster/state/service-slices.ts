// Finds the EndpointSlices of a Service without scanning its namespace each time.

import { resources, serviceNameLabel } from '../objects/objects.ts';
import type { EndpointSlice, Service } from '../objects/types.ts';
import { list } from './query.ts';
import type { State } from './state.ts';

/** The state returns the same list until a slice changes. */
const indexes = new WeakMap<readonly EndpointSlice[], ReadonlyMap<string, readonly EndpointSlice[]>>();

/** The Service's slices of one address type, sorted by name. */
export function slicesOfService(state: State, { metadata }: Service, addressType = 'IPv4'): readonly EndpointSlice[] {
  const slices = list<EndpointSlice>(state, resources.endpointSlices, metadata.namespace);
  const index = indexes.get(slices) ?? Map.groupBy(
    slices,
    (slice) => `${slice.addressType}/${slice.metadata.labels?.[serviceNameLabel] ?? ''}`,
  );
  indexes.set(slices, index);
  return index.get(`${addressType}/${metadata.name}`) ?? [];
}
