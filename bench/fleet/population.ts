// Fills a state with copies of the sample's objects: nodes in three zones, each with an ingress proxy, and applications
// whose pods run on them.

import { present } from '../../cluster/assert.ts';
import { peerId } from '../../cluster/ids.ts';
import type { ObjectKey, PeerId } from '../../cluster/ids.ts';
import { at, withAt } from '../../cluster/objects/fields.ts';
import { closedLabel, closedToIncoming } from '../../cluster/objects/network/closed-namespace.ts';
import { ingressNames } from '../../cluster/objects/network/ingress.ts';
import { owningPeer, zoneLabel } from '../../cluster/objects/network/node-network.ts';
import type { Deployment, KubeObject, Node, Pod, ReplicaSet, Service } from '../../cluster/objects/types.ts';
import { place } from '../../cluster/state/indexes.ts';
import type { Making } from '../../cluster/state/indexes.ts';
import { everything } from '../../cluster/state/query.ts';
import type { Keyed } from '../../cluster/state/query.ts';
import { contentsOf } from '../../cluster/state/state.ts';
import type { Contents, State } from '../../cluster/state/state.ts';
import { addDerived } from './derived.ts';
import { sample } from './sample.ts';
import { addStoredImages } from './stored-images.ts';

export interface Size {
  readonly nodes: number;
  readonly pods: number;
  /** Whether the applications' namespaces are closed. */
  readonly isClosed?: boolean;
}

export interface ThinNode {
  readonly number: number;
  readonly name: string;
  readonly peer: PeerId;
  readonly zone: number;
  readonly hostIP: string;
  nextPodIP(): string;
}

export interface Application {
  readonly number: number;
  readonly namespace: string;
  readonly name: string;
  readonly replicas: number;
  readonly hasService: boolean;
}

export interface Population {
  readonly contents: Contents;
  readonly nodes: readonly ThinNode[];
  readonly applications: readonly Application[];
  readonly pods: number;
  /** What the real kubelet wrote about a ready pod. */
  readonly runningStatus: NonNullable<Pod['status']>;
}

/** The sizes of Deployments, and the share of all pods that each size has. */
const mix = [
  { replicas: 5, share: 0.5 },
  { replicas: 30, share: 0.25 },
  { replicas: 250, share: 0.25 },
];
const nodesPerNamespace = 100;

type Renames = Readonly<Record<string, string>>;

interface Copier {
  /** The sample's objects, by kind. `Proxy` is the ingress proxy's pod. */
  pattern<T extends KubeObject>(kind: string): T;
  /** New uids for the copies of these patterns. */
  freshUids(...kinds: string[]): Renames;
  copy<T extends KubeObject>(kind: string, renames: Renames, edit?: (object: T) => T): void;
}

export function populate(state: State, size: Size): Population {
  const contents = { ...contentsOf(state) };
  let uids = 0;
  const newUid = (): string => `00000000-0000-4000-8000-${String(++uids).padStart(12, '0')}`;
  const copier = createCopier(contents, newUid);
  const nodes = Array.from({ length: size.nodes }, (_, number) => thinNode(number));
  for (const node of nodes) addNode(copier, node);

  const namespaces = Math.ceil(size.nodes / nodesPerNamespace);
  for (let number = 0; number < namespaces; number++) {
    const renames = { [sample.namespace]: `team-${number}`, [`${sample.app}.example.com`]: '' };
    copier.copy('Namespace', renames, (made) => (size.isClosed === true ? closed(made) : made));
    copier.copy('ResourceQuota', renames);
  }
  const applications = mix
    .flatMap(({ replicas, share }) => Array<number>(Math.round((size.pods * share) / replicas)).fill(replicas))
    .map((replicas, number) => ({
      number,
      namespace: `team-${(number >> 1) % namespaces}`,
      name: `app-${number}`,
      replicas,
      hasService: number % 2 === 0,
    }));
  let pods = 0;
  for (const application of applications) {
    const homes = Array.from({ length: application.replicas }, () => nodes[pods++ % nodes.length] as ThinNode);
    addApplication(copier, application, homes);
  }
  const pushed = applications.filter(({ number }) => number % 20 === 0).map(({ name }) => name);
  addStoredImages(contents, pushed, newUid);
  addDerived(contents, newUid);
  const runningStatus = present(copier.pattern<Pod>('Pod').status, "the sample pod's status");
  return { contents, nodes, applications, pods, runningStatus };
}

const closed = (namespace: KubeObject): KubeObject =>
  withAt(namespace, 'metadata.labels', { ...namespace.metadata.labels, [closedLabel]: closedToIncoming });

function createCopier(contents: Making, newUid: () => string): Copier {
  const isProxy = ({ kind, metadata }: KubeObject): boolean =>
    kind === 'Pod' && metadata.namespace === ingressNames.namespace;
  const patterns = new Map<string, Keyed & { readonly text: string }>();
  for (const { key, object } of everything(contents)) {
    const kind = isProxy(object) ? 'Proxy' : object.kind;
    if (
      kind === 'Proxy' ||
      (key.includes('pattern-') && !['default', 'kube-root-ca.crt'].includes(object.metadata.name))
    )
      patterns.set(kind, { key, object, text: JSON.stringify({ key, object }) });
  }
  const patternOf = (kind: string): Keyed & { readonly text: string } =>
    present(patterns.get(kind), `the sample's ${kind}`);
  const freshUids = (...kinds: string[]): Renames =>
    Object.fromEntries(kinds.map((kind) => [patternOf(kind).object.metadata.uid, newUid()]));
  return {
    pattern: <T extends KubeObject>(kind: string) => patternOf(kind).object as T,
    freshUids,
    copy<T extends KubeObject>(kind: string, renames: Renames, edit = (object: T): T => object) {
      let { text } = patternOf(kind);
      for (const [from, to] of Object.entries({ ...freshUids(kind), ...renames })) text = text.replaceAll(from, to);
      const { key, object } = JSON.parse(text) as { key: ObjectKey; object: T };
      place(contents, key, edit(object));
    },
  };
}

