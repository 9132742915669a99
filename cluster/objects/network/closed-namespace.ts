// A closed namespace: other namespaces' pods don't reach its own. The label on the Namespace is the only record of that.
// The leader derives the NetworkPolicies from it, so no deployment or restore can undo it.

import { shoalKey } from '../keys.ts';
import { boundaryOf } from '../kinds/network-policy.ts';
import { openToAnnotation } from '../kinds/open-volumes.ts';
import type { KubeObject } from '../types.ts';

export const closedLabel = shoalKey('closed');
/** In `open-to`, this stands for every namespace. */
export const everyNamespace = '*';

/** The label's value for a compose project. With `true`, its pods don't reach other namespaces' pods either. */
export const closedToIncoming = 'incoming';

export const isClosedBothWays = (namespace: KubeObject | null): boolean =>
  namespace?.metadata.labels?.[closedLabel] === 'true';

export const isClosed = (namespace: KubeObject | null): boolean =>
  isClosedBothWays(namespace) || namespace?.metadata.labels?.[closedLabel] === closedToIncoming;

/**
 * Selects the namespaces that aren't closed. An open project may not have been deployed since the upgrade, and then has
 * recorded none of its networks, so every shared network admits it.
 */
export const notClosed = { key: closedLabel, operator: 'NotIn', values: [closedToIncoming, 'true'] } as const;

/** Every closed namespace admits the pods of a namespace with this label, such as a monitor's. */
export const reachesAllLabel = shoalKey('reaches-all');

export const reachesAll = (namespace: KubeObject | null): boolean =>
  namespace?.metadata.labels?.[reachesAllLabel] === 'true';

/** The namespaces whose pods may connect to this one's, sorted. Entries that can't be a namespace's name are left out. */
export function admittedBy(namespace: KubeObject | null): string[] {
  const entries = namespace?.metadata.annotations?.[openToAnnotation]?.split(/[\s,]+/) ?? [];
  return [...new Set(entries)].filter((entry) => entry === everyNamespace || isNamespaceName(entry)).sort();
}

/** Whether `target` is closed to the other namespace `source`. */
export const isClosedTo = (target: KubeObject | null, source: KubeObject | null): boolean =>
  isClosed(target) &&
  !reachesAll(source) &&
  !admittedBy(target).some((each) => each === source?.metadata.name || each === everyNamespace);

export const isNamespaceName = (text: string): boolean => /^[a-z\d]([a-z\d-]{0,61}[a-z\d])?$/.test(text);

/** The policy for all of the namespace's pods. */
export const closingPolicyName = 'shoal.closed';

/** The policy that keeps a Service's published ports open. */
export const publishingPolicyName = (service: string): string => `${closingPolicyName}.${service}`;

/** The policy that opens services to the projects on a shared network. No Service has a dot in its name. */
export const sharingPolicyName = (network: string): string => publishingPolicyName(`network.${network}`);

/** Whether the policy is one of those that close its namespace, or would be taken for one. */
export function isClosingPolicy(policy: KubeObject): boolean {
  return boundaryOf(policy) === 'namespace' || `${policy.metadata.name}.`.startsWith(publishingPolicyName(''));
}
