// Whom a node probes, and which pods it connects to when the probes fail.

import { objectKey, peerId } from '../../../cluster/ids.ts';
import type { PeerId } from '../../../cluster/ids.ts';
import { pathLimits } from '../../../cluster/limits/paths.ts';
import { memoize } from '../../../cluster/memoize.ts';
import {
  internalAddress,
  owningPeer,
  podSubnet,
  probeAddress,
  lacksEngine,
} from '../../../cluster/objects/network/node-network.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { reportOf } from '../../../cluster/objects/network/path-report.ts';
import type { PathReport } from '../../../cluster/objects/network/path-report.ts';
import type { EndpointSlice, KubeObject, Node, Pod } from '../../../cluster/objects/types.ts';
import type { ConnectGroup, PathTarget } from '../../../cluster/ports/paths.ts';
import { get, list, podsOnNode } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { policiesFor } from '../podnetwork/policy.ts';
import { contains } from '../../../cluster/objects/values/ipv4.ts';
import { boundaryOf, networkPolicies } from '../../../cluster/objects/kinds/network-policy.ts';

/** A node that sends and answers probes. */
export interface Prober extends PathTarget {
  readonly peer: PeerId;
  readonly report: PathReport;
}

/** The state returns the same list until a node changes, and simulated peers share it. */
const cache = new WeakMap<readonly Node[], Probers>();

export interface Probers {
  /** Sorted by name. */
  readonly all: readonly Prober[];
  readonly positions: ReadonlyMap<string, number>;
  /** By node, those that report a broken path to it. */
  readonly reporters: ReadonlyMap<string, readonly Prober[]>;
}

export function probersIn(state: State): Probers {
  const nodes = list<Node>(state, resources.nodes),
    known = cache.get(nodes);
  if (known !== undefined) return known;
  const all = nodes.map(proberOf).filter((prober) => prober !== null);
  const reporters = new Map<string, readonly Prober[]>();
  for (const prober of all)
    for (const { node } of prober.report.paths) reporters.set(node, [...(reporters.get(node) ?? []), prober]);
  const probers = { all, reporters, positions: new Map(all.map(({ node }, at) => [node, at])) };
  cache.set(nodes, probers);
  return probers;
}

const proberOf = memoize((node: Node): Prober | null => {
  const report = reportOf(node),
    peer = owningPeer(node);
  const onHost = lacksEngine(node);
  const ip = onHost ? internalAddress(node) : probeAddress(podSubnet(node));
  if (report === null || peer === null || ip === null) return null;
  return { node: node.metadata.name, ip, onHost, peer: peerId(peer), report };
});

/** The `round`th batch of the items, which wrap around. Counting from `first` spreads the probes over all nodes. */
export function batchOf<Item>(items: readonly Item[], round: number, first = 0): readonly Item[] {
  const size = pathLimits.nodesPerRound;
  if (items.length <= size) return items;
  const start = (first + round * size) % items.length;
  return [...items.slice(start, start + size), ...items.slice(0, Math.max(0, start + size - items.length))];
}

/** A closed namespace admits the nodes' probes. */
const shieldsFromProbes = (policy: KubeObject): boolean => boundaryOf(policy) !== 'namespace';

/** Ready TCP endpoints on the node that no NetworkPolicy shields. */
export function podsToTry(state: State, { node, ip: probeIP, onHost }: PathTarget): ConnectGroup['pods'] {
  const pods = podsOnNode(state, node).filter((pod) => onHost || pod.spec.hostNetwork !== true);
  const byNamespace = Map.groupBy(pods, ({ metadata }) => metadata.namespace ?? '');
  // Where pods share the host's network, its API is as good a witness as any of them.
  const namespaces = new Set([...byNamespace.keys(), ...(onHost ? ['default'] : [])]);
  const found = new Map<string, ConnectGroup['pods'][number]>();
  for (const namespace of [...namespaces].sort()) {
    const podAt = new Map<string | undefined, Pod>(byNamespace.get(namespace)?.map((pod) => [pod.status?.podIP, pod]));
    const isOpen = (ip: string): boolean => {
      const pod = podAt.get(ip);
      return onHost ? ip === probeIP : pod !== undefined && !policiesFor(state, pod, 'Ingress').some(shieldsFromProbes);
    };
    for (const { endpoints = [], ports = [] } of list<EndpointSlice>(state, resources.endpointSlices, namespace)) {
      const port = ports.find(({ protocol = 'TCP' }) => protocol === 'TCP')?.port;
      if (port === undefined) continue;
      for (const {
        addresses: [ip = ''],
        conditions,
      } of endpoints) {
        if (conditions?.ready !== false && isOpen(ip)) found.set(`${ip}:${port}`, { ip, port });
        if (found.size === pathLimits.podsToTryMax) return [...found.values()];
      }
    }
  }
  return [...found.values()];
}

/** The same for a worker, which knows other nodes' pods only as endpoints. It leaves out namespaces that have policies. */
export function endpointsToTry(state: State, target: PathTarget): ConnectGroup['pods'] {
  if (target.onHost) return podsToTry(state, target);
  const node = get<Node>(state, objectKey(resources.nodes, '', target.node)),
    subnet = node && podSubnet(node);
  return list<EndpointSlice>(state, resources.endpointSlices)
    .values()
    .flatMap(({ metadata, endpoints = [], ports = [] }) => {
      const port = ports.find(({ protocol = 'TCP' }) => protocol === 'TCP')?.port;
      if (
        subnet === null ||
        port === undefined ||
        list(state, networkPolicies, metadata.namespace).some(shieldsFromProbes)
      )
        return [];
      return endpoints.flatMap(({ addresses: [ip = ''], conditions, nodeName }) =>
        nodeName === target.node && conditions?.ready !== false && contains(subnet, ip) ? { ip, port } : [],
      );
    })
    .take(pathLimits.podsToTryMax)
    .toArray();
}
