// Lays out a test template's compose project. Each replica stays on a node of its own, with a fixed address, so that
// nothing but the faults comes between its programs. The cluster is run from a further node, which holds no service.

import { join } from 'node:path';
import { at, listAt, textAt, withAt, withoutAt } from '../../../cluster/objects/fields.ts';
import {
  fixedAddressAnnotation,
  networkOwnerAnnotation,
} from '../../../cluster/objects/records/projects/test-template.ts';
import { nameError } from '../../../cluster/objects/values/names.ts';
import { timingSecondsMax } from '../../../cluster/state/nodes/timings.ts';
import type { ObjectInput } from '../../../sdk/client.ts';
import type { ComposeProject } from './compose.ts';
import type { Manifest } from './manifests.ts';
import { hostnameLabel, nodeGroup } from './nodes.ts';
import type { ScenarioFile } from './schema.ts';
import { templateOf } from './surroundings/objects.ts';
import { containerNameOf, hostNamesOf, withDockerNames } from './template-names.ts';
import { freeName, replicaOf, serviceOf, splitReplicas } from './template-replicas.ts';

export interface TemplateLayout {
  readonly project: ComposeProject;
  readonly cluster: Pick<ScenarioFile, 'nodes' | 'workers' | 'timings'>;
}

export { serviceLabel } from './template-replicas.ts';
export const dockersFirstRestartMs = 100;
const controlNode = 'shoal-control';
/** Each node takes CPU time, so further replicas share these. */
const nodesPerServiceMax = 9;
/** Docker doesn't check that reservations fit. */
const nodeSize = { cpu: 1_000, memory: '10Ti' };

/** No compose file uses these ranges, which are reserved for benchmarks. */
export const nodeAddressOf = (index: number): string => `198.18.${index}.1`;
const serviceAddressOf = (index: number): string => `198.19.${Math.floor(index / 200)}.${(index % 200) + 2}`;

export function layOutTemplate(project: ComposeProject): TemplateLayout {
  const manifests = withDockerNames(splitReplicas(project.manifests));
  const objects = manifests.map(({ object }) => object);
  const workloads = objects.filter((object) => templateOf(object) !== undefined);
  const nodes = nodesOf(workloads);
  const addresses = addressesOf(workloads);
  const hostAliases = [...Map.groupBy(addresses.keys(), (workload) => addresses.get(workload))]
    .map(([ip, sharers]) => ({ ip, hostnames: sharers.flatMap((workload) => hostNamesOf(workload, objects)) }))
    .filter(({ hostnames }) => hostnames.length > 0);

  function adapt(manifest: Manifest): Manifest {
    const { object } = manifest;
    if (object.kind === 'Service')
      return { ...manifest, object: withAt(object, 'spec.publishNotReadyAddresses', true) };
    const template = templateOf(object);
    if (template === undefined) return manifest;
    const annotations = { ...template.metadata?.annotations, [fixedAddressAnnotation]: addresses.get(object) ?? '' };
    const spec = {
      ...template.spec,
      ...hostnameOf(object),
      nodeSelector: { [hostnameLabel]: nodes.get(object) ?? nodes.get(workloadSeededBy(object, workloads) ?? object) },
      hostAliases: [...listAt(template, 'spec.hostAliases'), ...hostAliases],
      containers: template.spec.containers.map(withoutWarmUp),
    };
    const placed = withAt(object, 'spec.template', { metadata: { ...template.metadata, annotations }, spec });
    return { ...manifest, object: withoutAt(placed, 'spec.minReadySeconds') };
  }

  const names = [...new Set(nodes.values())];
  return {
    project: { ...project, manifests: manifests.map(adapt), seeds: project.seeds.map(adapt) },
    cluster: {
      nodes: [controlNode, ...names].map((name) => nodeGroup.parse({ name, ...nodeSize })),
      workers: names.length,
      timings: { nodeGrace: timingSecondsMax, rebalanceInterval: 0 },
    },
  };
}

/**
 * A service's first replica has the node of the service's name, and its second one such as `db-2`. Those that share a
 * volume or the host's network get the node of the first of them, and a suite that of its network's owner.
 */
