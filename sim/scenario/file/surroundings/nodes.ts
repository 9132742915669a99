// Chooses the nodes for manifests: the Nodes that the user gave, or stand-ins with the labels and devices that pods ask for.

import { at, fieldsOf, listAt, numberAt, textAt, textsAt } from '../../../../cluster/objects/fields.ts';
import { quantityMilli, quantityValue } from '../../../../cluster/objects/quantity.ts';
import { matchesRequirements, matchesSelector } from '../../../../cluster/objects/selector.ts';
import type { Requirement } from '../../../../cluster/objects/selector.ts';
import type { PodSpec } from '../../../../cluster/objects/types.ts';
import type { ObjectInput } from '../../../../sdk/client.ts';
import type { Manifest } from '../manifests.ts';
import { nodeGroupsOf, readNodeList } from '../node-list.ts';
import { hostnameLabel, zoneLabel } from '../nodes.ts';
import type { ScenarioInput } from '../schema.ts';
import { listing } from './caveats.ts';
import { containersOf, idOf, ofKind, scaledId, templateOf } from './objects.ts';
import { wellFormed } from './validate.ts';

export interface ChosenNodes {
  readonly nodes: ScenarioInput['nodes'];
  /** Empty if the user gave Nodes. */
  readonly assumptions: readonly string[];
}

const required = 'requiredDuringSchedulingIgnoredDuringExecution';
const usualLabels = { 'kubernetes.io/os': 'linux', 'kubernetes.io/arch': 'amd64' };
const usualCount = 3;

/** `given` is a number or a file. With `isRoomy`, stand-ins are so large that no pod lacks room. */
export function chooseNodes(manifests: readonly Manifest[], given: string | undefined, isRoomy: boolean): ChosenNodes {
  if (given !== undefined && !/^\d+$/.test(given)) return { nodes: readNodeList(given), assumptions: [] };
  const listed = new Map(
    manifests.filter(({ object }) => object.kind === 'Node').map((each) => [idOf(each.object), each]),
  );
  if (given === undefined && listed.size > 0) return { nodes: nodeGroupsOf([...listed.values()]), assumptions: [] };

  const objects = manifests.map((each) => wellFormed(each).object);
  const specs = objects.flatMap((object) => templateOf(object)?.spec ?? []);
  const demands = objects.flatMap(demandsOf);
  const named = (key: string): string[] => [
    ...new Set(demands.flat().flatMap((each) => (each.key === key && each.operator === 'In' ? each.values : []))),
  ];
  const hosts = named(hostnameLabel);
  const zones = [...new Set([...named(zoneLabel), 'a', 'b', 'c'])].slice(
    0,
    Math.max(usualCount, named(zoneLabel).length),
  );
  const count =
    given === undefined
      ? Math.max(usualCount, hosts.length, ...objects.map((each) => nodesNeeded(each, objects)))
      : Number(given);
  const pools = poolsFor(
    demands.map((each) => each.filter(({ key }) => key !== hostnameLabel)),
    zones,
  );
  const domains = specs.flatMap(topologyKeysOf).filter((key) => key && key !== hostnameLabel && key !== zoneLabel);
  const devices = specs
    .flatMap(containersOf)
    .flatMap(({ resources }) => Object.keys({ ...resources?.requests, ...resources?.limits }))
    .filter((name) => /\/|^hugepages-/.test(name));
  const size = isRoomy ? roomFor(objects) : {};
  const resources = Object.fromEntries(
    [...devices, ...(isRoomy ? ['ephemeral-storage'] : [])].map((name) => [name, name.includes('/') ? '1000' : '4Ti']),
  );
  const names = [...new Set([...hosts, ...Array.from({ length: pools.length * count }, (_, i) => `node-${i + 1}`)])];
  const nodes = pools.flatMap((pool, p) => {
    const allowed = zonesFor(pool, zones);
    return names
      .slice(p * count, (p + 1) * count)
      .map((name, i) => ({
        name,
        ...size,
        resources,
        labels: {
          ...Object.fromEntries(domains.map((key) => [key, `domain-${i + 1}`])),
          ...labelsFor(pool),
          [zoneLabel]: allowed[i % allowed.length] ?? 'a',
        },
      }));
  });
  const labels = pools.flatMap((pool) => Object.entries(labelsFor(pool))).filter(([key]) => !(key in usualLabels));
  const zoneCount = new Set(nodes.map((node) => node.labels[zoneLabel])).size;
  const shape =
    nodes.length === 1 ? 'one node' : `${nodes.length} nodes in ${zoneCount === 1 ? 'one zone' : `${zoneCount} zones`}`;
  return {
    nodes,
    assumptions: [
      `The cluster has ${shape}, with ${isRoomy ? 'room for every pod' : '4 CPUs and 8Gi each'}. --nodes changes that.`,
      ...listing('Nodes have these labels and resources', [
        ...labels.map((pair) => pair.join('=')),
        ...domains,
        ...devices,
      ]),
    ],
  };
}

type Demand = readonly Requirement[];

