// Shows deleted volumes, and brings one back for `shoal volume salvage`.

import { textAt } from '../../../cluster/objects/fields.ts';
import { mebibytes } from '../../../cluster/objects/values/amounts.ts';
import { canComeBack } from '../../../cluster/state/volumes/deleted-volumes.ts';
import type { DeletedSummary } from '../../../cluster/state/volumes/deleted-volumes.ts';
import type { VolumeList } from '../../../cluster/state/volumes/volume-listing.ts';
import type { Client } from '../../../sdk/client.ts';
import { claimAgain, ensureNamespace, reserveFor } from '../../admin/compose/deleted-volumes.ts';
import { kinds } from '../../admin/deploy/live/installed.ts';
import type { Manifest } from '../../admin/deploy/translate/context.ts';
import { agreed } from '../../client/ask.ts';
import { computer } from '../../client/computer.ts';
import { table } from '../../client/table.ts';
import { WrongCall } from '../terminal/arguments.ts';

export const formerClaimOf = ({ namespace, claim }: DeletedSummary): string => `${namespace}/${claim.metadata.name}`;

export function deletedTable(deleted: readonly DeletedSummary[]): string {
  const rows = deleted.map((each) => [
    formerClaimOf(each),
    each.bytes === null ? '-' : mebibytes(each.bytes),
    each.at,
    (each.state === 'Kept' && each.until) || each.state,
    each.nodes.join(', ') || '-',
    each.name,
  ]);
  return table(['DELETED CLAIM', 'SIZE', 'DELETED', 'KEPT UNTIL', 'NODES', 'VOLUME'], rows);
}

export const deletedAdvice =
  '`shoal volume salvage CLAIM` brings one back, and `shoal volume prune CLAIM` erases it. A node that needs the room erases it sooner.';

/** The deleted volume that a salvage of this claim means. Null if it means none. */
export function chooseDeleted(
  { volumes, deleted = [] }: VolumeList,
  claim: string,
  from?: string,
): DeletedSummary | null {
  const isMeant = (each: DeletedSummary): boolean =>
    from === undefined ? formerClaimOf(each) === claim : each.name === from;
  const meant = deleted.filter(isMeant);
  const present = volumes.find((each) => each.claim === claim);
  // For a replicated claim that exists, the command lists the copies to pick from.
  if (meant.length === 0 || (from === undefined && present?.type === 'replicated' && present.health !== 'Healthy'))
    return null;
  const [only, other] = meant.filter(canComeBack);
  if (only === undefined) throw new Error(`the data of ${from ?? claim} is gone; restore a backup instead`);
  if (other === undefined) return only;
  throw new WrongCall(`${claim} was deleted several times; pick a volume with --from:\n${deletedTable(meant)}`);
}

export async function bringBack(
  client: Client,
  deleted: DeletedSummary,
  target: string,
  { yes }: { readonly yes?: boolean },
): Promise<void> {
  const { console } = computer();
  const [namespace = '', name = ''] = target.split('/');
  const former = formerClaimOf(deleted);
  // Under another name, its labels would make it pass for the project's or the chart's own claim.
  const metadata = former === target ? deleted.claim.metadata : { name };
  const claim = { ...kinds.claim, ...deleted.claim, metadata: { ...metadata, namespace } } as Manifest;
  const present = await client.get(claim);
  if (present !== null && present.metadata.deletionTimestamp !== undefined)
    throw new Error(`the claim ${target} is still being deleted; run this again once it is gone`);
  if (present !== null && textAt(present, 'spec.volumeName') !== deleted.name)
    throw new Error(
      `nothing was changed, because there is a newer claim ${target}. Delete it first, or bring the old data back ` +
        `beside it with \`shoal volume salvage ${target}-old --from ${deleted.name}\``,
    );
  console.log(`The claim ${target} gets the data that ${former} had when it was deleted at ${deleted.at}.`);
  const isHandedOver = deleted.isOrphan || namespace !== deleted.namespace;
  if (await ensureNamespace(client, namespace)) console.log(`Created the namespace ${namespace}.`);
  else if (isHandedOver && yes !== true)
    await agreed(target, `The data is not from the present namespace ${namespace}, whose users could then read it. `);
  if (isHandedOver || former !== target) await reserveFor(client, namespace, claim);
  const failure = await claimAgain(client, namespace, claim);
  if (failure !== null) throw new Error(`${target} has not come back, because ${failure}`);
  console.log(`${target} is back.`);
}
