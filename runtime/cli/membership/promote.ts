// `shoal role NAME member`: makes a worker a member, and waits until it is one.

import { openClient } from '../../client/requests.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { within } from '../../client/waiting.ts';
import { agreed } from '../../client/ask.ts';
import { awaitRedundancy } from '../redundancy.ts';
import type { PeerStatus } from '../../../actors/member/status/status.ts';

/** Enough for a slow machine to restart and copy a large state. */
const timeoutMs = 300_000;
const pollMs = 500;

export async function promote(name: string, flags: ClientFlags & { readonly yes?: boolean }): Promise<void> {
  const client = openClient(flags),
    { members, workers = [] } = await client.json<PeerStatus>('GET', '/shoal/v1/status');
  if (members.some((member) => member.name === name)) return console.log(`${name} is already a member`);
  const worker = workers.find((each) => each.name === name);
  if (worker === undefined) throw new Error(`no worker is named "${name}"; \`shoal status\` lists them`);
  if (flags.yes !== true)
    await agreed(name, `${name} will get the cluster's keys and every Secret. Only a rotation takes the keys back. `);
  if (worker.liveness !== 'alive') console.error(`${name} is not connected; it becomes a member when it is back`);
  const isMember = await within({ pollMs, timeoutMs }, async () => {
    const { status, body } = await client.send('POST', '/shoal/v1/promote', { name });
    // A new voter may cost a moment without a leader.
    if (status >= 400 && status !== 503)
      throw new Error((JSON.parse(body) as { message?: string }).message ?? `HTTP ${status}`);
    return status === 200;
  });
  if (!isMember) throw new Error(`${name} is not a member yet; see its log, and \`shoal status\``);
  console.log(`${name} is a member. ${await awaitRedundancy(client)}`);
  console.error('If it has a firewall, run `shoal install` there again to open the ports of a member.');
}
