// The NetworkPolicy that cuts a restored copy off. A copy has the original's credentials and its queues of unsent work,
// so once started it would send the mail, take the payments and write to the databases that the original does.

import { boundaryLabel, boundaryOf } from '../../../cluster/objects/kinds/network-policy.ts';
import { taskLabel } from '../../../cluster/objects/records/backups/volume-task.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';

export const copyBoundaryName = 'shoal-copy';

/** Boundaries of one kind add up, and the original may have its own of the kind `project`. */
const layer = 'preview';

/** The policy to add to these objects of the original. None if they have such a boundary already, as a preview does. */
export function copyBoundaryFor(objects: readonly KubeObject[]): KubeObject[] {
  if (objects.some((each) => each.kind === 'NetworkPolicy' && boundaryOf(each) === layer)) return [];
  const policy = {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata: { name: copyBoundaryName, labels: { [boundaryLabel]: layer } },
    spec: {
      // The pods that fill and move volumes are Shoal's own.
      podSelector: { matchExpressions: [{ key: taskLabel, operator: 'DoesNotExist' }] },
      policyTypes: ['Egress'],
      egress: [{ to: [{ podSelector: {} }] }],
    },
  };
  return [policy as unknown as KubeObject];
}

/** Says what the boundary does and how to lift it, if it is among the copy's objects. */
export function copyBoundaryLines(objects: readonly KubeObject[], namespace: string): string[] {
  if (!objects.some(({ kind, metadata }) => kind === 'NetworkPolicy' && metadata.name === copyBoundaryName)) return [];
  return [
    "It has the original's credentials, so its pods may connect only to each other. That doesn't hold on a node without a pod network.",
    `To let them connect elsewhere, run \`kubectl -n ${namespace} delete networkpolicy ${copyBoundaryName}\`.`,
  ];
}
