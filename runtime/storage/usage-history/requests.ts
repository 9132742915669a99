// Counts each site's requests and server errors, from the Prometheus page of this node's Traefik. That page listens on its
// pod's loopback, so no other pod learns of other projects' traffic.

import { once } from 'node:events';
import { get } from 'node:http';
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { usageHistoryLimits } from '../../../cluster/limits/usage-history.ts';
import { proxyCountersPort, proxyName } from '../../../cluster/objects/network/ingress.ts';
import type { UsageReading } from '../../../cluster/ports/usage-history.ts';
import { addSample } from '../../../cluster/protocol/usage-history.ts';
import type { Sample } from '../../../cluster/protocol/usage-history.ts';

/** Connects to a port in a pod. */
export type Dial = (sandbox: string, port: number) => Duplex;

interface Totals {
  requests: number;
  errors: number;
}

/** By Traefik's name for the backend. */
type Counters = ReadonlyMap<string, Totals>;

/** The result has the requests since the last call. It never rejects: a proxy that doesn't answer leaves a gap. */
export function createRequestCounter(
  dial: Dial,
): (reading: Pick<UsageReading, 'proxies' | 'sites'>) => Promise<UsageReading['scopes']> {
  let last: ReadonlyMap<string, Counters> = new Map();
  return async ({ proxies, sites }) => {
    const scopes = new Map<string, Record<string, Sample>>();
    const latest = new Map<string, Counters>();
    for (const sandbox of sites.size === 0 ? [] : proxies) {
      const counters = await readCounters(dial, sandbox).catch(() => null);
      const before = last.get(sandbox);
      if (counters !== null) latest.set(sandbox, counters);
      if (counters === null || before === undefined) continue;
      for (const [backend, { scope, series }] of sites)
        addSample(scopes, scope, series, growth(before.get(backend), counters.get(backend)));
    }
    last = latest;
    return scopes;
  };
}

const none: Totals = { requests: 0, errors: 0 };

/** Counters that have fallen belong to a Traefik that has restarted. */
function growth(before = none, now = none): Totals {
  if (now.requests < before.requests || now.errors < before.errors) return now;
  return { requests: now.requests - before.requests, errors: now.errors - before.errors };
}

async function readCounters(dial: Dial, sandbox: string): Promise<Counters> {
  const connection = dial(sandbox, proxyCountersPort);
  const timer = setTimeout(() => connection.destroy(new Error('timed out')), usageHistoryLimits.countersMs).unref();
  try {
    const request = get({ path: '/metrics', createConnection: () => connection }).on('error', () => undefined);
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`);
    return await parseCounters(response.setEncoding('utf8'));
  } finally {
    clearTimeout(timer);
    connection.destroy();
  }
}

async function parseCounters(chunks: AsyncIterable<string>): Promise<Counters> {
  const counters = new Map<string, Totals>();
  let rest = '';
  let length = 0;
  for await (const chunk of chunks) {
    length += chunk.length;
    if (length > usageHistoryLimits.countersBytesMax) throw new Error('the page is too long');
    const lines = `${rest}${chunk}`.split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) {
      const [, code, service, value] =
        /^traefik_service_requests_total\{code="(\d+)".*,service="([^"@]+)@kubernetes"\} (\S+)$/.exec(line) ?? [];
      if (service === undefined) continue;
      const name = proxyName(service);
      const totals = counters.get(name) ?? { ...none };
      totals.requests += Number(value);
      if (Number(code) >= 500) totals.errors += Number(value);
      counters.set(name, totals);
    }
  }
  return counters;
}
