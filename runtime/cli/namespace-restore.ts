// `shoal restore --namespace`: brings one namespace back into the running cluster, through its API. Every step can be
// repeated, so running the command again finishes a restore that was interrupted.

import { objectKey } from '../../cluster/ids.ts';
import { isReadyNode } from '../../cluster/objects/conditions.ts';
import { nameError } from '../../cluster/objects/names.ts';
import { controllerOf, resources } from '../../cluster/objects/objects.ts';
import { localVolumeOf, selectedNodeAnnotation, storage } from '../../cluster/objects/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../cluster/objects/storage.ts';
import { rfc3339 } from '../../cluster/objects/time.ts';
import type { KubeObject, Node } from '../../cluster/objects/types.ts';
import { claimText } from '../../cluster/objects/volume-task.ts';
import { get, list } from '../../cluster/state/query.ts';
import { identityOf } from '../../cluster/state/restore.ts';
import type { TaskSummary } from '../../cluster/state/volume-listing.ts';
import { boundVolumeOf } from '../../cluster/state/volume-tasks.ts';
import { namespaceObjects, needsClaims, suspendedKey, withoutAddresses } from '../admin/backup/namespace-objects.ts';
import type { RestoredObject } from '../admin/backup/namespace-objects.ts';
import { openBackup } from '../admin/backup/open.ts';
import type { OpenedBackup, SourceFlags } from '../admin/backup/open.ts';
import { fetchIdentity } from '../admin/backup/origin.ts';
import { isForeign, ownAnnotations } from '../admin/backup/restored-claims.ts';
import { openClient } from '../client/requests.ts';
import type { Client, ClientFlags } from '../client/requests.ts';
import { WrongCall } from './arguments.ts';
import { agreed } from './ask.ts';
import {
  begunRestore,
  follow,
  requestFor,
  requireAdmission,
  scheduledRepository,
  tasksPath,
} from './volume-restore.ts';

export interface NamespaceRestoreFlags extends ClientFlags, SourceFlags {
  readonly namespace: string;
  readonly as?: string;
  readonly yes?: boolean;
  readonly allowEmptyVolumes?: boolean;
}

interface Restore {
  readonly client: Client;
  readonly opened: OpenedBackup;
  readonly source: string;
  readonly target: string;
  /** This restore has created the namespace, so whatever is in it comes from the backup. */
  readonly isOwn: boolean;
  readonly allowsEmpty: boolean;
}

/** On a namespace that a restore has created and not yet finished. It names the backup. */
const restoringAnnotation = 'shoal.dev/restoring';

export async function restoreNamespace(file: string | undefined, flags: NamespaceRestoreFlags): Promise<void> {
  const restore = await begin(file, flags);
  const { client, opened, source, target } = restore;
  const { objects, leftOut } = namespaceObjects(opened.backup.state, source, target);
  const claims = list<PersistentVolumeClaim>(opened.backup.state, storage.claims, source).filter(
    (claim) => controllerOf(claim)?.kind !== 'Pod',
  );
  const failures: string[] = [];
  const attempt = <T>({ kind, metadata }: KubeObject, work: Promise<T>): Promise<T | null> =>
    work.catch(({ message }: Error) => (failures.push(`${kind} ${metadata.name}: ${message}`), null));
  const uids = new Map<string, string>();
  async function putAll(some: readonly RestoredObject[]): Promise<void> {
    for (const each of some) {
      const stored = await attempt(each.saved, put(client, each));
      if (stored !== null) uids.set(each.saved.metadata.uid, stored.metadata.uid);
    }
  }

  await putAll(objects.filter((each) => !needsClaims(each)));
  const tasks = new Map<PersistentVolumeClaim, TaskSummary | null>();
  const lacking: string[] = [];
  for (const claim of claims) {
    const before = failures.length;
    tasks.set(claim, await attempt(claim, restoreClaim(restore, claim)));
    if (failures.length > before) lacking.push(claim.metadata.name);
  }
  for (const [claim, task] of tasks) if (task !== null) await attempt(claim, follow(client, task));
  const held = objects.filter(({ saved }) => lacking.some((claim) => isMadeBy(saved, claim)));
  for (const { saved } of held) failures.push(`StatefulSet ${saved.metadata.name}: it would start on an empty claim`);
  await putAll(objects.filter((each) => needsClaims(each) && !held.includes(each)));
  const claimsPath = `/api/v1/namespaces/${target}/persistentvolumeclaims`;
  for (const { saved, path } of objects)
    if (uids.has(saved.metadata.uid)) await attempt(saved, giveOwners(client, path, saved, uids, true));
  for (const claim of claims)
    if (!lacking.includes(claim.metadata.name))
      await attempt(claim, giveOwners(client, claimsPath, claim, uids, false));

  if (leftOut.length > 0) console.log(`Left out, because they would act as the original: ${leftOut.join(', ')}.`);
  if (failures.length > 0)
    throw new Error(
      `namespace ${target} is only partly restored. Fix these, and run this again:\n- ${failures.join('\n- ')}`,
    );
  await client.json('PATCH', `/api/v1/namespaces/${target}`, {
    metadata: { annotations: { [restoringAnnotation]: null } },
  });
  console.log(
    `Restored namespace ${target}: ${objects.length} objects and ${claims.length} claims. Its pods were not checked.`,
  );
  if (source !== target)
    console.log(
      `Its workloads are suspended. Start one with \`kubectl -n ${target} scale\`; ${suspendedKey} has its replicas.`,
    );
}

