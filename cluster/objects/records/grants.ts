// How `shoal access` records a grant: a ServiceAccount for each person, and bindings that carry its name as a label.

import type { KubeObject } from '../types.ts';

export const grantsNamespace = 'shoal-access';
export const personLabel = 'shoal.dev/access';

export const userNameOf = (person: string): string => `system:serviceaccount:${grantsNamespace}:${person}`;

/** On a Namespace. The value is its name when it was confined, so that a restored copy can run the original's images. */
export const confinedLabel = 'shoal.dev/confined';
export const enforceLabel = 'pod-security.kubernetes.io/enforce';
/** On a grant's binding, with the value "true": the owner accepts that it reaches beyond its namespace. */
export const unconfinedAnnotation = 'shoal.dev/unconfined';

/** PodSecurity's label also keeps pods off the process runtime, and binds members of earlier releases. */
export const isConfined = ({ metadata: { labels = {} } }: KubeObject): boolean =>
  labels[confinedLabel] !== undefined && (labels[enforceLabel] ?? 'privileged') !== 'privileged';

export const isUnconfinedGrant = ({ metadata }: KubeObject): boolean =>
  metadata.annotations?.[unconfinedAnnotation] === 'true';
