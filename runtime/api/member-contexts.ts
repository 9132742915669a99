// The other members' API servers and the virtual IP, for a kubeconfig that outlives the peer that wrote it.

import { apiPortKey } from '../../actors/agents/kubelet/registration.ts';
import type { Peer } from '../../actors/member/member.ts';
import { nodeOf } from '../../actors/member/status/nodes/member-nodes.ts';
import { floatingIpAt, floatingIpSettingsOf } from '../../cluster/state/network/floating-ips.ts';
import type { KubeconfigPeer } from './http/kubeconfig.ts';

/** Each context repeats the CA, and the file is rewritten whenever one changes. */
const contextsMax = 50;

export function memberContexts(peer: Pick<Peer, 'id' | 'state' | 'log'>): KubeconfigPeer[] {
  const names = peer
    .log()
    .members.filter(({ id }) => id !== peer.id)
    .map(({ name }) => name)
    .sort();
  return names.slice(0, contextsMax).flatMap((name) => {
    const node = nodeOf(peer.state(), name);
    const host = node?.status?.addresses?.find(({ type }) => type === 'InternalIP')?.address;
    const port = node?.metadata.annotations?.[apiPortKey];
    return host === undefined || port === undefined ? [] : [{ name, server: `https://${host}:${port}` }];
  });
}

/**
 * The context for the virtual IP. It exists only once the address is known to be free, so that it never leads to
 * another host.
 */
export function virtualIpContext(peer: Pick<Peer, 'state' | 'log'>): KubeconfigPeer[] {
  const name = 'virtual-ip',
    state = peer.state(),
    { virtualIP } = floatingIpSettingsOf(state);
  const record = virtualIP === null ? null : floatingIpAt(state, virtualIP);
  if (record?.phase !== 'active' || peer.log().members.some((member) => member.name === name)) return [];
  const port = nodeOf(state, record.holders[0] ?? '')?.metadata.annotations?.[apiPortKey];
  return port === undefined ? [] : [{ name, server: `https://${virtualIP}:${port}` }];
}
