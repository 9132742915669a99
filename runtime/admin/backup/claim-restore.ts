// Asks the cluster to fill a claim from a backup, and follows that work.

import { autoGrowAnnotation, growsByItself, heldSize } from '../../../cluster/objects/kinds/replicated-class.ts';
import { claimKey, classNameOf } from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../../cluster/objects/kinds/storage.ts';
import { settingsOf } from '../../../cluster/objects/records/backups/volume-settings.ts';
import {
  awaitedPodText,
  claimText,
  isFinished,
  restoredAnnotation,
} from '../../../cluster/objects/records/backups/volume-task.ts';
import type { ClaimReference, ReplaceTask } from '../../../cluster/objects/records/backups/volume-task.ts';
import { get } from '../../../cluster/state/query.ts';
import { volumesPath } from '../../../cluster/state/volumes/volume-listing.ts';
import type { RestoreRequest, TaskSummary, VolumeList } from '../../../cluster/state/volumes/volume-listing.ts';
import { boundVolumeOf, moveTargetOf, transfersOf } from '../../../cluster/state/backups/volume-tasks.ts';
import { ApiError, nullIfMissing } from '../../../sdk/client.ts';
import type { OpenedBackup } from './open.ts';
import { isForeign, ownAnnotations } from '../../../cluster/backup/restored-claims.ts';
import { withLayout } from './layout.ts';
import { createOnce, NoAnswer } from '../../client/repeats.ts';
import { patient } from '../../client/requests.ts';
import type { RawClient } from '../../client/requests.ts';
import { listVolumes, watchVolumes } from '../../client/volume-tasks.ts';
import { progressPrinter } from '../../client/progress-lines.ts';

export type Print = (line: string) => void;

export const tasksPath = `${volumesPath}/tasks`;

export const begunRestore = async (client: RawClient, claim: string): Promise<TaskSummary | undefined> =>
  (await listVolumes(client)).tasks.find(
    (task) => ['replace', 'restore'].includes(task.action) && claimText(task.claim) === claim && !isFinished(task),
  );

/** A restore into a new claim is followed by its claim, because the task is removed as soon as it is done. */
export type StartedRestore = TaskSummary | { readonly action: 'restore'; readonly claim: ClaimReference };

/** Starts a restore exactly once. If the answer is lost, looks for the restore before asking again. */
export async function startRestore(client: RawClient, request: RestoreRequest): Promise<StartedRestore> {
  const reader = patient(client);
  const replacement = async (): Promise<TaskSummary | undefined> =>
    (await listVolumes(reader)).tasks.find(
      (task) => task.action === 'replace' && claimText(task.claim) === request.claim,
    );
  // A finished task stays for a while, so the claim may still have one from an earlier restore.
  const earlier = request.inPlace ? await replacement() : undefined;

  async function find(): Promise<StartedRestore | null> {
    // Listing the tasks also waits for a leader, so that the claim isn't read from stale state.
    const task = await replacement();
    if (request.inPlace) return task !== undefined && task.metadata.uid !== earlier?.metadata.uid ? task : null;
    const claim = await reader.json<PersistentVolumeClaim>('GET', claimPath(request.claim)).catch(nullIfMissing);
    if (claim === null) return null;
    const { namespace = '', name, uid } = claim.metadata;
    return { action: 'restore', claim: { namespace, name, uid } };
  }

  return createOnce(() => client.json<StartedRestore>('POST', tasksPath, request).catch(rethrowUnconfirmed), find);
}

/** Shoal's own routes also answer 503 for a write that may have committed. */
function rethrowUnconfirmed(error: unknown): never {
  throw error instanceof ApiError && error.code === 503 ? new NoAnswer(error.message, true) : error;
}

export async function follow(client: RawClient, task: StartedRestore, print: Print): Promise<void> {
  if (task.action !== 'replace') return followNew(client, task, print);
  await followInPlace(client, task, print);
  print(`Restored ${claimText(task.claim)}. Its old volume is kept until you run:\n\n${deletionAdvice([task.source])}`);
}

export const deletionAdvice = (volumes: readonly string[]): string =>
  `  kubectl patch pv ${volumes.join(' ')} -p '{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}'`;

export const claimPath = (claim: string): string =>
  `/api/v1/namespaces/${claim.replace('/', '/persistentvolumeclaims/')}`;

