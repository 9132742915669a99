// The names of what `shoal ingress enable` installs, for the parts of the cluster that work with it.

import { resourceName } from '../ids.ts';
import { memoize } from '../memoize.ts';
import { at, listAt, textAt } from './fields.ts';
import type { KubeObject } from './types.ts';

export const ingresses = resourceName('networking.k8s.io/ingresses');

export const ingressNames = {
  namespace: 'shoal-ingress',
  /** Traefik's Service and DaemonSet. */
  proxy: 'traefik',
  /** The ConfigMap with the settings of `--acme`. */
  settings: 'acme',
  /** The ConfigMap in which the leader keeps Traefik's routes for challenges and redirects. */
  routes: 'acme-routes',
} as const;

export const isIngressService = ({ metadata }: KubeObject): boolean =>
  metadata.namespace === ingressNames.namespace && metadata.name === ingressNames.proxy;

export interface IngressRoute {
  /** Empty for a rule without a host, and for the default backend. */
  readonly host: string;
  readonly path: string;
  /** Empty if the backend is a resource. */
  readonly service: string;
  /** The number or the name of the Service's port. */
  readonly port: number | string;
}

export const routesOf = memoize((ingress: KubeObject): readonly IngressRoute[] => {
  const route = (host: string, path: string, backend: unknown): IngressRoute => ({
    host,
    path,
    service: textAt(backend, 'service.name'),
    port: textAt(backend, 'service.port.name') || Number(at(backend, 'service.port.number') ?? 0),
  });
  const rules = listAt(ingress, 'spec.rules');
  // Traefik ignores the default backend of an Ingress that has rules.
  if (rules.length === 0) return [route('', '', at(ingress, 'spec.defaultBackend'))];
  return rules.flatMap((rule) =>
    listAt(rule, 'http.paths').map((each) => route(textAt(rule, 'host'), textAt(each, 'path'), at(each, 'backend'))),
  );
});