/** Of alternative terms, the first is met. */
function demandsOf(object: ObjectInput): Demand[] {
  const spec = templateOf(object)?.spec;
  const [term] = [
    ...listAt(spec, `affinity.nodeAffinity.${required}.nodeSelectorTerms`),
    ...listAt(object, 'spec.nodeAffinity.required.nodeSelectorTerms'),
    ...listAt(object, 'allowedTopologies'),
  ];
  const selector = {
    ...fieldsOf(at(object, 'scheduling.nodeSelector')),
    ...spec?.nodeSelector,
    ...(spec?.nodeName && { [hostnameLabel]: spec.nodeName }),
  };
  const demand = [
    ...Object.entries(selector).map(([key, value]) => ({ key, operator: 'In', values: [value] })),
    ...[...listAt(term, 'matchExpressions'), ...listAt(term, 'matchLabelExpressions')].map((each) => ({
      key: textAt(each, 'key'),
      operator: textAt(each, 'operator') || 'In',
      values: textsAt(each, 'values'),
    })),
  ] as Demand;
  return spec === undefined && demand.length === 0 ? [] : [demand];
}

const zonesFor = (demand: Demand, zones: readonly string[]): string[] =>
  zones.filter((zone) => matchesRequirements(demand, { ...labelsFor(demand), [zoneLabel]: zone }));

/** Demands share a pool unless that would cost one of them a zone. One that contradicts itself gets no pool. */
function poolsFor(demands: readonly Demand[], zones: readonly string[]): Demand[] {
  const pools: Requirement[][] = [];
  const reach = (demand: Demand): number => zonesFor(demand, zones).length;
  for (const demand of demands.filter((each) => reach(each) > 0)) {
    const pool = pools.find((each) => reach([...each, ...demand]) === Math.max(reach(each), reach(demand)));
    if (pool === undefined) pools.push([...demand]);
    else pool.push(...demand);
  }
  return pools.length === 0 ? [[]] : pools;
}

function labelsFor(demand: Demand): Record<string, string> {
  const labels: Record<string, string> = { ...usualLabels };
  for (const [key, own] of Map.groupBy(demand, (each) => each.key)) {
    if (key === zoneLabel || matchesRequirements(own, labels)) continue;
    const candidates = own.flatMap(({ values }) => values.flatMap((value) => [value, `${Number(value) + 1}`]));
    const value = ['true', ...candidates, '0'].find((each) => matchesRequirements(own, { [key]: each }));
    if (value !== undefined) labels[key] = value;
  }
  return labels;
}

const topologyKeysOf = (spec: PodSpec): string[] =>
  ['topologySpreadConstraints', `affinity.podAffinity.${required}`, `affinity.podAntiAffinity.${required}`]
    .flatMap((path) => listAt(spec, path))
    .map((term) => textAt(term, 'topologyKey'));

function replicasOf(
  workload: ObjectInput,
  objects: readonly ObjectInput[],
  bound: 'minReplicas' | 'maxReplicas',
): number {
  const scaler = ofKind(objects, 'HorizontalPodAutoscaler').find((each) => scaledId(each) === idOf(workload));
  return Math.max(numberAt(workload, 'spec.replicas') ?? 1, numberAt(scaler, `spec.${bound}`) ?? 0);
}

/** The pods that can't share a node with this workload's, its own included. */
function nodesNeeded(workload: ObjectInput, objects: readonly ObjectInput[]): number {
  const spec = templateOf(workload)?.spec;
  if (spec === undefined) return 0;
  const terms = (spec.affinity?.podAntiAffinity?.[required] ?? []).filter(
    ({ topologyKey }) => topologyKey === hostnameLabel,
  );
  const hasHostPort = spec.containers.some(({ ports }) => ports?.some(({ hostPort }) => hostPort || spec.hostNetwork));
  const rivals = objects.filter((other) => {
    const labels = templateOf(other)?.metadata?.labels;
    return (
      (other === workload && hasHostPort) ||
      (labels && terms.some(({ labelSelector }) => matchesSelector(labelSelector, labels)))
    );
  });
  // Two versions of a workload count once.
  const counts = new Map(rivals.map((each) => [idOf(each), replicasOf(each, objects, 'minReplicas')]));
  return [...counts.values()].reduce((sum, each) => sum + each, Number(!counts.has(idOf(workload))));
}

/** One node could hold every pod twice, as during a rollout. A limit without a request counts as the request. */
function roomFor(objects: readonly ObjectInput[]): { cpu: number; memory: string; pods: number } {
  let [cores, bytes] = [16, 2 ** 36];
  for (const object of objects) {
    const spec = templateOf(object)?.spec;
    if (spec === undefined) continue;
    const pods = 2 * replicasOf(object, objects, 'maxReplicas');
    for (const { resources } of [spec, ...containersOf(spec)]) {
      const { cpu = 0, memory = 0 } = { ...resources?.limits, ...resources?.requests };
      cores += (pods * (quantityMilli(String(cpu)) ?? 0)) / 1000;
      bytes += pods * (quantityValue(String(memory)) ?? 0);
    }
  }
  return { cpu: Math.ceil(cores), memory: `${Math.ceil(bytes / 2 ** 30)}Gi`, pods: 250 };
}
