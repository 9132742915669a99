// What `shoal volume` and `shoal backup` exchange with a peer, under /shoal/v1/volumes.

import type { VolumeSettings } from '../../objects/records/backups/volume-settings.ts';
import type {
  BackupTask,
  Repository,
  RepositoryTask,
  RestoreTask,
  Snapshot,
  SwapTask,
} from '../../objects/records/backups/volume-task.ts';
import type { VolumeUse } from '../../objects/records/volumes/volume-use.ts';
import type { DeletedSummary } from './deleted-volumes.ts';
import type { Leftover } from './leftovers.ts';
import type { VolumeHealth } from './replicated-volumes.ts';

export const volumesPath = '/shoal/v1/volumes';

export interface VolumeList {
  readonly volumes: readonly VolumeSummary[];
  readonly tasks: readonly TaskSummary[];
  readonly leftovers?: readonly Leftover[];
  /** Absent before release 0.12.0. */
  readonly deleted?: readonly DeletedSummary[];
  /** Whether each node can hold copies, and the room that it has for them, which is absent before release 0.12.0. */
  readonly nodes: readonly { readonly name: string; readonly problem: string | null; readonly freeBytes?: number }[];
  /** Set if the cluster has exactly two servers, and either can go on without the other. */
  readonly pair?: Pair;
  /** Set if a salvage may ask for `split`. */
  readonly canSplit?: true;
}

export interface Pair {
  /** Null if a witness votes too. */
  readonly soleVoter: string | null;
}

/** `id` may be empty if the node has the volume's copy, or just one leftover of it. */
export interface SalvageRequest {
  readonly volume: string;
  readonly node: string;
  readonly id: string;
  /** Turns the leftover `id` into a volume of its own, named by `splitVolumeName`, and leaves `volume` as it is. */
  readonly split?: boolean;
  readonly dryRun?: boolean;
}

export interface SalvageAnswer {
  readonly id: string;
  readonly sizeBytes: number;
  /** What the copy may lack. */
  readonly loss: string;
  /** The other copies are made anew from this one. */
  readonly rebuilds: boolean;
}

export interface ReserveRequest {
  readonly volume: string;
  readonly namespace: string;
  readonly name: string;
}

export interface PruneAnswer {
  readonly files: readonly Leftover[];
  /** Absent before release 0.12.0. */
  readonly deleted?: readonly DeletedSummary[];
  /** The restore points on the nodes that have a copy of the deleted data, and go with it. */
  readonly points?: readonly string[];
}

/** A name is that of a deleted claim or its volume, of a leftover file, or of a volume for all of its leftovers. */
export interface PruneRequest {
  readonly names: readonly string[];
  readonly force?: boolean;
  readonly dryRun?: boolean;
}

/** A local volume is shown as one with a single copy. */
export interface VolumeSummary extends VolumeHealth {
  readonly type: 'local' | 'replicated';
  readonly storageClass: string;
  /** Of a volume that was kept after its claim was deleted, moved or restored. */
  readonly formerClaim?: string;
  /** As its node last measured it, to about 1%. */
  readonly use?: VolumeUse | null;
  /** Its claim exists only for a pod or a move, or is gone. Backups leave it out. */
  readonly temporary: boolean;
}

export type TaskSummary = Omit<BackupTask, 'repository'> | Omit<RestoreTask, 'repository'> | SwapTask;
/** These are not listed, only fetched by name. */
export type RepositoryTaskSummary = Omit<RepositoryTask, 'repository'>;

export interface BackupRequest {
  readonly action: 'backup';
  readonly claim: string;
  readonly repository: Repository;
  readonly pauseMsMax: number;
  readonly tags?: readonly string[];
}

/** Backs up claims of one namespace at one instant. Is answered with one of the tasks, whose `joint` names them all. */
export interface JointRequest {
  readonly action: 'backup-group';
  readonly backups: readonly BackupRequest[];
}

/** `claim` is `namespace/name`. */
export type TaskRequest =
  | BackupRequest
  | RepositoryRequest
  | RestoreRequest
  | {
      readonly action: 'move';
      readonly claim: string;
      readonly className?: string;
      readonly size?: string;
      readonly dryRun?: boolean;
    };

export interface RepositoryRequest {
  readonly action: RepositoryTask['action'];
  readonly node: string;
  readonly repository: Repository;
  readonly repairs?: boolean;
  readonly blobs?: readonly string[];
  readonly tags?: readonly string[];
}

export interface RestoreRequest {
  readonly action: 'restore';
  readonly claim: string;
  /** Replaces the volume of a claim that exists. Otherwise the claim is created. */
  readonly inPlace: boolean;
  readonly repository: Repository;
  readonly snapshot: Snapshot | null;
  /** The claim and its volume as the backup has them. In place, only the size matters. */
  readonly template: {
    readonly className: string;
    readonly size: string;
    readonly accessModes: readonly string[];
    readonly labels: Readonly<Record<string, string>>;
    readonly annotations: Readonly<Record<string, string>>;
  };
  readonly volume?: VolumeSettings;
  readonly dryRun?: boolean;
}

/** Is answered with one of the group's tasks. `POST /switch` and `POST /open` then take the group's `id`. */
export interface GroupRequest {
  readonly action: 'restore-group';
  readonly backup: string;
  readonly restores: readonly RestoreRequest[];
  readonly dryRun?: boolean;
}
