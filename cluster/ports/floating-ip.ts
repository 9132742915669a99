// The port for floating addresses: answering for them on the LAN, and finding out whether another host does.

import type { FloatingIpSupport } from '../objects/network/floating-ip.ts';

export interface FloatingIpPort {
  /** Replaces the addresses that this host answers for, and renews them. */
  hold(holding: Holding): void;
  /** Asks the LAN who has the address. One that this host holds through this port counts as free. */
  probe(op: string, ip: string): void;
  inspect(op: string): void;
}

export interface Holding {
  readonly addresses: readonly string[];
  /** The kernel drops the addresses after this long, unless they are held again. */
  readonly lifetimeSeconds: number;
  /** Those of `addresses` for which the other hosts should be told to update their ARP caches. */
  readonly announce: readonly string[];
  readonly handovers?: readonly Handover[];
}

/** An address whose older TCP connections still go through the node that held it before. */
export interface Handover {
  readonly ip: string;
  /** That node's own address. */
  readonly from: string;
  /** Null for all. */
  readonly ports: readonly number[] | null;
}

export type FloatingIpReply =
  | { readonly type: 'free' }
  | { readonly type: 'in-use'; readonly usedBy: string }
  /** The probe could not be sent. */
  | { readonly type: 'failed' }
  | { readonly type: 'inspected'; readonly support: FloatingIpSupport };
