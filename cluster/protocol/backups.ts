// What administrators and members exchange with a peer about backups.
//
//     GET    /shoal/v1/backup             the state
//     GET    /shoal/v1/backup/plan        → BackupPlan
//     PATCH  /shoal/v1/backup/schedule    ScheduleChange
//     DELETE /shoal/v1/backup/schedule
//     POST   /shoal/v1/backup/runs        {node} → BackupRun, if a backup is due and no other member is taking it
//     POST   /shoal/v1/backup/results     ResultReport
//     DELETE /shoal/v1/backup/results/NODE

import type {
  BackupDestination,
  BackupOutcome,
  BackupResult,
  BackupRun,
  BackupSchedule,
  ClusterIdentity,
  KeptPeriods,
  UnsavedClaim,
} from '../objects/records/backups/backup-record.ts';
import type { WorkloadName } from '../objects/kinds/applications.ts';
import type { DrillStatus } from './drills.ts';

export const backupPath = '/shoal/v1/backup';

export interface BackupPlan {
  readonly nodes: readonly { readonly name: string; readonly isReady: boolean }[];
  /** The pushed images that pods and workloads use. */
  readonly images: readonly PlannedImage[];
  readonly cluster: ClusterIdentity;
  readonly claims: readonly PlannedClaim[];
  /** The command of 0.11.0 sends a `JointRequest` only if it finds this. */
  readonly takesJointly: true;
  /** Absent before release 0.12.0. */
  readonly folders?: readonly UnsavedFolders[];
}

export interface PlannedClaim extends UnsavedClaim {
  readonly volume: string;
  /** `excluded`: left out on purpose. `skipped`: it has data that can't be saved. */
  readonly fate: 'saved' | 'excluded' | 'skipped';
}

/** The folders of its node that a workload may write. No backup has them. */
export interface UnsavedFolders extends WorkloadName {
  readonly paths: readonly string[];
}

export interface PlannedImage {
  readonly digest: string;
  readonly name: string;
  readonly blobs: readonly string[];
  /** The ready nodes that have a copy. */
  readonly nodes: readonly string[];
}

/** What is left out stays as it is. */
export interface ScheduleChange extends Partial<Omit<BackupSchedule, keyof BackupDestination>> {
  readonly destination?: BackupDestination;
  readonly now?: boolean;
  /** Ends the pause that follows a restore. */
  readonly resume?: boolean;
  /** Accepts that there is no schedule. The other fields are then ignored. */
  readonly none?: boolean;
  readonly dryRun?: boolean;
}

/** Without an id, it is for the schedule of that peer's flags. */
export interface ResultReport extends BackupOutcome, Omit<BackupRun, 'id'> {
  readonly id?: string;
}

/** One schedule, in `shoal status` and the dashboard. */
export interface BackupStatus {
  /** The peer whose flags it comes from; null for the cluster's. */
  readonly owner: string | null;
  /** Null for a peer's. */
  readonly schedule:
    | (Pick<BackupSchedule, 'times' | 'timeZone' | 'keep' | 'directory'> &
        KeptPeriods & { readonly repository: string | null })
    | null;
  /** Set from a restore until the schedule is resumed. `canResume` is false if it needs its secrets again. */
  readonly isPaused?: true;
  readonly canResume?: boolean;
  readonly running: Omit<BackupRun, 'id'> | null;
  readonly nextAtMs: number | null;
  readonly last: BackupResult | null;
  readonly completeAtMs: number | null;
  /** Only the cluster's schedule has them, if it has a repository. */
  readonly drills?: DrillStatus;
}
