// Tells whether a peer's table is still loaded without running nft, which reads the whole ruleset first.
// The table drops datagrams for one loopback address, and the kernel reports that drop to the sender.

import { createSocket } from 'node:dgram';
import { shortHash } from '../podnetwork/names.ts';

const discardPort = 9;

/** Peers that share a host have different bridges, and so different addresses. */
function addressOf(bridge: string): string {
  return `127.${Buffer.from(shortHash(bridge), 'hex').subarray(0, 3).join('.')}`;
}

export const canaryRule = (bridge: string): string => `ip daddr ${addressOf(bridge)} udp dport ${discardPort} drop`;

/** Another firewall may drop the datagram too, so this can't replace every look at the table. */
export function isCanaryDropped(bridge: string): Promise<boolean> {
  // A NAT chain sees only the first packet of a flow, so each datagram needs a new source port.
  const socket = createSocket('udp4');
  return new Promise<boolean>((resolve) => {
    const finish = (error: NodeJS.ErrnoException | null): void => resolve(error?.code === 'EPERM');
    socket.on('error', finish).send('?', discardPort, addressOf(bridge), finish);
  }).finally(() => socket.close());
}
