// `shoal restore --namespace`: opens the backup, and brings one namespace back into the running cluster.

import { objectKey } from '../../../cluster/ids.ts';
import { nameError } from '../../../cluster/objects/values/names.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import { get } from '../../../cluster/state/query.ts';
import { identityOf } from '../../../cluster/state/backups/restore.ts';
import { gapLines } from '../../admin/backup/gaps.ts';
import { restoringAnnotation } from '../../admin/backup/namespace-objects.ts';
import type { OpenedBackup, SourceFlags } from '../../admin/backup/open.ts';
import { computer } from '../../client/computer.ts';
import { openClient, patient } from '../../client/requests.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { agreed } from '../../client/ask.ts';
import { find, restoreInto } from '../../admin/backup/namespace-restore.ts';
import { pushLostImages } from '../../admin/backup/namespace-images.ts';
import { awaitWorkloads } from '../../admin/backup/restored-workloads.ts';
import { endpointOf } from '../../client/kubeconfig.ts';
import type { Restore } from '../../admin/backup/namespace-restore.ts';
import { projectClient } from '../../admin/deploy/live/client.ts';
import { isProtectedProject } from '../../admin/compose/protection.ts';
import { confirmLosses } from '../../admin/deploy-steps/protection.ts';
import type { Hook } from './after-refresh.ts';
import { copiedFromAnnotation, refreshCopy, requireCopy, restorePoint } from './data-restore.ts';
import { findSource } from './namespace-source.ts';
import { withRestoreLock } from '../volume/restore-lock.ts';
import { previewAnnotation, previewOf } from '../../../cluster/objects/records/previews.ts';

export interface NamespaceRestoreFlags extends ClientFlags, Partial<SourceFlags> {
  readonly refresh?: boolean;
  readonly hook?: Hook;
  /** The claims to restore from a restore point. */
  readonly only?: readonly string[];
  readonly namespace: string;
  readonly as?: string;
  readonly yes?: boolean;
  /** The namespace's name, as consent that its sites lose guards. */
  readonly confirm?: string;
  readonly allowEmptyVolumes?: boolean;
}

export async function restoreNamespace(file: string | undefined, flags: NamespaceRestoreFlags): Promise<void> {
  const { namespace: source, as: target = source } = flags;
  for (const name of [source, target]) {
    if (nameError(name, 'label') !== null) throw new WrongCall(`"${name}" is not the name of a namespace`);
    if (/^kube-(system|public|node-lease)$/.test(name))
      throw new WrongCall(`${name} belongs to the cluster itself; restore its claims with \`shoal volume restore\``);
  }
  if (file !== undefined && flags.backup !== undefined) throw new WrongCall('pass either a file or --backup');
  if (flags.refresh === true && source === target)
    throw new WrongCall('--refresh needs --as with the name of the copy');
  // A wrong name stops every form of the command, before it has created anything.
  await confirmLosses({ project: target, losses: [] }, flags);
  const endpoint = endpointOf(flags);
  const client = projectClient(endpoint);
  if (flags.refresh === true) await requireCopy(client, source, target);
  const found = await findSource(client, file, flags);
  if (!('backup' in found)) return restorePoint(endpoint, found, flags);
  if (flags.only !== undefined)
    throw new WrongCall('--only works on a restore point; restore one claim of a backup with `shoal volume restore`');
  if (flags.refresh === true) return refreshCopy(client, found, target, flags);
  return restoreBackup(await begin(found, flags), flags);
}

async function restoreBackup(restore: Restore, flags: NamespaceRestoreFlags): Promise<void> {
  const { client, opened, source, target, isOwn } = restore;
  async function beforeChanges(guardLosses: readonly string[]): Promise<void> {
    for (const loss of guardLosses) computer().console.log(`Warning: with the backup's settings, ${loss}.`);
    if (!isOwn) {
      computer().console.log(
        `This will set the objects and claims in ${target} back to that. The present volumes are kept.`,
      );
      const isProtected = await isProtectedProject(projectClient(endpointOf(flags)), target);
      const stake = { project: target, losses: isProtected ? guardLosses : [], needsYes: true };
      const hasAgreed = await confirmLosses(stake, flags);
      if (flags.yes !== true && !hasAgreed) await agreed(target);
    }
    await pushLostImages(restore, endpointOf(flags));
  }
  await withRestoreLock(flags, target, (locked) => restoreInto({ ...restore, client: patient(locked) }, beforeChanges));
  if (source === target) await awaitWorkloads(client, opened.backup.state, target, computer().console.log);
}

/** Prepares a restore, and creates the target namespace if it is missing. */
async function begin(opened: OpenedBackup, flags: NamespaceRestoreFlags): Promise<Restore> {
  const { namespace: source, as: target = source } = flags;
  const client = openClient(flags);
  const { title, backup } = opened;
  const saved = get(backup.state, objectKey(resources.namespaces, '', source));
  if (saved === null) throw new Error(`${title} has no namespace ${source}`);
  const { id } = identityOf(backup.state);
  computer().console.log(
    `${title}, written by cluster ${id} at ${rfc3339(backup.createdAt.getTime())}, has namespace ${source}.`,
  );
  for (const line of gapLines(opened.contents?.gaps, source)) computer().console.log(line);

  const mark = `${source} of cluster ${id} at revision ${backup.state.revision}`;
  const present = await find(client, `/api/v1/namespaces/${target}`);
  const isOwn = present === null || present.metadata.annotations?.[restoringAnnotation] === mark;
  if (present?.metadata.deletionTimestamp !== undefined)
    throw new Error(`namespace ${target} is being deleted; wait until it is gone`);
  if (!isOwn && source !== target)
    throw new Error(
      `namespace ${target} already exists; choose another name for --as, or pass --refresh to replace its data`,
    );
  if (present === null) {
    const { labels, annotations } = saved.metadata;
    const preview = source === target ? previewOf(saved) : null;
    if (preview !== null)
      computer().console.log(
        `${target} is a preview, and its lifetime begins again. \`shoal preview keep ${target}\` keeps it.`,
      );
    await client.json('POST', '/api/v1/namespaces', {
      metadata: {
        name: target,
        labels: { ...labels, 'kubernetes.io/metadata.name': target },
        annotations: {
          ...annotations,
          ...(preview !== null && { [previewAnnotation]: JSON.stringify({ ...preview, ageMs: 0 }) }),
          [restoringAnnotation]: mark,
          ...(source !== target && { [copiedFromAnnotation]: source }),
        },
      },
    });
  }
  return {
    client: patient(client),
    opened,
    source,
    target,
    isOwn,
    allowsEmpty: flags.allowEmptyVolumes === true,
    print: computer().console.log,
  };
}
