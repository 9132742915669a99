// What a node publishes about its part in the backends `adaptive` and `wireguard`. Both ends of a path choose its route
// from the same two annotations, so they can't disagree.

import { podNetworkLimits } from '../../limits/pod-network.ts';
import { wireguardLimits } from '../../limits/wireguard.ts';
import { gatewayOf } from '../values/ipv4.ts';
import { isBehindNat, withAnnotation } from './node-network.ts';
import type { Node } from '../types.ts';

const annotation = 'shoal.dev/wireguard';

/** What the host offers. */
export interface WireguardHost {
  /** In base64. Null if the host lacks the tools. */
  readonly publicKey: string | null;
  /** Why it can't run WireGuard, as `problem; remedy`. */
  readonly problem: string | null;
  /** The largest packet that fits into a tunnel on its interface. */
  readonly mtu: number;
}

export interface NodeWireguard extends WireguardHost {
  /** The setting that the node follows. It outlasts a deleted ConfigMap, which must not turn encryption off. */
  readonly backend: 'adaptive' | 'wireguard';
  /** Sorted by node. */
  readonly detours: readonly Detour[];
  /**
   * Whether it encrypts its paths over a shared public subnet, which releases before 0.12.0 routed directly. An upgraded
   * node first has a `trial` of the tunnels. Absent until the upgrade is final.
   */
  readonly publicPaths?: 'trial' | 'encrypted' | undefined;
}

/** How a path differs from the usual one, because this node's probes failed on that. */
export interface Detour {
  /** A name, or `everyNode`. */
  readonly node: string;
  readonly via?: 'wireguard' | 'relay';
  readonly mtu?: number;
}

export const everyNode = '*';

/** Sets the node's WireGuard annotation, or with null removes it. Returns the same object if nothing changes. */
export function withWireguard(node: Node, status: NodeWireguard | null): Node {
  if (status === null) return withAnnotation(node, annotation, null);
  const { backend, publicKey, problem, mtu, detours, publicPaths } = status;
  return withAnnotation(
    node,
    annotation,
    JSON.stringify({
      backend,
      ...(publicKey !== null && { publicKey }),
      mtu,
      ...(problem !== null && { problem: problem.slice(0, wireguardLimits.problemLengthMax) }),
      ...(detours.length > 0 && { detours }),
      publicPaths,
    }),
  );
}

const parsed = new WeakMap<Node, NodeWireguard | null>();

/**
 * The node's WireGuard status. Null if the node has published nothing usable. Anyone who may edit a Node can write
 * here, so all of it is checked.
 */
export function wireguardOf(node: Node): NodeWireguard | null {
  const text = node.metadata.annotations?.[annotation];
  if (text === undefined) return null;
  if (!parsed.has(node)) parsed.set(node, parse(text));
  return parsed.get(node) ?? null;
}

/** Where other nodes reach the host of a node behind NAT: at its address on the pod network. Null for other nodes. */
export function addressBehindNat(node: Node): string | null {
  return isBehindNat(node) && wireguardOf(node)?.problem === null ? gatewayOf(node.spec?.podCIDR ?? '') : null;
}

function parse(text: string): NodeWireguard | null {
  const { backend, publicKey, problem, mtu, detours, publicPaths } = fieldsIn(jsonIn(text));
  if ((backend !== 'adaptive' && backend !== 'wireguard') || !isMtu(mtu)) return null;
  return {
    backend,
    mtu,
    publicKey:
      typeof publicKey === 'string' && /^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/.test(publicKey) ? publicKey : null,
    problem:
      typeof problem === 'string' ? problem.slice(0, wireguardLimits.problemLengthMax).replace(/[^ -~]/g, '?') : null,
    detours: Array.isArray(detours) ? detours.slice(0, wireguardLimits.namedDetoursMax + 1).flatMap(detourIn) : [],
    ...((publicPaths === 'trial' || publicPaths === 'encrypted') && { publicPaths }),
  };
}

function detourIn(value: unknown): readonly Detour[] {
  const { node, via, mtu } = fieldsIn(value);
  if (typeof node !== 'string') return [];
  const isKnown = via === 'wireguard' || (via === 'relay' && node !== everyNode);
  return [{ node, ...(isKnown && { via }), ...(isMtu(mtu) && { mtu }) }];
}

function jsonIn(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

const fieldsIn = (value: unknown): Readonly<Record<string, unknown>> => (value ?? {}) as Record<string, unknown>;

const isMtu = (value: unknown): value is number =>
  Number.isInteger(value) && Number(value) >= podNetworkLimits.mtuMin && Number(value) <= podNetworkLimits.mtuMax;
