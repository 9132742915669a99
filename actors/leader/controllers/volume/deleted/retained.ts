// Ends the keeping of a volume that is retained only for a day: a CSI driver's, or any below feature level 12. It gets
// its own reclaim policy back.

import { deletedVolumeLimits } from '../../../../../cluster/limits/deleted-volumes.ts';
import { withAt } from '../../../../../cluster/objects/fields.ts';
import { keepingOf, withKeeping } from '../../../../../cluster/objects/kinds/kept-volumes.ts';
import type { Keeping } from '../../../../../cluster/objects/kinds/kept-volumes.ts';
import { claimKey, storage, volumeKey } from '../../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../../cluster/objects/kinds/storage.ts';
import { updateOp } from '../../../../../cluster/objects/objects.ts';
import { get, list } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { isKeptForADay } from '../../../../../cluster/state/volumes/deleted-volumes.ts';
import type { Reconciliation } from '../../controller.ts';
import { writeOne } from '../../steps.ts';
import { asksFor } from './release.ts';

const keptForADay = (state: State): PersistentVolume[] =>
  list<PersistentVolume>(state, storage.volumes).filter((volume) => isKeptForADay(state, volume));

const keptBeside = (state: State, { spec }: PersistentVolume): PersistentVolume[] =>
  keptForADay(state).filter((each) => each.spec.claimRef?.namespace === spec.claimRef?.namespace);

/** With `beside`, only those of its namespace. */
export const retainedKeys = (state: State, beside?: PersistentVolume): string[] =>
  (beside ? keptBeside(state, beside) : keptForADay(state)).map(({ metadata }) => volumeKey(metadata.name));

/** `elapsedMs` tells for how long the volume has had this count of hours. */
export function advanceRetained(
  state: State,
  volume: PersistentVolume,
  elapsedMs: (hours: number) => number,
): Reconciliation {
  const { hourMs } = deletedVolumeLimits;
  const keeping = keepingOf(volume) as Keeping;
  const { namespace = '', name = '' } = volume.spec.claimRef ?? {};
  const claim = get<PersistentVolumeClaim>(state, claimKey(namespace, name));
  if (claim !== null && asksFor(state, claim, volume, keeping.namespaceUid))
    return { steps: [], requeueAfterMs: hourMs };
  const write = (next: PersistentVolume): Reconciliation => writeOne(updateOp(storage.volumes, volume, next));
  const newer = keptBeside(state, volume).filter((each) => rankOf(each) > rankOf(volume));
  if (keeping.hours >= deletedVolumeLimits.hoursRetained || newer.length >= deletedVolumeLimits.perNamespaceMax)
    return write(withAt(withKeeping(volume, null), 'spec.persistentVolumeReclaimPolicy', 'Delete'));
  const leftMs = hourMs - elapsedMs(keeping.hours);
  if (leftMs > 0) return { steps: [], requeueAfterMs: leftMs };
  return write(withKeeping(volume, { ...keeping, hours: keeping.hours + 1 }));
}

const rankOf = ({ status, metadata }: PersistentVolume): string =>
  `${status?.lastPhaseTransitionTime} ${metadata.name}`;
