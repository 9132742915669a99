// Closed namespaces: refuses mistakes in their labels, and keeps a namespace's own users from reopening it.

import { neededLevel } from '../../features.ts';
import { networkPolicies } from '../../objects/kinds/network-policy.ts';
import { openToAnnotation } from '../../objects/kinds/open-volumes.ts';
import {
  closedLabel,
  closedToIncoming,
  everyNamespace,
  isClosed,
  isClosingPolicy,
  isNamespaceName,
} from '../../objects/network/closed-namespace.ts';
import { ingressNames } from '../../objects/network/ingress.ts';
import { resources } from '../../objects/objects.ts';
import type { Problem } from '../../protocol/status.ts';
import { supports } from '../../state/level.ts';
import { namespaceNamed } from '../../state/projects/previews.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';

export function checkClosedNamespace(write: Admission): Problem | null {
  const { resourceName, subresource } = write.writing.route;
  if (subresource !== '') return null;
  if (resourceName === resources.namespaces) return namespaceProblem(write);
  return resourceName === networkPolicies ? policyProblem(write) : null;
}

/** A typing error must not leave a namespace open, or a neighbour locked out, without a word. */
function namespaceProblem(write: Admission): Problem | null {
  const { object, old } = write;
  if (object === null) return null;
  const { name, labels, annotations } = object.metadata;
  const closed = labels?.[closedLabel];
  if (
    closed !== old?.metadata.labels?.[closedLabel] &&
    ![undefined, 'true', closedToIncoming, 'false'].includes(closed)
  )
    return denied(write, `the label ${closedLabel} must be "true", "${closedToIncoming}" or "false"`);
  if (closed === closedToIncoming && !supports(write.writing.state, 'closed-projects'))
    return denied(write, `${closedLabel}=${closedToIncoming} needs ${neededLevel('closed-projects')}`);
  if (isClosed(object) && !isClosed(old) && name === ingressNames.namespace)
    return denied(write, `${name} can't be closed, because the ingress must reach every site`);
  const listed = annotations?.[openToAnnotation] ?? '';
  if (listed === old?.metadata.annotations?.[openToAnnotation]) return null;
  const wrong = listed.split(/[\s,]+/).find((each) => each !== '' && each !== everyNamespace && !isNamespaceName(each));
  if (wrong === undefined) return null;
  return denied(write, `${openToAnnotation} must list namespaces with commas, but has ${JSON.stringify(wrong)}`);
}

/** The leader would undo any such write, so it is refused for administrators too. */
function policyProblem(write: Admission): Problem | null {
  const { state, route } = write.writing;
  const home = namespaceNamed(state, route.namespace);
  if (home === null || home.metadata.deletionTimestamp !== undefined) return null;
  // A policy that had such a name before this rule existed can still be removed, while its namespace is open.
  const policies = isClosed(home) ? [write.object, write.old] : [write.object];
  if (!policies.some((policy) => policy !== null && isClosingPolicy(policy))) return null;
  return denied(
    write,
    `Shoal writes this policy for a closed namespace; an administrator can change the label ${closedLabel} or the ` +
      `annotation ${openToAnnotation} of the namespace ${route.namespace}`,
  );
}
