// What commands say about a project's stored variables.

import { sameContent } from '../../../cluster/canonical.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { Client } from '../../../sdk/client.ts';
import { projectClient } from '../../admin/deploy/live/client.ts';
import type { Compose, ComposeFlags } from '../../admin/deploy/compose/compose.ts';
import { storedIn } from '../../admin/deploy/variables/stored.ts';
import { openWithStored } from '../../admin/deploy/variables/with-stored.ts';
import { endpointOf } from '../../client/kubeconfig.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { warn } from '../../admin/deploy-steps/report.ts';

/** For commands that also work without a cluster. */
export function openIfReachable(flags: ClientFlags & ComposeFlags): Promise<Compose> {
  let hasCluster = false;
  function connect(): Client {
    const client = projectClient(endpointOf(flags));
    hasCluster = true;
    return client;
  }
  return openWithStored(flags, connect, ({ message }) => {
    if (hasCluster) warn(`any stored variables are left out: ${message}`);
  });
}

/** Call it under the project's lock. An env file that is named and disagrees is likely meant for another project. */
export function checkStored(
  { stored }: Compose,
  installed: readonly KubeObject[],
  project: string,
  flags: ComposeFlags,
): void {
  if (stored === undefined) return;
  if (!sameContent(stored.values, storedIn(installed)))
    throw new Error("nothing was changed, because the project's stored variables have just changed; run this again");
  for (const { path, names } of stored.unstored ?? [])
    warn(
      `your ${path} has ${names.join(', ')}, which ${project} doesn't store, so other deployers get another result. ` +
        `Remove that from the file, or run \`shoal compose env import ${path}\``,
    );
  if (stored.overridden.length === 0) return;
  const { overriddenImages: tags = [] } = stored;
  if (tags.length > 0)
    throw new Error(
      `nothing was changed, because your shell selects an image with ${tags.join(', ')}, but ${project}'s stored value would count.\n` +
        `To let each deployment choose, run \`shoal compose env rm ${tags.join(' ')}\`.`,
    );
  const disagreement = `${project} has stored values for ${stored.overridden.join(', ')} that differ from yours`;
  if (flags.envFile === undefined)
    return warn(`${disagreement}. The stored ones count; \`shoal compose env set\` changes them`);
  throw new Error(
    `nothing was changed, because ${disagreement}.\n` +
      'If --env-file is meant for another project, name that with -p. To store your values, run `shoal compose env import --replace FILE`.',
  );
}
