// The options of a site that `x-shoal` gives a domain: its keys `allow` and `auth`, and the middlewares in its labels.
// The labels' routes give way to `x-shoal`, but their guards don't.

import { sameContent } from '../../../../cluster/canonical.ts';
import { at, fieldsOf } from '../../../../cluster/objects/fields.ts';
import type { SiteOption } from '../../../../cluster/objects/network/site.ts';
import { checkedMiddleware } from '../../../../cluster/objects/network/site-middlewares.ts';
import { mayUse } from './context.ts';
import type { ServiceContext } from './context.ts';
import { isTraefik, switchOf } from './proxy-labels.ts';
import { routersOf } from './label-routers.ts';
import { guardsIn, withOwnSignIn } from './site-options.ts';
import { domainsOf, pathRoutesOf } from './site-paths.ts';

/** A key's value. It is false for none, also as text, since an interpolated variable is always a string. */
export function guardValueOf({ service }: Pick<ServiceContext, 'service'>, key: string): unknown {
  const { [key]: value = false } = fieldsOf(service['x-shoal']);
  return value === 'false' ? false : value;
}

/** An empty value is refused, so that an unset variable can't make the site public. */
export function extensionOptionsOf(context: ServiceContext): SiteOption[] {
  return [...allowlistOf(context), ...signInOf(context)];
}

const isTexts = (value: unknown): value is string | string[] =>
  [value].flat().every((each) => typeof each === 'string');

function allowlistOf(context: ServiceContext): SiteOption[] {
  const sourceRange = guardValueOf(context, 'allow');
  if (sourceRange === false) return [];
  const option = isTexts(sourceRange) ? checkedMiddleware({ kind: 'ipAllowList', settings: { sourceRange } }) : '';
  if (typeof option !== 'string') return [option];
  context.refuse('x-shoal.allow', 'expected false, or a list of addresses and ranges such as 192.168.1.0/24');
  return [];
}

function signInOf(context: ServiceContext): SiteOption[] {
  const value = guardValueOf(context, 'auth');
  if (value === false) return [];
  const { url: address, headers = [], ...unknown } = typeof value === 'string' ? { url: value } : fieldsOf(value);
  const isWellFormed = typeof address === 'string' && isTexts(headers) && Object.keys(unknown).length === 0;
  const option = isWellFormed
    ? checkedMiddleware({ kind: 'forwardAuth', settings: { address, authResponseHeaders: headers } })
    : '';
  const options =
    typeof option === 'string'
      ? 'expected false, a URL such as http://auth:4180/, or a mapping with that url and a list of headers'
      : withOwnSignIn(context, [option]);
  if (typeof options !== 'string') return options;
  context.refuse('x-shoal.auth', options);
  return [];
}

/**
 * The options in the labels of a service that the ingress serves at other routes than the labels'. Middlewares that
 * are no guards may depend on the route, so they stay only if every router has them for a whole site.
 */
export function labelOptionsOf(context: ServiceContext, hasPassword: boolean): SiteOption[] {
  const { service, project, surroundings } = context;
  if (switchOf(service) === false || isTraefik(service) || surroundings.isSimulated) return [];
  const routers = routersOf(context, { hasPassword, needsRoutes: false });
  const guardsAmong = (options: readonly SiteOption[]): SiteOption[] =>
    options.filter((option) => guardsIn(context, [option]).length > 0);
  const [first, ...others] = routers;
  if (first === undefined) return [];
  const guards = guardsAmong(first.options);
  const odd = others.find(({ options }) => !sameContent(guardsAmong(options), guards));
  if (odd !== undefined) {
    const text = `the routers ${first.name} and ${odd.name} have different guards, but the site would have only one route`;
    context.refuse('labels', `${text}; remove x-shoal.domain, so that the labels' routes are served`);
  }
  const isPlain =
    at(service['x-shoal'], 'path') === undefined &&
    domainsOf(service).every((domain) => pathRoutesOf(project, domain).length === 0) &&
    routers.every(
      ({ options, matches }) => sameContent(options, first.options) && matches.some(({ path }) => path === '/'),
    );
  if (isPlain && domainsOf(service).length > 0 && mayUse(surroundings, 'site-options')) return [...first.options];
  if (routers.some(({ options }) => options.length > guards.length))
    context.warn('labels', 'of their middlewares, only the guards apply to this site');
  return guards;
}