/** Moves a copy of this pod to the node, with an address of its own. */
function onNode({ metadata, status }: Pod, suffix: string, node: ThinNode): Renames {
  return {
    [metadata.name]: `${metadata.generateName}${suffix}`,
    [`"${status?.podIP}"`]: `"${node.nextPodIP()}"`,
    [`"${status?.hostIP}"`]: `"${node.hostIP}"`,
    [sample.node]: node.name,
  };
}

function addNode({ pattern, copy }: Copier, thin: ThinNode): void {
  const node = pattern<Node>('Node');
  const renames = {
    [sample.node]: thin.name,
    [`${pattern<Pod>('Pod').status?.hostIP}"`]: `${thin.hostIP}"`,
    [String(owningPeer(node))]: thin.peer,
    [String(node.spec?.podCIDR)]: `${subnetOf(thin.number)}.0/24`,
  };
  copy('Worker', renames);
  copy('StorageNode', renames);
  copy<Node>('Node', renames, (made) => ({
    ...made,
    metadata: { ...made.metadata, labels: { ...made.metadata.labels, [zoneLabel]: `zone-${thin.zone}` } },
  }));
  copy('Proxy', onNode(pattern('Proxy'), String(thin.number), thin));
}

function addApplication(
  { pattern, copy, freshUids }: Copier,
  application: Application,
  homes: readonly ThinNode[],
): void {
  const { number, namespace, name, replicas, hasService } = application;
  const renames = { [sample.app]: name, [sample.namespace]: namespace, ...freshUids('Deployment', 'ReplicaSet') };
  const rules = placementRules(application);
  const withRules = <T extends KubeObject>(object: T, path: string): T =>
    withAt(object, path, { ...(at(object, path) as object), ...rules });
  for (const kind of ['Deployment', 'ReplicaSet']) {
    copy<Deployment | ReplicaSet>(kind, renames, (made) => withRules(scaled(made, replicas), 'spec.template.spec'));
  }
  for (const [replica, home] of homes.entries()) {
    copy('Pod', { ...onNode(pattern('Pod'), String(replica), home), ...renames }, (made) => withRules(made, 'spec'));
  }
  const { clusterIP } = pattern<Service>('Service').spec;
  if (hasService) copy('Service', { ...renames, [`"${clusterIP}"`]: `"10.96.${1 + (number >> 8)}.${number & 255}"` });
  if (number % 4 === 0) copy('Ingress', renames);
  if (number % 4 === 2) copy('PodDisruptionBudget', renames);
  if (number % 10 === 4) copy('NetworkPolicy', renames);
  if (number % 20 === 6) {
    copy('HorizontalPodAutoscaler', renames, (made) =>
      withAt(withAt(made, 'spec.minReplicas', replicas), 'spec.maxReplicas', 2 * replicas),
    );
  }
}

/** A tenth of the applications spread over zones, and a tenth of the small ones never share a node. */
function placementRules({ number, name, replicas }: Application): object {
  const labelSelector = { matchLabels: { app: name } };
  const spread = { labelSelector, topologyKey: zoneLabel, maxSkew: 1, whenUnsatisfiable: 'ScheduleAnyway' };
  if (number % 10 === 1) return { topologySpreadConstraints: [spread] };
  if (number % 10 !== 3 || replicas > 5) return {};
  const apart = [{ labelSelector, topologyKey: 'kubernetes.io/hostname' }];
  return { affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: apart } } };
}

const subnetOf = (number: number): string => `100.${65 + (number >> 8)}.${number & 255}`;

function thinNode(number: number): ThinNode {
  let started = 0;
  return {
    number,
    name: `node-${number}`,
    peer: peerId(`12D3Thin${number}`),
    zone: number % 3,
    hostIP: `10.0.${16 + (number >> 8)}.${number & 255}`,
    nextPodIP: () => `${subnetOf(number)}.${2 + (started++ % 250)}`,
  };
}

/** The sample has one replica, so every count of 1 is a count of all replicas. */
function scaled<T extends Deployment | ReplicaSet>(workload: T, replicas: number): T {
  const status = Object.entries(workload.status ?? {}).map(([field, value]) => [
    field,
    /replicas$/i.test(field) ? replicas : value,
  ]);
  const sizes = {
    'deployment.kubernetes.io/desired-replicas': String(replicas),
    'deployment.kubernetes.io/max-replicas': String(Math.ceil(replicas * 1.25)),
  };
  const annotations = { ...workload.metadata.annotations, ...(workload.kind === 'ReplicaSet' && sizes) };
  const metadata = { ...workload.metadata, annotations };
  return { ...workload, metadata, spec: { ...workload.spec, replicas }, status: Object.fromEntries(status) };
}
