// Counts each site's requests and server errors, from the Prometheus page of this node's Traefik. That page listens on its
// pod's loopback, so no other pod learns of other projects' traffic.

import { once } from 'node:events';
import { get } from 'node:http';
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { usageHistoryLimits } from '../../../cluster/limits/usage-history.ts';
import { counterNameOf, proxyCountersPort } from '../../../cluster/objects/network/ingress.ts';
import type { UsageReading } from '../../../cluster/ports/usage-history.ts';
import { addSample } from '../../../cluster/protocol/usage-history.ts';
import type { Sample } from '../../../cluster/protocol/usage-history.ts';

/** Connects to a port in a pod. */
export type Dial = (sandbox: string, port: number) => Duplex;

interface Totals {
  requests: number;
  errors: number;
  /** Answers with status 429, as the routes counted them and as the backend gave them. The rest are Traefik's own. */
  limitedAtRoute: number;
  limitedByBackend: number;
}

/** By Traefik's name for the backend. */
type Counters = ReadonlyMap<string, Totals>;

interface ProxyReading {
  readonly totals: Counters;
  /** The growth since the reading before. */
  readonly recent: Counters;
  /** The totals are older than one call, so the growth since then can't be assigned to a minute. */
  readonly isStale: boolean;
}

const newProxy: ProxyReading = { totals: new Map(), recent: new Map(), isStale: true };

export interface RequestCounts {
  readonly scopes: UsageReading['scopes'];
  /** The backends whose visitors Traefik turned away. */
  readonly fullBackends: readonly string[];
}

/** The result has the requests since the last call. It never rejects: a proxy that doesn't answer leaves a gap. */
export function createRequestCounter(
  dial: Dial,
): (reading: Pick<UsageReading, 'proxies' | 'sites'>) => Promise<RequestCounts> {
  let last: ReadonlyMap<string, ProxyReading | undefined> | undefined;
  return async ({ proxies, sites }) => {
    const scopes = new Map<string, Record<string, Sample>>();
    const fullBackends: string[] = [];
    const latest = new Map<string, ProxyReading | undefined>();
    for (const sandbox of proxies) {
      // A proxy that has started since the last call counts from zero. An older one's counts may be months old.
      const before = last?.has(sandbox) === false ? newProxy : last?.get(sandbox);
      const totals = await readCounters(dial, sandbox).catch(() => null);
      if (totals === null) {
        // A flooded proxy may not answer, and that is just when it turns visitors away.
        latest.set(sandbox, before && { ...before, isStale: true });
        continue;
      }
      const recent = new Map<string, Totals>();
      latest.set(sandbox, { totals, recent, isStale: false });
      if (before === undefined) continue;
      for (const [backend, now] of totals) {
        const grown = growth(before.totals.get(backend), now);
        recent.set(backend, grown);
        if (hasTurnedAway(grown, before.recent.get(backend))) fullBackends.push(backend);
      }
      if (before.isStale) continue;
      for (const [backend, { scope, series }] of sites) {
        const { requests, errors } = recent.get(backend) ?? none;
        addSample(scopes, scope, series, { requests, errors });
      }
    }
    last = latest;
    return { scopes, fullBackends };
  };
}

const none: Totals = { requests: 0, errors: 0, limitedAtRoute: 0, limitedByBackend: 0 };

/** Counters that have fallen belong to a Traefik that has restarted. Those of a route also go with that route. */
function growth(before = none, now = none): Totals {
  if (now.requests < before.requests || now.errors < before.errors) return now;
  return {
    requests: now.requests - before.requests,
    errors: now.errors - before.errors,
    limitedAtRoute: Math.max(0, now.limitedAtRoute - before.limitedAtRoute),
    limitedByBackend: Math.max(0, now.limitedByBackend - before.limitedByBackend),
  };
}

/**
 * Whether Traefik itself answered with 429. Its page is not of one instant, so an application's own 429 may be in one
 * counter and not yet in the other. A difference counts only if those can't explain it.
 */
function hasTurnedAway(recent: Totals, earlier = none): boolean {
  const ownAnswers = recent.limitedByBackend + earlier.limitedByBackend;
  return recent.limitedAtRoute - recent.limitedByBackend > ownAnswers;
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
    for (const line of lines) addLine(counters, line);
  }
  return counters;
}

const counterLine =
  /^traefik_(service|router)_requests_total\{code="(\d+)".*,service="([^"@]+)@kubernetes(?:gateway)?"\} (\S+)$/;

function addLine(counters: Map<string, Totals>, line: string): void {
  const [, place, code, service, value] = counterLine.exec(line) ?? [];
  if (service === undefined) return;
  const name = counterNameOf(service);
  const totals = counters.get(name) ?? { ...none };
  counters.set(name, totals);
  if (code === '429') totals[place === 'router' ? 'limitedAtRoute' : 'limitedByBackend'] += Number(value);
  if (place === 'router') return;
  totals.requests += Number(value);
  if (Number(code) >= 500) totals.errors += Number(value);
}
