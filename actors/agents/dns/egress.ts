// Decides whether a client may resolve names outside the cluster. A query for such a name leaves the cluster, and
// can carry data, so the pod's egress policies apply. In Kubernetes they do because the DNS server is a pod.

import { objectKey } from '../../../cluster/ids.ts';
import { contains, firstAddress, formatAddress, parseSubnet } from '../../../cluster/objects/values/ipv4.ts';
import { networkPolicies } from '../../../cluster/objects/kinds/network-policy.ts';
import type { PolicyPeer, PolicyPort, PolicyRule } from '../../../cluster/objects/kinds/network-policy.ts';
import { podSubnet } from '../../../cluster/objects/network/node-network.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { isEnded } from '../../../cluster/objects/kinds/pod-state.ts';
import { matchesSelector } from '../../../cluster/objects/selector.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { networkAccessOf } from '../../../cluster/state/network/network-settings.ts';
import { nodeOfPodAddress } from '../../../cluster/state/nodes/node-index.ts';
import { get, list, podsOnNode } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { policiesFor } from '../podnetwork/policy.ts';
import { layersOf } from '../podnetwork/policy-layers.ts';

export interface DnsClient {
  readonly ip: string;
  /** Of the pod, if this node gave it the address. */
  readonly uid: string | undefined;
}

/**
 * The pod that asked, if its policies forbid the lookup, or `unknown` for a pod address that no known pod has. Null if
 * the client may ask.
 */
export function deniedClient(state: State, { ip, uid }: DnsClient): Pod | 'unknown' | null {
  if (list(state, networkPolicies).length === 0 || !networkAccessOf(state).dnsEgressChecks) return null;
  const node = nodeOfPodAddress(state, ip),
    subnet = node && podSubnet(node);
  if (node === null || subnet === null) return null;
  const server = firstAddress(subnet);
  // The node's own addresses, on its bridge and its tunnel.
  if (ip === server || ip === formatAddress(subnet.base)) return null;
  const pods = podsAt(state, { ip, uid });
  return pods.length === 0 ? 'unknown' : (pods.find((pod) => !mayUseDns(state, pod, server)) ?? null);
}

export function podsAt(state: State, { ip, uid }: DnsClient): Pod[] {
  const node = nodeOfPodAddress(state, ip);
  return (node === null ? [] : podsOnNode(state, node.metadata.name)).filter(
    (pod) => !isEnded(pod) && (uid === undefined ? pod.status?.podIP === ip : pod.metadata.uid === uid),
  );
}

function mayUseDns(state: State, pod: Pod, server: string): boolean {
  const policies = policiesFor(state, pod, 'Egress');
  const system = get(state, objectKey(resources.namespaces, '', 'kube-system'))?.metadata.labels;

  /** Policies from Kubernetes name CoreDNS by its labels or by its address. */
  function isServer({ ipBlock, namespaceSelector, podSelector = {} }: PolicyPeer): boolean {
    if (ipBlock !== undefined) {
      return [server, usualServerIP].some((ip) => isWithin([ipBlock.cidr], ip) && !isWithin(ipBlock.except ?? [], ip));
    }
    const inNamespace =
      namespaceSelector === undefined
        ? pod.metadata.namespace === 'kube-system'
        : matchesSelector(namespaceSelector, system);
    return inNamespace && matchesSelector(podSelector, { 'k8s-app': 'kube-dns' });
  }

  function allows({ to = [], ports = [] }: PolicyRule): boolean {
    // A pod that may connect to the whole internet gains nothing from names.
    if (to.length === 0 || to.some(({ ipBlock }) => ipBlock?.cidr === '0.0.0.0/0')) return true;
    return to.some(isServer) && (ports.length === 0 || ports.some(isDnsPort));
  }

  return layersOf(policies).every((layer) => layer.some(({ spec }) => spec?.egress?.some(allows)));
}

const usualServerIP = '10.96.0.10';

function isWithin(cidrs: readonly string[], ip: string): boolean {
  return cidrs.flatMap((cidr) => parseSubnet(cidr) ?? []).some((range) => contains(range, ip));
}

function isDnsPort({ protocol = 'TCP', port, endPort }: PolicyPort): boolean {
  if (protocol === 'SCTP') return false;
  if (typeof port === 'string') return port === (protocol === 'UDP' ? 'dns' : 'dns-tcp');
  return port === undefined || (port <= 53 && 53 <= (endPort ?? port));
}
