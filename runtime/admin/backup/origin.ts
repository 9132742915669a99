// Tells which cluster a backup comes from, so that a restore never takes another cluster's data by accident.

import type { Repository } from '../../../cluster/objects/records/backups/volume-task.ts';
import { identityOf } from '../../../cluster/state/backups/restore.ts';
import type { ClusterIdentity } from '../../../cluster/objects/records/backups/backup-record.ts';
import type { RawClient } from '../../client/requests.ts';
import { fetchPlan } from './contents.ts';
import { stampOf } from './directory.ts';
import { fetchBackup, someNodesOf } from './stored-backups.ts';
import type { StoredBackup } from './stored-backups.ts';

export interface IdentifiedBackup extends StoredBackup {
  readonly cluster: ClusterIdentity;
}

export interface Origin {
  /** The running cluster that is to get the data. */
  readonly own?: ClusterIdentity | undefined;
  /** The id that the user has named. */
  readonly named?: string | undefined;
}

/** The backups that a restore may choose from, newest first like `backups`. Throws if that is not clear. */
export function backupsFrom(
  backups: readonly IdentifiedBackup[],
  { own, named }: Origin,
  where: string,
): readonly IdentifiedBackup[] {
  const wanted = named === undefined ? own : backups.find(({ cluster }) => cluster.id === named)?.cluster;
  const cluster = wanted ?? (named === undefined ? backups[0]?.cluster : undefined);
  const found = backups.filter((backup) => cluster && isOwn(cluster, backup.cluster.id, backup.name));
  if (wanted === undefined ? found.length === backups.length : found.length > 0) return found;
  const what =
    named !== undefined
      ? `no backup of cluster ${named}`
      : own !== undefined
        ? `no backup of this cluster, ${own.id}`
        : 'backups of several clusters';
  throw new Error(`${where} has ${what}. Choose one with --from-cluster:\n${candidates(backups)}`);
}

/** Throws unless a backup of cluster `id` that was taken at `stamp` may be used. */
export function requireOrigin(title: string, id: string, stamp: string, { own, named }: Origin): void {
  if (named !== undefined && named !== id) throw new Error(`${title} is of cluster ${id}, not of ${named}`);
  if (named === undefined && own !== undefined && !isOwn(own, id, stamp))
    throw new Error(`${title} is of cluster ${id}, and this is ${own.id}. To use its data, pass --from-cluster ${id}`);
}

/** An ancestor that goes on taking backups after the restore is another cluster from then on. */
const isOwn = (own: ClusterIdentity, id: string, stamp: string): boolean =>
  id === own.id || own.ancestors.some((ancestor) => ancestor.id === id && stamp <= stampOf(ancestor.untilMs));

function candidates(backups: readonly IdentifiedBackup[]): string {
  const lines = [...Map.groupBy(backups, ({ cluster }) => cluster.id)].map(([id, [newest]]) => {
    const nodes = newest?.nodes.length ? `, with the nodes ${newest.nodes.join(', ')}` : '';
    return `  ${id}  last backed up at ${newest?.name}${nodes}`;
  });
  return lines.join('\n');
}

/**
 * Before release 0.5.0, tags named only the schedule. The state in its newest backup tells its cluster. If the key
 * doesn't open that, the schedule's id stands for the cluster.
 */
export async function identify(
  repository: Repository,
  backups: readonly StoredBackup[],
  key: Buffer,
): Promise<IdentifiedBackup[]> {
  const known = new Map<string, Pick<IdentifiedBackup, 'cluster' | 'nodes'>>();
  for (const [schedule, own] of Map.groupBy(backups, (backup) => backup.schedule)) {
    const { cluster = null, nodes = [] } = own.find((backup) => backup.cluster !== null) ?? {};
    const opened = cluster ? null : await fetchBackup(repository, own[0]?.state ?? '', key).catch(() => null);
    known.set(
      schedule,
      opened === null
        ? { cluster: cluster ?? { id: schedule, ancestors: [] }, nodes }
        : { cluster: identityOf(opened.state), nodes: someNodesOf(opened.state) },
    );
  }
  return backups.flatMap((backup) => {
    const origin = known.get(backup.schedule);
    return origin === undefined ? [] : { ...backup, ...origin };
  });
}

export async function fetchIdentity(client: RawClient): Promise<ClusterIdentity> {
  return (await fetchPlan(client)).cluster;
}
