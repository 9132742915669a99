// Plans what must happen on the nodes of a claim's pods before its snapshot: their hooks, and a sync.

import { backupHooksOf } from '../api/backup-hooks.ts';
import { objectKey } from '../ids.ts';
import { resources } from '../objects/objects.ts';
import type { Birth } from '../objects/objects.ts';
import { isTerminating } from '../objects/kinds/pod-state.ts';
import type { VolumeRecord } from '../objects/records/volumes/replicated-volume.ts';
import { claimKey, claimNamesOf } from '../objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../objects/kinds/storage.ts';
import { isFinished, newTaskFields } from '../objects/records/backups/volume-task.ts';
import type { BackupHook, BackupTask, QuiesceTask } from '../objects/records/backups/volume-task.ts';
import { isProblem, problem } from '../protocol/status.ts';
import type { Problem } from '../protocol/status.ts';
import { get } from '../state/query.ts';
import { recordOf } from '../state/volumes/replicated-volumes.ts';
import type { State } from '../state/state.ts';
import { boundVolumeOf, isNodeReady, podsUsing } from '../state/backups/volume-tasks.ts';

export interface Quiescing {
  readonly task: BackupTask;
  /** To be created in the same command. */
  readonly helpers: readonly QuiesceTask[];
}

interface Surroundings {
  /** The names of the tasks that the backup must wait for. */
  readonly before: (task: BackupTask) => readonly string[];
  /** The uids of the pods whose hooks another backup runs for this one. */
  readonly hookedPods?: readonly string[];
}

/** Plans a backup together with its quiesce tasks, which run hooks and flush or freeze file systems for the snapshot. */
export function planQuiescing(
  state: State,
  backup: BackupTask,
  birth: () => Birth,
  { before, hookedPods = [] }: Surroundings,
): Quiescing | Problem {
  if (isFinished(backup)) return { task: backup, helpers: [] };
  const { namespace, name } = backup.claim;
  const record = recordOfClaim(state, namespace, name);
  const attachment = record?.attachment?.report?.state === 'mounted' ? record.attachment : null;
  const found = workOf(state, backup, attachment?.node ?? null, hookedPods);
  if (isProblem(found)) return found;
  const { work, warnings } = found;
  const hasHooks = [...work.values()].some(({ hooks }) => hooks.length > 0);
  const after = before({ ...backup, hasHooks });
  const order = after.length > 0 && { after };
  const task = { ...backup, ...order, ...(warnings.length > 0 && { warnings }) };
  if (work.size === 0) return { task, helpers: [] };
  const helpers = [...work].map(([node, { hooks, freezable }]): QuiesceTask => {
    const born = birth();
    return {
      ...newTaskFields(`quiesce-${born.uid}`, born),
      // With `after`, even an empty one, the node waits for the leader.
      ...(backup.precopy === undefined ? order : { after }),
      action: 'quiesce',
      node,
      backup: backup.metadata.name,
      namespace,
      hooks,
      freezable,
      volume: node === attachment?.node ? (record?.metadata.name ?? null) : null,
      warnings: [],
    };
  });
  const hookedVolume = hasHooks && get<PersistentVolumeClaim>(state, claimKey(namespace, name))?.spec.volumeName;
  return {
    task: {
      ...task,
      phase: 'preparing',
      quiescing: helpers.map(({ metadata }) => metadata.name),
      hasHooks,
      ...(hookedVolume && { hookedVolume }),
    },
    helpers,
  };
}

interface NodeWork {
  readonly hooks: readonly BackupHook[];
  readonly freezable: readonly string[];
}

/** By node, what it has to do for the claim's pods. `mountedOn` has to sync, even without hooks. */
function workOf(
  state: State,
  { claim }: BackupTask,
  mountedOn: string | null,
  hookedPods: readonly string[],
): { work: Map<string, NodeWork>; warnings: string[] } | Problem {
  const { namespace } = claim;
  const work = new Map<string, NodeWork>();
  const warnings: string[] = [];
  // What a lost node has not written out is lost with it.
  if (mountedOn !== null && isNodeReady(state, mountedOn)) work.set(mountedOn, { hooks: [], freezable: [] });

  for (const pod of podsUsing(state, claim)) {
    const { nodeName = '' } = pod.spec;
    if (pod.status?.phase !== 'Running' || isTerminating(pod) || hookedPods.includes(pod.metadata.uid)) continue;
    const owner = get(state, objectKey(resources.namespaces, '', namespace));
    const found = backupHooksOf(pod, owner, (name) => recordOfClaim(state, namespace, name) !== null);
    if (typeof found === 'string') return problem(409, 'Conflict', found);
    warnings.push(...found.warnings);
    if (found.hooks.length === 0) continue;
    const { hooks = [], freezable = [] } = work.get(nodeName) ?? {};
    const volumes = claimNamesOf(pod).flatMap((name) => recordOfClaim(state, namespace, name)?.metadata.name ?? []);
    work.set(nodeName, { hooks: [...hooks, ...found.hooks], freezable: [...freezable, ...volumes] });
  }
  return { work, warnings };
}

function recordOfClaim(state: State, namespace: string, name: string): VolumeRecord | null {
  const volume = boundVolumeOf(state, get<PersistentVolumeClaim>(state, claimKey(namespace, name)));
  return recordOf(state, volume?.metadata.name ?? '');
}
