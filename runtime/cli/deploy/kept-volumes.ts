// Tells a deployer that a volume starts empty although the cluster still keeps its deleted predecessor.

import type { Client } from '../../../sdk/client.ts';
import { listDeletions, namesIn, replaces } from '../../admin/compose/deleted-volumes.ts';
import type { Manifest } from '../../admin/deploy/translate/context.ts';

export async function keptVolumeWarnings(
  client: Client,
  namespace: string,
  newClaims: readonly Manifest[],
): Promise<string[]> {
  if (newClaims.length === 0) return [];
  return (await listDeletions(client, namespace))
    .filter(({ claims }) => claims.some((old) => newClaims.some((claim) => replaces(claim, old))))
    .map(
      (deletion) =>
        `this deployment starts on empty volumes. The old data of ${namesIn(deletion)}, deleted at ${deletion.at}, ` +
        `is ${deletion.until === undefined ? 'still kept' : `kept until ${deletion.until}`}. To get it back, remove the new volumes with ` +
        `\`shoal compose down -v\`, and run \`shoal compose data undelete --at ${deletion.at}\``,
    );
}
