// The real scheduler's view and placement code, fed directly. A trial changes the view and then rolls it back, so it
// costs only what the failure touches.

import { setNodeMemory, setWorkloadMemory } from '../../../actors/leader/scheduler/memory.ts';
import { promisePlace } from '../../../actors/leader/scheduler/promise.ts';
import { preemptAmong } from '../../../actors/leader/scheduler/preemption.ts';
import type { VictimSource } from '../../../actors/leader/scheduler/preemption.ts';
import { PolicyError, profileOf } from '../../../actors/leader/scheduler/profile.ts';
import type { Profile } from '../../../actors/leader/scheduler/profile.ts';
import { createView, updateView } from '../../../actors/leader/scheduler/view.ts';
import { taintUnreachable, taintUnschedulable } from '../../../actors/leader/node/lifecycle.ts';
import { revision } from '../../../cluster/ids.ts';
import type { ObjectKey, ResourceName } from '../../../cluster/ids.ts';
import { keyOf, resources } from '../../../cluster/objects/objects.ts';
import { storageNodes } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { StorageNode } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { candidateOf } from '../../../cluster/objects/kinds/requests.ts';
import type { SchedulingPolicy } from '../../../cluster/objects/records/applications/scheduling-policy.ts';
import { storage } from '../../../cluster/objects/kinds/storage.ts';
import type { KubeObject, Node, Pod, Taint } from '../../../cluster/objects/types.ts';
import { gpuAnnotationsOf } from '../../scenario/file/nodes.ts';
import type { ScenarioNode } from '../../scenario/file/nodes.ts';
import type { Snapshot } from '../copy/types.ts';
import { volumeFilters } from './volume-filters.ts';

export type NodeState = 'ready' | 'cordoned' | 'dead';

export type Decision =
  | { readonly node: string }
  | {
      readonly node: null;
      readonly message: string;
      readonly missingBytes?: number;
      readonly room: { readonly node: string; readonly victims: readonly Pod[] } | null;
    };

const viewed = new Map<string, ResourceName>([
  ['Namespace', resources.namespaces],
  ['Node', resources.nodes],
  ['Pod', resources.pods],
  ['PersistentVolume', storage.volumes],
  ['PersistentVolumeClaim', storage.claims],
  ['StorageClass', storage.classes],
  ['StorageNode', storageNodes],
]);

export class Placer {
  readonly view = createView();
  readonly #snapshot: Snapshot;
  readonly #profile: Profile;
  readonly #objects = new Map<ObjectKey, KubeObject>();
  /** What each changed key held at the checkpoint. */
  readonly #undo = new Map<ObjectKey, KubeObject | null>();
  #podsCounted = 0;

  constructor(snapshot: Snapshot, policy: SchedulingPolicy) {
    const profile = profileOf({ rules: snapshot.platform, ...policy }),
      { foundation, pods } = snapshot.objects;
    this.#snapshot = snapshot;
    // The policy's own filter stays last, so it only sees nodes where the pod fits.
    this.#profile = { ...profile, filters: profile.filters.toSpliced(-1, 0, ...volumeFilters(snapshot)) };
    for (const each of snapshot.memory?.workloads ?? []) setWorkloadMemory(this.view, each.metadata.name, each);
    for (const each of snapshot.memory?.nodes ?? []) setNodeMemory(this.view, each.metadata.name, each);
    for (const node of snapshot.nodes) this.setNode(node, snapshot.down.includes(node.name) ? 'dead' : 'ready');
    // Every node is taken to have the engine of replicated volumes.
    for (const { name } of snapshot.nodes)
      this.put({
        apiVersion: 'v1',
        kind: 'StorageNode',
        metadata: { ...unstored, name },
        problem: null,
      } as StorageNode);
    for (const object of [...foundation, ...pods]) if (viewed.has(object.kind)) this.put(object);
    this.checkpoint();
  }

  setNode(node: ScenarioNode, state: NodeState): void {
    this.put(nodeObject(node, state, this.#snapshot.runtimes[node.name]));
  }

  put(object: KubeObject): void {
    this.#set(keyFor(object), object);
  }

  remove(object: KubeObject): void {
    this.#set(keyFor(object), null);
  }

  checkpoint(): void {
    this.#undo.clear();
    this.#podsCounted = this.view.podsCounted;
  }

  rollBack(): void {
    for (const [key, object] of this.#undo) {
      // The view takes a pod of the same uid for unchanged.
      if (object?.kind === 'Pod') this.#set(key, null);
      this.#set(key, object);
    }
    this.view.podsCounted = this.#podsCounted;
    this.#undo.clear();
  }

  /** `budgetsOf` lets preemption spare pods. Without it, nothing is preempted. */
  decide(pod: Pod, budgetsOf?: VictimSource['budgetsOf'], sparesOf = (_: Pod): number => 0): Decision {
    try {
      const candidate = candidateOf(pod),
        placement = promisePlace(candidate, this.view, this.#profile);
      if (placement.node !== null) return placement;
      // Don't preempt if the pod fits by its requests, and only its estimated memory doesn't fit.
      if (placement.missingBytes !== undefined) return { ...placement, room: null };
      const podsOn = (node: string): Pod[] =>
        [...(this.view.podsByNode.get(node) ?? [])].sort().map((key) => this.#objects.get(key) as Pod);
      const room =
        budgetsOf === undefined
          ? null
          : preemptAmong(candidate, this.view, { podsOn, budgetsOf, sparesOf }, this.#profile);
      return { node: null, message: placement.message, room };
    } catch (error) {
      if (error instanceof PolicyError) return { node: null, message: error.message, room: null };
      throw error;
    }
  }

  #set(key: ObjectKey, object: KubeObject | null): void {
    const previous = this.#objects.get(key) ?? null,
      subject = object ?? previous;
    if (subject === null) return;
    if (!this.#undo.has(key)) this.#undo.set(key, previous);
    if (object === null) this.#objects.delete(key);
    else this.#objects.set(key, object);
    updateView(this.view, {
      type: object === null ? 'DELETED' : 'MODIFIED',
      key,
      object: subject,
      previous,
      revision: revision(0),
    });
  }
}

const keyFor = (object: KubeObject): ObjectKey => keyOf(viewed.get(object.kind) as ResourceName, object);

export const unstored = { uid: '', resourceVersion: '', creationTimestamp: '' };

function nodeObject(node: ScenarioNode, state: NodeState, runtime: string | undefined): Node {
  const { name, labels, capacity } = node,
    unschedulable = state === 'cordoned' || node.unschedulable === true;
  const taints: Taint[] = [...node.taints];
  if (unschedulable) taints.push({ key: taintUnschedulable, effect: 'NoSchedule' });
  if (state === 'dead')
    taints.push({ key: taintUnreachable, effect: 'NoSchedule' }, { key: taintUnreachable, effect: 'NoExecute' });
  const allocatable = {
    ...capacity.extended,
    cpu: `${capacity.cpuMilli}m`,
    memory: `${capacity.memoryBytes}`,
    pods: `${capacity.pods}`,
    'ephemeral-storage': `${capacity.ephemeralStorageBytes ?? 0}`,
  };
  return {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { ...unstored, name, labels, annotations: gpuAnnotationsOf(node) },
    spec: { taints, unschedulable },
    status: {
      allocatable,
      conditions: [{ type: 'Ready', status: state === 'dead' ? 'Unknown' : 'True' }],
      ...(runtime !== undefined && { nodeInfo: { containerRuntimeVersion: runtime } }),
    },
  };
}
