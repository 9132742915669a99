// Passes a new pod through the API's built-in admission, which may add to its requests or refuse it.

import { checkLimits, defaultLimits } from '../../../cluster/api/admission/limitranger.ts';
import { podSecurity } from '../../../cluster/api/admission/podsecurity/podsecurity.ts';
import { ranked } from '../../../cluster/api/admission/priority.ts';
import { withRuntimeClass } from '../../../cluster/api/admission/runtime-class.ts';
import type { Admission } from '../../../cluster/api/policy/attributes.ts';
import { pod as podResource } from '../../../cluster/api/resources/pod/pod.ts';
import { builtIn } from '../../../cluster/api/routing/registry.ts';
import { nameOfResource } from '../../../cluster/api/routing/route.ts';
import { keyOf } from '../../../cluster/objects/objects.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import { isProblem } from '../../../cluster/protocol/status.ts';
import type { Problem } from '../../../cluster/protocol/status.ts';
import { place } from '../../../cluster/state/indexes.ts';
import { defaultServiceCidr, emptyContents } from '../../../cluster/state/state.ts';
import { ofKind } from '../copy/types.ts';
import type { Snapshot } from '../copy/types.ts';
import { blamesMissingClass } from '../../scenario/runner/manifests/obstacles.ts';

/** Returns the pod as it would be stored, or why it is refused. */
export type Admit = (pod: Pod) => Pod | string;

export function createAdmission({ objects, complete }: Snapshot): Admit {
  const state = { ...emptyContents(defaultServiceCidr) };
  for (const object of ofKind(
    [...objects.foundation, ...objects.limits],
    'Namespace',
    'LimitRange',
    'PriorityClass',
    'RuntimeClass',
  )) {
    const resource = builtIn.byKind(object.apiVersion, object.kind);
    if (resource !== null) place(state, keyOf(nameOfResource(resource), object), object);
  }

  const writeOf = (object: KubeObject): Admission =>
    ({
      operation: 'CREATE',
      object,
      old: null,
      name: object.metadata.name,
      warnings: [],
      audit: new Map(),
      writing: { state, route: { resource: podResource, namespace: object.metadata.namespace, subresource: '' } },
    }) as unknown as Admission;
  const reasonOf = ({ problem }: Problem): string => (problem.message ?? '').replace(/^pods ".*?" is forbidden: /, '');

  return (given) => {
    let pod = defaultLimits(writeOf(given), given);
    for (const [kind, plugin] of [
      ['PriorityClass', ranked],
      ['RuntimeClass', withRuntimeClass],
    ] as const) {
      const next = plugin(writeOf(pod), pod);
      if (!isProblem(next)) pod = next;
      // A class that the input merely lacks leaves the pod as it is.
      else if (complete.includes(kind) && blamesMissingClass(reasonOf(next))) return reasonOf(next);
    }
    const refusal = checkLimits(writeOf(pod)) ?? podSecurity(writeOf(pod));
    return refusal === null ? (pod as Pod) : reasonOf(refusal);
  };
}
