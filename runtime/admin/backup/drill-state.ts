// Opens a backup inside a running member, which has no memory for a second state. Every object is loaded and restored,
// a slice at a time, and only those that describe claims and their applications are kept.

import { splitKey } from '../../../cluster/ids.ts';
import { shareOf } from '../../../cluster/limits/budget.ts';
import { drillLimits } from '../../../cluster/limits/drills.ts';
import { claimNamesOf, storage } from '../../../cluster/objects/kinds/storage.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { volumeRecords } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { bytesText } from '../../../cluster/objects/values/amounts.ts';
import { stateBytes } from '../../../cluster/state/capacity.ts';
import { place } from '../../../cluster/state/indexes.ts';
import type { Making } from '../../../cluster/state/indexes.ts';
import { everything } from '../../../cluster/state/query.ts';
import type { Keyed } from '../../../cluster/state/query.ts';
import { decodeState } from '../../../cluster/state/snapshot.ts';
import { contentsOf, emptyContents } from '../../../cluster/state/state.ts';
import type { State } from '../../../cluster/state/state.ts';
import { memoryBudget } from '../../host/memory-budget.ts';
import { managedByLabel, manager } from '../deploy/translate/context.ts';
import { streamBackup } from './file.ts';
import type { Backup, Summary } from './file.ts';
import { restoredState } from './restored-state.ts';
import { podOf, workloadResources } from './workload-pods.ts';

export async function readForDrill(
  path: string,
  secret: Buffer,
  keptBytesMax: number = shareOf('drill', memoryBudget()),
): Promise<Backup> {
  const lines: Buffer[] = [];
  let head: Summary | undefined;
  let kept: Making | undefined;
  let last: Keyed | undefined;
  let [waitingBytes, loaded] = [0, 0];

  function loadSlice(): State {
    const first = Buffer.from(`${JSON.stringify({ ...head, debts: [], objects: lines.length })}\n`);
    const slice = decodeState(Buffer.concat([first, ...lines.splice(0)]));
    if ('refusal' in slice) throw new Error(`${path} can't be restored: ${slice.refusal}`);
    restoredState(slice, []);
    kept ??= { ...emptyContents(contentsOf(slice).serviceCidr) };
    const objects = everything(slice);
    // A snapshot is sorted, so this finds a key that two slices have.
    if (last !== undefined && objects[0] !== undefined && !isBefore(last, objects[0]))
      throw new Error(`${path} can't be restored: ${objects[0].key} is in it twice, or out of order`);
    last = objects.at(-1);
    for (const { key, object } of objects.filter(describesClaims)) place(kept, key, object);
    if (stateBytes(kept) > keptBytesMax)
      throw new Error(
        `its claims and their workloads take over ${bytesText(keptBytesMax)}; restart this member with more memory`,
      );
    loaded += slice.objects.size;
    waitingBytes = 0;
    return kept;
  }

  const details = await streamBackup(path, secret, (line) => {
    if (head === undefined) head = JSON.parse(line.toString()) as Summary;
    else lines.push(line);
    waitingBytes += line.length;
    if (waitingBytes >= drillLimits.sliceBytes) loadSlice();
  });
  const state = loadSlice();
  if (loaded !== head?.objects)
    throw new Error(`${path} can't be restored: it holds ${loaded} of ${head?.objects} objects`);
  return { ...details, state };
}

function isBefore(a: Keyed, b: Keyed): boolean {
  const [first, second] = [splitKey(a.key).resource, splitKey(b.key).resource];
  return first === second ? a.key < b.key : first < second;
}

function describesClaims({ key, object }: Keyed): boolean {
  const { resource } = splitKey(key);
  if (resource === resources.pods) return claimNamesOf(object as Pod).length > 0;
  if (workloadResources.some((each) => each === resource)) return claimNamesOf(podOf(object, '')).length > 0;
  if (resource === resources.secrets) return object.metadata.labels?.[managedByLabel] === manager;
  return [resources.namespaces, storage.claims, volumeRecords].includes(resource);
}
