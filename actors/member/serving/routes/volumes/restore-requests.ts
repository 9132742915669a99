// Checks a request to restore one claim from a repository, and turns it into objects.

import { persistentVolumeClaim as claimResource } from '../../../../../cluster/api/resources/volumes.ts';
import { validateMetadata } from '../../../../../cluster/api/write/metadata.ts';
import { at, textAt } from '../../../../../cluster/objects/fields.ts';
import { isDeleting } from '../../../../../cluster/objects/finalizers.ts';
import { createOp, newborn } from '../../../../../cluster/objects/objects.ts';
import type { Birth } from '../../../../../cluster/objects/objects.ts';
import { compareQuantities } from '../../../../../cluster/objects/quantity.ts';
import {
  fillingAnnotations,
  heldSize,
  isReplicatedVolume,
  replicatedProvisioner,
} from '../../../../../cluster/objects/kinds/replicated-class.ts';
import {
  claimKey,
  classKey,
  classNameOf,
  localProvisioner,
  localVolumeOf,
  selectedNodeAnnotation,
  storage,
} from '../../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim, StorageClass } from '../../../../../cluster/objects/kinds/storage.ts';
import { settingsOf } from '../../../../../cluster/objects/records/backups/volume-settings.ts';
import {
  newRestoreTask,
  newTaskFields,
  taskLabel,
  taskNameFor,
  volumeTasks,
} from '../../../../../cluster/objects/records/backups/volume-task.ts';
import type {
  ReplaceTask,
  RestoreGroup,
  RestoreSource,
} from '../../../../../cluster/objects/records/backups/volume-task.ts';
import { badRequest, invalid, isProblem, problem } from '../../../../../cluster/protocol/status.ts';
import type { Problem } from '../../../../../cluster/protocol/status.ts';
import { get } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import type { RestoreRequest } from '../../../../../cluster/state/volumes/volume-listing.ts';
import {
  boundVolumeOf,
  moveTargetOf,
  irreplaceablePod,
  substituteAmong,
  unfinishedTask,
} from '../../../../../cluster/state/backups/volume-tasks.ts';
import { isRestoreRequest, parseRepository, unreadyNode } from './task-requests.ts';
import type { TaskPlan } from './task-requests.ts';
import { withConfinedMark } from '../../../../../cluster/api/admission/confinement.ts';
import { serversIn } from '../../../../../cluster/state/nodes/servers.ts';

const conflict = (message: string): Problem => problem(409, 'Conflict', message);

export function planRestore(state: State, body: unknown, birth: () => Birth, group?: RestoreGroup): TaskPlan | Problem {
  const repository = parseRepository(at(body, 'repository'));
  if (!isRestoreRequest(body) || (repository === null && !needsNoRepository(body)))
    return badRequest('a restore needs a "claim", a "repository", a "snapshot" and a "template"');
  const [namespace = '', name = ''] = body.claim.split('/');
  const claim = get<PersistentVolumeClaim>(state, claimKey(namespace, name));
  const source = { repository, snapshot: body.snapshot };
  if (body.inPlace)
    return claim === null
      ? problem(404, 'NotFound', `there is no claim ${body.claim}`)
      : (obstacleOf(state, claim) ?? planReplace(state, claim, { ...body, ...source }, birth, group));
  if (claim !== null) return conflict(`claim ${body.claim} already exists`);
  const created = newClaim(state, { ...body.template, namespace, name }, birth());
  if (isProblem(created)) return created;
  if (group !== undefined) return planReplace(state, created, { ...body, ...source }, birth, group);
  const task = newRestoreTask(created, { ...source, ...(body.volume && { volume: body.volume }) }, birth());
  return { task, with: [createOp(storage.claims, created)] };
}

/** The part of a restore point that stays on the nodes. Only a restore in place is filled on its copy's node. */
const needsNoRepository = ({ inPlace, snapshot }: RestoreRequest): boolean =>
  inPlace && (snapshot === null || snapshot.copy !== undefined);

