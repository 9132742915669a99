// Says whether Shoal will restart a compose service that fails its health check, and how to do that by hand.

import { composeServiceOf } from '../../../../cluster/objects/records/projects/project-runs.ts';
import { hasStrayDatabase } from '../../../../cluster/objects/records/projects/stray-databases.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import {
  isFailingItsCheck,
  isRestartedWhenUnhealthy,
  restartObstacle,
  restartWaitMs,
} from '../../../../cluster/state/applications/health-restarts.ts';
import type { State } from '../../../../cluster/state/state.ts';

/** Sentences to append to a problem. Empty unless one of the pods fails its check. */
export function restartOutlook(state: State, pods: readonly Pod[]): string {
  const pod = pods.find(isFailingItsCheck);
  if (pod === undefined) return '';
  if (hasStrayDatabase(pod)) return " A restart would lose its database, so Shoal doesn't restart it.";
  const command = `\`shoal compose -p ${pod.metadata.namespace} restart ${composeServiceOf(pod)}\``;
  if (!isRestartedWhenUnhealthy(state, pod)) return ` Shoal doesn't restart it for that; ${command} does.`;
  const obstacle = restartObstacle(state, pod);
  if (obstacle !== null) return ` Shoal doesn't restart it while ${obstacle}; ${command} does.`;
  return ` Shoal restarts it after ${restartWaitMs(pod) / 60_000} minutes of that; ${command} does so now.`;
}
