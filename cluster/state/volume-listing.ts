// What `shoal volume` and `shoal backup` exchange with a peer, under /shoal/v1/volumes.

import type { BackupTask, MoveTask, Repository, RestoreTask } from '../objects/volume-task.ts';
import type { VolumeHealth } from './replicated-volumes.ts';

export const volumesPath = '/shoal/v1/volumes';

export interface VolumeList {
  readonly volumes: readonly VolumeSummary[];
  readonly tasks: readonly TaskSummary[];
}

/** A local volume is shown as one with a single copy. */
export interface VolumeSummary extends VolumeHealth {
  readonly type: 'local' | 'replicated';
  readonly storageClass: string;
  /** Its claim exists only for a pod or a move, or is gone. Backups leave it out. */
  readonly temporary: boolean;
}

export type TaskSummary = Omit<BackupTask, 'repository'> | Omit<RestoreTask, 'repository'> | MoveTask;

/** `claim` is `namespace/name`. */
export type TaskRequest =
  | { readonly action: 'backup'; readonly claim: string; readonly repository: Repository; readonly pauseMsMax: number }
  | {
      readonly action: 'move';
      readonly claim: string;
      readonly className?: string;
      readonly size?: string;
      readonly dryRun?: boolean;
    };
