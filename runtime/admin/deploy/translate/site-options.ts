// Writes a route's site options into a Secret, wherever they come from: `x-shoal` or labels.

import {
  guardsAnnotation,
  optionsAnnotation,
  optionsKey,
  optionsSecretType,
} from '../../../../cluster/objects/network/site.ts';
import type { SiteOption } from '../../../../cluster/objects/network/site.ts';
import { confinedTo, guardNames, guardOf } from '../../../../cluster/objects/network/site-middlewares.ts';
import type { Guard } from '../../../../cluster/objects/network/site-middlewares.ts';
import { objectName } from './context.ts';
import type { Manifest, ServiceContext } from './context.ts';
import { secretOf } from './files.ts';
import { isOnLoopback } from './loopback.ts';
import { namesOf } from './named-hosts.ts';

export interface StoredOptions {
  readonly secret: Manifest;
  /** For the route's Ingress. */
  readonly annotations: Readonly<Record<string, string>>;
}

export function storedOptions(context: ServiceContext, options: readonly SiteOption[]): StoredOptions {
  const stringData = { [optionsKey]: JSON.stringify(options) };
  const secret = secretOf(context, 'options', { type: optionsSecretType, stringData });
  const found = guardsIn(context, options);
  if (found.includes('allowlist') && context.surroundings.isRelayed === true)
    context.refuse('', "its allowlist can't be enforced, since a node without a pod network hides visitors' addresses");
  const guards = found.join();
  return {
    secret,
    annotations: { [optionsAnnotation]: secret.metadata.name, ...(guards && { [guardsAnnotation]: guards }) },
  };
}

export function guardsIn(
  { surroundings }: Pick<ServiceContext, 'surroundings'>,
  options: readonly SiteOption[],
): Guard[] {
  const found = options.flatMap((option) =>
    'shared' in option ? (surroundings.sharedMiddlewares?.[option.shared] ?? []) : (guardOf(option) ?? []),
  );
  return guardNames.filter((guard) => found.includes(guard));
}

/** Whether the guard decides who gets in, so that a way around it is a leak. */
export const keepsOut = (guard: Guard): boolean => !guard.endsWith('limit');

/**
 * A published port leads past the guards in labels, as it did under Docker. That is refused if it lets everyone in, and
 * otherwise reported. `port` is the container's.
 */
export function checkWaysAround(
  context: ServiceContext,
  options: readonly SiteOption[],
  port: number | undefined,
): void {
  const { service, refuse, warn } = context;
  const guard = guardsIn(context, options).find(keepsOut);
  if (guard === undefined) return;
  if (service.network_mode === 'host')
    refuse('network_mode', `on the host's network, visitors could get past the site's ${guard}`);
  for (const { target, published, host_ip: ip = '', protocol = 'tcp' } of service.ports ?? []) {
    if (target !== port || protocol !== 'tcp' || isOnLoopback(ip) || ['80', '443', undefined].includes(published))
      continue;
    const remedy = 'list that port under `expose` instead';
    if (['0.0.0.0', '::'].includes(ip))
      refuse('ports', `${published} would let everyone past the site's ${guard}; ${remedy}`);
    else warn('ports', `whoever may connect to ${published} gets past the site's ${guard}; ${remedy}`);
  }
}

/** Gives each sign-in server the name of its Service. A string says why the project may not use one. */
export function withOwnSignIn(
  { project, surroundings }: ServiceContext,
  options: readonly SiteOption[],
): SiteOption[] | string {
  const services = Object.entries({ ...surroundings.otherServices, ...project.services });
  const renamed: SiteOption[] = [];
  for (const option of options) {
    if (!('kind' in option) || option.kind !== 'forwardAuth') {
      renamed.push(option);
      continue;
    }
    const [, scheme, host = '', rest] = /^(https?):\/\/([^:/?]+)(.*)$/.exec(String(option.settings['address'])) ?? [];
    const [own] = services.find(([name, service]) => namesOf(name, service).includes(host)) ?? [];
    const isOwn = own !== undefined && scheme === 'http';
    const address = `${scheme}://${isOwn ? objectName(own) : host}${rest}`;
    const middleware = { ...option, settings: { ...option.settings, address } };
    if (!isOwn && (!host.includes('.') || confinedTo('', middleware) === null))
      return `its sign-in server ${host} is neither http://SERVICE of this project nor an https domain (an administrator can share another project's)`;
    renamed.push(middleware);
  }
  return renamed;
}

/** The ports at which the project's sites may ask this service who is signed in. */
export function signInPortsIn(options: readonly SiteOption[], service: string): number[] {
  const addresses = options.flatMap((option) => ('kind' in option ? (option.settings['address'] ?? []) : []));
  const urls = addresses.flatMap((address) => URL.parse(address) ?? []);
  return urls.filter(({ hostname }) => hostname === objectName(service)).map(({ port }) => Number(port || 80));
}
