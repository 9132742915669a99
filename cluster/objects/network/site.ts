// Site options, which are annotations of the site's Ingress, and the result of checking a site's page.

import { shoalKey } from '../keys.ts';
import type { KubeObject, ObjectMeta } from '../types.ts';
import { routesOf } from './ingress.ts';
import { guardNames } from './site-middlewares.ts';
import type { Guard, SiteMiddleware } from './site-middlewares.ts';

/** The path that deployments request to check the site, or `checkOff`. The default is `/`. */
export const siteCheckAnnotation = shoalKey('site-check');
export const checkOff = 'off';
/**
 * A deployment sets this when the site answers 5xx, and removes it when the site works. While it is set, the leader
 * keeps checking the site.
 */
export const siteFailedAnnotation = shoalKey('site-failed');
export const redirectWwwAnnotation = shoalKey('redirect-www');
export const passwordAnnotation = shoalKey('password-secret');
export const passwordSecretType = 'kubernetes.io/basic-auth';
/** Names a Secret of `optionsSecretType`. Its `optionsKey` is a JSON list of `SiteOption`s, in the order that they apply. */
export const optionsAnnotation = shoalKey('site-options');
export const optionsSecretType = shoalKey('site-options');
export const optionsKey = 'options.json';
/** The guards among those options, so that a plan can compare them without reading Secrets. */
export const guardsAnnotation = shoalKey('site-guards');
/** On an Ingress that a Traefik router in a compose file's labels has made: the router's name. */
export const routerAnnotation = shoalKey('site-router');

/** A middleware, or the name of some that an administrator has defined for all projects. */
export type SiteOption = SiteMiddleware | { readonly shared: string };

/** For backends that speak HTTPS. Traefik reaches them by a pod's address, which no certificate names. */
export const unverifiedTransport = 'shoal_unverified';

/** Turns on sticky sessions. Traefik reads it from the backend Service, not from the Ingress. */
export const stickyAnnotation = 'traefik.ingress.kubernetes.io/service.sticky.cookie';

/** The name of the container port to which a deployed service's domains lead. */
export const webPortName = 'web';

export const isCheckPath = (text: string): boolean => /^\/[!-~]{0,1023}$/.test(text);
/**
 * Validates a basic-auth user name. Only safe characters are allowed, because the name is written to a file that
 * Traefik evaluates as a template.
 */
export const isUserName = (text: string): boolean => /^[\w.@+-]{1,64}$/.test(text);

type Annotated = { readonly metadata: { readonly annotations?: ObjectMeta['annotations'] } } | undefined;

export const hasPassword = (ingress: Annotated): boolean =>
  ingress?.metadata.annotations?.[passwordAnnotation] !== undefined;

export const hasOptions = (ingress: Annotated): boolean =>
  ingress?.metadata.annotations?.[optionsAnnotation] !== undefined;

export const isFromLabels = (ingress: Annotated): boolean =>
  ingress?.metadata.annotations?.[routerAnnotation] !== undefined;

export function guardsOf(ingress: Annotated): Guard[] {
  const listed = ingress?.metadata.annotations?.[guardsAnnotation]?.split(',') ?? [];
  return guardNames.filter((guard) => listed.includes(guard) || (guard === 'password' && hasPassword(ingress)));
}

export const hasGuard = (ingress: Annotated, guard: Guard): boolean => guardsOf(ingress).includes(guard);

const ruleHosts = (ingress: KubeObject): Set<string> => new Set(routesOf(ingress).map(({ host }) => host));

/** The hosts to which the Ingress redirects from `www`. */
export function wwwTargetsOf(ingress: KubeObject): string[] {
  if (ingress.metadata.annotations?.[redirectWwwAnnotation] !== 'true') return [];
  const hosts = ruleHosts(ingress);
  return [...hosts].filter((host) => hosts.has(`www.${host}`));
}

/** The Ingress's hosts, except the `www` hosts that only redirect. */
export function pageHostsOf(ingress: KubeObject): string[] {
  const redirected = new Set(wwwTargetsOf(ingress).map((host) => `www.${host}`));
  return [...ruleHosts(ingress)].filter((host) => host !== '' && !redirected.has(host));
}

/**
 * The addresses, such as `example.com/api`, that `other` serves without a password on hosts for which `site` has one.
 * A password belongs to an Ingress, and Traefik prefers the longer path.
 */
export function pathsLeftOpen(site: KubeObject, other: KubeObject): string[] {
  if (!hasPassword(site) || hasPassword(other)) return [];
  // A password on a single path, such as /admin, says that the rest is meant to be public.
  const closedHosts = routesOf(site)
    .filter(({ host, path }) => host !== '' && path.length <= 1)
    .map(({ host }) => host);
  const open = routesOf(other).filter(({ host }) => closedHosts.includes(host));
  return [...new Set(open.map(({ host, path }) => `${host}${path || '/'}`))];
}

export const middlewarePrefix = 'shoal_';

/**
 * The name of one of an Ingress's Traefik middlewares. It is unique, because its parts are joined with underscores,
 * which object names can't contain.
 */
export const middlewareName = (
  { metadata }: KubeObject,
  purpose: 'withheld' | 'www' | 'options' | 'password',
): string => `${middlewarePrefix}${metadata.namespace}_${metadata.name.replaceAll('.', '_')}_${purpose}`;

/**
 * The route for checking a site. On `GET …/NAMESPACE/HOST`, the peer requests the host's page and returns a
 * `PageAnswer`.
 */
export const pagesPath = '/shoal/v1/pages';

export interface PageAnswer {
  readonly path: string;
  /** Where the page's redirects ended. `status` and `error` are then those of that path. */
  readonly redirectedTo?: string;
  /** The redirects go round in a circle, and set no cookie that could end it. */
  readonly isLoop?: true;
  /** The HTTP status. Null if there was no response, in which case `error` says why. */
  readonly status: number | null;
  readonly error?: string;
  /** A request without a password got 401. `status` is that of a request with the site's password, if it has one. */
  readonly asksForPassword?: boolean;
  /** How a route of the domain fails to apply its options, if one does. */
  readonly guardFault?: string;
  /** The domain's routes have options, and Traefik applies them all. */
  readonly hasGuards?: true;
  /** A guard has answered in place of the application. */
  readonly isTurnedAway?: true;
  /**
   * False until the leader has seen Traefik serve the domain's current routes. Until then, a 404 may come from Traefik
   * itself.
   */
  readonly isRouted: boolean;
  /** False if the site has no ready pod. A 503 then comes from Traefik, not from the application. */
  readonly hasBackend: boolean;
}
