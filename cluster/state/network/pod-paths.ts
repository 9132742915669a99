// Chooses the way that pod traffic takes between two nodes under the backends `adaptive` and `wireguard`. The choice
// follows from the state alone and is symmetric, so both ends and the relay between them make the same one.

import { wireguardLimits } from '../../limits/wireguard.ts';
import { isReadyNode } from '../../objects/conditions.ts';
import { isLoopback, isPublic } from '../../objects/values/ipv4.ts';
import { lansOf, sharedLan } from '../../objects/network/node-lans.ts';
import type { Lan } from '../../objects/network/node-lans.ts';
import { internalAddress, natAddress, owningPeer, podSubnet, lacksEngine } from '../../objects/network/node-network.ts';
import { everyNode, wireguardOf } from '../../objects/network/node-wireguard.ts';
import type { Detour, NodeWireguard } from '../../objects/network/node-wireguard.ts';
import { resources } from '../../objects/objects.ts';
import type { Node } from '../../objects/types.ts';
import { isWorkerNode } from '../../objects/records/nodes/workers.ts';
import type { PodPath } from '../../ports/pod-network.ts';
import { hashText } from '../../random.ts';
import { backendOf } from './network-settings.ts';
import { list } from '../query.ts';
import type { State } from '../state.ts';

export interface PodPaths {
  readonly backend: NodeWireguard['backend'];
  /** The nodes that have a pod subnet, by name. */
  readonly ends: ReadonlyMap<string, PathEnd>;
  between(a: PathEnd, b: PathEnd): ChosenPath;
}

export interface PathEnd {
  readonly name: string;
  readonly node: Node;
  readonly address: string;
  readonly lans: readonly Lan[] | null;
  /** The address of its NAT router. Nodes with the same one are at one site. */
  readonly nat: string | null;
  readonly publicKey: string | null;
  readonly wireguard: NodeWireguard | null;
}

export interface ChosenPath extends Pick<PodPath, 'way' | 'relay' | 'mtu' | 'trial'> {
  /** The way to take if this one fails. */
  readonly fallback: Detour['via'] | null;
}

/** The state returns the same list until a node changes, and simulated peers share it. */
const cache = new WeakMap<readonly Node[], PodPaths>();

/** The paths between nodes under the backends `adaptive` and `wireguard`. Null under the other backends. */
export function podPathsIn(state: State): PodPaths | null {
  const backend = backendOf(state);
  if (backend !== 'adaptive' && backend !== 'wireguard') return null;
  const nodes = list<Node>(state, resources.nodes),
    known = cache.get(nodes);
  if (known?.backend === backend) return known;
  const paths = podPathsOf(backend, nodes);
  cache.set(nodes, paths);
  return paths;
}

/** What the choice reads from a Node, besides its addresses and its subnet. */
export function pathInputs(node: Node): unknown {
  const wireguard = wireguardOf(node);
  return [natAddress(node), wireguard, wireguard && [isReadyNode(node), lacksEngine(node), isWorkerNode(node)]];
}

export function podPathsOf(backend: PodPaths['backend'], nodes: readonly Node[]): PodPaths {
  const ends = endsOf(nodes),
    relays = relaysAmong(ends),
    relayed = relayedAmong(ends);

  /** A relay forwards only from tunnel to tunnel, even on a LAN. */
  const servesAsRelay = (relay: PathEnd, other: PathEnd): boolean =>
    relayed.has(other.name) && other.publicKey !== null && relays.includes(relay);

  function relayBetween(a: PathEnd, b: PathEnd): PathEnd | null {
    const fit = relays.filter((relay) =>
      [a, b].every((end) => end !== relay && canMeet(end, relay) && detourBetween(end, relay).via !== 'relay'),
    );
    const ready = fit.filter(({ node }) => isReadyNode(node));
    const pair = [a.name, b.name].sort().join(' '),
      weight = ({ name }: PathEnd): number => hashText(`${name} ${pair}`);
    return (ready.length > 0 ? ready : fit).toSorted((x, y) => weight(x) - weight(y))[0] ?? null;
  }

  function between(a: PathEnd, b: PathEnd): ChosenPath {
    const { via, mtu: narrowed } = detourBetween(a, b),
      hasKeys = a.publicKey !== null && b.publicKey !== null;
    const mayBeDirect =
      backend === 'adaptive' &&
      canMeet(a, b) &&
      !servesAsRelay(a, b) &&
      !servesAsRelay(b, a) &&
      (mayUseLan(a, b) || needsNoRoute(a, b));
    const trial = narrowed === null ? null : 'mtu';
    if (mayBeDirect && (via === null || !hasKeys)) {
      return {
        way: 'direct',
        relay: null,
        mtu: narrowed,
        trial: hasKeys && triesTunnel(a, b) ? 'wireguard' : trial,
        fallback: hasKeys && !needsNoRoute(a, b) ? 'wireguard' : null,
      };
    }
    if (!hasKeys) return blocked;
    const relay = relayBetween(a, b);
    const mtuOver = (...all: readonly PathEnd[]): number | null =>
      lowest([narrowed, ...all.map(({ wireguard }) => wireguard?.mtu)]);
    if (relay !== null && (via === 'relay' || !canMeet(a, b))) {
      return {
        way: 'relay',
        relay: relay.name,
        mtu: mtuOver(a, b, relay),
        trial: via === 'relay' ? 'wireguard' : trial,
        fallback: null,
      };
    }
    if (!canMeet(a, b)) return blocked;
    return {
      way: 'wireguard',
      relay: null,
      mtu: mtuOver(a, b),
      trial: mayBeDirect ? 'direct' : trial,
      fallback: relay && 'relay',
    };
  }

  return { backend, ends: new Map(ends.map((end) => [end.name, end])), between };
}

