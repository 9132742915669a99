// Tells the user of `shoal recover` which replicated volumes may lack writes.

import type { VolumeHealth } from '../../../cluster/state/replicated-volumes.ts';
import type { Client } from '../../client/requests.ts';

export async function volumeWarnings(client: Client, survivors: readonly string[]): Promise<readonly string[]> {
  const { status, body } = await client.send('GET', '/shoal/v1/recover');
  if (status !== 200)
    return ['This peer does not list its replicated volumes. Any of them may lack its latest writes.'];
  const lines = (JSON.parse(body) as { volumes: readonly VolumeHealth[] }).volumes.flatMap(
    ({ name, claim, copies }) => {
      const left = copies.filter(({ node }) => survivors.includes(node));
      if (left.length === copies.length) return [];
      const best = left.find(({ current }) => current) ?? left[0];
      return best === undefined
        ? `  ${claim ?? name} has no copy on these members; see \`shoal volume\` afterwards`
        : `  shoal volume salvage ${claim ?? name} --from ${best.node}`;
    },
  );
  if (lines.length === 0) return [];
  return [
    '',
    'These replicated volumes had copies on other nodes, and may lack writes that only those nodes had.',
    'Their pods will wait until you accept that, or restore a backup:',
    ...lines,
    '',
  ];
}