export async function requestFor(
  { title, backup, contents, lost }: OpenedBackup,
  source: string,
  claim: string,
  exists: boolean,
): Promise<RestoreRequest> {
  const [namespace = '', name = ''] = source.split('/');
  const saved = contents?.claims.find((each) => claimText(each) === source);
  const old = get<PersistentVolumeClaim>(backup.state, claimKey(namespace, name));
  if (lost.includes(`claim ${source}`))
    throw new Error(`the repository no longer has the snapshot of claim ${source} in ${title}; use another backup`);
  if (contents === null || saved === undefined || old === null) {
    const others = contents?.claims.map(claimText).join(', ') || 'none';
    throw new Error(`${title} doesn't hold the contents of claim ${source}. It has: ${others}`);
  }
  const volume = boundVolumeOf(backup.state, old);
  const growth = growsByItself(old) ? { [autoGrowAnnotation]: 'true' } : {};
  const { snapshot } = await withLayout(backup.state, saved, contents.repository);
  return {
    action: 'restore',
    claim,
    inPlace: exists,
    repository: contents.repository,
    snapshot: saved.empty ?? snapshot,
    template: {
      className: isForeign(volume) ? 'local' : classNameOf(old),
      size: heldSize(old),
      accessModes: isForeign(volume) ? ['ReadWriteOnce'] : (old.spec.accessModes ?? []),
      // Under another name, no controller should take it for the old claim.
      labels: claim === source ? (old.metadata.labels ?? {}) : {},
      annotations: claim === source ? ownAnnotations(old) : growth,
    },
    ...(volume && { volume: settingsOf(volume) }),
  };
}

/** The claim is created together with its task, so that no pod finds it empty. That passes no quota or webhook. */
export async function requireAdmission(client: RawClient, { claim, template }: RestoreRequest): Promise<void> {
  const [namespace, name] = claim.split('/');
  const { className, size, accessModes, labels, annotations } = template;
  await client.json('POST', `/api/v1/namespaces/${namespace}/persistentvolumeclaims?dryRun=All`, {
    metadata: { name, labels, annotations },
    spec: { storageClassName: className, accessModes, resources: { requests: { storage: size } } },
  });
}

/** Fails with the first failure of the download that happens from now on, although its node goes on trying. */
export function downloadWatch(
  claim: string,
  advice: string,
  print: Print,
  isInPlace = false,
): (found: VolumeList) => TaskSummary | undefined {
  const printProgress = progressPrinter();
  let firstSeen: TaskSummary | undefined;
  return ({ tasks }) => {
    const task = tasks.find(
      (each) => each.action === 'restore' && claimText(each.claim) === claim && !isFinished(each),
    );
    if (task !== undefined) printProgress(transfersOf([task], tasks));
    // The leader ends such a restore, and says why.
    if (isInPlace && task?.lacksRoom === true) return task;
    if (firstSeen === undefined && task?.message) print(`An earlier attempt failed ${task.message}`);
    firstSeen ??= task;
    if (task?.message && task.message !== firstSeen?.message)
      throw new Error(`the restore failed ${task.message}. It is tried again until you ${advice}`);
    return task;
  };
}

async function followNew(client: RawClient, { claim: reference }: StartedRestore, print: Print): Promise<void> {
  const claim = claimText(reference);
  const download = downloadWatch(claim, 'delete the claim', print);
  await watchVolumes(client, (found) => (download(found) === undefined ? true : undefined));
  const { metadata } = await client.json<PersistentVolumeClaim>('GET', claimPath(claim));
  if (metadata.annotations?.[restoredAnnotation] === undefined) throw new Error(`claim ${claim} was deleted meanwhile`);
  print(`Restored ${claim}.`);
}

function stepOf({ phase, awaitedPod }: ReplaceTask): string {
  if (phase !== 'preparing') return 'Stopping the pods that use the claim.';
  return awaitedPod === undefined ? 'Filling a new volume while the pods run.' : awaitedPodText(awaitedPod);
}

async function followInPlace(client: RawClient, task: ReplaceTask, print: Print): Promise<void> {
  const { namespace, name } = moveTargetOf(task);
  const download = downloadWatch(`${namespace}/${name}`, 'pass --cancel; the claim is unchanged', print, true);
  let shown = '';
  await watchVolumes(client, (found) => {
    const current = found.tasks.find(({ metadata }) => metadata.uid === task.metadata.uid);
    if (current === undefined || current.phase === 'failed')
      throw new Error(`${claimText(task.claim)} was not restored: ${current?.message ?? 'it was cancelled'}`);
    if (current.phase === 'done') return true;
    download(found);
    const step = stepOf(current as ReplaceTask);
    if (step !== shown) print(step);
    shown = step;
    return undefined;
  });
}
