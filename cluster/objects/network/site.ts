// The options of a site, as annotations of its Ingress, and what a visit to its page finds.

import { shoalKey } from '../keys.ts';
import type { KubeObject, ObjectMeta } from '../types.ts';
import { routesOf } from './ingress.ts';

/** A path, or `checkOff`. Without it, deployments check `/`. */
export const siteCheckAnnotation = shoalKey('site-check');
export const checkOff = 'off';
/** Set by a deployment whose site answers 5xx, and removed by one whose site answers. The leader checks it meanwhile. */
export const siteFailedAnnotation = shoalKey('site-failed');
export const redirectWwwAnnotation = shoalKey('redirect-www');
export const passwordAnnotation = shoalKey('password-secret');
export const passwordSecretType = 'kubernetes.io/basic-auth';
/** On the Ingress's Service. */
export const stickyAnnotation = 'traefik.ingress.kubernetes.io/service.sticky.cookie';

/** The name of the container port to which a deployed service's domains lead. */
export const webPortName = 'web';

export const isCheckPath = (text: string): boolean => /^\/[!-~]{0,1023}$/.test(text);
/** The name goes into a file that Traefik reads as a template. */
export const isUserName = (text: string): boolean => /^[\w.@+-]{1,64}$/.test(text);

export const hasPassword = (
  ingress: { readonly metadata: { readonly annotations?: ObjectMeta['annotations'] } } | undefined,
): boolean => ingress?.metadata.annotations?.[passwordAnnotation] !== undefined;

const ruleHosts = (ingress: KubeObject): Set<string> => new Set(routesOf(ingress).map(({ host }) => host));

/** The hosts to which the Ingress redirects from `www`. */
export function wwwTargetsOf(ingress: KubeObject): string[] {
  if (ingress.metadata.annotations?.[redirectWwwAnnotation] !== 'true') return [];
  const hosts = ruleHosts(ingress);
  return [...hosts].filter((host) => hosts.has(`www.${host}`));
}

/** The hosts whose pages come from the application. */
export function pageHostsOf(ingress: KubeObject): string[] {
  const redirected = new Set(wwwTargetsOf(ingress).map((host) => `www.${host}`));
  return [...ruleHosts(ingress)].filter((host) => host !== '' && !redirected.has(host));
}

export const middlewarePrefix = 'shoal_';

/** No object's name has an underscore, so no two Ingresses get the same name. */
export const middlewareName = ({ metadata }: KubeObject, purpose: 'www' | 'password'): string =>
  `${middlewarePrefix}${metadata.namespace}_${metadata.name.replaceAll('.', '_')}_${purpose}`;

/** Followed by `/NAMESPACE/HOST`. A GET has the peer visit the host's page, and returns a `PageAnswer`. */
export const pagesPath = '/shoal/v1/pages';

export interface PageAnswer {
  readonly path: string;
  /** Null without an answer, and `error` then says why. */
  readonly status: number | null;
  readonly error?: string;
  /** A request without a password got 401. `status` is that of a request with the site's password, if it has one. */
  readonly asksForPassword?: boolean;
  /** False until the leader has seen Traefik serve the domain as it is now. A 404 may then be Traefik's own. */
  readonly isRouted: boolean;
  /** False if no pod is ready. A 503 is then Traefik's own. */
  readonly hasBackend: boolean;
}
