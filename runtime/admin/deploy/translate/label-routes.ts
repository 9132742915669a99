// Decides which routes a project's Traefik labels publish. It looks at all services at once, since they may share a domain.

import { sameContent } from '../../../../cluster/canonical.ts';
import { domainLimits } from '../../../../cluster/limits/domains.ts';
import type { SiteOption } from '../../../../cluster/objects/network/site.ts';
import { nameError } from '../../../../cluster/objects/values/names.ts';
import type { ServiceContext } from './context.ts';
import { networkOwnerOf } from './project.ts';
import { domainsOf } from './site-paths.ts';
import { hasOwnTraefik, labelsOf, sectionsOf, switchOf } from './proxy-labels.ts';
import { routersOf } from './label-routers.ts';
import type { Backend, Router } from './label-routers.ts';
import type { Match } from './traefik/rules.ts';
import { guardsIn } from './site-options.ts';

/** A router that the ingress serves, with only the matches that it serves. */
export interface LabelRoute extends Router {
  readonly backend: Backend;
}

interface Candidate extends Match {
  readonly router: LabelRoute;
  /** Of the service whose labels have the router. */
  readonly context: ServiceContext;
}

export const isDomain = (name: string): boolean => nameError(name, 'subdomain') === null && /\.[a-z][^.]*$/.test(name);

/** Takes the contexts of all the project's services. */
export function labelRoutesOf(contexts: readonly ServiceContext[]): LabelRoute[] {
  const candidates = contexts
    .filter(hasLiveLabels)
    .flatMap((context) =>
      routersOf(context, { hasPassword: false, needsRoutes: true }).flatMap((router) => candidatesOf(context, router)),
    );
  const excess = candidates[domainLimits.labelRoutesMax];
  if (excess !== undefined) {
    excess.context.refuse(
      'labels',
      `the project's labels have more than ${domainLimits.labelRoutesMax} routes; split the project`,
    );
    return [];
  }
  const served = candidates.filter(
    (candidate, index) => !candidates.some((other, at) => replaces(other, candidate, at < index)),
  );
  for (const candidate of served) refuseIfShadowed(candidate, served);
  return [...Map.groupBy(served, ({ router }) => router)].map(([router, own]) => ({
    ...router,
    options: [...slashRedirectsOf(own, served), ...router.options],
    matches: own.map(({ host, path, pathType }) => ({ host, path, pathType })),
  }));
}

/**
 * Traefik routes by the encoded path, but servers such as nginx decode it, so `/open/..%2Fadmin` would get past the
 * guards of `/admin`. Where an encoded slash could lead to another router's guarded path, the visitor is sent to the
 * plain spelling, which is routed anew. Other encoded slashes stay, since some APIs need them.
 */
function slashRedirectsOf(own: readonly Candidate[], all: readonly Candidate[]): SiteOption[] {
  const depths = all
    .filter(({ host, router }) =>
      own.some((each) => each.host === host && !sameContent(each.router.options, router.options)),
    )
    .filter(({ context, router }) => guardsIn(context, router.options).length > 0)
    .map(({ path }) => path.match(/\/[^/]/g)?.length ?? 0);
  if (depths.length === 0) return [];
  const inFirstSegments = `https?://[^/]+(?:/[^/?]*){0,${Math.max(...depths)}}`;
  const regex = String.raw`^(${inFirstSegments}|[^?]*\.\.)%2[fF](.*)$|^([^?]*)%2[fF](\.\..*)$`;
  return [{ kind: 'redirectRegex', settings: { regex, replacement: '$1$3/$2$4' } }];
}

