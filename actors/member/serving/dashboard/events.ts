// Selects the events of an object. Those of a workload include the events of its ReplicaSets, Jobs and pods.

import { dashboardLimits } from '../../../../cluster/limits/dashboard.ts';
import { textAt } from '../../../../cluster/objects/fields.ts';
import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import { parseTime } from '../../../../cluster/objects/values/time.ts';
import type { KubeEvent } from '../../../../cluster/objects/types.ts';
import type { EventView } from '../../../../cluster/protocol/dashboard.ts';
import { dependents, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { findWorkload } from './workloads.ts';

/** Newest first. */
export function eventsOf(state: State, namespace: string, kind: string, name: string): EventView[] {
  const ownedBy = (uid: string): string[] => dependents(state, uid).map(({ object }) => object.metadata.uid);
  const workload = findWorkload(state, namespace, kind, name);
  const children = workload === null ? operatedBy(state, namespace, kind, name) : ownedBy(workload.metadata.uid);
  const owned = new Set([...children, ...children.flatMap(ownedBy)]);
  return list<KubeEvent>(state, resources.events, namespace)
    .filter(({ involvedObject: about }) => (about?.kind === kind && about.name === name) || owned.has(about?.uid ?? ''))
    .map((event) => ({
      at: event.lastTimestamp || textAt(event, 'eventTime') || textAt(event, 'metadata.creationTimestamp'),
      warning: event.type === 'Warning',
      object: `${event.involvedObject.kind}/${event.involvedObject.name}`,
      reason: event.reason ?? '',
      message: (event.message ?? '').slice(0, dashboardLimits.eventCharsMax),
      count: event.count ?? 1,
    }))
    .sort((a, b) => (parseTime(a.at) ?? 0) - (parseTime(b.at) ?? 0))
    .slice(-dashboardLimits.eventsMax)
    .reverse();
}

/** The uids of the ReplicaSets and pods that an operator's resource controls. */
const operatedBy = (state: State, namespace: string, kind: string, name: string): string[] =>
  [resources.replicaSets, resources.pods]
    .flatMap((resource) => list(state, resource, namespace))
    .filter((object) => controllerOf(object)?.kind === kind && controllerOf(object)?.name === name)
    .map(({ metadata }) => metadata.uid);
