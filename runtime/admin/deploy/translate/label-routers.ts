// Reads the HTTP routers in a compose service's labels: what each matches, where it leads, and its site options.

import { sameContent } from '../../../../cluster/canonical.ts';
import type { SiteOption } from '../../../../cluster/objects/network/site.ts';
import { itemsOf, parseFlag } from '../../../../cluster/objects/network/site-middlewares.ts';
import type { ServiceContext } from './context.ts';
import type { ComposeService } from './project.ts';
import { conflictIn, sectionsOf, valueOf } from './proxy-labels.ts';
import type { Entries } from './proxy-labels.ts';
import { resolveMiddlewares } from './traefik/middlewares.ts';
import { parseRule } from './traefik/rules.ts';
import type { Match } from './traefik/rules.ts';
import { guardsIn, withOwnSignIn } from './site-options.ts';

export interface Router {
  readonly name: string;
  readonly matches: readonly Match[];
  readonly options: readonly SiteOption[];
  /** Traefik tries the router with the highest first. */
  readonly priority: number;
  /** It serves only HTTPS. */
  readonly isSecure: boolean;
  /** Where it leads, or why Shoal's ingress can't send requests there. */
  readonly backend: Backend | string;
}

export interface Backend {
  /** The compose service. */
  readonly service: string;
  readonly port: string | undefined;
  readonly scheme: string;
  readonly isSticky: boolean;
}

interface Reading {
  /** `x-shoal.password` stands in for the labels' passwords. */
  readonly hasPassword: boolean;
  /** False if only the routers' guards matter. */
  readonly needsRoutes: boolean;
}

