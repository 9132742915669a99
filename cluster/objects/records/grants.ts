// How `shoal access` records a grant: a ServiceAccount for each person, and bindings that carry its name as a label.

import type { KubeObject } from '../types.ts';
import { shoalKey } from '../keys.ts';

/** Answers `{ended: NAME[]}`: the people whose tokens the cluster can no longer verify. */
export const grantsPath = '/shoal/v1/grants';

export const grantsNamespace = 'shoal-access';
export const personLabel = 'shoal.dev/access';

/** On a person's ServiceAccount: when the kubeconfig that lasts longest expires. */
export const grantExpiryAnnotation = shoalKey('access-expires-at');
/** On a grant: the id of the key that signed the newest token. */
export const grantKeyAnnotation = shoalKey('access-key');
/** On a grant: where the newest kubeconfig leads, separated by commas. Each is a node's address or the virtual IP. */
export const grantAddressesAnnotation = shoalKey('access-addresses');
/** Stands for any other address, such as a load balancer's. */
export const otherAddress = 'other';

export const userNameOf = (person: string): string => `system:serviceaccount:${grantsNamespace}:${person}`;

export const isGrantUser = (name: string): boolean => name.startsWith(userNameOf(''));

/** Every grant has this ClusterRole too, for what its commands read outside its namespaces. */
export const observerRoleName = 'shoal:observer';

/** On a Namespace. The value is its name when it was confined, so that a restored copy can run the original's images. */
export const confinedLabel = 'shoal.dev/confined';
/** On a confined Namespace, with the value "true": its pods may use GPUs. */
export const gpusAllowedLabel = shoalKey('gpus-allowed');
export const enforceLabel = 'pod-security.kubernetes.io/enforce';
/** On a grant's binding, with the value "true": the owner accepts that it reaches beyond its namespace. */
export const unconfinedAnnotation = 'shoal.dev/unconfined';

/** PodSecurity's label also keeps pods off the process runtime. */
export const isConfined = ({ metadata: { labels = {} } }: KubeObject): boolean =>
  labels[confinedLabel] !== undefined && (labels[enforceLabel] ?? 'privileged') !== 'privileged';

/** `labels` are the namespace's. */
export const forbidsGpus = (labels: Readonly<Record<string, string>> = {}): boolean =>
  labels[confinedLabel] !== undefined && labels[gpusAllowedLabel] !== 'true';

export const isUnconfinedGrant = ({ metadata }: KubeObject): boolean =>
  metadata.annotations?.[unconfinedAnnotation] === 'true';
