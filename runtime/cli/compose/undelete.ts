// `shoal compose data undelete`: brings back the volumes that `down --volumes` has removed, or that went with the namespace.

import type { Client } from '../../../sdk/client.ts';
import {
  awaitDeletions,
  claimAgain,
  ensureNamespace,
  listDeletions,
  namesIn,
  reserveFor,
  successorsOf,
} from '../../admin/compose/deleted-volumes.ts';
import type { Deletion } from '../../admin/compose/deleted-volumes.ts';
import { nameProject } from '../../admin/compose/project.ts';
import type { ProjectFlags } from '../../admin/compose/project.ts';
import { computer } from '../../client/computer.ts';
import { warn } from '../../admin/deploy-steps/report.ts';
import { locked } from './terminal.ts';

export interface UndeleteFlags extends ProjectFlags {
  readonly at?: string;
}

export async function undelete(flags: UndeleteFlags): Promise<void> {
  const project = await nameProject(flags);
  const { name, namespace } = project;
  await awaitDeletions(project.client, namespace);
  async function deletions(client: Client): Promise<Deletion[]> {
    const all = await listDeletions(client, namespace);
    if (all.length > 0) return all;
    throw new Error(
      `${name} has no deleted volumes to bring back. An administrator sees all of them with \`shoal volume\``,
    );
  }
  const found = await deletions(project.client);
  // Only an administrator is told of an earlier namespace's volumes.
  const isNew = found.every(({ isOrphan }) => isOrphan) && (await ensureNamespace(project.client, namespace));
  await locked(project, 'data undelete', 'replaceData', async ({ client }) => {
    const { at, claims, isOrphan } = choose(await deletions(client), flags.at, isNew);
    const newer = await successorsOf(client, namespace, claims);
    if (newer.length > 0)
      throw new Error(
        `nothing was changed, because ${name} has newer volumes in their place: ${newer.join(', ')}.\n` +
          `Remove those with \`shoal compose down -v\`, and then run \`shoal compose data undelete --at ${at}\`.`,
      );
    if (isOrphan) for (const claim of claims) await reserveFor(client, namespace, claim);
    const failures: string[] = [];
    for (const claim of claims) {
      const failure = await claimAgain(client, namespace, claim);
      if (failure === null) computer().console.log(`volume ${claim.metadata.name}: back`);
      else failures.push(`the volume ${claim.metadata.name} has not come back, because ${failure}`);
    }
    if (failures.length > 0) throw new Error(failures.join('\n'));
    // An interrupted `down` and its repetition are two deletions, and `up` would create the other's volumes empty.
    for (const other of await listDeletions(client, namespace))
      if (other.isOrphan === isOrphan && (await successorsOf(client, namespace, other.claims)).length === 0)
        warn(
          `still deleted: ${namesIn(other)}. If the services need that data, first run \`shoal compose data undelete --at ${other.at}\``,
        );
  });
  computer().console.log('Start the services with `shoal compose up`.');
}

/** The data of an earlier namespace goes to the users of an existing one only if it is asked for by its time. */
function choose(deletions: readonly Deletion[], time: string | undefined, isNewNamespace: boolean): Deletion {
  const [only, other] = deletions.filter(({ at, isOrphan }) =>
    time === undefined ? isNewNamespace || !isOrphan : at === time,
  );
  if (only !== undefined && other === undefined) return only;
  const choices = deletions.map(
    (each) => `  --at ${each.at}   ${namesIn(each)}${each.isOrphan ? ' (from an earlier namespace of this name)' : ''}`,
  );
  throw new Error(['choose the deletion to undo:', ...choices].join('\n'));
}
