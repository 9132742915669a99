// Ranges of ports, as in `10000-13000/UDP,20000-20100/TCP`.

export interface PortRange {
  readonly port: number;
  readonly lastPort: number;
  readonly protocol: string;
}

/** The allocator doesn't know ranges, so it would give their ports to other Services. */
export const nodePortRange = { port: 30_000, lastPort: 32_767 } as const;

export const includesNodePorts = ({ port, lastPort }: PortRange): boolean =>
  port <= nodePortRange.lastPort && lastPort >= nodePortRange.port;

/** Null unless the text lists ranges that overlap neither each other nor the node ports. */
export function parsePortRanges(text: string): PortRange[] | null {
  const ranges = text.split(',').map((entry) => {
    const [, port, lastPort, protocol = ''] = /^([1-9]\d{0,4})-([1-9]\d{0,4})\/(TCP|UDP)$/.exec(entry) ?? [];
    return { port: Number(port), lastPort: Number(lastPort), protocol };
  });
  if (!ranges.every((range) => range.port < range.lastPort && range.lastPort <= 65_535 && !includesNodePorts(range)))
    return null;
  const sorted = ranges.toSorted(
    (a, b) => Number(a.protocol === 'UDP') - Number(b.protocol === 'UDP') || a.port - b.port,
  );
  const overlaps = sorted.some((range, at) => isInRange(range, sorted[at + 1] ?? { port: 0, protocol: '' }));
  return overlaps ? null : ranges;
}

export const isInRange = (range: PortRange, { port, protocol }: Pick<PortRange, 'port' | 'protocol'>): boolean =>
  protocol === range.protocol && port >= range.port && port <= range.lastPort;

/** Splits ports into runs of consecutive numbers. Those of a run have the same `kindOf`. */
export function portRunsIn<Port extends { readonly port: number }>(
  ports: readonly Port[],
  kindOf: (port: Port) => unknown,
): [Port, ...Port[]][] {
  const alike = Map.groupBy(
    ports.toSorted((a, b) => a.port - b.port),
    kindOf,
  );
  // Within a run, a port's number and its index grow together.
  const runs = [...alike.values()].flatMap((same) => [...Map.groupBy(same, ({ port }, at) => port - at).values()]);
  return runs as [Port, ...Port[]][];
}

/** Such as `10000-12999`, or `25` for a single port. */
export const spanText = (first: number, count: number): string =>
  count === 1 ? `${first}` : `${first}-${first + count - 1}`;

export const portRangesText = (ranges: readonly PortRange[]): string =>
  ranges.map(({ port, lastPort, protocol }) => `${port}-${lastPort}/${protocol}`).join(',');

/** The first port alone, unless there is a last one. */
export const numbersIn = ({
  port,
  lastPort = port,
}: {
  readonly port: number;
  readonly lastPort?: number | undefined;
}): number[] => Array.from({ length: lastPort - port + 1 }, (_, at) => port + at);