const blocked: ChosenPath = { way: 'none', relay: null, mtu: null, trial: null, fallback: null };

/** Whether one of the two can start a connection to the other. */
const canMeet = (a: PathEnd, b: PathEnd): boolean => a.nat === null || b.nat === null || a.nat === b.nat;

const mayUseLan = (a: PathEnd, b: PathEnd): boolean =>
  mayShareLan(a, b) && !([a, b].some((end) => end.wireguard?.publicPaths === 'encrypted') && meetInPublic(a, b));

const triesTunnel = (a: PathEnd, b: PathEnd): boolean =>
  [a, b].every((end) => end.wireguard?.publicPaths === 'trial') && meetInPublic(a, b);

/** Whether a direct route between the two would have a public address at either end. */
function meetInPublic(a: PathEnd, b: PathEnd): boolean {
  if (needsNoRoute(a, b)) return false;
  const shared = a.lans && b.lans && sharedLan({ ...a, lans: a.lans }, { ...b, lans: b.lans });
  return isPublic(shared?.own ?? a.address) || isPublic(shared?.other ?? b.address);
}

/** The nodes with which this one still exchanges pod traffic in clear text over a public subnet. */
export function exposedPartners(paths: PodPaths, self: PathEnd): PathEnd[] {
  if (self.wireguard?.publicPaths === 'encrypted') return [];
  return [...paths.ends.values()].filter(
    (other) => other !== self && meetInPublic(self, other) && paths.between(self, other).way === 'direct',
  );
}

/** Until both have published their LANs, each host goes by its own routes. */
function mayShareLan(a: PathEnd, b: PathEnd): boolean {
  return a.lans === null || b.lans === null || sharedLan({ ...a, lans: a.lans }, { ...b, lans: b.lans }) !== null;
}

/** Pods that are processes talk over their hosts' addresses. */
const needsNoRoute = (a: PathEnd, b: PathEnd): boolean => a.nat === b.nat && lacksEngine(a.node) && lacksEngine(b.node);

/** The worse of what the two ends have found. */
function detourBetween(a: PathEnd, b: PathEnd): { readonly via: Detour['via'] | null; readonly mtu: number | null } {
  const towards = (from: PathEnd, to: PathEnd): readonly Detour[] =>
    from.wireguard?.detours.filter(({ node }) => node === to.name || node === everyNode) ?? [];
  const found = [...towards(a, b), ...towards(b, a)];
  const via = (['relay', 'wireguard'] as const).find((way) => found.some((detour) => detour.via === way)) ?? null;
  return { via, mtu: lowest(found.map(({ mtu }) => mtu)) };
}

function lowest(values: readonly (number | null | undefined)[]): number | null {
  const known = values.filter((value) => typeof value === 'number');
  return known.length === 0 ? null : Math.min(...known);
}

/** A node that copies another's key counts as having none. It would take over that one's entry in every list of peers. */
function endsOf(nodes: readonly Node[]): readonly PathEnd[] {
  const ends = nodes.map(endOf).filter((end) => end !== null);
  const owners = new Map<string | null, PathEnd>(),
    createdAt = ({ node }: PathEnd): string => node.metadata.creationTimestamp ?? '';
  for (const end of ends) {
    const owner = owners.get(end.publicKey);
    if (owner === undefined || createdAt(end) < createdAt(owner)) owners.set(end.publicKey, end);
  }
  return ends.map((end) =>
    end.publicKey === null || owners.get(end.publicKey) === end ? end : { ...end, publicKey: null },
  );
}

const endCache = new WeakMap<Node, PathEnd | null>();

function endOf(node: Node): PathEnd | null {
  const known = endCache.get(node);
  if (known !== undefined) return known;
  const address = internalAddress(node),
    wireguard = wireguardOf(node);
  const end =
    address === null || isLoopback(address) || owningPeer(node) === null || podSubnet(node) === null
      ? null
      : {
          name: node.metadata.name,
          node,
          address,
          lans: lansOf(node),
          nat: natAddress(node),
          publicKey: wireguard?.publicKey ?? null,
          wireguard,
        };
  endCache.set(node, end);
  return end;
}

/** A relay sees the traffic that it forwards, so only members are chosen. */
function relaysAmong(ends: readonly PathEnd[]): readonly PathEnd[] {
  const rank = ({ nat, node }: PathEnd): number => (nat === null ? 0 : 2) + (isReadyNode(node) ? 0 : 1);
  return ends
    .filter(
      ({ node, publicKey, wireguard }) => publicKey !== null && wireguard?.problem === null && !isWorkerNode(node),
    )
    .sort((a, b) => rank(a) - rank(b))
    .slice(0, wireguardLimits.relaysMax);
}

/** The names of the nodes that reach some other node only through a relay. */
function relayedAmong(ends: readonly PathEnd[]): ReadonlySet<string> {
  const behindNat = ends.filter(({ nat }) => nat !== null),
    siteCount = new Set(behindNat.map(({ nat }) => nat)).size;
  return new Set([
    ...(siteCount > 1 ? behindNat.map(({ name }) => name) : []),
    ...ends.flatMap(
      ({ name, wireguard }) =>
        wireguard?.detours.flatMap(({ node, via }) => (via === 'relay' ? [name, node] : [])) ?? [],
    ),
  ]);
}
