// Writes the PersistentVolumes of NFS exports. Deleting one never touches the export's files.

import { sameContent } from '../../../../cluster/canonical.ts';
import { listAt, textAt } from '../../../../cluster/objects/fields.ts';
import { ApiError } from '../../../../sdk/client.ts';
import type { Client } from '../../../../sdk/client.ts';
import type { Manifest } from '../translate/context.ts';
import type { Plan } from '../translate/translate.ts';

/** A colleague uses the export as the administrator left it. */
export async function writeExport(
  client: Client,
  plan: Plan,
  claim: Manifest,
  warn: (text: string) => void,
): Promise<void> {
  const volume = exportOf(plan, claim);
  if (volume === undefined || !(await mayCreate(client, volume))) return;
  const live = await client.get(volume),
    mountOptions = listAt(volume, 'spec.mountOptions');
  if (live === null) return void (await client.create(volume));
  // It may still be reserved for an earlier claim of this name.
  if ((await client.get(claim)) === null)
    await client.patch(volume, { spec: { claimRef: { uid: null, resourceVersion: null } } });
  if (sameContent(mountOptions, listAt(live, 'spec.mountOptions'))) return;
  await client.patch(volume, { spec: { mountOptions } });
  warn(`volumes.${claim.metadata.name}.driver_opts: a service gets the new options when it restarts`);
}

export const exportOf = ({ exports = [] }: Plan, claim: Manifest): Manifest | undefined =>
  exports.find(({ metadata }) => metadata.name === textAt(claim, 'spec.volumeName'));

export const mayCreate = (client: Client, volume: Manifest): Promise<boolean> =>
  client.request('POST', '/api/v1/persistentvolumes?dryRun=All', volume).then(
    () => true,
    (error: unknown) => {
      if (error instanceof ApiError && [403, 409].includes(error.code)) return error.code === 409;
      throw error;
    },
  );
