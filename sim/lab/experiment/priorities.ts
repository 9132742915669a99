// Gives the pods of manifests the priority of their PriorityClass, as admission does.

import { z } from 'zod';
import { systemPriorityClasses } from '../../../cluster/api/resources/classes.ts';
import { textAt } from '../../../cluster/objects/fields.ts';
import type { PodSpec } from '../../../cluster/objects/types.ts';
import { check } from '../../scenario/file/read.ts';
import type { Manifest } from '../../scenario/file/manifests.ts';

const priorityClass = z.object({
  metadata: z.object({ name: z.string() }),
  value: z.int32().default(0),
  globalDefault: z.boolean().optional(),
  preemptionPolicy: z.enum(['PreemptLowerPriority', 'Never']).default('PreemptLowerPriority'),
});

/** Null if the pod names a class that doesn't exist. */
export type Ranker = (spec: PodSpec) => PodSpec | null;

export function rankerOf(manifests: readonly Manifest[]): Ranker {
  const classes = manifests
    .filter(({ object }) => object.kind === 'PriorityClass')
    .map(({ object, locate }) => check(object, priorityClass, locate))
    .concat(systemPriorityClasses.map((each) => priorityClass.parse(each)));
  return (spec) => {
    const name = textAt(spec, 'priorityClassName') || null;
    const found = classes.find(({ metadata, globalDefault }) =>
      name === null ? globalDefault : metadata.name === name,
    );
    if (found === undefined) return name === null ? spec : null;
    return { ...spec, priority: found.value, preemptionPolicy: found.preemptionPolicy };
  };
}
