// What kind of cluster the nodes form, and which of them its control plane needs.

import { byCrowding, domainLabels } from '../../../cluster/log/domains.ts';
import { votersAmong } from '../../../cluster/log/voters.ts';
import { isOutageKey } from '../../../cluster/objects/records/applications/outages.ts';
import { peerId } from '../../../cluster/ids.ts';
import { gpusOn, hasGpus } from '../../../cluster/objects/records/nodes/gpus.ts';
import type { Node, Pod } from '../../../cluster/objects/types.ts';
import type { LogMember } from '../../../cluster/protocol/log.ts';
import { peerIdAnnotation, taintUnschedulable } from '../../../actors/leader/node/lifecycle.ts';
import type { Platform } from '../../../sdk/rehearsal.ts';
import { capacityOf, membersOf, zoneLabel } from '../../scenario/file/nodes.ts';
import type { ScenarioNode } from '../../scenario/file/nodes.ts';
import { isStaticPod } from './owners.ts';
import { witnessLabel } from '../../../cluster/objects/records/nodes/witness.ts';

const roleLabel = 'node-role.kubernetes.io/';

/** The platform that the nodes come from. Undefined for nodes that someone wrote by hand. */
export function platformOf(nodes: readonly Node[]): Platform | undefined {
  if (nodes.some(({ metadata }) => metadata.annotations?.[peerIdAnnotation] !== undefined)) return 'shoal';
  const isFromCluster = ({ metadata, spec = {}, status }: Node): boolean =>
    Boolean(metadata.uid) || 'providerID' in spec || status?.nodeInfo !== undefined;
  return nodes.some(isFromCluster) ? 'kubernetes' : undefined;
}

export function describeNode(node: Node): ScenarioNode {
  const { metadata, spec, status } = node;
  const { name, labels = {} } = metadata;
  const gpus = gpusOn(node);
  const oldZone = labels['failure-domain.beta.kubernetes.io/zone'];
  return {
    name,
    group: name,
    labels: { ...(oldZone === undefined ? {} : { [zoneLabel]: oldZone }), ...labels },
    capacity: capacityOf(status?.allocatable ?? status?.capacity ?? {}),
    taints: (spec?.taints ?? [])
      .filter(({ key }) => !isOutageKey(key) && key !== taintUnschedulable)
      .map(({ timeAdded, ...taint }) => taint),
    unschedulable: spec?.unschedulable ?? false,
    ...(hasGpus(gpus) && { gpus }),
  };
}

/**
 * The voters that a Shoal cluster settles on: servers before a witness, spread over failure domains, and otherwise the first of these nodes. One
 * that is `down` stays a voter unless another can take its place.
 */
export function spreadVoters(all: readonly ScenarioNode[], down: readonly string[] = []): string[] {
  const nodes = membersOf(all);
  const domains = new Map(
    nodes.map(({ name, labels }) => [peerId(name), domainLabels.map((key) => labels[key] ?? '')]),
  );
  let candidates = nodes.map(
    ({ name, labels }) =>
      ({ id: peerId(name), ...(labels[witnessLabel] === 'true' && { witness: true }) }) as LogMember,
  );
  const wanted = votersAmong(candidates);
  const voters: LogMember[] = [];
  while (voters.length < wanted && candidates.length > 0) {
    const live = candidates.filter(({ id }) => !down.includes(id));
    const able = live.length > 0 ? live : candidates;
    const servers = able.filter(({ witness }) => !witness);
    const [next] = byCrowding(servers.length > 0 ? servers : able, voters, domains) as [LogMember];
    voters.push(next);
    candidates = candidates.filter((candidate) => candidate !== next);
  }
  return voters.map(({ id }) => id);
}

/** The nodes of a Kubernetes cluster that run etcd, or else its control plane. None if that is hosted elsewhere. */
export function controlPlaneOf(nodes: readonly ScenarioNode[], pods: readonly Pod[]): string[] {
  const withRole = (...roles: string[]): string[] =>
    nodes.filter(({ labels }) => roles.some((role) => `${roleLabel}${role}` in labels)).map(({ name }) => name);
  const etcd = pods
    .filter((pod) => isStaticPod(pod) && pod.metadata.labels?.['component'] === 'etcd')
    .flatMap(({ spec }) => spec.nodeName ?? []);
  return (
    [etcd, withRole('etcd'), withRole('control-plane', 'master', 'controlplane')].find(({ length }) => length > 0) ?? []
  );
}
