// The two PriorityClasses of the system, which every cluster has: charts name them, and people look for them.
//
// As a Kubernetes API server does when it starts, each new leader sees that they are there.
// What always holds: one that is there is left as it is.
// Source: kube-apiserver's start hook `bootstrap-system-priority-classes`.

import { createOp, newborn } from '../../../cluster/objects/objects.ts';
import { priorityClasses, systemPriorityClasses } from '../../../cluster/api/resources/classes.ts';
import { objectKey } from '../../../cluster/ids.ts';
import { get } from '../../../cluster/state/query.ts';
import type { ControllerDefinition } from './controller.ts';

export const priorityClassesController: ControllerDefinition = {
  name: 'priority-classes',
  component: 'priority-defaults',
  keysOf: () => [],
  allKeys: () => ['priority-classes/defaults'],
  reconcile(state, _, { newUid, nowWallMs }) {
    const missing = systemPriorityClasses.filter(({ metadata: { name } }) =>
      get(state, objectKey(priorityClasses, '', name)) === null);
    const ops = missing.map((one) => {
      const made = newborn(one, { uid: newUid(), nowWallMs });
      return createOp(priorityClasses, { ...made, metadata: { ...made.metadata, generation: 1 } });
    });
    return { steps: ops.length === 0 ? [] : [{ ops }] };
  },
};
