// Turns a peer's settings into what its pod network needs.

import { isLoopback } from '../../cluster/objects/values/ipv4.ts';
import { defaultNetworkConfig, networkConfigKey } from '../../cluster/objects/network/network-config.ts';
import type { NetworkConfig } from '../../cluster/objects/network/network-config.ts';
import type { ConfigMap } from '../../cluster/objects/types.ts';
import { get } from '../../cluster/state/query.ts';
import type { State } from '../../cluster/state/state.ts';
import { probeEngineReach } from '../engines/containers.ts';
import { chooseClusterCidr } from '../network/podnetwork/cluster-cidr.ts';
import { readRoutes } from '../network/podnetwork/host.ts';
import { createTraffic } from '../network/traffic.ts';
import type { Traffic } from '../network/traffic.ts';
import type { Settings } from './settings.ts';

export async function openTraffic(
  settings: Settings,
  owner: string,
  log: (line: string) => void,
  dir?: string,
): Promise<Traffic> {
  const { hostIP, apiPort, listen, lacksHairpin = false, network: requested = {} } = settings;
  const engine = await probeEngineReach(settings);
  const peerPort = Number(listen.split(':').at(-1));
  return createTraffic({
    owner,
    hostIP,
    lacksHairpin,
    log,
    engine,
    reservedPorts: [apiPort, peerPort],
    peerPort,
    requested,
    dir,
  });
}

/** Whether the API and the peers' port are also reached at an address that the host gets later. */
export function listensEverywhere({ apiHosts, listen }: Settings): boolean {
  return apiHosts.some((host) => host === '0.0.0.0' || host === '::') && listen.startsWith('0.0.0.0:');
}

export const storedPodRange = (state: State): string | undefined =>
  get<ConfigMap>(state, networkConfigKey)?.data?.['clusterCIDR'];

/** The settings that this peer stores if it comes to lead a cluster that has none. */
export function initialNetworkConfig(dir: string, { hostIP, network, membership }: Settings): NetworkConfig {
  const clusterCIDR = chooseClusterCidr(readRoutes(), isLoopback(hostIP) ? dir : null);
  // Only a cluster that this peer founds is sure to have no member of an earlier release.
  return { ...defaultNetworkConfig, clusterCIDR, ...(membership === 'none' && { backend: 'adaptive' }), ...network };
}
