// Lists a namespace's deleted volumes, and decides an administrator's requests to hand one to another claim or erase it.

import type { Op } from '../../../../../cluster/objects/commands.ts';
import { textAt, withAt } from '../../../../../cluster/objects/fields.ts';
import { isDeleting } from '../../../../../cluster/objects/finalizers.ts';
import { keepingOf, withKeeping } from '../../../../../cluster/objects/kinds/kept-volumes.ts';
import type { Keeping, KeptVolume, KeptVolumes } from '../../../../../cluster/objects/kinds/kept-volumes.ts';
import { localVolumeOf, storage, volumeKey } from '../../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../../cluster/objects/kinds/storage.ts';
import { updateOp } from '../../../../../cluster/objects/objects.ts';
import type { Birth } from '../../../../../cluster/objects/objects.ts';
import { deletedVolumes, isHeld } from '../../../../../cluster/objects/records/volumes/deleted-volume.ts';
import type { DeletedVolume } from '../../../../../cluster/objects/records/volumes/deleted-volume.ts';
import { badRequest, isProblem, problem } from '../../../../../cluster/protocol/status.ts';
import type { Problem } from '../../../../../cluster/protocol/status.ts';
import { boundVolumeOf } from '../../../../../cluster/state/backups/volume-tasks.ts';
import { namespaceNamed } from '../../../../../cluster/state/projects/previews.ts';
import { get, list } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import {
  canComeBack,
  deletedSummaries,
  deletedVolumeNamed,
  erasableBytesOn,
  fateOf,
  isBuiltIn,
} from '../../../../../cluster/state/volumes/deleted-volumes.ts';
import type { DeletedSummary } from '../../../../../cluster/state/volumes/deleted-volumes.ts';
import type { Plan } from './salvage-requests.ts';

/** Only an administrator learns what an earlier namespace of the same name had. */
export function keptVolumesIn(state: State, namespace: string, nowWallMs: number, showsEarlier: boolean): KeptVolumes {
  const all = deletedSummaries(state, nowWallMs).filter((each) => each.namespace === namespace && canComeBack(each));
  const brief = ({ at, hoursLeft, until, claim }: DeletedSummary): KeptVolume => ({
    at,
    hoursLeft,
    ...(until && { until }),
    claim,
  });
  const bound = list<PersistentVolumeClaim>(state, storage.claims, namespace).flatMap((claim) => {
    const volume = boundVolumeOf(state, claim);
    return volume === null ? [] : { name: claim.metadata.name, claim, volume, node: localVolumeOf(volume)?.node };
  });
  return {
    items: all.filter(({ isOrphan }) => !isOrphan).map(brief),
    ...(showsEarlier && { earlier: all.filter(({ isOrphan }) => isOrphan).map(brief) }),
    fates: Object.fromEntries(bound.map(({ name, claim, volume }) => [name, fateOf(state, claim, volume)])),
    erasableBytes: Object.fromEntries(
      bound.flatMap(({ name, node }) => (node ? [[name, erasableBytesOn(state, node)]] : [])),
    ),
  };
}

/** `request` should be a `ReserveRequest`. */
export function planReservation(state: State, request: unknown, birth: () => Birth): Plan | Problem {
  const volume = textAt(request, 'volume');
  const namespace = textAt(request, 'namespace');
  const name = textAt(request, 'name');
  if (!/^[a-z\d][a-z\d.-]{0,252}$/.test(name)) return badRequest('"name" must be the name of a claim');
  const found = deletedSummaries(state, birth().nowWallMs).find((each) => each.name === volume);
  if (found === undefined || !canComeBack(found))
    return problem(404, 'NotFound', `the cluster keeps no deleted volume "${volume}"; see \`shoal volume\``);
  const target = namespaceNamed(state, namespace);
  if (target === null) return problem(404, 'NotFound', `namespaces "${namespace}" not found`);
  if (isDeleting(target))
    return problem(409, 'Conflict', `the namespace ${namespace} is being deleted; try again once it is gone`);
  const namespaceUid = target.metadata.uid;
  const record = deletedVolumeNamed(state, volume);
  if (record !== null) {
    const claim = { ...record.claim, namespace, namespaceUid, name };
    return { ops: [updateOp(deletedVolumes, record, { ...record, claim })], answer: {} };
  }
  const retained = get(state, volumeKey(volume)) as PersistentVolume;
  const reserved = withKeeping(retained, { ...(keepingOf(retained) as Keeping), namespaceUid });
  const next = withAt(reserved, 'spec.claimRef', { ...retained.spec.claimRef, namespace, name });
  return { ops: [updateOp(storage.volumes, retained, next)], answer: {} };
}

/** Whether `shoal volume prune` means this deleted volume by that name. */
export const isNamedBy = ({ name, namespace, claim }: DeletedSummary, given: unknown): boolean =>
  given === name || given === `${namespace}/${claim.metadata.name}`;

/** The writes that have a deleted volume erased, with its copies in restore points, or why it can't be. */
export function erasuresOf(state: State, deleted: DeletedSummary): readonly Op[] | Problem {
  const own = erasureOf(state, deleted);
  if (isProblem(own)) return own;
  const copies = pointCopiesOf(state, deleted);
  const held = copies.find((copy) => copy.phase === 'releasing' || isHeld(copy));
  if (held === undefined)
    return [own, ...copies.map((copy) => updateOp(deletedVolumes, copy, { ...copy, phase: 'erasing' }))];
  return problem(
    409,
    'Conflict',
    `nothing was erased, because the restore point ${held.point?.name} has a copy of ${deleted.name}, and is in use ` +
      `or set aside; let the project's command end, or run \`shoal compose -p ${deleted.namespace} dismiss\``,
  );
}

/** Those that were taken of its claim since the deletion before it. */
export function pointCopiesOf(state: State, { name }: DeletedSummary): DeletedVolume[] {
  const record = deletedVolumeNamed(state, name);
  if (record === null) return [];
  const earlier = list<DeletedVolume>(state, deletedVolumes)
    .filter(({ claim }) => claim.namespaceUid === record.claim.namespaceUid && claim.name === record.claim.name)
    .filter(({ serial, phase }) => serial < record.serial && phase !== 'erasing')
    .toSorted((a, b) => a.serial - b.serial);
  return earlier.slice(earlier.findLastIndex(({ point }) => point === undefined) + 1);
}

function erasureOf(state: State, { name }: DeletedSummary): Op | Problem {
  const record = deletedVolumeNamed(state, name);
  if (record?.phase === 'releasing')
    return problem(429, 'TooManyRequests', `the volume ${name} is still being released; try again in a moment`);
  if (record?.phase === 'wanted') return problem(409, 'Conflict', `the volume ${name} is being brought back`);
  if (record !== null) return updateOp(deletedVolumes, record, { ...record, phase: 'erasing' });
  const retained = get(state, volumeKey(name)) as PersistentVolume;
  if (!isBuiltIn(retained) && keepingOf(retained)?.policy !== 'Delete')
    return problem(409, 'Conflict', `Shoal has not made the volume ${name}; remove its data yourself`);
  const doomed = withAt(withKeeping(retained, null), 'spec.persistentVolumeReclaimPolicy', 'Delete');
  return updateOp(storage.volumes, retained, withAt(doomed, 'status.phase', 'Released'));
}
