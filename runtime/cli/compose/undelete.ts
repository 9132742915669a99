// `shoal compose data undelete`: brings back the volumes that `down --volumes` removed.

import {
  awaitDeletions,
  claimAgain,
  listDeletions,
  namesIn,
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
  if ((await listDeletions(project.client, namespace)).length === 0)
    throw new Error(`${name} has no deleted volumes to bring back; they are kept for a day, except in a preview`);
  await locked(project, 'data undelete', 'replaceData', async ({ client }) => {
    const { at, claims } = choose(await listDeletions(client, namespace), flags.at);
    const newer = await successorsOf(client, namespace, claims);
    if (newer.length > 0)
      throw new Error(
        `nothing was changed, because ${name} has newer volumes in their place: ${newer.join(', ')}.\n` +
          `Remove those with \`shoal compose down -v\`, and then run \`shoal compose data undelete --at ${at}\`.`,
      );
    const gone: string[] = [];
    for (const claim of claims) {
      if (await claimAgain(client, namespace, claim)) computer().console.log(`volume ${claim.metadata.name}: back`);
      else gone.push(claim.metadata.name);
    }
    if (gone.length > 0) throw new Error(`the cluster no longer has ${gone.join(', ')}; restore a backup instead`);
    // An interrupted `down` and its repetition are two deletions, and `up` would create the other's volumes empty.
    for (const other of await listDeletions(client, namespace))
      if ((await successorsOf(client, namespace, other.claims)).length === 0)
        warn(
          `still deleted: ${namesIn(other)}. If the services need that data, first run \`shoal compose data undelete --at ${other.at}\``,
        );
  });
  computer().console.log('Start the services with `shoal compose up`.');
}

function choose(deletions: readonly Deletion[], time: string | undefined): Deletion {
  const [only, other] = deletions.filter(({ at }) => time === undefined || at === time);
  if (only !== undefined && other === undefined) return only;
  const choices = deletions.map((each) => `  --at ${each.at}   ${namesIn(each)}`);
  throw new Error(['choose the deletion to undo:', ...choices].join('\n'));
}
