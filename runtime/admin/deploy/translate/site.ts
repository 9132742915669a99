// Translates the `x-shoal` keys that apply to a service with a domain: `check`, `www`, `sticky` and `password`.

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
import { needsShoal, mayUseShoal } from './context.ts';
import type { Manifest, ServiceContext } from './context.ts';
import { secretOf } from './files.ts';
import { mainServiceOf } from './site-paths.ts';

export const siteKeys = ['check', 'www', 'sticky', 'password'];

export interface TranslatedSite {
  /** The service's domains, plus the hosts that redirect to them. */
  readonly hosts: readonly string[];
  readonly ingressAnnotations?: Readonly<Record<string, string>>;
  readonly serviceAnnotations?: Readonly<Record<string, string>> | undefined;
  readonly secrets: readonly Manifest[];
}

const stickyCookie = {
  [stickyAnnotation]: 'true',
  [`${stickyAnnotation}.httponly`]: 'true',
  [`${stickyAnnotation}.samesite`]: 'lax',
};

/**
 * Builds the hosts, annotations and password Secret for a service's domains. `isPublished` says whether the port behind
 * the domains is also published on the nodes.
 */
export function siteOf(context: ServiceContext, domains: readonly string[], isPublished: boolean): TranslatedSite {
  if (domains.length === 0) {
    for (const key of siteKeys.filter((each) => valueOf(context, each, false) !== false))
      context.refuse(`x-shoal.${key}`, 'it applies to a domain; add x-shoal.domain');
    return { hosts: [], secrets: [] };
  }
  const check = checkOf(context);
  const wwwHosts = wwwHostsOf(context, domains);
  const secret = passwordSecretOf(context, isPublished);
  return {
    hosts: [...new Set([...domains, ...wwwHosts])],
    ingressAnnotations: {
      ...(check !== undefined && { [siteCheckAnnotation]: check }),
      ...(wwwHosts.length > 0 && { [redirectWwwAnnotation]: 'true' }),
      ...(secret !== undefined && { [passwordAnnotation]: secret.metadata.name }),
    },
    serviceAnnotations: isOn(context, 'sticky') ? stickyCookie : undefined,
    secrets: secret === undefined ? [] : [secret],
  };
}

/** For a service that gets only some paths. The domain's other settings are those of its main service. */
export function sharedSiteOf(
  context: ServiceContext,
  domains: readonly string[],
  isPublished: boolean,
): TranslatedSite {
  for (const [name, service] of domains.map((domain) => mainServiceOf(context.project, domain) ?? [])) {
    if (service === undefined) continue;
    for (const key of ['check', 'www', 'password'].filter((each) => each in fieldsOf(context.service['x-shoal'])))
      context.refuse(`x-shoal.${key}`, `it applies to the whole domain; move it to ${name}`);
    const gap =
      valueOf({ ...context, service }, 'password', false) === false ? null : whyNotEnforced(context, isPublished);
    if (gap !== null) context.refuse('x-shoal.path', `the password of ${name} can't be enforced here: ${gap}`);
  }
  return { hosts: [], serviceAnnotations: isOn(context, 'sticky') ? stickyCookie : undefined, secrets: [] };
}

/** Whether each of these domains has a password, which its main service sets. */
export function hasPassword(context: ServiceContext, domains: readonly string[]): boolean {
  const isSet = (domain: string): boolean => {
    const [, service = context.service] = mainServiceOf(context.project, domain) ?? [];
    return valueOf({ ...context, service }, 'password', false) !== false;
  };
  return domains.length > 0 && domains.every(isSet);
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

function checkOf(context: ServiceContext): string | undefined {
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
