// Requests a site's page from the Traefik of one node. It uses no DNS, follows no redirect and reads no body.

import { domainLimits } from '../../cluster/limits/domains.ts';
import type { VisitResult } from '../../cluster/ports/visits.ts';
import { readyProxies } from '../../cluster/state/ingress.ts';
import type { Page } from '../../cluster/state/pages.ts';
import type { State } from '../../cluster/state/state.ts';
import type { HostServices } from './services.ts';

/** `turn` picks the node. Returns false, and never calls back, if no visit can be made. */
export function visitPage(
  calls: HostServices | undefined,
  state: State,
  { host, path }: Page,
  turn: number,
  done: (result: VisitResult) => void,
): boolean {
  const proxies = readyProxies(state, 'websecure');
  const proxy = proxies[turn % proxies.length];
  if (calls?.ports.visits === undefined || proxy === undefined) return false;
  const timeoutMs = domainLimits.pageMs;
  const op = calls.expect('visits', 2 * timeoutMs, (reply) => done(reply?.[0] ?? { error: 'no answer in time' }));
  const target = { ip: proxy.ip, port: proxy.port, request: { method: 'GET', path } } as const;
  calls.ports.visits.visit(op, { host, isTls: true, timeoutMs, proxies: [target] });
  return true;
}
