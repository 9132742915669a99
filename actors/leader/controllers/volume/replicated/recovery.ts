// After `shoal recover`, a record may be out of date: the lost nodes had a quorum, so they may have gone on writing
// without the copies that are left. None of those counts as in sync until the owner salvages one.

import { inSyncSet } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { withCopies } from './facts.ts';
import type { VolumeFacts } from './facts.ts';

export function withRecoveries(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  const { recoveries } = facts;
  if (record.recoveries === recoveries) return record;
  // A worker may have been lost too. But a record from release 0.4.0 doesn't tell how long ago the recovery was.
  const mayBeLost = (node: string): boolean =>
    facts.membership(node) === 'none' || (facts.membership(node) === 'worker' && record.recoveries !== undefined);
  const lost = record.copies.map(({ node }) => node).filter(mayBeLost);
  if ((record.recoveries ?? 0) >= recoveries || lost.length === 0) return { ...record, recoveries };
  const kept = record.unconfirmed?.kept ?? inSyncSet(record).map(({ node }) => node);
  // A lost member's copy may have the latest writes. It is not retired, so it is a leftover if its node joins again.
  const copies = record.copies.filter(({ node }) => facts.membership(node) !== 'none');
  return {
    ...withCopies({ ...record, copies }, (copy) => ({ ...copy, inSync: false, session: null })),
    recoveries,
    unconfirmed: { lost, kept: kept.filter((node) => facts.membership(node) !== 'none') },
    primary: null,
    attachment: null,
  };
}
