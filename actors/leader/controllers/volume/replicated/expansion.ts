// Shows on a claim and its PersistentVolume how far their replicated volume has grown, and charges that to quotas.
// The claim's request stays as its owner wrote it, so that the same manifest can be applied again.

import { sameContent } from '../../../../../cluster/canonical.ts';
import { resourceName } from '../../../../../cluster/ids.ts';
import { withCondition } from '../../../../../cluster/objects/conditions.ts';
import { listAt, textAt, withAt, withoutAt } from '../../../../../cluster/objects/fields.ts';
import { copySize } from '../../../../../cluster/objects/kinds/replicated-class.ts';
import { requestedSize, storage, volumeSize } from '../../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../../cluster/objects/kinds/storage.ts';
import { resources, updateOp } from '../../../../../cluster/objects/objects.ts';
import { compareQuantities, formatQuantity, quantityValue } from '../../../../../cluster/objects/quantity.ts';
import { whole } from '../../../../../cluster/objects/quota/amounts.ts';
import { fits, openLedger } from '../../../../../cluster/objects/quota/ledger.ts';
import type { ResourceQuota } from '../../../../../cluster/objects/quota/ledger.ts';
import { usageOf } from '../../../../../cluster/objects/quota/usage.ts';
import { targetBytes } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { rfc3339 } from '../../../../../cluster/objects/values/time.ts';
import { supports } from '../../../../../cluster/state/level.ts';
import { list } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import type { Op } from '../../../../../cluster/state/types.ts';
import { recordOf } from '../../../../../cluster/state/volumes/replicated-volumes.ts';
import { nothing } from '../../controller.ts';
import type { Reconciliation } from '../../controller.ts';
import { noteOf } from '../../pod-creation.ts';
import { awaitsRemount } from './growth.ts';

export const limitRanges = resourceName('core/limitranges');
const resizing = 'Resizing';
const resizePending = 'FileSystemResizePending';

export function expandReplicatedClaim(
  state: State,
  claim: PersistentVolumeClaim,
  volume: PersistentVolume,
  nowWallMs: number,
): Reconciliation {
  const record = recordOf(state, volume.metadata.name);
  if (record === null) return nothing;
  const size = capacityOf(claim, volume, record);
  const hasGrown = size !== volumeSize(volume);
  const isShort = (compareQuantities(size, requestedSize(claim)) ?? 0) < 0 || awaitsRemount(record);
  const isMounted = record.attachment !== null && supports(state, 'mounted-growth');
  const waiting = isMounted && !awaitsRemount(record) ? resizing : resizePending;
  const shown = withResizeCondition(withAllocation(claim, record), isShort ? waiting : null, nowWallMs);
  const next = hasGrown ? withAt(shown, 'status.capacity.storage', size) : shown;
  if (sameContent(next, claim) && !hasGrown) return nothing;

  const ops = [updateOp(storage.claims, claim, next)];
  const notes = [];
  if (hasGrown) {
    ops.push(updateOp(storage.volumes, volume, withAt(volume, 'spec.capacity.storage', size)));
    notes.push(noteOf(claim, 'FileSystemResizeSuccessful', `Resized the volume to ${size}`));
  }
  if (isShort && waiting === resizePending) {
    const refusal = record.attachment?.report?.growthRefusal;
    const cause = refusal === undefined ? '' : `, because ${refusal}`;
    notes.push(noteOf(claim, 'FileSystemResizeRequired', `The volume grows when its pods next start${cause}`));
  }
  return { steps: [{ ops, notes }] };
}

const binaryQuantity = (bytes: number): string => formatQuantity({ ...whole(bytes), format: 'binary' });

/** Spelled like the request, if the file system has that size. */
function capacityOf(claim: PersistentVolumeClaim, volume: PersistentVolume, { formattedBytes }: VolumeRecord): string {
  const requested = requestedSize(claim);
  const isRaised = (compareQuantities(requested, volumeSize(volume)) ?? 0) > 0;
  if (isRaised && formattedBytes === copySize(requested)) return requested;
  return formattedBytes > copySize(volumeSize(volume)) ? binaryQuantity(formattedBytes) : volumeSize(volume);
}

function withResizeCondition(
  claim: PersistentVolumeClaim,
  type: string | null,
  nowWallMs: number,
): PersistentVolumeClaim {
  const known = claim.status?.conditions ?? [];
  const kept = known.filter((each) => each.type === type || ![resizing, resizePending].includes(each.type));
  if (type === null) {
    if (kept.length === known.length) return claim;
    return kept.length > 0 ? withAt(claim, 'status.conditions', kept) : withoutAt(claim, 'status.conditions');
  }
  const message = 'Waiting for user to (re-)start a pod to finish file system resize of volume on node.';
  const condition = { type, status: 'True', ...(type === resizePending && { message }) } as const;
  return withAt(claim, 'status.conditions', withCondition(kept, condition, rfc3339(nowWallMs)));
}

/** Quotas charge the larger of a claim's request and its `allocatedResources`. */
function withAllocation(claim: PersistentVolumeClaim, record: VolumeRecord): PersistentVolumeClaim {
  const bytes = targetBytes(record);
  if (bytes > copySize(requestedSize(claim)))
    return withAt(claim, 'status.allocatedResources.storage', binaryQuantity(bytes));
  return textAt(claim, 'status.allocatedResources.storage') === ''
    ? claim
    : withoutAt(claim, 'status.allocatedResources');
}

/** Charges a new size in the write that chooses it. That write fails if another claim has used a quota meanwhile. */
export function chargingOps(state: State, claim: PersistentVolumeClaim, record: VolumeRecord): readonly Op[] {
  const next = withAllocation(claim, record);
  if (sameContent(next, claim)) return [];
  const guards = list(state, resources.resourceQuotas, claim.metadata.namespace).map((quota) =>
    updateOp(resources.resourceQuotas, quota, quota),
  );
  return [...guards, updateOp(storage.claims, claim, next)];
}

/** The largest size that the namespace's ResourceQuotas and LimitRanges allow the claim. */
export function allowedBytes(state: State, claim: PersistentVolumeClaim): number {
  const { namespace } = claim.metadata;
  const usage = usageOf(storage.claims, claim);
  const ofQuotas = list<ResourceQuota>(state, resources.resourceQuotas, namespace)
    .map(openLedger)
    .filter(({ scopes }) => fits(scopes, usage))
    .flatMap(({ hard, used }) =>
      [...usage.amounts].flatMap(([name, own]) => {
        const limit = hard.get(name);
        if (limit === undefined || !name.endsWith('requests.storage')) return [];
        return Number((limit.nano - (used.get(name) ?? limit).nano + own.nano) / whole(1).nano);
      }),
    );
  const ofRanges = list(state, limitRanges, namespace)
    .flatMap((range) => listAt(range, 'spec.limits'))
    .filter((limit) => textAt(limit, 'type') === 'PersistentVolumeClaim')
    .flatMap((limit) => quantityValue(textAt(limit, 'max.storage')) ?? []);
  return Math.min(...ofQuotas, ...ofRanges);
}
