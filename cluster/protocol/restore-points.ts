// The bodies of the routes for a project's restore points (actors/member/serving/routes/backups/points.ts). Each is safe to repeat.

import type { RestorePoint, SetAside } from '../objects/records/backups/restore-points.ts';
import type { Transfer } from '../objects/records/backups/task-progress.ts';

export const pointsPath = '/shoal/v1/points';

export interface PointList {
  /** Newest first. */
  readonly points: readonly PointSummary[];
  /** Why no restore point can be taken, and what to do about it. */
  readonly obstacle: string | null;
  /** The namespace's claims that a point taken now would lack. */
  readonly wouldLack?: RestorePoint['lacking'];
  /** There is no repository, so a new point stays on the nodes, and replaces the one before. */
  readonly staysOnNodes?: boolean;
  /** It is a preview, which is deployed without a point. */
  readonly isDisposable?: boolean;
  /** The latest attempt to restore one of these restore points, unless it has succeeded. */
  readonly restore: PointRestore | null;
  readonly setAside?: SetAside | null;
  /** The replaced volumes that are kept because no restore point has their data. */
  readonly volumesSetAside?: readonly string[];
  /** The claims that a running backup has yet to copy. A new point may wait for that. */
  readonly backingUp?: readonly string[];
  /** The backups, restores and moves that are in a long step. */
  readonly transfers?: readonly Transfer[];
  /** The backup tasks that are copying a local volume while its pods run. */
  readonly precopying?: readonly string[];
  /** The copies that `prepare` has asked for are still being made. */
  readonly isPreparing?: boolean;
}

export interface PointSummary extends RestorePoint {
  readonly claims: readonly string[];
  readonly bytes: number;
}

export interface PointRestore {
  readonly point: string;
  readonly phase: 'filling' | 'filled' | 'switching' | 'switched' | 'failed';
  /** Why the restore failed, or why a download is being tried again. */
  readonly message: string;
  /** The highest attempt count among the restore's downloads. */
  readonly attempts: number;
  /** It stays `filling` until this pod has ended, which nothing would replace. */
  readonly awaitedPod?: string;
  /** It has failed because a disk is too full. */
  readonly lacksRoom?: boolean;
}

export interface PointRequest extends Pick<RestorePoint, 'name' | 'reason'> {
  readonly claims: readonly string[];
  /** The point fails rather than lack the volume of a node that is lost meanwhile. */
  readonly isRequired?: boolean | undefined;
  /** The name of an existing restore point that must not be deleted to make room for the new one. */
  readonly keep?: string | undefined;
}
