// The names of what `shoal ingress enable` installs, for the parts of the cluster that work with it.

import { resourceName } from '../ids.ts';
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
