// What a Service asks of its load balancer's address, also in the annotations of MetalLB, kube-vip and Cilium.

import { sameContent } from '../../../../cluster/canonical.ts';
import { isIpv4 } from '../../../../cluster/objects/values/ipv4.ts';
import { portNamesOf } from '../../../../cluster/objects/network/service-claims.ts';
import type { Service } from '../../../../cluster/objects/types.ts';

const addressAnnotations = [
  'metallb.io/loadBalancerIPs',
  'metallb.universe.tf/loadBalancerIPs',
  'kube-vip.io/loadbalancerIPs',
  'lbipam.cilium.io/ips',
];
const sharingAnnotations = [
  'metallb.io/allow-shared-ip',
  'metallb.universe.tf/allow-shared-ip',
  'lbipam.cilium.io/sharing-key',
];

export interface AddressRequest {
  readonly ip: string;
  /** Where the Service says so, for messages. */
  readonly field: string;
}

export function requestOf({ metadata, spec }: Service): AddressRequest | null {
  if (spec.loadBalancerIP) return { ip: spec.loadBalancerIP, field: 'spec.loadBalancerIP' };
  for (const field of addressAnnotations) {
    const entries = metadata.annotations?.[field]?.match(/[^\s,]+/g) ?? [],
      ip = entries.find(isIpv4) ?? entries[0];
    // For kube-vip, this one means any address.
    if (ip !== undefined && ip !== '0.0.0.0') return { ip, field };
  }
  return null;
}

const sharingKeyOf = ({ metadata }: Service): string | undefined =>
  sharingAnnotations.map((name) => metadata.annotations?.[name]).find(Boolean);

export const haveOneKey = (a: Service, b: Service): boolean =>
  sharingKeyOf(a) !== undefined && sharingKeyOf(a) === sharingKeyOf(b);

/** Why `service` can't have the address `ip` together with `user`, which has it. Null if it can. */
export function sharingObstacle(service: Service, user: Service, ip: string): string | null {
  const isNeighbour = service.metadata.namespace === user.metadata.namespace;
  const bothAsk = isNeighbour && [service, user].every((each) => requestOf(each)?.ip === ip);
  if (!bothAsk && !haveOneKey(service, user)) return `which doesn't have the same ${sharingAnnotations[0]}`;
  const port = portNamesOf(service).find((each) => portNamesOf(user).includes(each));
  if (port !== undefined) return `which also has port ${port}`;
  // One node answers for the address, and with `Local` it needs a pod of each.
  const isLocal = ({ spec }: Service): boolean => spec.externalTrafficPolicy === 'Local';
  const fit = isLocal(service)
    ? isLocal(user) && isNeighbour && sameContent(service.spec.selector, user.spec.selector)
    : !isLocal(user);
  return fit ? null : 'and with the externalTrafficPolicy Local, both need that policy and the same selector';
}
