// Validates the addresses in a pod's status and a node's spec, which end up in every node's routes and rules.

import { cidrErrors } from '../shared/cidr.ts';
import { ipMessage, isIp } from '../shared/names.ts';
import { invalid, invalidEach, sameJson } from '../shared/validate.ts';
import type { Errors } from '../shared/validate.ts';

type Addresses = readonly { readonly ip?: string }[];

interface Addressed {
  readonly status?: {
    readonly podIP?: string;
    readonly podIPs?: Addresses;
    readonly hostIP?: string;
    readonly hostIPs?: Addresses;
  };
  readonly spec?: { readonly podCIDR?: string; readonly podCIDRs?: readonly string[] };
}

/** As in Kubernetes, the singular field wins if it disagrees with the first item of its list. */
function merged(one: string | undefined, all: readonly string[] = []): readonly string[] {
  return one && one !== all[0] ? [one] : all;
}

/** Values that are already stored pass, so that such a pod can still be updated and deleted. */
export function validatePodAddresses(errors: Errors, pod: object, old: object): void {
  for (const field of ['podIP', 'hostIP'] as const) {
    const addresses = ({ status }: Addressed): readonly string[] =>
      merged(
        status?.[field],
        status?.[`${field}s`]?.map(({ ip = '' }) => ip),
      );
    for (const [i, ip] of addresses(pod).entries()) {
      if (!isIp(ip) && !addresses(old).includes(ip)) invalid(errors, `status.${field}s[${i}]`, ip, ipMessage);
    }
  }
}

export function validatePodCidrs(errors: Errors, node: object, old: object | null): void {
  const ranges = ({ spec }: Addressed): readonly string[] => merged(spec?.podCIDR, spec?.podCIDRs);
  if (old !== null && sameJson(ranges(node), ranges(old))) return;
  for (const [i, cidr] of ranges(node).entries()) invalidEach(errors, `spec.podCIDRs[${i}]`, cidr, cidrErrors(cidr));
}
