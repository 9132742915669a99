// Tells whether an earlier release installed the ingress.

import type { KubeObject } from '../types.ts';

/** Raise it in every release that changes the ingress's objects or images. Installations up to 0.5.0 have none. */
export const ingressRevision = 6;
export const ingressRevisionAnnotation = 'shoal.dev/ingress-revision';

/** Takes Traefik's DaemonSet, or null if there is none. */
export const isIngressOutdated = (daemonSet: KubeObject | null): boolean =>
  daemonSet?.metadata.labels?.['app.kubernetes.io/managed-by'] === 'shoal' &&
  Number(daemonSet.metadata.annotations?.[ingressRevisionAnnotation] ?? 0) < ingressRevision;

/** Whether this Traefik workload knows every setting of site options, and has a folder to buffer requests in. */
export const readsOptions = ({ metadata }: KubeObject): boolean =>
  Number(metadata.annotations?.[ingressRevisionAnnotation] ?? 0) >= 6;

/**
 * Whether this Traefik workload is of a revision that reads the Secret with Shoal's password and redirect middlewares.
 */
export const readsMiddlewares = ({ metadata }: KubeObject): boolean =>
  Number(metadata.annotations?.[ingressRevisionAnnotation] ?? 0) >= 2;
