// Ranges of ports, which a Service can't list. It lists the first port of each, and an annotation says where that ends.
// All ports of a range share the first one's endpoints and audience, and keep their numbers.

import { memoize } from '../../memoize.ts';
import type { Service } from '../types.ts';
import { numbersIn, parsePortRanges } from '../values/port-ranges.ts';
import type { PortRange } from '../values/port-ranges.ts';

/** Such as `10000-13000/UDP,20000-20100/TCP`. */
export const portRangesAnnotation = 'shoal.dev/port-ranges';

/** By the name of the first port, such as `10000/UDP`. */
const rangesOf = memoize((service: Pick<Service, 'metadata'>): ReadonlyMap<string, PortRange> => {
  const ranges = parsePortRanges(service.metadata.annotations?.[portRangesAnnotation] ?? '') ?? [];
  return new Map(ranges.map((range) => [`${range.port}/${range.protocol}`, range]));
});

/** The end of the range that this port of the Service stands for, if it stands for one. */
export const lastPortOf = (service: Pick<Service, 'metadata'>, name: string): number | undefined =>
  rangesOf(service).get(name)?.lastPort;

/** The names of all ports that this port of the Service stands for. */
export function portsBehind(service: Pick<Service, 'metadata'>, name: string): readonly string[] {
  const range = rangesOf(service).get(name);
  return range === undefined ? [name] : numbersIn(range).map((port) => `${port}/${range.protocol}`);
}