/** Traefik may be set to ignore a service that lacks `traefik.enable`, so only `true` shows that its routes are meant. */
function hasLiveLabels({ project, service, surroundings, warn }: ServiceContext): boolean {
  if (surroundings.isSimulated || surroundings.isOfRelease04) return false;
  const isEnabled = switchOf(service);
  if (isEnabled === false || domainsOf(service).length > 0 || hasOwnTraefik(project)) return false;
  const names = labelsOf(service).map(([name]) => name.toLowerCase());
  if (names.some((name) => /^traefik\.(tcp|udp)\.routers\./.test(name)))
    warn('labels', "Shoal's ingress has no TCP or UDP routers; publish the port with `ports`");
  if (names.some((name) => /^(caddy(\.|_|$)|traefik\.([^.]+\.)?frontend\.)/.test(name)))
    warn('labels', 'only labels for Traefik 2 and 3 are read; give the service a domain with x-shoal');
  if (isEnabled === undefined && sectionsOf(service, 'routers').size > 0)
    warn('labels', 'its routers are not served without the label traefik.enable=true');
  return isEnabled === true;
}

function candidatesOf(context: ServiceContext, given: Router): Candidate[] {
  const { project, refuse, warn } = context;
  const { name, backend, matches, options } = given;
  if (typeof backend === 'string') {
    refuse('labels', `Shoal's ingress can't serve the router ${name}, because ${backend}; change or remove it`);
    return [];
  }
  // Such a service runs in the other's pod.
  const service = networkOwnerOf(project.services[backend.service]) ?? backend.service;
  const router = { ...given, backend: { ...backend, service } };
  const [guard] = guardsIn(context, options);
  const hasOwnDomain = domainsOf(project.services[service] ?? {}).length > 0;
  const taken = Object.values(project.services).flatMap(domainsOf);
  return matches.flatMap((match) => {
    const { host } = match;
    if (guard !== undefined && (host === '' || hasOwnDomain)) {
      const remedy = hasOwnDomain
        ? `move the router to the labels of ${service}`
        : 'name each of its hosts with Host()';
      refuse('labels', `the router ${name} can't be served, so requests might get past its ${guard}; ${remedy}`);
    } else if (host === '')
      warn('labels', `the router ${name} is served only at the hosts that it names in full with Host()`);
    else if (hasOwnDomain || taken.includes(host))
      warn('labels', `the router ${name} is not served at ${host}, since routes in x-shoal win`);
    // Visitors can't reach a cluster by such a name, but an intruder can send it.
    else if (!isDomain(host) || host.endsWith('.localhost'))
      warn(
        'labels',
        `the router ${name} is not served at ${JSON.stringify(host)}; give it a name such as app.example.com`,
      );
    else return { ...match, router, context };
    return [];
  });
}

const isSameMatch = (a: Match, b: Match): boolean =>
  a.host === b.host && a.path === b.path && a.pathType === b.pathType;

/** The ingress serves HTTP and HTTPS alike, so of a router for each it keeps the one for HTTPS. */
function replaces(other: Candidate, candidate: Candidate, comesFirst: boolean): boolean {
  if (!isSameMatch(other, candidate)) return false;
  if (other.router === candidate.router) return comesFirst;
  const kept = guardsIn(other.context, other.router.options);
  const keepsGuards = guardsIn(candidate.context, candidate.router.options).every((guard) => kept.includes(guard));
  return other.router.isSecure && !candidate.router.isSecure && keepsGuards;
}

/** In the ingress the longest path wins. Where Traefik would choose another router, that one's guards would be lost. */
function refuseIfShadowed(candidate: Candidate, all: readonly Candidate[]): void {
  const { host, path, router, context } = candidate;
  const overlaps = (other: Candidate): boolean =>
    isSameMatch(other, candidate) ||
    (other.host === host && other.pathType === 'Prefix' && path.startsWith(other.path));
  const rival = all.find(
    (other) => other.router !== router && overlaps(other) && other.router.priority >= router.priority,
  );
  if (rival === undefined) return;
  const remedy = isSameMatch(rival, candidate)
    ? 'remove one of them'
    : `remove it, or give it a priority above ${rival.router.priority}`;
  context.refuse(
    'labels',
    `the router ${router.name} has ${host}${path}, but ${rival.router.name} takes those requests too; ${remedy}`,
  );
}