/** Makes every check, asks if anything would be replaced, and creates the namespace. */
async function begin(file: string | undefined, flags: NamespaceRestoreFlags): Promise<Restore> {
  const { namespace: source, as: target = source } = flags;
  for (const name of [source, target]) {
    if (nameError(name, 'label') !== null) throw new WrongCall(`"${name}" is not the name of a namespace`);
    if (/^kube-(system|public|node-lease)$/.test(name))
      throw new WrongCall(`${name} belongs to the cluster itself; restore its claims with \`shoal volume restore\``);
  }
  if (file !== undefined && flags.backup !== undefined) throw new WrongCall('pass either a file or --backup');
  const client = openClient(flags);
  const repository = flags.repository ?? (file === undefined ? await scheduledRepository(client) : undefined);
  const opened = await openBackup(
    file,
    { ...flags, repository },
    { own: await fetchIdentity(client), namespace: source },
  );
  const { title, backup } = opened;
  const saved = get(backup.state, objectKey(resources.namespaces, '', source));
  if (saved === null) throw new Error(`${title} has no namespace ${source}`);
  const { id } = identityOf(backup.state);
  console.log(`${title}, written by cluster ${id} at ${rfc3339(backup.createdAt.getTime())}, has namespace ${source}.`);

  const mark = `${source} of cluster ${id} at revision ${backup.state.revision}`;
  const present = await find(client, `/api/v1/namespaces/${target}`);
  const isOwn = present === null || present.metadata.annotations?.[restoringAnnotation] === mark;
  if (present?.metadata.deletionTimestamp !== undefined)
    throw new Error(`namespace ${target} is being deleted; wait until it is gone`);
  if (!isOwn && source !== target) throw new Error(`namespace ${target} already exists; choose another name for --as`);
  if (!isOwn && flags.yes !== true)
    await agreed(
      target,
      `The objects and claims in ${target} will be set back to that. The present volumes are kept. `,
    );
  if (present === null) {
    const { labels, annotations } = saved.metadata;
    await client.json('POST', '/api/v1/namespaces', {
      metadata: {
        name: target,
        labels: { ...labels, 'kubernetes.io/metadata.name': target },
        annotations: { ...annotations, [restoringAnnotation]: mark },
      },
    });
  }
  return { client, opened, source, target, isOwn, allowsEmpty: flags.allowEmptyVolumes === true };
}

async function find<T extends KubeObject>(client: Client, path: string): Promise<T | null> {
  const { status, body } = await client.send('GET', path);
  return status === 404 ? null : status === 200 ? (JSON.parse(body) as T) : client.json<T>('GET', path);
}

const pathOf = (collection: string, { metadata }: KubeObject): string =>
  `${collection}/${encodeURIComponent(metadata.name)}`;