function obstacleOf(state: State, claim: PersistentVolumeClaim): Problem | null {
  const { namespace = '', name, uid } = claim.metadata;
  const subject = `claim ${namespace}/${name}`;
  const volume = boundVolumeOf(state, claim);
  const instead = 'delete it and run this again, or restore under another name with --as';
  if (isDeleting(claim)) return conflict(`${subject} is being deleted; wait until it is gone`);
  if (volume === null) return conflict(`${subject} has no volume yet; ${instead}`);
  if (unfinishedTask(state, 'restore', uid) !== null) return conflict(`${subject} is still being restored`);
  if (unfinishedTask(state, 'move', uid) !== null) return conflict(`${subject} is being moved or restored`);
  if (localVolumeOf(volume) === null && !isReplicatedVolume(volume))
    return conflict(`${subject} is neither local nor replicated; restore under another name with --as`);
  const once = irreplaceablePod(state, { namespace, name, uid });
  if (once !== undefined)
    return conflict(`pod ${once.metadata.name} uses ${subject} and would not be replaced; let it finish, or delete it`);
  return null;
}

/**
 * A smaller snapshot may be a database's empty folder. Its first start needs the data journal, and gets it only if no
 * earlier mount has gone without.
 */
const bulkBytesMin = 2 ** 20;

function planReplace(
  state: State,
  claim: PersistentVolumeClaim,
  request: Omit<RestoreRequest, 'repository'> & RestoreSource,
  birth: () => Birth,
  group: RestoreGroup | undefined,
): TaskPlan | Problem {
  const { namespace = '', name, uid, annotations } = claim.metadata;
  const source: RestoreSource = { repository: request.repository, snapshot: request.snapshot };
  const volume = boundVolumeOf(state, claim);
  const settings = volume === null ? request.volume : settingsOf(volume);
  const sizes = [heldSize(claim), request.template.size] as const;
  const task: ReplaceTask = {
    ...newTaskFields(taskNameFor('move', uid), birth()),
    action: 'replace',
    claim: { namespace, name, uid },
    phase: 'preparing',
    className: classNameOf(claim),
    size: (compareQuantities(...sizes) ?? 0) < 0 ? sizes[1] : sizes[0],
    source: volume?.metadata.name ?? '',
    stopping: null,
    ...source,
    ...(group && { group }),
    ...(volume === null && { absent: { claim, reclaimPolicy: settings?.reclaimPolicy ?? 'Retain' } }),
  };
  // The pods are known to fit on the node of their local volume.
  const home = volume === null ? annotations?.[selectedNodeAnnotation] : localVolumeOf(volume)?.node;
  const readyHome = home && unreadyNode(state, home) ? substituteAmong(serversIn(state)) : home;
  const node = request.snapshot?.copy?.node ?? readyHome;
  const isBulk = (request.snapshot?.bytes ?? 0) >= bulkBytesMin;
  const target = newClaim(
    state,
    {
      ...moveTargetOf(task),
      className: task.className,
      size: task.size,
      accessModes: claim.spec.accessModes ?? [],
      labels: { [taskLabel]: 'replace' },
      annotations: { ...(node && { [selectedNodeAnnotation]: node }), ...(isBulk && fillingAnnotations) },
    },
    birth(),
  );
  if (isProblem(target)) return target;
  const filling = newRestoreTask(
    target,
    { ...source, ...(settings && { volume: { ...settings, reclaimPolicy: 'Delete' } }) },
    birth(),
  );
  return { task, with: [createOp(storage.claims, target), createOp(volumeTasks, filling)] };
}

function newClaim(
  state: State,
  {
    className,
    size,
    accessModes,
    namespace,
    name,
    labels,
    annotations,
  }: RestoreRequest['template'] & { namespace: string; name: string },
  birth: Birth,
): PersistentVolumeClaim | Problem {
  const provisioner = textAt(get<StorageClass>(state, classKey(className)), 'provisioner');
  if (provisioner !== localProvisioner && provisioner !== replicatedProvisioner)
    return conflict(`there is no StorageClass "${className}" for local or replicated volumes`);
  const spec = { storageClassName: className, accessModes, resources: { requests: { storage: size } } };
  const metadata = { namespace, name, labels, annotations };
  const born = newborn({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec }, birth);
  const claim = claimResource.prepareCreate(claimResource.defaults(born));
  const causes = [...validateMetadata(claim, null, claimResource), ...claimResource.validate(claim, null)];
  return causes.length > 0
    ? invalid(claimResource, metadata.name, causes)
    : withConfinedMark(state, claim as PersistentVolumeClaim);
}
