// Lets a restore go on without a node that is lost. A volume that is being filled holds nothing that the repository
// lacks, and no container has run on it, so it can be given up.

import { deletion } from '../../../../cluster/api/verbs/deletion.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { volumeTaskLimits } from '../../../../cluster/limits/volume-tasks.ts';
import type { Op } from '../../../../cluster/objects/commands.ts';
import { conditionOf, isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { controllerOf, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { localVolumeOf, selectedNodeAnnotation, storage } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume } from '../../../../cluster/objects/kinds/storage.ts';
import { parseTime } from '../../../../cluster/objects/values/time.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { settingsOf } from '../../../../cluster/objects/records/backups/volume-settings.ts';
import { taskLabel, volumeTasks } from '../../../../cluster/objects/records/backups/volume-task.ts';
import type { RestoreTask } from '../../../../cluster/objects/records/backups/volume-task.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import {
  boundVolumeOf,
  claimOfTask,
  podsUsing,
  substituteAmong,
} from '../../../../cluster/state/backups/volume-tasks.ts';
import type { ReconcileContext, Reconciliation } from '../controller.ts';
import { warningOf } from '../steps.ts';
import { withPhase } from '../volume/binding.ts';
import { serversIn } from '../../../../cluster/state/nodes/servers.ts';

/**
 * Acts on the loss of a task's node. Null while the node is ready. Once it has been away for long enough, the result of
 * `then`; until then, a wait.
 */
export function ifLost(
  state: State,
  name: string | undefined,
  { nowWallMs }: ReconcileContext,
  then: () => Reconciliation,
  waitMs: number = volumeTaskLimits.lostNodeMs,
): Reconciliation | null {
  if (!name) return null;
  const node = get<Node>(state, objectKey(resources.nodes, '', name));
  if (node !== null && isReadyNode(node)) return null;
  const sinceMs = parseTime(conditionOf(node?.status?.conditions, 'Ready')?.lastTransitionTime) ?? 0;
  const leftMs = sinceMs + waitMs - nowWallMs;
  // A time from the future was written under a wrong clock.
  return leftMs > 0 && leftMs <= 2 * waitMs ? { steps: [], requeueAfterMs: leftMs } : then();
}

/** Deletes a pod at once, because its lost node can't confirm that it has stopped. */
export const forceDeletion = (pod: Pod, { nowWallMs }: ReconcileContext): Op[] => {
  const op = deletion(resources.pods, pod, { nowWallMs, graceSeconds: 0 });
  return op === null ? [] : [op];
};

/** Unbinds a claim from a local volume on a lost node, so that it gets a new one wherever its pod goes next. */
export function leaveLostVolume(state: State, task: RestoreTask, context: ReconcileContext): Reconciliation | null {
  const claim = claimOfTask(state, task);
  const volume = boundVolumeOf(state, claim);
  const node = volume === null ? undefined : localVolumeOf(volume)?.node;
  if (claim === null || volume === null || node === undefined) return null;
  const pods = podsUsing(state, task.claim).filter(({ spec }) => spec.nodeName);
  if (!pods.every(isReplaced)) return null;
  return ifLost(state, node, context, () => {
    const { volumeName: _, ...spec } = claim.spec;
    const annotations = Object.entries(claim.metadata.annotations ?? {}).filter(
      ([key]) => key !== selectedNodeAnnotation && !key.startsWith('pv.kubernetes.io/'),
    );
    const substitute = substituteAmong(serversIn(state));
    if (substitute !== undefined && podsUsing(state, task.claim).every(isHelper))
      annotations.push([selectedNodeAnnotation, substitute]);
    const metadata = { ...claim.metadata, annotations: Object.fromEntries(annotations) };
    // With another uid in its claimRef it counts as released, and its node deletes it on its return.
    const released: PersistentVolume['spec'] = {
      ...volume.spec,
      persistentVolumeReclaimPolicy: 'Delete',
      claimRef: { ...volume.spec.claimRef, uid: task.metadata.uid },
    };
    const ops = [
      updateOp(storage.claims, claim, { ...claim, metadata, spec, status: { phase: 'Pending' } }),
      updateOp(storage.volumes, volume, withPhase({ ...volume, spec: released }, 'Released', context.nowWallMs)),
      updateOp(volumeTasks, task, { ...task, node: null, message: '', volume: settingsOf(volume) }),
      ...pods.flatMap((pod) => forceDeletion(pod, context)),
    ];
    const note = warningOf(
      claim,
      'RestoreRestarted',
      `Node ${node} is not ready, so the restore starts again elsewhere`,
    );
    return { steps: [{ ops, notes: [note] }] };
  });
}

const isHelper = (pod: Pod): boolean => pod.metadata.labels?.[taskLabel] !== undefined;
const isReplaced = (pod: Pod): boolean => isHelper(pod) || !['Job', undefined].includes(controllerOf(pod)?.kind);
