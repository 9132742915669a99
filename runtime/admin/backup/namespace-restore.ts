// Brings one namespace back into the running cluster, through its API. Every step can be
// repeated, so running the command again finishes a restore that was interrupted.

import { basename } from 'node:path';
import { objectKey } from '../../../cluster/ids.ts';
import { controllerOf, resources } from '../../../cluster/objects/objects.ts';
import { suspendedKey } from '../../../cluster/objects/records/projects/servers.ts';
import { localVolumeOf, selectedNodeAnnotation, storage } from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../cluster/objects/kinds/storage.ts';
import type { KubeObject, Node } from '../../../cluster/objects/types.ts';
import { claimText, isFinished } from '../../../cluster/objects/records/backups/volume-task.ts';
import { createIn } from '../../client/requests.ts';
import { refuseNewerWorkloads, switchClaims } from './namespace-switch.ts';
import { lostGuards, withoutOpenedPorts } from './exposure.ts';
import { copyBoundaryLines } from './copy-boundary.ts';
import { removeNewerSchedules } from './newer-schedules.ts';
import { get, list } from '../../../cluster/state/query.ts';
import type { GroupRequest, RestoreRequest } from '../../../cluster/state/volumes/volume-listing.ts';
import { boundVolumeOf, substituteAmong } from '../../../cluster/state/backups/volume-tasks.ts';
import { namespaceObjects, needsClaims, restoringAnnotation, withoutAddresses } from './namespace-objects.ts';
import type { RestoredObject } from './namespace-objects.ts';
import type { OpenedBackup } from './open.ts';
import { isForeign, ownAnnotations } from '../../../cluster/backup/restored-claims.ts';
import type { RawClient } from '../../client/requests.ts';
import { listVolumes } from '../../client/volume-tasks.ts';
import { begunRestore, follow, requestFor, requireAdmission, startRestore, tasksPath } from './claim-restore.ts';
import type { Print, StartedRestore } from './claim-restore.ts';
import { manager } from '../deploy/translate/context.ts';
import { storedSecretName } from '../deploy/variables/stored.ts';
import { variableLines, withPresentFacts } from './project-facts.ts';
import { isNfs } from '../deploy/translate/nfs.ts';
import { takesPods } from '../../../cluster/state/nodes/servers.ts';

export interface Restore {
  readonly client: RawClient;
  readonly opened: OpenedBackup;
  readonly source: string;
  readonly target: string;
  /** This restore has created the namespace, so whatever is in it comes from the backup. */
  readonly isOwn: boolean;
  readonly allowsEmpty: boolean;
  readonly print: Print;
}

/**
 * `beforeChanges` runs once everything is known to be restorable, and may reject to stop there. It gets a sentence for
 * each guard that a site would lose.
 */
export async function restoreInto(
  restore: Restore,
  beforeChanges: (guardLosses: readonly string[]) => Promise<void>,
): Promise<void> {
  const { client, opened, source, target } = restore;
  const { objects: asSaved, leftOut, restricted } = namespaceObjects(opened.backup.state, source, target);
  const objects = restore.isOwn ? asSaved : await withoutOpenedPorts(client, target, asSaved, restore.print);
  const claims = list<PersistentVolumeClaim>(opened.backup.state, storage.claims, source).filter(
    (claim) => controllerOf(claim)?.kind !== 'Pod',
  );
  const failures: string[] = [];
  const group = restore.isOwn ? null : await planInPlace(restore, objects, claims);
  const variables = await find(client, `/api/v1/namespaces/${target}/secrets/${storedSecretName}`);
  await beforeChanges(await lostGuards(client, target, objects));
  async function putObjects(): Promise<KubeObject[]> {
    if (!restore.isOwn) await removeNewerSchedules(client, target, opened.backup.state, restore.print);
    const stored = await putBack(restore, objects, claims, failures);
    const isMissing = ({ saved }: RestoredObject): boolean =>
      saved.apiVersion === 'apps/v1' && !stored.has(saved.metadata.uid);
    if (group !== null && objects.some(isMissing))
      throw new Error(
        `the pods wait until their workloads are set back. Fix these, and run this again:\n- ${failures.join('\n- ')}`,
      );
    if (group !== null) await refuseNewerWorkloads(client, target, group, opened.backup.state);
    return [...stored.values()];
  }
  await (group === null ? putObjects() : switchClaims(client, group, putObjects, restore.print));

  const savedObjects = objects.map((each) => each.saved);
  for (const line of variableLines(savedObjects, variables)) restore.print(line);
  if (leftOut.length > 0) restore.print(`Left out, because they would act as the original: ${leftOut.join(', ')}.`);
  if (restricted.length > 0)
    restore.print(
      `These get no host network or host ports, and only read the folders that they share with the original: ${restricted.join(', ')}.`,
    );
  if (failures.length > 0)
    throw new Error(
      `namespace ${target} is only partly restored. Fix these, and run this again:\n- ${failures.join('\n- ')}`,
    );
  await client.json('PATCH', `/api/v1/namespaces/${target}`, {
    metadata: { annotations: { [restoringAnnotation]: null } },
  });
  const claimCount = claims.length === 1 ? '1 claim' : `${claims.length} claims`;
  restore.print(`Restored namespace ${target}: ${objects.length} objects and ${claimCount}.`);
  if (source === target) return;
  for (const line of copyBoundaryLines(savedObjects, target)) restore.print(line);
  const isProject = get(opened.backup.state, objectKey(resources.configMaps, source, manager)) !== null;
  restore.print(
    isProject
      ? `Its services are stopped. Start them with \`shoal compose -p ${target} start\`.`
      : `Its workloads are suspended. Start one with \`kubectl -n ${target} scale\`; ${suspendedKey} has its replicas.`,
  );
}

