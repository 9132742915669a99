// Moves a volume's pods off a node that can't reach the copies, if another node can.

import { replicatedLimits } from '../../../../../cluster/limits/replicated-volumes.ts';
import type { Copy, VolumeRecord } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { isSilentTo, reachesCopies } from '../../../../../cluster/objects/records/volumes/volume-reach.ts';
import type { VolumeFacts } from './facts.ts';

/** The controller evicts the pods in the same write that abandons their attachment. */
export function reviewReach(given: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  const record = withoutReconnected(given, facts),
    { attachment, cutOff = [] } = record;
  if (attachment?.report?.isStalled !== true || attachment.isAbandoned === true) return record;
  const { id, node } = attachment;
  if (facts.node(node).presence !== 'up' || reachesCopies(record, node) !== false) return record;
  // A failure that every node sees moves nothing.
  const hasRefuge = record.copies.some(
    ({ node: other }) =>
      facts.node(other).presence === 'up' && reachesCopies(record, other) === true && facts.canMovePodsTo(other),
  );
  if (!hasRefuge || !facts.hasWaited(`${id} cut off`, replicatedLimits.cutOffPatienceMs)) return record;
  return { ...record, attachment: { ...attachment, isAbandoned: true }, cutOff: [...new Set([...cutOff, node])] };
}

function withoutReconnected(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  if (record.cutOff === undefined) return record;
  const isOver = (node: string): boolean =>
    reachesCopies(record, node) === true || facts.hasWaited(`${node} avoided`, replicatedLimits.cutOffAvoidMs);
  return { ...record, cutOff: record.cutOff.filter((node) => !isOver(node)) };
}

/** Whether a node reports that it can't reach the copy. Only a node that is up keeps its report fresh. */
export const isCutFrom = (record: VolumeRecord, node: string | undefined, copy: Copy, facts: VolumeFacts): boolean =>
  node !== undefined && isSilentTo(record, node, copy) && facts.node(node).presence === 'up';
