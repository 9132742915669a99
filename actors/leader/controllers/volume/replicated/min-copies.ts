// Raises a volume's lowered minimum of copies again once enough servers have joined.
//
// `shoal leave` lowers the minimum before the servers leave, so their number alone would undo that at once. The record
// therefore notes that the cluster has been too small, and only growth after that raises the minimum.

import type { Op } from '../../../../../cluster/objects/commands.ts';
import { storage } from '../../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume } from '../../../../../cluster/objects/kinds/storage.ts';
import { updateOp } from '../../../../../cluster/objects/objects.ts';
import { volumeRecords } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import {
  formerMinCopiesOf,
  serversToRaise,
  withMinimumRaised,
} from '../../../../../cluster/state/volumes/min-copies.ts';
import { storageServersIn } from '../../../../../cluster/state/nodes/servers.ts';
import type { State } from '../../../../../cluster/state/state.ts';

/** The next write, or null. Writes never wait for it: a higher minimum applies only once that many copies are in sync. */
export function reviewMinimum(state: State, record: VolumeRecord, volume: PersistentVolume): Op | null {
  const former = formerMinCopiesOf(volume);
  const wasTooSmall = record.awaitsServers === true;
  const note = (awaitsServers: boolean): Op => updateOp(volumeRecords, record, { ...record, awaitsServers });
  if (former === null) return wasTooSmall ? note(false) : null;
  if (storageServersIn(state).length < serversToRaise(former)) return wasTooSmall ? null : note(true);
  // A volume that has never been written was restored, with its settings, into a cluster that is large enough.
  if (!wasTooSmall && record.checkpoint > 0) return null;
  const raised = withMinimumRaised(volume, former);
  return raised === null ? null : updateOp(storage.volumes, volume, raised);
}