/** Changes nothing, and throws if a part of the namespace could not be set back. Null if no claim gets other data. */
async function planInPlace(
  restore: Restore,
  objects: readonly RestoredObject[],
  claims: readonly PersistentVolumeClaim[],
): Promise<GroupRequest | null> {
  const { client, opened, target } = restore;
  const failures: string[] = [];
  const restores: RestoreRequest[] = [];
  for (const old of claims) {
    const plan = await attempt(failures, old, planClaim(restore, old));
    if (plan?.request) restores.push(plan.request);
    else if (plan?.exists)
      restore.print(`Claim ${target}/${old.metadata.name} keeps its present data, because ${plan.why}.`);
  }
  for (const each of objects) await attempt(failures, each.saved, put(client, each, true));
  if (failures.length > 0)
    throw new Error(`nothing was changed, because these can't be set back:\n- ${failures.join('\n- ')}`);
  if (restores.length === 0) {
    const { tasks } = await listVolumes(client);
    if (tasks.some((task) => 'group' in task && task.claim.namespace === target && !isFinished(task)))
      throw new Error(`another restore of namespace ${target} is unfinished; see \`shoal status\``);
    return null;
  }
  const backup = `${basename(opened.title)} (revision ${opened.backup.state.revision})`;
  const request = { action: 'restore-group', backup, restores } as const;
  await client.json('POST', tasksPath, { ...request, dryRun: true });
  await refuseNewerWorkloads(client, target, request, opened.backup.state);
  return request;
}

const attempt = <T>(failures: string[], { kind, metadata }: KubeObject, work: Promise<T>): Promise<T | null> =>
  work.catch(({ message }: Error) => (failures.push(`${kind} ${metadata.name}: ${message}`), null));

/** Stores the objects, and creates the claims that are missing. Returns the objects by their uids in the backup. */
async function putBack(
  restore: Restore,
  objects: readonly RestoredObject[],
  claims: readonly PersistentVolumeClaim[],
  failures: string[],
): Promise<Map<string, KubeObject>> {
  const { client, target } = restore;
  const stored = new Map<string, KubeObject>();
  async function putAll(some: readonly RestoredObject[]): Promise<void> {
    for (const each of some) {
      const object = await attempt(failures, each.saved, put(client, each));
      if (object !== null) stored.set(each.saved.metadata.uid, object);
    }
  }

  await putAll(objects.filter((each) => !needsClaims(each)));
  const tasks = new Map<PersistentVolumeClaim, StartedRestore | null>();
  const lacking: string[] = [];
  for (const claim of claims) {
    const before = failures.length;
    tasks.set(claim, await attempt(failures, claim, createClaim(restore, claim)));
    if (failures.length > before) lacking.push(claim.metadata.name);
  }
  for (const [claim, task] of tasks)
    if (task !== null) await attempt(failures, claim, follow(client, task, restore.print));
  const held = objects.filter(({ saved }) => lacking.some((claim) => isMadeBy(saved, claim)));
  for (const { saved } of held) failures.push(`StatefulSet ${saved.metadata.name}: it would start on an empty claim`);
  await putAll(objects.filter((each) => needsClaims(each) && !held.includes(each)));
  for (const { saved, path } of objects)
    if (stored.has(saved.metadata.uid)) await attempt(failures, saved, giveOwners(client, path, saved, stored, true));
  for (const claim of claims)
    if (!lacking.includes(claim.metadata.name))
      await attempt(failures, claim, giveOwners(client, claimsIn(target), claim, stored, false));
  return stored;
}

const claimsIn = (namespace: string): string => `/api/v1/namespaces/${namespace}/persistentvolumeclaims`;

export async function find<T extends KubeObject>(client: RawClient, path: string): Promise<T | null> {
  const { status, body } = await client.send('GET', path);
  return status === 404 ? null : status === 200 ? (JSON.parse(body) as T) : client.json<T>('GET', path);
}

