// Counts a worker's repeated Events. A worker holds none, so it always asks for a new one.

import type { Op } from '../objects/commands.ts';
import { textAt } from '../objects/fields.ts';
import { createOp, resources, updateOp } from '../objects/objects.ts';
import type { KubeEvent } from '../objects/types.ts';
import { begunWith } from '../state/query.ts';
import type { State } from '../state/state.ts';

const identifying = [
  'involvedObject.uid',
  'involvedObject.fieldPath',
  'type',
  'reason',
  'message',
  'reportingInstance',
];

/** Raises the count of the Event in which the same node said the same, or creates this one. */
export function withEarlierEvent(state: State, event: KubeEvent): Op {
  const { name, namespace = '' } = event.metadata,
    prefix = name.slice(0, name.lastIndexOf('.') + 1) || name;
  const earlier = begunWith<KubeEvent>(state, resources.events, namespace, prefix).find((stored) =>
    identifying.every((path) => textAt(stored, path) === textAt(event, path)),
  );
  if (earlier === undefined) return createOp(resources.events, event);
  const { involvedObject, lastTimestamp } = event,
    count = (earlier.count ?? 1) + (event.count ?? 1);
  return updateOp(resources.events, earlier, {
    ...earlier,
    involvedObject,
    count,
    ...(lastTimestamp !== undefined && { lastTimestamp }),
  });
}
