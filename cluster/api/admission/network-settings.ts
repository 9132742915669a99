// Refuses wrong network settings. Only what a write changes is checked, so stored settings stay editable.

import { contains, formatSubnet } from '../../objects/values/ipv4.ts';
import {
  networkConfigKey,
  parseNetworkConfig,
  podRanges,
  usesWireguard,
} from '../../objects/network/network-config.ts';
import { keyOf, resources } from '../../objects/objects.ts';
import type { ConfigMap, Node } from '../../objects/types.ts';
import type { Problem } from '../../protocol/status.ts';
import { nodeAddresses } from '../../state/network/floating-ips.ts';
import { backendOf, settingErrorsIn } from '../../state/network/network-settings.ts';
import { list } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';

export function checkNetworkSettings(write: Admission): Problem | null {
  const { route, state } = write.writing,
    settings = write.object as ConfigMap | null,
    old = write.old as ConfigMap | null;
  if (route.resourceName !== resources.configMaps || settings === null) return null;
  if (keyOf(resources.configMaps, settings) !== networkConfigKey) return null;
  const isChanged = (key: string): boolean => settings.data?.[key] !== old?.data?.[key];
  const known = old && settingErrorsIn(state, old);
  const added = [...settingErrorsIn(state, settings)].find(([key]) => isChanged(key) || known?.has(key) !== true);
  const refusal =
    added?.[1] ??
    backendRefusal(state, settings.data?.['backend']) ??
    (isChanged('clusterCIDR') ? podRangeRefusal(state, settings, old) : null) ??
    (isChanged('virtualIP') || isChanged('loadBalancerRange')
      ? floatingIpRefusal(state, settings, isChanged('virtualIP'))
      : null);
  return refusal === null ? null : denied(write, refusal);
}

function backendRefusal(state: State, backend: string | undefined): string | null {
  if (backend === undefined && usesWireguard(backendOf(state)))
    return 'backend is missing, which would turn WireGuard off; set it to auto if you mean that';
  return null;
}

function podRangeRefusal(state: State, settings: ConfigMap, old: ConfigMap | null): string | null {
  const ranges = podRanges(settings.data?.['clusterCIDR'] ?? '');
  const known = podRanges(old?.data?.['clusterCIDR'] ?? '').map(formatSubnet),
    added = ranges.filter((range) => !known.includes(formatSubnet(range)));
  const hidden = [...nodeAddresses(list<Node>(state, resources.nodes))].find(([ip]) =>
    added.some((range) => contains(range, ip)),
  );
  return hidden === undefined
    ? null
    : `clusterCIDR contains ${hidden[0]}, the address of node ${hidden[1]}; choose another range`;
}

function floatingIpRefusal(state: State, settings: ConfigMap, hasNewVirtualIp: boolean): string | null {
  const { virtualIP, loadBalancerRange } = parseNetworkConfig(settings) ?? {};
  if ((virtualIP ?? loadBalancerRange) === undefined) return null;
  const node = hasNewVirtualIp ? nodeAddresses(list<Node>(state, resources.nodes)).get(virtualIP ?? '') : undefined;
  return node === undefined ? null : `virtualIP ${virtualIP} is an address of node ${node}; choose a free one`;
}
