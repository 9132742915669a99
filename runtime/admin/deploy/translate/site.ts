// Translates the `x-shoal` keys that apply to a service with a domain: `check`, `www`, `sticky` and its guards.

import { sameContent } from '../../../../cluster/canonical.ts';
import { domainLimits } from '../../../../cluster/limits/domains.ts';
import { fieldsOf } from '../../../../cluster/objects/fields.ts';
import {
  checkOff,
  isCheckPath,
  isUserName,
  passwordAnnotation,
  passwordSecretType,
  redirectWwwAnnotation,
  siteCheckAnnotation,
  stickyAnnotation,
} from '../../../../cluster/objects/network/site.ts';
import type { SiteOption } from '../../../../cluster/objects/network/site.ts';
import { hashOf, lackOf, mayUse, mayUseShoal, metadataOf, needsShoal } from './context.ts';
import type { Manifest, ServiceContext } from './context.ts';
import { secretOf } from './files.ts';
import { refuseForeignGuards } from './other-proxies.ts';
import type { LabelRoute } from './label-routes.ts';
import { checkWaysAround, guardsIn, signInPortsIn, storedOptions } from './site-options.ts';
import { extensionOptionsOf, guardValueOf, labelOptionsOf } from './site-guards.ts';
import { domainsOf, mainServiceOf } from './site-paths.ts';

export const siteKeys = ['check', 'www', 'sticky', 'password', 'allow', 'auth'];

export interface TranslatedSite {
  /** The service's domains, plus the hosts that redirect to them. */
  readonly hosts: readonly string[];
  readonly ingressAnnotations?: Readonly<Record<string, string>>;
  readonly serviceAnnotations?: Readonly<Record<string, string>> | undefined;
  readonly secrets: readonly Manifest[];
}

export const stickyCookie = {
  [stickyAnnotation]: 'true',
  [`${stickyAnnotation}.httponly`]: 'true',
  [`${stickyAnnotation}.samesite`]: 'lax',
};

/** The container's port behind a site. */
export interface WebPort {
  readonly webPort: number | undefined;
  /** It is also published on the nodes. */
  readonly isPublished: boolean;
}

/** Builds the hosts, annotations and Secrets for a service's domains. */
export function siteOf(context: ServiceContext, domains: readonly string[], port: WebPort): TranslatedSite {
  if (domains.length === 0) return siteWithoutDomain(context, port);
  const check = checkOf(context);
  const wwwHosts = wwwHostsOf(context, domains);
  const secret = passwordSecretOf(context, port.isPublished);
  const options = optionsOf(context, port);
  const stored = options.length === 0 ? undefined : storedOptions(context, options);
  return {
    hosts: [...new Set([...domains, ...wwwHosts])],
    ingressAnnotations: {
      ...(check !== undefined && { [siteCheckAnnotation]: check }),
      ...(wwwHosts.length > 0 && { [redirectWwwAnnotation]: 'true' }),
      ...(secret !== undefined && { [passwordAnnotation]: secret.metadata.name }),
      ...stored?.annotations,
    },
    serviceAnnotations: isOn(context, 'sticky') ? stickyCookie : undefined,
    secrets: [secret, stored?.secret].filter((each) => each !== undefined),
  };
}

/** The service may have routes from its labels, or get the requests that match no domain. */
function siteWithoutDomain(context: ServiceContext, { webPort }: WebPort): TranslatedSite {
  const isRouted = ownLabelRoutes(context).length > 0;
  for (const key of siteKeys.filter((each) => valueOf(context, each, false) !== false))
    if (key !== 'check' || !isRouted) context.refuse(`x-shoal.${key}`, 'it applies to a domain; add x-shoal.domain');
  if (webPort !== undefined) refuseForeignGuards(context, false);
  const [guard] = webPort === undefined || isRouted ? [] : guardsIn(context, labelOptionsOf(context, false));
  if (guard !== undefined)
    context.refuse(
      'labels',
      `port 80 would serve the site without its ${guard}; give it a domain, with x-shoal.domain or in its labels`,
    );
  return { hosts: [], secrets: [] };
}

/** The routes from labels that lead to this service. */
export const ownLabelRoutes = ({ labelRoutes = [], name }: ServiceContext): LabelRoute[] =>
  labelRoutes.filter(({ backend }) => backend.service === name);

/** For a service that gets only some paths. The domain's other settings are those of its main service. */
export function sharedSiteOf(context: ServiceContext, domains: readonly string[], port: WebPort): TranslatedSite {
  const mains = domains.map((domain) => mainServiceOf(context.project, domain)).filter((each) => each !== undefined);
  const hasPassword = mains.every(([, service]) => guardValueOf({ service }, 'password') !== false);
  const wanted = labelOptionsOf(context, hasPassword);
  refuseForeignGuards(context, hasPassword);
  for (const [name, service] of mains) {
    for (const key of siteKeys.filter((each) => each !== 'sticky' && each in fieldsOf(context.service['x-shoal'])))
      context.refuse(`x-shoal.${key}`, `it applies to the whole domain; move it to ${name}`);
    const gap = whyNotEnforced(context, port.isPublished);
    for (const [key, guard] of Object.entries(guardKeys))
      if (gap !== null && guardValueOf({ service }, key) !== false)
        context.refuse('x-shoal.path', `the ${guard} of ${name} can't be enforced here: ${gap}`);
    const given = quietOptionsOf({ ...context, name, service });
    checkWaysAround(context, given, port.webPort);
    const [lost] = guardsIn(
      context,
      wanted.filter((option) => !given.some((each) => sameContent(each, option))),
    );
    if (lost !== undefined)
      context.refuse(
        'labels',
        `a path has the guards of its whole domain, and ${name} lacks this ${lost}; remove x-shoal.domain from both, so that the labels' routes are served`,
      );
  }
  return { hosts: [], serviceAnnotations: isOn(context, 'sticky') ? stickyCookie : undefined, secrets: [] };
}

