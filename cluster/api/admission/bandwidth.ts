// Bandwidth: warns of the annotations that ask CNI's bandwidth plugin to shape a pod's traffic. Shoal ignores them.

import { at, fieldsOf } from '../../objects/fields.ts';
import { resources } from '../../objects/objects.ts';
import type { Admission } from '../policy/attributes.ts';

const annotations = ['kubernetes.io/ingress-bandwidth', 'kubernetes.io/egress-bandwidth'];
const templatePaths = ['spec.template.metadata', 'spec.jobTemplate.spec.template.metadata', 'template.metadata'];

export function warnOfBandwidth({ writing: { route }, object, old, warnings }: Admission): null {
  if (object === null) return null;
  for (const path of route.resourceName === resources.pods ? ['metadata'] : templatePaths) {
    const given = at(object, `${path}.annotations`);
    if (given === undefined) continue;
    const before = fieldsOf(at(old, `${path}.annotations`));
    for (const key of annotations) {
      const value = fieldsOf(given)[key];
      if (value !== undefined && value !== before[key])
        warnings.push(`${path}.annotations[${key}]: ignored; Shoal does not limit a pod's network bandwidth`);
    }
  }
  return null;
}
