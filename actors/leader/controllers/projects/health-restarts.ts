// Orders the restart of a compose service's container that has failed its health check for long enough. The time is
// counted on this leader's monotonic clock, so a new leader waits again.

import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { healthRestartLimits } from '../../../../cluster/limits/health-restarts.ts';
import { resources, updateOp } from '../../../../cluster/objects/objects.ts';
import {
  failingCheckOf,
  isRestartOrdered,
  mainStatusOf,
  restartOrderAnnotation,
} from '../../../../cluster/objects/records/projects/health-restarts.ts';
import type { RestartOrder } from '../../../../cluster/objects/records/projects/health-restarts.ts';
import { composeServiceOf } from '../../../../cluster/objects/records/projects/project-runs.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import {
  isRestartedWhenUnhealthy,
  podsFailingTheirChecks,
  restartObstacle,
  restartsInARow,
  restartWaitMs,
} from '../../../../cluster/state/applications/health-restarts.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change, Op } from '../../../../cluster/state/types.ts';
import { createStopwatches } from '../../../../cluster/stopwatches.ts';
import type { Stopwatches } from '../../../../cluster/stopwatches.ts';
import type { PeerServices } from '../../../core/services.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, Reconciliation } from '../controller.ts';
import { writeOne } from '../steps.ts';
import { isServer } from '../../../../cluster/objects/records/projects/servers.ts';

export function createHealthRestartController({ nowMs }: Pick<PeerServices, 'nowMs'>): ControllerDefinition {
  /** By the key of a namespace with failing pods. */
  const stopwatches = new Map<string, Stopwatches>();

  function reconcile(state: State, key: string): Reconciliation {
    const waiting = podsFailingTheirChecks(state, splitKey(key as ObjectKey).name).filter(
      (pod) => isRestartedWhenUnhealthy(state, pod) && !isRestartOrdered(pod),
    );
    if (waiting.length === 0) {
      stopwatches.delete(key);
      return nothing;
    }
    const measure = stopwatches.get(key) ?? createStopwatches(nowMs);
    stopwatches.set(key, measure);
    const unhindered = waiting.filter((pod) => restartObstacle(state, pod) === null);
    const waitedMs = measure(unhindered.map(spellOf));
    const leftMs = (pod: Pod): number => restartWaitMs(pod) - (waitedMs.get(spellOf(pod)) ?? 0);
    const due = unhindered.find((pod) => leftMs(pod) <= 0);
    if (due !== undefined) return writeOne(orderOp(due));
    return { steps: [], requeueAfterMs: Math.min(healthRestartLimits.reviewMs, ...unhindered.map(leftMs)) };
  }

  function keysOf(state: State, { key, object }: Change): readonly string[] {
    const { resource, namespace } = splitKey(key);
    if (resource !== resources.pods && !isServer(object)) return [];
    if (composeServiceOf(object) === undefined) return [];
    return podsFailingTheirChecks(state, namespace).length > 0 ? [namespaceKey(namespace)] : [];
  }

  return {
    name: 'health-restarts',
    component: 'health-restart-controller',
    keysOf,
    allKeys,
    startsIdle: (state) => allKeys(state).length === 0,
    reconcile,
    forget: (key) => void stopwatches.delete(key),
  };
}

const namespaceKey = (name: string): string => objectKey(resources.namespaces, '', name);

const allKeys = (state: State): string[] => [
  ...new Set(podsFailingTheirChecks(state).map(({ metadata }) => namespaceKey(metadata.namespace ?? ''))),
];

/** Changes whenever the check has passed in between. */
const spellOf = (pod: Pod): string => `${pod.metadata.uid} ${failingCheckOf(pod)?.lastTransitionTime}`;

function orderOp(pod: Pod): Op {
  const order: RestartOrder = {
    containerID: mainStatusOf(pod)?.containerID ?? '',
    failingSince: failingCheckOf(pod)?.lastTransitionTime ?? '',
    count: restartsInARow(pod) + 1,
  };
  const annotations = { ...pod.metadata.annotations, [restartOrderAnnotation]: JSON.stringify(order) };
  return updateOp(resources.pods, pod, { ...pod, metadata: { ...pod.metadata, annotations } });
}