/** Creates or replaces the object. A Service keeps its addresses unless another has taken them. */
async function put(client: Client, { object, path }: RestoredObject): Promise<KubeObject> {
  const isService = object.apiVersion === 'v1' && object.kind === 'Service';
  const unplaced = isService ? withoutAddresses(object) : object;
  let failure: unknown;
  // A controller may create or change the object meanwhile.
  for (const candidate of [object, unplaced, unplaced]) {
    try {
      const present = await find(client, pathOf(path, object));
      if (present === null) return await client.json<KubeObject>('POST', path, candidate);
      // Their specs can't change, and they may have begun.
      if (path.endsWith('/pods') || path.endsWith('/jobs')) return present;
      const metadata = { ...present.metadata, ...object.metadata };
      return await client.json<KubeObject>('PUT', pathOf(path, object), { ...candidate, metadata });
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}

/** Also gives the fields back to their managers, so that the next server-side apply meets no conflict. */
async function giveOwners(
  client: Client,
  path: string,
  saved: KubeObject,
  uids: ReadonlyMap<string, string>,
  withManagers: boolean,
): Promise<void> {
  const { ownerReferences = [], managedFields } = saved.metadata;
  const owners = ownerReferences.flatMap((owner) =>
    uids.has(owner.uid) ? { ...owner, uid: uids.get(owner.uid) } : [],
  );
  const metadata = {
    ...(owners.length > 0 && { ownerReferences: owners }),
    ...(withManagers && managedFields && { managedFields }),
  };
  if (Object.keys(metadata).length > 0) await client.json('PATCH', pathOf(path, saved), { metadata });
}

/** A StatefulSet creates the claims that it misses. */
const isMadeBy = (set: KubeObject, claim: string): boolean =>
  set.kind === 'StatefulSet' && claim.replace(/-\d+$/, '').endsWith(`-${set.metadata.name}`);

/** Returns the task that fills the claim, if there is one. */
async function restoreClaim(restore: Restore, old: PersistentVolumeClaim): Promise<TaskSummary | null> {
  const { client, opened, source, target } = restore;
  const { name, labels } = old.metadata;
  const claim = `${target}/${name}`;
  const begun = await begunRestore(client, claim);
  if (begun !== undefined) return begun;
  const path = `/api/v1/namespaces/${target}/persistentvolumeclaims`;
  const exists = (await find(client, pathOf(path, old))) !== null;
  if (exists && restore.isOwn) return null;
  const volume = boundVolumeOf(opened.backup.state, old);
  const volumePath = `/api/v1/persistentvolumes/${volume?.metadata.name}`;
  const kept = volume === null || source !== target ? null : await find<PersistentVolume>(client, volumePath);
  const { claimRef, persistentVolumeReclaimPolicy: policy } = kept?.spec ?? {};
  const isKept = claimRef?.namespace === target && claimRef.name === name && policy === 'Retain';
  const isSaved = opened.contents?.claims.some((each) => claimText(each) === `${source}/${name}`) === true;
  const isLost = opened.lost.includes(`claim ${source}/${name}`);
  // A foreign volume is never overwritten. Where it is not at hand, its saved files go into a local one.
  if ((isSaved || (isLost && !restore.allowsEmpty)) && !(isForeign(volume) && (exists || isKept))) {
    const request = await requestFor(opened, `${source}/${name}`, claim, exists);
    const node = await homeFor(client, volume);
    const annotations = { ...ownAnnotations(old), ...(node !== undefined && { [selectedNodeAnnotation]: node }) };
    const placed = { ...request, template: { ...request.template, labels: labels ?? {}, annotations } };
    if (!exists) await requireAdmission(client, placed);
    return client.json<TaskSummary>('POST', tasksPath, placed);
  }
  if (exists) {
    console.log(
      `Claim ${claim} keeps its present data, ${isSaved ? "because its volume is not one of Shoal's" : "because the backup doesn't hold its contents"}.`,
    );
    return null;
  }
  if (volume !== null && !isKept && !restore.allowsEmpty)
    throw new Error("the backup doesn't hold its contents; pass --allow-empty-volumes to create it empty");
  if (isKept) await client.json('PATCH', volumePath, { spec: { claimRef: { uid: null, resourceVersion: null } } });
  const spec = { ...old.spec, volumeName: isKept ? old.spec.volumeName : undefined };
  await client.json('POST', path, { metadata: { name, labels, annotations: ownAnnotations(old) }, spec });
  console.log(`Claim ${claim} ${isKept ? 'is bound to its old volume again' : 'starts empty'}.`);
  return null;
}

/** Local claims that shared a node may share a pod, so they go to one node again: the old one if it can take them. */
async function homeFor(client: Client, volume: PersistentVolume | null): Promise<string | undefined> {
  const old = volume === null ? undefined : localVolumeOf(volume)?.node;
  if (old === undefined) return undefined;
  const { items } = await client.json<{ items: Node[] }>('GET', '/api/v1/nodes');
  const usable = items.filter((node) => isReadyNode(node) && node.spec?.unschedulable !== true);
  const node = usable.find(({ metadata }) => metadata.name === old) ?? usable.find(({ spec }) => !spec?.taints?.length);
  return node?.metadata.name;
}