const guardingRule = /\b(ClientIP|Headers?(Regexp)?|Query(Regexp)?|Method)\s*\(|!/i;
const plainEntryPoints = /^(web|http)$/i;
const secureEntryPoints = /^(web-?secure|https3?|http3)$/i;
const routerSettings =
  /^(rule|rulesyntax|service|middlewares|entrypoints|priority|tls|tls\.(certresolver|options|domains.*)|observability\..*)$/i;
const backendSettings =
  /^loadbalancer\.(server\.(port|scheme)|serverstransport|passhostheader|(sticky|healthcheck|responseforwarding)(\..*)?)$/i;

const remedy = 'change that, or turn the labels off with traefik.enable=false';

/**
 * Refuses the routers that have a guard which can't be kept, and leaves them out. So it does with a router that only
 * sends plain HTTP on to HTTPS, as the ingress does by itself.
 */
export function routersOf(context: ServiceContext, reading: Reading): Router[] {
  const sections = [...sectionsOf(context.service, 'routers')];
  const hasSecure = sections.some(([, entries]) => isSecure(entries));
  return sections.flatMap(([name, entries]) => {
    const router = routerOf(context, name, entries, reading);
    if (typeof router === 'string') {
      context.refuse('labels', `Shoal's ingress can't serve the router ${name}, because ${router}; ${remedy}`);
      return [];
    }
    const redirects = router.options.some((option) => 'kind' in option && option.kind === 'redirectScheme');
    // An entry point may have TLS for all its routers, so one that has guards may be serving HTTPS too.
    const isOpen = guardsIn(context, router.options).length === 0;
    const isPlain = listensOnlyAt(entries, plainEntryPoints) || (hasSecure && !router.isSecure && isOpen);
    return redirects && isPlain ? [] : router;
  });
}

function listensOnlyAt(entries: Entries, pattern: RegExp): boolean {
  const names = itemsOf(valueOf(entries, 'entrypoints'));
  return names.length > 0 && names.every((name) => pattern.test(name));
}

const isSecure = (entries: Entries): boolean =>
  listensOnlyAt(entries, secureEntryPoints) ||
  entries.some(([name, value]) => /^tls(\.|$)/i.test(name) && parseFlag(value) !== false);

function routerOf(
  context: ServiceContext,
  name: string,
  entries: Entries,
  { hasPassword, needsRoutes }: Reading,
): Router | string {
  const obstacle = obstacleIn(entries);
  if (obstacle !== null) return obstacle;
  const rule = valueOf(entries, 'rule') ?? 'PathPrefix(`/`)';
  const matches = parseRule(rule);
  if (typeof matches === 'string' && (needsRoutes || guardingRule.test(rule))) return `its rule ${matches}`;
  const resolved = resolveMiddlewares(itemsOf(valueOf(entries, 'middlewares')), {
    definitionOf: (reference) => middlewareNamed(context, reference),
    isShared: (shared) => Object.hasOwn(context.surroundings.sharedMiddlewares ?? {}, shared),
    ignore: (reason) => context.warn('labels', reason),
    hasPassword,
  });
  const options = typeof resolved === 'string' ? resolved : withOwnSignIn(context, resolved);
  if (typeof options === 'string') return options;
  const priority = Number(valueOf(entries, 'priority')) || rule.length;
  const backend = backendOf(context, valueOf(entries, 'service'));
  return {
    name,
    matches: typeof matches === 'string' ? [] : matches,
    options,
    priority,
    isSecure: isSecure(entries),
    backend,
  };
}

function obstacleIn(entries: Entries): string | null {
  const conflict = conflictIn(entries);
  if (conflict !== undefined) return `two labels give it different ${conflict}`;
  const unknown = entries.find(([name]) => !routerSettings.test(name));
  if (unknown !== undefined) return `it has the setting ${unknown[0]}`;
  const entryPoints = itemsOf(valueOf(entries, 'entrypoints'));
  if (
    entryPoints.length > 0 &&
    !entryPoints.some((name) => plainEntryPoints.test(name) || secureEntryPoints.test(name))
  )
    return `it listens only at the entry point ${entryPoints.join(', ')}, which may be private`;
  if (!/^default(@|$)/.test(valueOf(entries, 'tls.options') ?? 'default'))
    return 'it has TLS options, which may ask for client certificates';
  return null;
}

const ownProviders = /@(docker|swarm)$/;

/** The service's own definition comes first. Any other service of the project may have one, also of another profile. */
function middlewareNamed(
  { service, project, surroundings }: ServiceContext,
  reference: string,
): Entries | string | undefined {
  const definitionIn = (each: ComposeService): Entries | undefined =>
    sectionsOf(each, 'middlewares').get(reference.replace(ownProviders, ''));
  const others = Object.values({ ...surroundings.otherServices, ...project.services });
  const own = definitionIn(service);
  const [first, ...rest] = own === undefined ? others.map(definitionIn).filter((each) => each !== undefined) : [own];
  if (first === undefined) return undefined;
  const isAmbiguous = conflictIn(first) !== undefined || rest.some((each) => !sameContent(each, first));
  return isAmbiguous ? 'the labels define it in two ways' : first;
}

function backendOf(context: ServiceContext, reference: string | undefined): Backend | string {
  const own = sectionsOf(context.service, 'services');
  if (reference === undefined && own.size > 1) return "it doesn't say which of the labels' services it leads to";
  if (reference === undefined) return backendIn(context.name, [...own.values()][0] ?? []);
  const name = reference.toLowerCase().replace(ownProviders, '');
  for (const [service, definition] of [
    [context.name, context.service] as const,
    ...Object.entries(context.project.services),
  ]) {
    const entries = sectionsOf(definition, 'services').get(name);
    if (entries !== undefined) return backendIn(service, entries);
  }
  // Traefik names the default service after the container.
  const isDefault = own.size === 0 && [context.name, `${context.name}-${context.project.name}`].includes(name);
  return isDefault ? backendIn(context.name, []) : `it leads to ${reference}, which the labels don't define`;
}

function backendIn(service: string, entries: Entries): Backend | string {
  const unknown = entries.find(([name]) => !backendSettings.test(name));
  if (unknown !== undefined) return `its service has the setting ${unknown[0]}`;
  const scheme = valueOf(entries, 'loadbalancer.server.scheme')?.toLowerCase() ?? 'http';
  if (!['http', 'https', 'h2c'].includes(scheme)) return "its service's scheme is not http, https or h2c";
  const isSticky = entries.some(
    ([name, value]) => /^loadbalancer\.sticky(\.cookie)?(\.name)?$/i.test(name) && parseFlag(value) !== false,
  );
  return { service, port: valueOf(entries, 'loadbalancer.server.port'), scheme, isSticky };
}
