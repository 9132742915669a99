// A cluster of one reachable host and two that are each behind a NAT of their own, which lets nothing in.

import { shoalCommand, startHostCluster } from '../../e2e/host-cluster.ts';
import type { HostCluster } from '../../e2e/host-cluster.ts';
import type { Namespace } from '../../e2e/hosts.ts';
import { slowLinks } from './slow-links.ts';

/** What the first host sees of the other two. */
export const publicAddresses = ['10.88.0.101', '10.88.0.102'] as const;

/** Puts LAN 1 and LAN 2 behind NAT. Like a home router, it changes source ports at random. */
export async function addNat(router: Namespace): Promise<void> {
  // Otherwise a connection would be tracked, without NAT, as soon as it crosses a bridge.
  await router.run(['tee', '/proc/sys/net/bridge/bridge-nf-call-iptables'], '0');
  for (const address of publicAddresses) await router.ok(['ip', 'address', 'add', `${address}/24`, 'dev', 'lan0']);
  await router.ok(
    ['nft', '-f', '-'],
    `table ip nat {
    chain out { type nat hook postrouting priority 100;
      ${publicAddresses.map((address, at) => `ip saddr 10.88.${at + 1}.0/24 oifname lan0 snat to ${address} fully-random;`).join(' ')} }
    chain in { type filter hook forward priority 0; oifname { lan1, lan2 } ct state != { established, related } drop; }
    chain local { type filter hook input priority 0; ip daddr { ${publicAddresses.join(', ')} } drop; }; }`,
  );
}

export function startBehindNat(roundTripMs: number): Promise<HostCluster> {
  return startHostCluster({
    lans: [0, 1, 2],
    inMemory: true,
    async found(first, others, router) {
      await addNat(router);
      await slowLinks({ router, peers: [first, ...others] }, roundTripMs, 0);
      await first.start([...shoalCommand, 'start']);
    },
  });
}
