// GracePeriod: corrects a pod's negative grace period.

import { numberAt, withAt } from '../../objects/fields.ts';
import type { KubeObject } from '../../objects/types.ts';
import type { Admission } from '../policy/attributes.ts';

const gracePath = 'spec.terminationGracePeriodSeconds';

/** As in Kubernetes, a pod's negative grace period becomes 1 s, and a template's stays. */
export function withShortestGrace({ writing: { route } }: Admission, object: KubeObject): KubeObject {
  const isNegative = route.resourceName === 'core/pods' && (numberAt(object, gracePath) ?? 0) < 0;
  return isNegative ? withAt(object, gracePath, 1) : object;
}