const guardKeys = { password: 'password', allow: 'allowlist', auth: 'sign-in' };

function optionsOf(context: ServiceContext, { webPort, isPublished }: WebPort): SiteOption[] {
  const hasPassword = guardValueOf(context, 'password') !== false;
  const ofLabels = labelOptionsOf(context, hasPassword);
  refuseForeignGuards(context, hasPassword);
  checkWaysAround(context, ofLabels, webPort);
  const lack = mayUse(context.surroundings, 'site-options') ? null : lackOf('site-options');
  const gap = lack ?? whyNotEnforced(context, isPublished);
  for (const key of ['allow', 'auth'])
    if (gap !== null && guardValueOf(context, key) !== false)
      context.refuse(`x-shoal.${key}`, `it can't be enforced: ${gap}`);
  const [guard] = guardsIn(context, ofLabels);
  if (lack !== null && guard !== undefined) context.refuse('labels', `their ${guard} can't be enforced: ${lack}`);
  return [...extensionOptionsOf(context), ...ofLabels];
}

/** The options of another service's site. What is wrong with them is reported when that service is translated. */
function quietOptionsOf(given: ServiceContext): SiteOption[] {
  const context = { ...given, refuse: () => undefined, warn: () => undefined };
  return domainsOf(context.service).length === 0 ? [] : optionsOf(context, { webPort: undefined, isPublished: false });
}

/** The ports at which Traefik asks this service whether the visitors of the project's sites are signed in. */
export function signInPortsOf(context: ServiceContext): number[] {
  const { project, labelRoutes = [] } = context;
  const options = [
    ...labelRoutes.flatMap((route) => route.options),
    ...Object.entries(project.services).flatMap(([name, service]) => quietOptionsOf({ ...context, name, service })),
  ];
  return [...new Set(signInPortsIn(options, context.name))];
}

/** An Ingress's backend: the service's Service with this suffix. */
export function backendNamed(
  context: ServiceContext,
  suffix: string,
): { service: { name: string; port: { name: string } } } {
  const { namespace, name } = metadataOf(context, suffix);
  // Traefik joins namespace, Service and port with dashes, so only the port can tell `a-b`/`c` from `a`/`b-c`.
  return { service: { name, port: { name: `web-${hashOf([namespace, name])}x` } } };
}

/**
 * Reads a key of `x-shoal`. Converts "true" and "false" to booleans, since interpolated variables are always strings.
 */
function valueOf({ service }: ServiceContext, key: string, fallback: boolean): unknown {
  const { [key]: value = fallback } = fieldsOf(service['x-shoal']);
  return value === 'true' || value === 'false' ? value === 'true' : value;
}

function isOn(context: ServiceContext, key: string): boolean {
  const value = valueOf(context, key, false);
  if (typeof value !== 'boolean') context.refuse(`x-shoal.${key}`, 'expected true or false');
  return value === true;
}

function isSupported(context: ServiceContext, key: string): boolean {
  if (mayUseShoal(context.surroundings)) return true;
  context.warn(`x-shoal.${key}`, `ignored: ${needsShoal}`);
  return false;
}

export function checkOf(context: ServiceContext): string | undefined {
  const value = valueOf(context, 'check', true);
  if (value === true) return undefined;
  if (value === false) return mayUseShoal(context.surroundings) ? checkOff : undefined;
  if (typeof value === 'string' && isCheckPath(value)) return isSupported(context, 'check') ? value : undefined;
  context.refuse('x-shoal.check', 'expected false, or a path such as /health, in ASCII and without spaces');
  return undefined;
}

function wwwHostsOf(context: ServiceContext, domains: readonly string[]): string[] {
  if (!isOn(context, 'www') || !isSupported(context, 'www')) return [];
  const bare = domains.filter((domain) => !domain.startsWith('www.'));
  if (bare.length === 0)
    context.refuse('x-shoal.www', 'it redirects www.DOMAIN to DOMAIN; name the domain without www');
  return bare.map((domain) => `www.${domain}`);
}

/**
 * The Secret with the site's password. An empty value is refused, so that an unset variable can't make the site public.
 */
function passwordSecretOf(context: ServiceContext, isPublished: boolean): Manifest | undefined {
  const value = valueOf(context, 'password', false);
  if (value === false) return undefined;
  const [username = '', password = ''] = typeof value === 'string' ? value.split(/:(.*)/s) : [];
  const { passwordCharsMax } = domainLimits;
  if (!isUserName(username) || !/^\P{Cc}+$/u.test(password) || password.length > passwordCharsMax) {
    context.refuse(
      'x-shoal.password',
      `expected false or NAME:PASSWORD, with a name of letters, digits and ._@+- and a password of 1 to ${passwordCharsMax} characters on one line`,
    );
    return undefined;
  }
  const gap = whyNotEnforced(context, isPublished);
  if (gap !== null) context.refuse('x-shoal.password', `it can't be enforced: ${gap}`);
  return secretOf(context, 'password', { type: passwordSecretType, stringData: { username, password } });
}

function whyNotEnforced({ service, surroundings }: ServiceContext, isPublished: boolean): string | null {
  if (!mayUseShoal(surroundings)) return needsShoal;
  if (service.network_mode === 'host') return "on the host's network, visitors can reach the service directly";
  return isPublished ? '`ports` publishes the same port without it; list that port under `expose` instead' : null;
}
