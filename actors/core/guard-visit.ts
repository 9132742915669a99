// Tries the routes of a domain that have site options as a stranger would, through the Traefik of one node.

import { domainLimits } from '../../cluster/limits/domains.ts';
import { routeFor } from '../../cluster/objects/network/ingress.ts';
import { hasOptions, hasPassword } from '../../cluster/objects/network/site.ts';
import type { PageAnswer } from '../../cluster/objects/network/site.ts';
import { admits, guardOf } from '../../cluster/objects/network/site-middlewares.ts';
import type { Guard, SiteMiddleware } from '../../cluster/objects/network/site-middlewares.ts';
import type { VisitResult } from '../../cluster/ports/visits.ts';
import type { Domain } from '../../cluster/state/ingress/domains.ts';
import { readyProxies } from '../../cluster/state/ingress/ingress.ts';
import type { Page } from '../../cluster/state/ingress/pages.ts';
import { probeOf, siteOptionsOf } from './site-options.ts';
import type { State } from '../../cluster/state/state.ts';
import type { PageVisitor } from './page-visit.ts';

export type GuardResult = Pick<PageAnswer, 'guardFault' | 'hasGuards' | 'isTurnedAway'>;

interface Target {
  readonly domain: Domain;
  readonly page: Page;
  /** Selects the node. */
  readonly turn: number;
}

interface Attempt {
  readonly path: string;
  readonly options: readonly SiteMiddleware[];
  /** Whether the path itself is requested, and not only the probe. */
  readonly asksForPage: boolean;
}

/** Calls `done` once, and at once if no route has options. */
export function visitGuards(
  { host: calls }: PageVisitor,
  state: State,
  { domain, page, turn }: Target,
  done: (result: GuardResult) => void,
): void {
  const attempts = attemptsAt(state, domain, page);
  if (typeof attempts === 'string') return done({ guardFault: attempts });
  if (attempts.length === 0) return done({});
  const proxies = readyProxies(state, 'websecure');
  const proxy = proxies[turn % proxies.length];
  const visits = calls?.ports.visits;
  if (calls === undefined || visits === undefined || proxy === undefined)
    return done({ guardFault: 'no node has a ready Traefik' });
  const probePath = ({ path, options }: Attempt): string => `${path.replace(/\?.*/, '')}?${probeOf(options).query}`;
  const paths = attempts.flatMap((each) => [probePath(each), ...(each.asksForPage ? [each.path] : [])]);
  const op = calls.expect('visits', 2 * domainLimits.pageMs, (results = []) => {
    const resultAt = (path: string): VisitResult => results?.[paths.indexOf(path)] ?? {};
    const faults = attempts.flatMap((attempt) => {
      const fault = faultOf(attempt, resultAt(probePath(attempt)), resultAt(attempt.path));
      return fault === null ? [] : `https://${domain.host}${attempt.path} ${fault}`;
    });
    const front = attempts.find(({ path }) => path === page.path);
    const isTurnedAway = front?.asksForPage === true && barrierOf(front.options, resultAt(front.path)) !== undefined;
    const [guardFault] = faults;
    done(guardFault === undefined ? { hasGuards: true, ...(isTurnedAway && { isTurnedAway }) } : { guardFault });
  });
  const targets = paths.map((path) => ({ ip: proxy.ip, port: proxy.port, request: { method: 'GET', path } as const }));
  visits.visit(op, { host: domain.host, isTls: true, timeoutMs: domainLimits.pageMs, proxies: targets });
}

/** A path for each route with options, or why one's options can't be read. */
function attemptsAt(state: State, { host, routes }: Domain, page: Page): Attempt[] | string {
  const attempts: Attempt[] = [];
  const own = routes.filter(({ ingress }) => hasOptions(ingress) && ingress.metadata.namespace === page.namespace);
  for (const route of own.slice(0, domainLimits.labelRoutesMax)) {
    const options = siteOptionsOf(state, route.ingress);
    if (typeof options === 'string') return `https://${host}${route.path} is closed, because ${options}`;
    const candidates = [page.path, route.path, `${route.path}shoal-check`];
    const path = candidates.find((each) => routeFor(routes, each.replace(/\?.*/, '')) === route);
    const guards = options.map(guardOf);
    // The other guards may admit the node, and then the request reaches the application.
    const stopsEveryone = hasPassword(route.ingress) || guards.includes('password');
    const asksForPage =
      stopsEveryone || (page.isChecked && (guards.includes('allowlist') || guards.includes('sign-in')));
    if (path !== undefined) attempts.push({ path, options, asksForPage });
  }
  return attempts;
}

/** The first guard that must stop the request which got this result. An allowlist may have the node's own address. */
function barrierOf(options: readonly SiteMiddleware[], { from = '' }: VisitResult): Guard | undefined {
  const guards = options.map((each) => (admits(each, from) ? undefined : guardOf(each)));
  return guards.find((guard) => guard === 'allowlist' || guard === 'password' || guard === 'sign-in');
}

function faultOf({ options }: Attempt, probe: VisitResult, stranger: VisitResult): string | null {
  if (probe.location?.endsWith(probeOf(options).location) !== true)
    return `is not served with the middlewares that it should have (${probe.error ?? `status ${probe.status}`})`;
  const barrier = barrierOf(options, stranger);
  const { status = 0 } = stranger;
  if (barrier === undefined || status < 200 || status >= 300) return null;
  const remedy = '; if it admits the nodes on purpose, set x-shoal.check to a protected path or to false';
  return `answers a stranger with status ${status}, in spite of its ${barrier}${barrier === 'sign-in' ? remedy : ''}`;
}
