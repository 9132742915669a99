// Commands don't wait for a global service's pod on a lost node, and a colleague can't read Nodes. A ready pod shows the
// loss in its Ready condition. This marks the others. The kubelet removes the mark when it returns.

import { isReady, nodeLostCondition, withCondition } from '../../../cluster/objects/conditions.ts';
import { isEnded } from '../../../cluster/objects/kinds/pod-state.ts';
import { controllerOf, resources, updateOp } from '../../../cluster/objects/objects.ts';
import { isOnLostNode } from '../../../cluster/objects/records/applications/outages.ts';
import { isOfProject } from '../../../cluster/objects/records/projects/project-runs.ts';
import { isDaemonSet } from '../../../cluster/objects/records/projects/servers.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { Step } from '../controllers/controller.ts';

const lost = { type: nodeLostCondition, status: 'True', reason: 'NodeNotReady', message: 'Node is not ready' } as const;

/** `pods` are on a node that is unreachable. */
export const lostGlobalPodSteps = (pods: readonly Pod[], nowWallMs: number): Step[] =>
  pods.filter(needsMark).map((pod) => {
    const conditions = withCondition(pod.status?.conditions, lost, rfc3339(nowWallMs));
    return { ops: [updateOp(resources.pods, pod, { ...pod, status: { ...pod.status, conditions } })] };
  });

const needsMark = (pod: Pod): boolean =>
  !isReady(pod) && !isEnded(pod) && !isOnLostNode(pod) && isDaemonSet(controllerOf(pod)) && isOfProject(pod);
