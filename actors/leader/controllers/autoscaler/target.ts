// The object that an autoscaler scales: any kind with a scale subresource.

import { registryOf } from '../../../../cluster/api/routing/registry.ts';
import { nameOfResource } from '../../../../cluster/api/routing/route.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { autoscalers } from '../../../../cluster/objects/kinds/autoscaler.ts';
import type { Autoscaler } from '../../../../cluster/objects/kinds/autoscaler.ts';
import type { Op } from '../../../../cluster/objects/commands.ts';
import { withAt } from '../../../../cluster/objects/fields.ts';
import { updateOp } from '../../../../cluster/objects/objects.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { isReplaced } from '../../../../cluster/objects/records/applications/outages.ts';
import { matchesRequirements, parseLabelSelector } from '../../../../cluster/objects/selector.ts';
import type { Condition } from '../../../../cluster/objects/types.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Workload } from './replicas.ts';
import { podsMatching } from '../../../../cluster/state/pods-by-label.ts';
import type { Requirement } from '../../../../cluster/objects/selector.ts';
import type { LabelSelector } from '../../../../cluster/objects/types.ts';

export interface Target extends Workload {
  /** The write that sets the replica count, or why the target's schema forbids it. */
  scaleTo(replicas: number): Op | string;
}

/** The target, or the condition that says why it can't be scaled. */
export function targetOf(state: State, autoscaler: Autoscaler): Target | Condition {
  const { apiVersion = 'v1', kind, name } = autoscaler.spec.scaleTargetRef;
  const { namespace = '' } = autoscaler.metadata;
  const registry = registryOf(state),
    named = registry.byGroupKind(apiVersion, kind);
  if (named === null) return unreadable(`no matches for kind "${kind}" in version "${apiVersion}"`);
  const object = get(state, objectKey(nameOfResource(named), namespace, name));
  if (object === null) return unreadable(`${named.resource} "${name}" not found`);
  // A custom object may be stored in another version, with other paths.
  const resource = registry.byKind(object.apiVersion, object.kind) ?? named,
    { scale } = resource;
  if (scale === undefined) return unreadable(`${named.resource} has no scale subresource`);

  const selector = scale.selector(object),
    parsed = parseLabelSelector(selector);
  if (selector === '' || !parsed.ok) return inactive('InvalidSelector', "the HPA target's scale is missing a selector");
  const rival = list<Autoscaler>(state, autoscalers, namespace).find(
    ({ metadata, spec: { scaleTargetRef: other } }) => {
      if (metadata.uid === autoscaler.metadata.uid || other.name !== name) return false;
      const found = registry.byGroupKind(other.apiVersion ?? 'v1', other.kind);
      return found?.group === named.group && found.kind === named.kind;
    },
  );
  if (rival !== undefined) {
    return inactive('AmbiguousSelector', `the HPA ${rival.metadata.name} has the same target; delete one of the two`);
  }
  return {
    autoscaler,
    selector,
    replicas: scale.specReplicas(object),
    pods: podsMatching(state, namespace, { matchExpressions: equalities(parsed.value) }).filter(
      (pod) => isActive(pod) && !isReplaced(pod) && matchesRequirements(parsed.value, pod.metadata.labels),
    ),
    scaleTo(replicas) {
      const { generation = 0 } = object.metadata;
      const next = withAt(scale.withReplicas(object, replicas), 'metadata.generation', generation + 1);
      return resource.validate(next, object)[0]?.message ?? updateOp(nameOfResource(named), object, next);
    },
  };
}

const unreadable = (why: string): Condition => ({
  type: 'AbleToScale',
  status: 'False',
  reason: 'FailedGetScale',
  message: `the HPA controller was unable to get the target's current scale: ${why}`,
});

export const inactive = (reason: string, message: string): Condition => ({
  type: 'ScalingActive',
  status: 'False',
  reason,
  message,
});

/** The requirements that an index can look up. */
const equalities = (requirements: readonly Requirement[]): NonNullable<LabelSelector['matchExpressions']> =>
  requirements.flatMap(({ key, operator, values }) => (operator === 'In' ? { key, operator, values } : []));
