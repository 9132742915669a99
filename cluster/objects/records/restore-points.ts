// The restore points of one namespace. Their data is in the schedule's repository, and this record names the snapshots.

import { objectKey } from '../../ids.ts';
import type { ObjectKey } from '../../ids.ts';
import { recordResource } from '../record-kinds.ts';
import type { KubeObject } from '../types.ts';
import type { UnsavedClaim } from './backup-record.ts';
import type { Snapshot } from './volume-task.ts';

/** Named after the namespace's uid, so that a later namespace of the same name can't reach the data. */
export interface PointRecord extends KubeObject {
  readonly namespace: string;
  /** Newest first, like `kept`. */
  readonly points: readonly RestorePoint[];
  readonly kept: readonly KeptVolumes[];
  /** How many points were begun since the complete backup of that time. */
  readonly sinceBackup: { readonly atMs: number | null; readonly count: number };
}

export interface RestorePoint {
  /** The client chooses it, so that it can repeat its request. */
  readonly name: string;
  /** Tags its snapshots. */
  readonly uid: string;
  /** What it was taken before. */
  readonly reason: 'deployment' | 'rollback';
  /** From `uploading` on, changes to the claims no longer affect it. Only a `stored` point can be restored. */
  readonly phase: 'taking' | 'uploading' | 'stored' | 'failed';
  /** It has every write from before `takenAtMs`, and none from after `capturedAtMs`. */
  readonly takenAtMs: number;
  readonly capturedAtMs?: number;
  readonly repositoryId: string | null;
  readonly parts: readonly PointPart[];
  /** The claims that it can't hold, by their names. */
  readonly lacking: readonly UnsavedClaim[];
  /** Why it failed, or else the warnings of its hooks. */
  readonly message: string;
}

export interface PointPart {
  readonly claim: string;
  /** The name of its backup task. */
  readonly task: string;
  /** Set once it is stored. Null if the claim had never been used. */
  readonly snapshot?: Snapshot | null;
}

/** The volumes that one restore of a point replaces. */
export interface KeptVolumes {
  /** The id of the restore's group of tasks. */
  readonly group: string;
  readonly point: string;
  readonly atMs: number;
  /** The swap puts its task's uid into the old volume's `claimRef`. */
  readonly volumes: readonly { readonly name: string; readonly taskUid: string }[];
}

export const pointRecords = recordResource('restorepoints');
export const pointRecordKey = (namespaceUid: string): ObjectKey => objectKey(pointRecords, '', namespaceUid);

export const isPending = ({ phase }: Pick<RestorePoint, 'phase'>): boolean =>
  phase === 'taking' || phase === 'uploading';

/** A point's snapshots have none of a backup's tags, so no release takes them for a backup. */
export const pointTag = (uid: string): string => `shoal-point=${uid}`;
export const pointOwnerTag = (clusterId: string): string => `shoal-point-of=${clusterId}`;
