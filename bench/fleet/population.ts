// Fills a state with copies of the sample's objects: nodes in three zones, and Deployments whose pods run on them.

import { gather } from '../../actors/leader/controllers/endpoints/endpoints.ts';
import { reconcileSlices } from '../../actors/leader/controllers/endpoints/endpointslice.ts';
import { spareImageController } from '../../actors/leader/controllers/images/spares.ts';
import type { ControllerDefinition } from '../../actors/leader/controllers/controller.ts';
import { present } from '../../cluster/assert.ts';
import { peerId } from '../../cluster/ids.ts';
import type { ObjectKey, PeerId } from '../../cluster/ids.ts';
import { withAt } from '../../cluster/objects/fields.ts';
import { owningPeer, zoneLabel } from '../../cluster/objects/network/node-network.ts';
import { keyOf, resources } from '../../cluster/objects/objects.ts';
import { spareImages } from '../../cluster/objects/records/images/spare-images.ts';
import type { SpareImages } from '../../cluster/objects/records/images/spare-images.ts';
import type { Deployment, KubeObject, Node, Pod, ReplicaSet, Service } from '../../cluster/objects/types.ts';
import { place } from '../../cluster/state/indexes.ts';
import { everything, list } from '../../cluster/state/query.ts';
import { contentsOf } from '../../cluster/state/state.ts';
import type { Contents, State } from '../../cluster/state/state.ts';
import { worldEpochMs } from '../../sim/world/ports/clock.ts';
import { sample } from './sample.ts';

export interface Size {
  readonly nodes: number;
  readonly pods: number;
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

export function populate(state: State, size: Size): Population {
  const contents = { ...contentsOf(state) };
  const patterns = everything(state).filter(({ key }) => key.includes('pattern-'));
  const patternOf = (kind: string): (typeof patterns)[number] =>
    present(
      patterns.find(({ object }) => object.kind === kind),
      `the sample's ${kind}`,
    );
  let uids = 0;
  const newUid = (): string => `00000000-0000-4000-8000-${String(++uids).padStart(12, '0')}`;
  const freshUids = (...kinds: string[]): Renames =>
    Object.fromEntries(kinds.map((kind) => [patternOf(kind).object.metadata.uid, newUid()]));

  function copy<T extends KubeObject>(kind: string, renames: Renames, edit = (object: T): T => object): void {
    let text = JSON.stringify(patternOf(kind));
    for (const [from, to] of Object.entries({ ...freshUids(kind), ...renames })) text = text.replaceAll(from, to);
    const { key, object } = JSON.parse(text) as { key: ObjectKey; object: T };
    place(contents, key, edit(object));
  }

  const node = patternOf('Node').object as Node;
  const pod = patternOf('Pod').object as Pod;
  const runningStatus = present(pod.status, "the sample pod's status");
  const onNode = ({ name, hostIP }: ThinNode): Renames => ({
    [sample.node]: name,
    [`"${runningStatus.hostIP}"`]: `"${hostIP}"`,
  });
  const nodes = Array.from({ length: size.nodes }, (_, number) => thinNode(number));
  for (const thin of nodes) {
    const renames = { ...onNode(thin), [String(owningPeer(node))]: thin.peer };
    copy('Worker', renames);
    copy<Node>('Node', { ...renames, [String(node.spec?.podCIDR)]: `${subnetOf(thin.number)}.0/24` }, (made) => ({
      ...made,
      metadata: { ...made.metadata, labels: { ...made.metadata.labels, [zoneLabel]: `zone-${thin.zone}` } },
    }));
  }

  const namespaces = Math.ceil(size.nodes / nodesPerNamespace);
  for (let at = 0; at < namespaces; at++) copy('Namespace', { [sample.namespace]: `team-${at}` });
  const applications = mix
    .flatMap(({ replicas, share }) => Array<number>(Math.round((size.pods * share) / replicas)).fill(replicas))
    .map((replicas, at) => ({
      namespace: `team-${(at >> 1) % namespaces}`,
      name: `app-${at}`,
      replicas,
      hasService: at % 2 === 0,
    }));
  const { clusterIP } = (patternOf('Service').object as Service).spec;
  let pods = 0;
  for (const [at, { namespace, name, replicas, hasService }] of applications.entries()) {
    const renames = { [sample.app]: name, [sample.namespace]: namespace, ...freshUids('Deployment', 'ReplicaSet') };
    copy<Deployment>('Deployment', renames, (made) => scaled(made, replicas));
    copy<ReplicaSet>('ReplicaSet', renames, (made) => scaled(made, replicas));
    if (hasService) copy('Service', { ...renames, [`"${clusterIP}"`]: `"10.96.${1 + (at >> 8)}.${at & 255}"` });
    for (let replica = 0; replica < replicas; replica++) {
      const home = nodes[pods++ % nodes.length] as ThinNode;
      const own = {
        [pod.metadata.name]: `${pod.metadata.generateName}${replica}`,
        [`"${runningStatus.podIP}"`]: `"${home.nextPodIP()}"`,
      };
      copy('Pod', { ...own, ...renames, ...onNode(home) });
    }
  }

  /** Stores what a controller would create, so that the leader finds nothing left to do. */
  function derive(reconcile: ControllerDefinition['reconcile'], keys: Iterable<string>): void {
    const before = { ...contents };
    const context = { newUid, nowWallMs: worldEpochMs, suffix: () => String(uids % 100_000), refusal: null };
    for (const key of new Set(keys)) {
      for (const op of reconcile(before, key, context).steps.flatMap(({ ops }) => ops)) {
        if (op.op === 'create')
          place(contents, op.key, withAt(op.object, 'metadata.resourceVersion', String(state.revision)));
      }
    }
  }

  const services = list(contents, resources.services).map((service) => keyOf(resources.services, service));
  derive(reconcileSlices, services);
  derive(gather, services);
  derive(spareImageController.reconcile, [...spareImageController.allKeys(contents)].filter(Boolean));
  for (const record of list<SpareImages>(contents, spareImages)) {
    const holders = record.holders.map((holder) => ({ ...holder, isReady: true }));
    place(contents, keyOf(spareImages, record), { ...record, holders } as SpareImages);
  }
  return { contents, nodes, applications, pods, runningStatus };
}

const subnetOf = (number: number): string => `100.${65 + (number >> 8)}.${number & 255}`;

function thinNode(number: number): ThinNode {
  let started = 0;
  return {
    number,
    name: `node-${number}`,
    peer: peerId(`12D3Thin${number}`),
    zone: number % 3,
    hostIP: `10.100.${number >> 8}.${number & 255}`,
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
