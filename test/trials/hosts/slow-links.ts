// Delay and loss on the test hosts' links. It lasts until it is removed, the host loses power or the hosts close.

import { basename, dirname } from 'node:path';
import { slowDown } from '../../../runtime/rig/slow-link.ts';
import type { SlowLink } from '../../../runtime/rig/slow-link.ts';
import type { HostCluster } from '../../e2e/host-cluster.ts';

/** Figures are for the path between two hosts, which crosses two links. The loss is in each direction. */
export function slowLinks(
  { router, peers }: Pick<HostCluster, 'router' | 'peers'>,
  roundTripMs: number,
  lossPercent: number,
): Promise<SlowLink[]> {
  const enter = (name: string): string[] => ['nsenter', `--net=/run/netns/${basename(dirname(router.dir))}-${name}`];
  const quality = { delayMs: roundTripMs / 4, lossPercent: lossPercent / 2 };
  const endsOf = (name: string) => [
    { enter: enter(router.name), device: name },
    { enter: enter(name), device: 'eth0' },
  ];
  return Promise.all(peers.map(({ name }) => slowDown(endsOf(name), quality)));
}
