// Lets `--before` choose between a backup and a restore point.

import { claimKey } from '../../../cluster/objects/kinds/storage.ts';
import { gapMsOf } from '../../../cluster/objects/records/backups/restore-points.ts';
import type { PointSummary } from '../../../cluster/protocol/restore-points.ts';
import { get } from '../../../cluster/state/query.ts';
import type { Gap } from './gaps.ts';
import type { OpenedBackup } from './open.ts';

/**
 * Returns the newest stored restore point captured by `beforeMs`. Undefined if there is none, or if the `opened` backup
 * is newer.
 */
export function pointBefore(
  newestFirst: readonly PointSummary[],
  beforeMs: number,
  opened: OpenedBackup | null,
): PointSummary | undefined {
  const backupMs = opened?.backup.createdAt.getTime() ?? 0;
  return newestFirst.find(
    ({ phase, capturedAtMs = Infinity }) => phase === 'stored' && capturedAtMs <= beforeMs && capturedAtMs > backupMs,
  );
}

/**
 * Combines the backup's objects with the restore point's data. Claims that the restore point lacks use the backup's
 * data.
 */
export function withPoint(opened: OpenedBackup, namespace: string, point: PointSummary): OpenedBackup {
  if (opened.contents === null) return opened;
  const others = opened.contents.claims.filter(
    (each) => each.namespace !== namespace || !point.claims.includes(each.name),
  );
  const saved = point.parts.map(
    ({ claim, snapshot = null }) =>
      ({ namespace, name: claim, uid: '', snapshot, consistency: 'point-in-time', pausedMs: 0 }) as const,
  );
  const gap: Gap = others.some((each) => each.namespace === namespace && each.snapshot !== null)
    ? {
        namespace,
        gapMs: Math.abs(point.takenAtMs - opened.backup.createdAt.getTime()),
        cause: 'only the backup has some of them',
        isEstimate: true,
      }
    : { namespace, gapMs: gapMsOf(point), cause: point.gapCause };
  const gaps = [...(opened.contents.gaps ?? []).filter((each) => each.namespace !== namespace), gap];
  return {
    ...opened,
    title: `${opened.title} with the data of restore point ${point.name}`,
    contents: { ...opened.contents, claims: [...others, ...saved], gaps },
    lost: opened.lost.filter((part) => !point.claims.some((claim) => part === `claim ${namespace}/${claim}`)),
  };
}

/** Whether the point has data for a claim that no longer exists, and that the backup's objects can bring back. */
export function bringsBackClaims(
  opened: OpenedBackup,
  namespace: string,
  point: PointSummary,
  present: readonly string[],
): boolean {
  const deleted = point.claims.filter((claim) => !present.includes(claim));
  return sharesRepository(point, opened) && deleted.some((claim) => hasClaim(opened, namespace, claim));
}

export const hasClaim = ({ backup }: OpenedBackup, namespace: string, claim: string): boolean =>
  get(backup.state, claimKey(namespace, claim)) !== null;

export const sharesRepository = ({ repositoryId, onNodes }: PointSummary, { contents }: OpenedBackup): boolean =>
  onNodes === undefined && repositoryId === contents?.repositoryId;
