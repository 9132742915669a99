// Who holds each floating address in this peer's view, and the addresses that nobody holds, for `shoal status`.

import { splitKey } from '../../../../cluster/ids.ts';
import { inUseMessage, isVirtualIp } from '../../../../cluster/objects/network/floating-ip.ts';
import type { FloatingIp } from '../../../../cluster/objects/network/floating-ip.ts';
import { parseAddress } from '../../../../cluster/objects/values/ipv4.ts';
import {
  describeObstacles,
  floatingIpSettingsOf,
  floatingIpsOf,
  holdingObstacle,
  nodeAddresses,
  peerNodes,
} from '../../../../cluster/state/network/floating-ips.ts';
import { networkSettingsName } from '../../../../cluster/state/network/network-settings.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { electedHolder } from '../../../agents/floating-ip/election.ts';
import type { Observer } from '../../../agents/floating-ip/election.ts';
import { planFloatingIps } from '../../../leader/controllers/network/floating-ip-plan.ts';
import type { PeerStatus, Problem } from '../../../peer/status.ts';

export function withFloatingIps(status: PeerStatus, observer: Observer): PeerStatus {
  const state = observer.state(),
    plan = planFloatingIps(state);
  const records = floatingIpsOf(state)
    .filter(({ owner, metadata }) => plan.get(owner)?.ip === metadata.name)
    .sort((a, b) => (parseAddress(a.metadata.name) ?? 0) - (parseAddress(b.metadata.name) ?? 0));
  const refusals = [...plan].flatMap(([owner, { refusal }]) =>
    refusal === null
      ? []
      : [
          problem(
            `service/${serviceName({ owner })}`,
            `Service ${serviceName({ owner })} has no address: ${refusal.message}.`,
          ),
        ],
  );
  const problems = [
    ...settingsProblems(state).map((message) => problem('cluster', message)),
    ...records.flatMap((record) => {
      const message = recordProblem(observer, record);
      return message === null ? [] : problem(`address/${record.metadata.name}`, message);
    }),
    ...refusals,
  ];
  if (records.length === 0 && problems.length === 0) return status;
  return {
    ...status,
    floatingIPs: records.map((record) => ({
      ip: record.metadata.name,
      service: isVirtualIp(record) ? null : serviceName(record),
      phase: record.phase,
      holder: record.phase === 'active' ? electedHolder(observer, record) : null,
    })),
    problems: [...status.problems, ...problems],
  };
}

const problem = (subject: string, message: string): Problem => ({ reason: 'FloatingIP', subject, message });

function serviceName({ owner }: Pick<FloatingIp, 'owner'>): string {
  const { namespace, name } = splitKey(owner);
  return `${namespace}/${name}`;
}

const changeVirtualIp = `Change virtualIP in ${networkSettingsName}.`;

function settingsProblems(state: State): readonly string[] {
  const { virtualIP } = floatingIpSettingsOf(state),
    node = nodeAddresses(peerNodes(state)).get(virtualIP ?? '');
  return node === undefined ? [] : [`The virtual IP ${virtualIP} is an address of ${node}. ${changeVirtualIp}`];
}

function recordProblem(observer: Observer, record: FloatingIp): string | null {
  const ip = record.metadata.name,
    use = isVirtualIp(record) ? 'api' : 'service';
  if (record.usedBy !== undefined)
    return use === 'api' ? `The virtual IP ${inUseMessage(record)}. ${changeVirtualIp}` : null;
  if (electedHolder(observer, record) !== null) return null;
  const start = `No node can hold ${use === 'api' ? `the virtual IP ${ip}` : `${ip} for Service ${serviceName(record)}`}`;
  if (record.holders.length > 0) return `${start}: ${record.holders.join(', ')} could, but can't be reached.`;
  const nodes = peerNodes(observer.state());
  if (nodes.every((node) => holdingObstacle(node, ip, use) !== null))
    return `${start} (${describeObstacles(nodes, ip, use)}).`;
  // Otherwise the leader is about to list the holders.
  return use === 'api' || record.phase !== 'active'
    ? null
    : `${start}: its externalTrafficPolicy is Local, and it has no ready pod on a node of that LAN.`;
}
