// Visits to simulated proxies. Traefik is not simulated: a proxy serves what the state says, unless it is broken.

import type { Secret } from '../../../cluster/objects/types.ts';
import type { HostEvent } from '../../../cluster/ports/host.ts';
import type { VisitResult, VisitsPort } from '../../../cluster/ports/visits.ts';
import { routeFor } from '../../../cluster/objects/network/ingress.ts';
import { hasOptions } from '../../../cluster/objects/network/site.ts';
import { guardOf } from '../../../cluster/objects/network/site-middlewares.ts';
import { domainAt, domainsIn } from '../../../cluster/state/ingress/domains.ts';
import { probeOf, siteOptionsOf } from '../../../actors/core/site-options.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { SimScheduler } from './heap.ts';

export interface SimVisits {
  open(deliver: (event: HostEvent<'visits'>) => void): VisitsPort;
  /** What a visit gets instead, by its host or by the proxy's address. */
  readonly broken: Map<string, VisitResult>;
  /** The status of a GET, by `HOST/PATH` or `NAME:PASSWORD@HOST/PATH`. */
  readonly pages: Map<string, number>;
  /** The `Location` of a GET that answers 302, by the same keys. It wins over `pages`. */
  readonly redirects: Map<string, string>;
}

const latencyMs = 20;
const refusals: Readonly<Record<string, number>> = { allowlist: 403, password: 401, 'sign-in': 401 };

export function createSimVisits(scheduler: SimScheduler, state: () => State): SimVisits {
  const broken = new Map<string, VisitResult>();
  const pages = new Map<string, number>();
  const redirects = new Map<string, string>();

  function pageAt(key: string): VisitResult {
    const location = redirects.get(key);
    return location === undefined ? { status: pages.get(key) ?? 200 } : { status: 302, location };
  }

  /** Site options answer their probe, and their guards turn the visitor away, unless a test says otherwise. */
  function optionsAnswer(host: string, target: string): VisitResult | undefined {
    const [path = '', query] = target.split('?');
    const route = routeFor(domainAt(state(), host)?.routes ?? [], path);
    const options = route && hasOptions(route.ingress) ? siteOptionsOf(state(), route.ingress) : undefined;
    if (options === undefined || pages.has(host + target)) return undefined;
    if (typeof options === 'string') return { status: 503 };
    const probe = probeOf(options);
    if (query === probe.query) return { status: 302, location: probe.location };
    const status = options.map((each) => refusals[guardOf(each) ?? '']).find(Boolean);
    return status === undefined ? undefined : { status };
  }

  function served(host: string): VisitResult {
    const domains = domainsIn(state());
    const domain = domains.get(host) ?? domains.get(host.replace('shoal-check', '*'));
    const [secret] = domain?.possibleSecrets.flatMap((key) => get<Secret>(state(), key) ?? []) ?? [];
    const text = atob(secret?.data?.['tls.crt'] ?? '').replaceAll(/\s/g, '');
    return { certificate: { text, isForHost: secret !== undefined, notAfterMs: Number.MAX_SAFE_INTEGER } };
  }

  return {
    broken,
    pages,
    redirects,
    open: (deliver) => ({
      visit(op, { host, proxies }) {
        const event = proxies.map(({ ip, request }) => {
          const login = request?.auth === undefined ? '' : `${request.auth}@`;
          const page =
            request?.method === 'GET' && (optionsAnswer(host, request.path) ?? pageAt(login + host + request.path));
          return broken.get(ip) ?? broken.get(host) ?? { ...served(host), ...page };
        });
        scheduler.at(scheduler.nowMs() + latencyMs, () => deliver({ type: 'host', port: 'visits', op, event }));
      },
    }),
  };
}
