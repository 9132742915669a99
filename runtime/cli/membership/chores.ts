// `shoal chore`: lists the unfinished chores, and cancels one.

import { cordonOwnerOf, patchingWarning } from '../../../cluster/objects/records/nodes/chores.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import { endAttempt, listChores } from '../../admin/chores/records.ts';
import { insist, nodesOf, openSavedSite } from '../../admin/chores/site.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { table } from '../../client/table.ts';

export async function list(flags: ClientFlags): Promise<void> {
  const site = await openSavedSite(flags);
  const rows = (await listChores(site.api))
    .filter(({ isObsolete }) => !isObsolete)
    .map(({ metadata, phase, sinceMs, spec }) => [metadata.name, phase, rfc3339(sinceMs), spec.command]);
  site.print(rows.length === 0 ? 'No chore is unfinished.' : table(['NAME', 'STATE', 'SINCE', 'COMMAND'], rows));
}

export async function cancel(name: string, flags: ClientFlags): Promise<void> {
  const site = await openSavedSite(flags);
  const chore = (await listChores(site.api)).find(({ metadata }) => metadata.name === name);
  if (chore === undefined) throw new Error(`no unfinished chore is named "${name}"; \`shoal chore\` lists them`);
  await endAttempt(site.api, name, chore.holder, 'cancelled');
  await insist(site, async () => {
    const node = (await nodesOf(site)).find((each) => cordonOwnerOf(each) === name);
    return node === undefined ? null : `${node.metadata.name} is still cordoned`;
  });
  site.print(`Cancelled ${name}. It keeps no node cordoned. The steps that it finished are not undone.`);
  const warning = patchingWarning(chore);
  if (warning !== null) site.print(warning);
}
