// What `shoal status` and `shoal token create` print about floating addresses.

import type { PeerStatus } from '../../../actors/member/status/status.ts';

export const floatingIpColumns = ['FLOATING IP', 'FOR', 'HELD BY'];

export function floatingIpRows({ floatingIPs = [] }: PeerStatus): readonly (readonly string[])[] {
  const unheld = { checking: '- (being checked)', refused: '- (in use on the LAN)', active: '-' };
  return floatingIPs.map(({ ip, service, phase, holder }) => [
    ip,
    service === null ? 'the API' : `Service ${service}`,
    holder ?? unheld[phase],
  ]);
}

/** The virtual IP with its holder's port for peers. Null if nobody holds one. */
export function virtualJoinAddress({ floatingIPs = [], members }: PeerStatus): string | null {
  const virtual = floatingIPs.find(({ service }) => service === null);
  const port = members
    .find(({ name }) => name === virtual?.holder)
    ?.addresses[0]?.split(':')
    .at(-1);
  return virtual === undefined || port === undefined ? null : `${virtual.ip}:${port}`;
}
