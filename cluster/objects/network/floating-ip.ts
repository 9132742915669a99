// Floating addresses as they are stored: one record for each address, and what each node says it can hold.

import type { ObjectKey } from '../../ids.ts';
import { contains, parseAddress } from '../values/ipv4.ts';
import type { Subnet } from '../values/ipv4.ts';
import { networkConfigKey } from './network-config.ts';
import type { KubeObject, Node } from '../types.ts';
import { recordResource } from '../record-kinds.ts';

/** No path of the API leads to this resource, and a restore leaves it out. */
export const floatingIps = recordResource('floatingips');

/** Its name is the address. The leader writes it, except for the result of the check, which comes from a holder. */
export interface FloatingIp extends KubeObject {
  /** A Service, or the network settings for the virtual IP. */
  readonly owner: ObjectKey;
  readonly ownerUid: string;
  /** Only an `active` address is answered for. `refused` means that another host on the LAN has it. */
  readonly phase: 'checking' | 'active' | 'refused';
  /** Node names in order of preference. */
  readonly holders: readonly string[];
  /** Who answered at the last check, such as a MAC address. */
  readonly usedBy?: string;
}

export const isVirtualIp = ({ owner }: Pick<FloatingIp, 'owner'>): boolean => owner === networkConfigKey;

export interface FloatingIpSupport {
  /** Why the node can't hold any address. */
  readonly problem?: string;
  /** Why it can't hold the virtual IP. */
  readonly apiProblem?: string;
  /** Addresses whose actors keep failing on the node. */
  readonly failing?: readonly string[];
}

/** On a Node, as JSON, while the cluster has floating addresses. */
export const supportAnnotation = 'shoal.dev/floating-ip-support';

/** What the node reports about its ability to hold a floating IP. Null until the node has reported. */
export function supportOf({ metadata }: Node): FloatingIpSupport | null {
  try {
    const { problem, apiProblem, failing } = JSON.parse(metadata.annotations?.[supportAnnotation] ?? '') as Record<
      string,
      unknown
    >;
    return {
      ...(typeof problem === 'string' && { problem }),
      ...(typeof apiProblem === 'string' && { apiProblem }),
      ...(Array.isArray(failing) && { failing: failing.map(String) }),
    };
  } catch {
    return null;
  }
}

/** Whether a host on that network can have the address, which rules out the network's first and last. */
export function isHostAddress(network: Subnet, ip: string): boolean {
  const address = parseAddress(ip);
  return contains(network, ip) && address !== network.base && address !== network.base + network.size - 1;
}

export const inUseMessage = ({ metadata, usedBy }: FloatingIp): string =>
  `${metadata.name} is already in use on the LAN, by ${usedBy ?? 'another host'}`;
