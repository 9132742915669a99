// From feature level 2, a pod is charged for the larger of what its spec asks for and what its containers still
// hold. Shrinking a pod then frees quota only once the node has done it.
//
// This runs when the log is applied, so any change to it needs a new feature level. That is why it shares no code
// with the scheduler's accounting.

import { sameContent } from '../../canonical.ts';
import type { ResourceName } from '../../ids.ts';
import { featureLevels } from '../../release.ts';
import { at, fieldsOf, listAt, textAt } from '../fields.ts';
import { resources } from '../objects.ts';
import type { KubeObject } from '../types.ts';
import { amountsOf, listOf, raiseTo } from './amounts.ts';

const charged = new WeakMap<KubeObject, KubeObject>();

/** The object as quotas see it at this feature level. */
export function asCharged(resource: ResourceName, object: KubeObject, level: number): KubeObject {
  if (resource !== resources.pods || level < featureLevels.podResize) return object;
  const pod = charged.get(object) ?? withHeldResources(object);
  charged.set(object, pod);
  return pod;
}

function withHeldResources(pod: KubeObject): KubeObject {
  const statuses = [...listAt(pod, 'status.containerStatuses'), ...listAt(pod, 'status.initContainerStatuses')];
  let differs = false;
  function raised(container: unknown): unknown {
    const held = at(
      statuses.find((status) => textAt(status, 'name') === textAt(container, 'name')),
      'resources',
    );
    const asked = at(container, 'resources');
    if (held === undefined || sameContent(held, asked)) return container;
    differs = true;
    const [requests, limits] = ['requests', 'limits'].map((kind) => {
      const amounts = amountsOf(at(asked, kind));
      for (const [name, amount] of amountsOf(at(held, kind))) raiseTo(amounts, name, amount);
      return listOf(amounts);
    });
    return { ...fieldsOf(container), resources: { requests, limits } };
  }
  const spec = {
    ...fieldsOf(at(pod, 'spec')),
    containers: listAt(pod, 'spec.containers').map(raised),
    initContainers: listAt(pod, 'spec.initContainers').map(raised),
  };
  return differs ? ({ ...pod, spec } as KubeObject) : pod;
}