const pathOf = (collection: string, { metadata }: KubeObject): string =>
  `${collection}/${encodeURIComponent(metadata.name)}`;

/**
 * Creates or replaces the object. A Service keeps its addresses unless another has taken them.
 * A dry run tries only a replacement, since a new object may need others that don't exist yet.
 */
async function put(client: RawClient, { object, path }: RestoredObject, isDryRun = false): Promise<KubeObject> {
  const isService = object.apiVersion === 'v1' && object.kind === 'Service';
  const unplaced = isService ? withoutAddresses(object) : object;
  let failure: unknown;
  // A controller may create or change the object meanwhile.
  for (const candidate of [object, unplaced, unplaced]) {
    try {
      const present = await find(client, pathOf(path, object));
      if (present === null) return isDryRun ? object : await createIn(client, path, candidate);
      // Their specs can't change, and they may have begun.
      if (path.endsWith('/pods') || path.endsWith('/jobs')) return present;
      const metadata = { ...present.metadata, ...object.metadata };
      return await client.json<KubeObject>('PUT', `${pathOf(path, object)}${isDryRun ? '?dryRun=All' : ''}`, {
        ...withPresentFacts(candidate, present),
        metadata,
      });
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}

/** Also gives the fields back to their managers, so that the next server-side apply meets no conflict. */
async function giveOwners(
  client: RawClient,
  path: string,
  saved: KubeObject,
  stored: ReadonlyMap<string, KubeObject>,
  withManagers: boolean,
): Promise<void> {
  const { ownerReferences = [], managedFields } = saved.metadata;
  const owners = ownerReferences.flatMap((owner) =>
    stored.has(owner.uid) ? { ...owner, uid: stored.get(owner.uid)?.metadata.uid } : [],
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
async function createClaim(restore: Restore, old: PersistentVolumeClaim): Promise<StartedRestore | null> {
  const { client, target } = restore;
  const { name, labels } = old.metadata;
  const claim = `${target}/${name}`;
  const begun = await begunRestore(client, claim);
  if (begun?.action === 'restore') return begun;
  if ((await find(client, pathOf(claimsIn(target), old))) !== null) return null;
  const { request, isKept } = await planClaim(restore, old);
  if (request) return startRestore(client, request);
  const volumeName = isKept ? old.spec.volumeName : undefined;
  if (isKept)
    await client.json('PATCH', `/api/v1/persistentvolumes/${volumeName}`, {
      spec: { claimRef: { uid: null, resourceVersion: null } },
    });
  const metadata = { name, labels, annotations: ownAnnotations(old) };
  // No class provides another export, and the old one is the original's.
  const local = restore.source !== target &&
    isNfs(old) && { storageClassName: 'local', accessModes: ['ReadWriteOnce'] };
  await createIn(client, claimsIn(target), { metadata, spec: { ...old.spec, volumeName, ...local } });
  restore.print(`Claim ${claim} ${isKept ? 'is bound to its old volume again' : 'starts empty'}.`);
  return null;
}

interface ClaimPlan {
  readonly exists: boolean;
  /** Its old volume was retained. */
  readonly isKept: boolean;
  readonly request?: RestoreRequest;
  /** Why there is no request. */
  readonly why?: string;
}

async function planClaim(restore: Restore, old: PersistentVolumeClaim): Promise<ClaimPlan> {
  const { client, opened, source, target } = restore;
  const { name, labels } = old.metadata;
  const claim = `${target}/${name}`;
  const exists = (await find(client, pathOf(claimsIn(target), old))) !== null;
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
    return { exists, isKept, request: placed };
  }
  const why = isSaved ? "its volume is not one of Shoal's" : "the backup doesn't hold its contents";
  if (restore.allowsEmpty) return { exists, isKept, why };
  if (volume !== null && !exists && !isKept) throw new Error(`${why}; pass --allow-empty-volumes to create it empty`);
  if (opened.backup.contents?.failed?.some((each) => each.claim === `${source}/${name}`))
    throw new Error(
      'this backup failed to save it; use another, or pass --allow-empty-volumes to keep its present data',
    );
  return { exists, isKept, why };
}

/** Local claims that shared a node may share a pod, so they go to one node again: the old one if it can take them. */
async function homeFor(client: RawClient, volume: PersistentVolume | null): Promise<string | undefined> {
  const old = volume === null ? undefined : localVolumeOf(volume)?.node;
  if (old === undefined) return undefined;
  const { items } = await client.json<{ items: Node[] }>('GET', '/api/v1/nodes');
  const usable = items.filter(takesPods);
  return usable.some(({ metadata }) => metadata.name === old) ? old : substituteAmong(items);
}
