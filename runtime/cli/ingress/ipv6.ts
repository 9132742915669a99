// `shoal ingress ipv6 on` and `off`.

import type { Client } from '../../../sdk/client.ts';
import { obstacleOf } from '../../admin/ingress/installation.ts';
import { disableIpv6, dormantIpv6Rules, enableIpv6, ipv6Standing, isIpv6On } from '../../admin/ingress/ipv6.ts';
import type { Wait } from '../../admin/ingress/wait.ts';
import { confirmed } from '../../client/ask.ts';

/** Several rounds of the nodes' visits. */
const checksMs = 45_000;

export async function turnIpv6On(client: Client, hasConsent: boolean, wait: Wait | null): Promise<void> {
  if (!(await isIpv6On(client))) {
    console.log(
      'Ports 80 and 443 will open over IPv6, and new pods will reach IPv6 addresses unless a NetworkPolicy isolates them.',
    );
    const rules = await dormantIpv6Rules(client);
    if (rules.length > 0) console.log(['These rules will apply to IPv6:', ...rules].join('\n  '));
    if (!hasConsent && !(await confirmed('Turn IPv6 on?')))
      throw new Error('nothing was changed; to go ahead, pass --yes');
  }
  await enableIpv6(client);
  if (wait === null) return console.log('IPv6 is on, and not checked yet; see `shoal status`.');
  await wait(() => obstacleOf(client), 'Restarted Traefik.');
  const deadlineMs = performance.now() + checksMs;
  const isDone = async (): Promise<boolean> => (await ipv6Standing(client)).isSettled || performance.now() > deadlineMs;
  await wait(async () => ((await isDone()) ? null : 'the nodes are visiting each other'), 'Checked the nodes.');
  const { served, faults } = await ipv6Standing(client);
  for (const fault of faults) console.log(`Warning: ${fault}`);
  if (served.length === 0)
    throw new Error('IPv6 is on, but no node serves visitors over it; fix that, or run `shoal ingress ipv6 off`');
  console.log(`Ingresses are served on ports 80 and 443 of ${served.join(', ')}.`);
  console.log('Other pods get IPv6 when they are replaced.');
}

export async function turnIpv6Off(client: Client): Promise<void> {
  if (!(await isIpv6On(client))) return console.log('IPv6 is already off.');
  await disableIpv6(client);
  console.log('IPv6 is off. Delete any AAAA records that you made, and restart the pods that use IPv6.');
}
