// Events (the Kubernetes object) that are older than their time to live go, a bounded batch at a time.
// What always holds: an Event that was said again lives on from then.

import { resources } from '../../../cluster/objects/objects.ts';
import { parseTime } from '../../../cluster/objects/values/time.ts';
import type { KubeEvent } from '../../../cluster/objects/types.ts';
import { limits } from '../../../cluster/limits.ts';
import { list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from './controller.ts';
import { deletionSteps } from './bulk-deletion.ts';
import { unguarded } from './culprits.ts';

export const eventController: ControllerDefinition = {
  name: 'event-ttl',
  component: 'event-ttl-controller',
  // Time alone makes an Event old, so the one key comes back by itself and no change concerns it.
  keysOf: () => [],
  allKeys: () => ['events/all'],
  reconcile: expire,
};

function lastSaidMs(event: KubeEvent): number {
  const { eventTime } = event as { readonly eventTime?: string | null };
  return parseTime(event.lastTimestamp) ?? parseTime(eventTime ?? undefined)
    ?? parseTime(event.metadata.creationTimestamp) ?? 0;
}

export function expire(state: State, _: string, { nowWallMs, each = unguarded }: ReconcileContext): Reconciliation {
  const all = list<KubeEvent>(state, resources.events);
  // Many Events are read in parts. The time chooses the part, so that each has a turn in every interval.
  const parts = Math.max(1, Math.ceil(all.length / limits.eventsPerScan));
  const pauseMs = Math.ceil(limits.eventCollectionIntervalMs / parts);
  const from = (Math.floor(nowWallMs / pauseMs) % parts) * limits.eventsPerScan;
  const old = all.slice(from, from + limits.eventsPerScan).values()
    .filter((event) => each.attempt(resources.events, event, () => lastSaidMs(event) + limits.eventTtlMs <= nowWallMs));
  return { steps: deletionSteps(resources.events, old), requeueAfterMs: pauseMs };
}
