// Network settings and addresses that don't have the effect that was asked for, as `shoal status` lists them.

import { inRanges } from '../../../../cluster/objects/network/floating-ip-settings.ts';
import { isIpv4 } from '../../../../cluster/objects/values/ipv4.ts';
import { networkConfigKey } from '../../../../cluster/objects/network/network-config.ts';
import { lansOf } from '../../../../cluster/objects/network/node-lans.ts';
import { hasNoHairpin, internalAddress } from '../../../../cluster/objects/network/node-network.ts';
import type { ConfigMap } from '../../../../cluster/objects/types.ts';
import { floatingIpSettingsOf, peerNodes } from '../../../../cluster/state/network/floating-ips.ts';
import { networkSettingsName, settingErrorsIn } from '../../../../cluster/state/network/network-settings.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { requestOf } from '../../../leader/controllers/network/address-requests.ts';
import { balancedServices, ingressOf } from '../../../leader/controllers/network/balanced-services.ts';
import type { Problem } from '../../../peer/status.ts';

export const settingProblems = (state: State): Problem[] => [
  ...ofSettings(state),
  ...ofAddressRequests(state),
  ...ofRouterAddresses(state),
];

function ofSettings(state: State): Problem[] {
  const settings = get<ConfigMap>(state, networkConfigKey);
  const errors = [...(settings === null ? [] : settingErrorsIn(state, settings))];
  // Release 0.11.0 stored this key for what is now the default.
  return errors
    .filter(([key]) => key !== 'closeNewProjects')
    .map(([key, error]) => ({
      reason: 'BadSetting',
      subject: `setting/${key}`,
      message: `Edit ${networkSettingsName}: ${error}${error.endsWith('?') ? '' : '.'}`,
    }));
}

/** A Service without any address has a problem of its own. */
function ofAddressRequests(state: State): Problem[] {
  return balancedServices(state).flatMap((service) => {
    const request = service.spec.loadBalancerIP ? null : requestOf(service),
      addresses = ingressOf(service);
    if (request === null || addresses.length === 0 || addresses.includes(request.ip)) return [];
    const name = `${service.metadata.namespace}/${service.metadata.name}`;
    const fix = inRanges(floatingIpSettingsOf(state).ranges, request.ip)
      ? 'To move it, put that address into spec.loadBalancerIP'
      : `Add that address to loadBalancerRange in ${networkSettingsName}`;
    const asked = isIpv4(request.ip) ? request.ip : 'what is no IPv4 address';
    const message = `Service ${name} has ${addresses[0]}, but its annotation ${request.field} asks for ${asked}. ${fix}, or remove the annotation.`;
    return { reason: 'BadSetting', subject: `service/${name}`, message };
  });
}

/** A node that publishes no LANs doesn't use the kernel, and so can't make up for its router. */
function ofRouterAddresses(state: State): Problem[] {
  return peerNodes(state)
    .filter((node) => hasNoHairpin(node) && lansOf(node) === null)
    .map((node) => ({
      reason: 'BadAddress',
      subject: `node/${node.metadata.name}`,
      message:
        `${node.metadata.name} can't reach itself at its address, ${internalAddress(node)}, so probes of its pods may fail. ` +
        'Run its peer as root with nftables, or restart it with `--node-ip auto`.',
    }));
}