function nodesOf(workloads: readonly ObjectInput[]): Map<ObjectInput, string> {
  const taken = new Set([controlNode, ...workloads.map(serviceOf)]);
  const nodes = new Map<ObjectInput, string>();
  for (const [service, replicas] of Map.groupBy(workloads, serviceOf)) {
    const count = Math.min(replicas.length, nodesPerServiceMax);
    const names = Array.from({ length: count }, (_, i) => (i === 0 ? service : freeName(service, i + 1, taken)));
    for (const [i, replica] of replicas.entries()) nodes.set(replica, names[i % count] ?? service);
  }
  for (const [index, workload] of workloads.entries()) {
    for (const earlier of workloads.slice(0, index).filter((other) => belongTogether(workload, other))) {
      const [guest, host] = usesNetworkOf(earlier, workload) ? [earlier, workload] : [workload, earlier];
      const from = nodes.get(guest);
      const to = nodes.get(host) ?? '';
      for (const [each, node] of nodes) if (node === from) nodes.set(each, to);
    }
  }
  return nodes;
}

/** A Job that fills volumes runs where they are used. */
const workloadSeededBy = (seed: ObjectInput, workloads: readonly ObjectInput[]): ObjectInput | undefined =>
  workloads.find(({ metadata }) => `${metadata.name}-seed` === seed.metadata.name) ??
  workloads.find((workload) => serviceOf(workload) === serviceOf(seed));

/** Docker gives each replica a host name that the others can resolve. */
function hostnameOf(workload: ObjectInput): { hostname?: string } {
  const { hostname, hostNetwork } = templateOf(workload)?.spec ?? {};
  const name = containerNameOf(workload);
  return hostname === undefined && !hostNetwork && nameError(name, 'label') === null ? { hostname: name } : {};
}

/** Each node can have its own copy of what is only read. */
function belongTogether(one: ObjectInput, other: ObjectInput): boolean {
  if (usesNetworkOf(one, other) || usesNetworkOf(other, one)) return true;
  const overlap = (a: Use, b: Use): boolean => a.path.startsWith(b.path) || b.path.startsWith(a.path);
  return usesOf(one).some((a) => usesOf(other).some((b) => overlap(a, b) && !(a.onlyReads && b.onlyReads)));
}

const usesNetworkOf = (guest: ObjectInput, owner: ObjectInput): boolean =>
  templateOf(guest)?.metadata?.annotations?.[networkOwnerAnnotation] === serviceOf(owner) && replicaOf(owner) === 1;

interface Use {
  /** It ends with a slash. */
  readonly path: string;
  readonly onlyReads?: boolean;
}

function usesOf(workload: ObjectInput): Use[] {
  const spec = templateOf(workload)?.spec;
  const mounts = spec?.containers.flatMap(({ volumeMounts = [] }) => volumeMounts) ?? [];
  const uses: Use[] = spec?.hostNetwork ? [{ path: 'network/' }] : [];
  for (const volume of spec?.volumes ?? []) {
    const claim = textAt(volume, 'persistentVolumeClaim.claimName');
    const path = textAt(volume, 'hostPath.path');
    const onlyReads = mounts.every(({ name, readOnly }) => name !== volume.name || readOnly === true);
    if (claim !== '') uses.push({ path: `claims/${claim}/` });
    if (path !== '') uses.push({ path: join(path, '/'), onlyReads });
  }
  return uses;
}

/** The pods of a parallel Job get their addresses as other pods do. */
function addressesOf(workloads: readonly ObjectInput[]): Map<ObjectInput, string> {
  const addresses = new Map<ObjectInput, string>();
  for (const workload of workloads) {
    const { metadata, spec } = templateOf(workload) ?? {};
    const replicas = at(workload, 'spec.replicas') ?? at(workload, 'spec.parallelism') ?? 1;
    if (replicas !== 1 || spec?.hostNetwork) continue;
    const given = replicaOf(workload) === 1 ? metadata?.annotations?.[fixedAddressAnnotation] : undefined;
    addresses.set(workload, given ?? serviceAddressOf(addresses.size));
  }
  // Pods with one address also share their ports and their loopback.
  for (const [owner, address] of addresses)
    for (const guest of workloads.filter((each) => usesNetworkOf(each, owner))) addresses.set(guest, address);
  return addresses;
}

/** That wait only serves rolling updates. */
const withoutWarmUp = (container: object): object =>
  at(container, 'lifecycle.postStart.sleep') === undefined ? container : withoutAt(container, 'lifecycle.postStart');
