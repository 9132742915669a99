// The record of one namespace's restore points. It names their snapshots, which are stored in the backup schedule's
// repository, or else stay on their nodes.

import { objectKey } from '../../../ids.ts';
import type { ObjectKey } from '../../../ids.ts';
import { recordResource } from '../../record-kinds.ts';
import type { KubeObject } from '../../types.ts';
import { rfc3339 } from '../../values/time.ts';
import type { UnsavedClaim } from './backup-record.ts';
import type { Snapshot } from './volume-task.ts';

/**
 * One namespace's restore points. The record is named after the namespace's uid, so that a recreated namespace of the
 * same name can't read the old one's data.
 */
export interface PointRecord extends KubeObject {
  readonly namespace: string;
  /** Newest first, like `kept`. */
  readonly points: readonly RestorePoint[];
  readonly kept: readonly KeptVolumes[];
  /** How many restore points were started since the last complete backup, whose time is `atMs`. */
  readonly sinceBackup: { readonly atMs: number | null; readonly count: number };
  readonly setAside?: SetAside;
}

/** The data that an automatic rollback has replaced. Neither age nor count removes it. */
export interface SetAside {
  /** The name of the restore point that has the data. */
  readonly point: string;
  /** The restore whose replaced volumes have it too, with the last writes before the switch. */
  readonly group: string;
  /** Why the data was rolled back. */
  readonly message: string;
  readonly atMs: number;
}

interface Aging {
  /** For how long leaders have had this, by their monotonic clocks. It is never more than an hour too high. */
  readonly countedMs?: number;
}

export interface RestorePoint extends Aging {
  /** Chosen by the client, so that retrying a request is safe. */
  readonly name: string;
  /** Tags the restore point's snapshots in the repository. */
  readonly uid: string;
  /** The operation before which the restore point was taken. */
  readonly reason: 'deployment' | 'rollback';
  /**
   * From `uploading` on, the restore point no longer needs the volumes. It can be restored only once it is `stored`.
   */
  readonly phase: 'taking' | 'uploading' | 'stored' | 'failed';
  /** The restore point contains every write from before `takenAtMs`, and none from after `capturedAtMs`. */
  readonly takenAtMs: number;
  /** Set once the pods may restart. From feature level 9, that can be while the point is still `taking`. */
  readonly capturedAtMs?: number;
  /** When it failed, if that was after `capturedAtMs`. Needs feature level 9. */
  readonly lostAtMs?: number;
  /**
   * At most this much time lies between its volumes' instants, and 0 if they share one. Set no later than
   * `capturedAtMs`, from feature level 10. Read it with `gapMsOf`.
   */
  readonly gapMs?: number;
  /** Why its volumes were taken in turn. */
  readonly gapCause?: string;
  /** If a node is lost before its volume is taken, the point lacks that volume instead of failing. From level 10. */
  readonly mayOmit?: boolean;
  readonly repositoryId: string | null;
  /** Set if there was no repository. Needs feature level 12. */
  readonly onNodes?: OnNodes;
  readonly parts: readonly PointPart[];
  /** The volume claims that the restore point can't include. `isLost` marks one that `mayOmit` has dropped. */
  readonly lacking: readonly (UnsavedClaim & { readonly isLost?: boolean })[];
  /** Why the restore point failed, or else the warnings from its hooks. */
  readonly message: string;
}

interface OnNodes {
  /** The holder of the project's lock at the time. While that command runs, the point's copies don't expire. */
  readonly takenBy: string;
  /** The name of an older point that a rollback needs, and that this one therefore doesn't replace. */
  readonly keep?: string;
}

export interface PointPart {
  readonly claim: string;
  /** The name of the task that backs up this claim. */
  readonly task: string;
  /** Set once the upload has finished. Null if the claim had never been used. */
  readonly snapshot?: Snapshot | null;
}

/** The old volumes that one restore replaces with a restore point's data. They are kept for a while afterwards. */
export interface KeptVolumes extends Aging {
  /** The id of the restore's group of tasks. */
  readonly group: string;
  readonly point: string;
  readonly atMs: number;
  /**
   * The volumes being replaced. `taskUid` is the uid of the restore task, which the task writes into the replaced
   * volume's `claimRef` at the swap.
   */
  readonly volumes: readonly { readonly name: string; readonly taskUid: string }[];
  /**
   * Set while no stored restore point has these volumes' data. Neither age nor count removes them then. `undoPoint`
   * is the point that was taken of them, if any. Needs feature level 10.
   */
  readonly unsaved?: { readonly undoPoint: string | null };
}

export const pointRecords = recordResource('restorepoints');
export const pointRecordKey = (namespaceUid: string): ObjectKey => objectKey(pointRecords, '', namespaceUid);

export const isPending = ({ phase }: Pick<RestorePoint, 'phase'>): boolean =>
  phase === 'taking' || phase === 'uploading';

export function withoutUnsavedMark(kept: KeptVolumes): KeptVolumes {
  const { unsaved: _, ...rest } = kept;
  return rest;
}

/** Whether its instant is fixed, while a replicated volume's snapshot is still being copied. */
export const isCopying = ({ phase, capturedAtMs }: RestorePoint): boolean =>
  phase === 'taking' && capturedAtMs !== undefined;

/** How far apart its volumes' instants may be. For a point that didn't record that, it is the time that taking it took. */
export function gapMsOf({ gapMs, parts, takenAtMs, capturedAtMs = takenAtMs }: RestorePoint): number {
  return gapMs ?? (parts.length < 2 ? 0 : Math.max(0, capturedAtMs - takenAtMs));
}

/** The restore point's time, rounded up to a second so that passing it to --before selects this point. */
export const timeOfPoint = ({ capturedAtMs, takenAtMs }: RestorePoint): string =>
  rfc3339(Math.ceil((capturedAtMs ?? takenAtMs) / 1000) * 1000);

/** How to reach data that is set aside. A copy comes first, because a restore in place may break the site again. */
export function setAsideAdvice(namespace: string, point: RestorePoint): string {
  const restore = `shoal restore --namespace ${namespace} --before ${timeOfPoint(point)}`;
  // A copy of a project gets its objects from a backup.
  const copy = `To take single rows or files from it, restore a copy with \`${restore} --as NAME --key-file FILE\`. `;
  return (
    'That includes what the earlier release wrote during the deployment. ' +
    (point.onNodes === undefined ? copy : '') +
    `\`${restore}\` replaces the present data with it, as the failed release left it. ` +
    `\`shoal compose -p ${namespace} dismiss\` gives it up.`
  );
}

/**
 * The tag of a restore point's snapshots. They carry no backup tags, so no version of Shoal mistakes them for a backup.
 */
export const pointTag = (uid: string): string => `shoal-point=${uid}`;
export const pointOwnerTag = (clusterId: string): string => `shoal-point-of=${clusterId}`;
