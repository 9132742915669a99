// A cluster without Raft, gossip or kubelets: the real scheduler's view and placement code, fed directly.

import { taintUnreachable } from '../../../actors/leader/node/lifecycle.ts';
import { planRepair } from '../../../actors/leader/planner/plan.ts';
import type { Plan, PlannerInput } from '../../../actors/leader/planner/plan.ts';
import { usesEstimates } from '../../../actors/leader/scheduler/memory-fit.ts';
import {
  hasEstimates,
  learnedBytes,
  setNodeMemory,
  setWorkloadMemory,
} from '../../../actors/leader/scheduler/memory.ts';
import { placePod, prepareChecks } from '../../../actors/leader/scheduler/placement.ts';
import { content } from '../../../actors/leader/scheduler/plugin.ts';
import type { Filter, PreparedFilter } from '../../../actors/leader/scheduler/plugin.ts';
import { gpuRequestOf, gpuResource } from '../../../actors/leader/scheduler/policies.ts';
import { preemptAmong } from '../../../actors/leader/scheduler/preemption.ts';
import type { VictimSource } from '../../../actors/leader/scheduler/preemption.ts';
import { profileOf } from '../../../actors/leader/scheduler/profile.ts';
import type { Profile } from '../../../actors/leader/scheduler/profile.ts';
import {
  addNodes,
  assumePod,
  countPod,
  createView,
  forgetPod,
  updateView,
  weightOf,
} from '../../../actors/leader/scheduler/view.ts';
import type { ClusterView, NodeView } from '../../../actors/leader/scheduler/view.ts';
import { present } from '../../../cluster/assert.ts';
import { revision } from '../../../cluster/ids.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { keyOf, resources } from '../../../cluster/objects/objects.ts';
import { candidateOf } from '../../../cluster/objects/kinds/requests.ts';
import type { Candidate } from '../../../cluster/objects/kinds/requests.ts';
import { estimateNameOf } from '../../../cluster/objects/records/memory/memory-estimates.ts';
import { movingToAnnotation } from '../../../cluster/objects/records/applications/moves.ts';
import type { PolicyMove, SchedulingPolicy } from '../../../cluster/objects/records/applications/scheduling-policy.ts';
import { wholeMebibytes } from '../../../cluster/objects/values/amounts.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { Node, Pod, Taint } from '../../../cluster/objects/types.ts';
import { hash32, hashText } from '../../../cluster/random.ts';
import { gpuAnnotationsOf } from '../../scenario/file/nodes.ts';
import type { ScenarioNode } from '../../scenario/file/nodes.ts';
import type { Template } from '../model/types.ts';
import { adjusted, gpuDevicesFilter, perDevice, tightestDevices, wholeGpu } from './gpus.ts';
import type { DeviceChooser } from './gpus.ts';
import { bestNodes } from './ranking.ts';
import { ScoreCache } from './score-cache.ts';
import { searchScored } from './scored-search.ts';

export interface ClusterOptions {
  readonly policy: SchedulingPolicy;
  readonly seed: number;
  readonly chooseDevices?: DeviceChooser | undefined;
  /** A node label over which each service prefers to spread. */
  readonly spread?: string | undefined;
  /** Lets the policy's scores be cached. See `LabPolicy`. */
  readonly scoreKey?: ((pod: Candidate) => string | number) | undefined;
  /**
   * Promises that nothing looks at single placed pods, as affinity, the planner or a user's score would. The view then
   * gets only each node's sums, which saves much of the cost of a large gang.
   */
  readonly sumsOnly?: boolean;
}

/** In thousandths. */
export interface Amounts {
  cpu: number;
  gpu: number;
}

export interface Binding extends Readonly<Amounts> {
  readonly node: string;
  /** The node's index in the scheduler's view. */
  readonly position: number;
  readonly candidate: Candidate;
  readonly key: ObjectKey;
  readonly devices: readonly number[];
  /** False once the pod is removed, and while it is lifted. */
  isCounted: boolean;
}

export interface Rejection {
  readonly node: null;
  readonly filters: readonly string[];
}

/** The nodes that a gang may use. */
interface Scope {
  readonly usesSpares: boolean;
  readonly allows: ((node: NodeView) => boolean) | undefined;
}

export const unreachable: Taint = { key: taintUnreachable, effect: 'NoExecute' };
const maxPerNodeAnnotation = 'lab.shoal.dev/max-per-node';

export class LabCluster {
  readonly nodes: readonly ScenarioNode[];
  readonly policy: SchedulingPolicy;
  readonly isKubernetes: boolean;
  readonly sumsOnly: boolean;
  readonly capacity: Amounts = { cpu: 0, gpu: 0 };
  readonly allocated: Amounts = { cpu: 0, gpu: 0 };
  /** The positions of the empty nodes that take only the replacements of gangs' pods. */
  readonly spares = new Set<number>();
  readonly #view = createView();
  readonly #profile: Profile;
  readonly #options: ClusterOptions;
  readonly #scores: ScoreCache | null;
  readonly #prototypes = new Map<Template, Candidate>();
  readonly #bindings = new Map<ObjectKey, Binding>();
  /** Set while `placeMany` runs. */
  #scope: Scope | null = null;
  #pods = 0;
  #plans = 0;
  #firstProposal: PolicyMove | undefined;

  constructor(nodes: readonly ScenarioNode[], options: ClusterOptions) {
    const profile = profileOf(options.policy);
    // The policy's own filter stays last, so it only sees nodes where the pod fits.
    const filters = profile.filters.toSpliced(-1, 0, gpuDevicesFilter, maxPerNodeFilter, this.#scopeFilter());
    this.#profile = { ...profile, filters, plan: profile.plan && this.#notingProposals(profile.plan) };
    this.policy = options.policy;
    this.isKubernetes = options.policy.rules === 'kubernetes';
    this.#options = options;
    this.sumsOnly = options.sumsOnly ?? false;
    this.#scores = options.scoreKey === undefined ? null : new ScoreCache(options.scoreKey);
    this.nodes = nodes;
    addNodes(
      this.#view,
      nodes.map((node) => nodeObject(node, true)),
    );
    for (const node of this.#view.ordered) {
      const gpu = node.allocatable.others.get(gpuResource) ?? 0;
      node.gpus = Array.from({ length: gpu / wholeGpu }, () => wholeGpu);
      this.capacity.cpu += node.allocatable.cpuMilli;
      this.capacity.gpu += gpu;
    }
  }

  /** For reading only. */
  get view(): ClusterView {
    return this.#view;
  }

  setReady(node: ScenarioNode, ready: boolean): void {
    const object = nodeObject(node, ready),
      key = keyOf(resources.nodes, object);
    updateView(this.#view, { type: 'MODIFIED', key, object, previous: null, revision: revision(0) });
  }

  /** Schedules a new pod, on the nominated node if it fits there. Preemption spares the pods that were placed first. */
  place(template: Template, nowMs = 0, nominatedNodeName?: string): Binding | Rejection {
    const fresh = this.#newPod(template, nowMs),
      { pod } = fresh;
    const candidate =
      nominatedNodeName === undefined ? fresh : { ...fresh, pod: { ...pod, status: { nominatedNodeName } } };
    const scored =
      nominatedNodeName === undefined ? searchScored(candidate, this.#view, this.#profile, this.#scores) : null;
    const placement = scored ?? placePod(candidate, this.#view, this.#profile);
    return placement.node === null ? placement : this.#bind(fresh, this.#view.nodes.get(placement.node) as NodeView);
  }

  #bind(candidate: Candidate, node: NodeView): Binding {
    const { chooseDevices = tightestDevices } = this.#options;
    const binding = {
      node: node.name,
      position: node.position,
      candidate,
      key: keyOf(resources.pods, candidate.pod),
      cpu: candidate.request.cpuMilli,
      gpu: gpuRequestOf(candidate),
      devices: chooseDevices(candidate, node),
      isCounted: false,
    };
    this.#add(binding, candidate.pod);
    return binding;
  }

  #add(binding: Binding, pod: Pod): void {
    this.#account(binding, 1);
    if (this.sumsOnly) return this.#addToSums(binding, 1);
    assumePod(this.#view, binding.key, pod, binding.node);
    this.#bindings.set(binding.key, binding);
  }

  #addToSums({ position, candidate }: Binding, sign: 1 | -1): void {
    const view = this.#view;
    const node = view.ordered[position] as NodeView;
    countPod(node, candidate, sign);
    view.podCounts[position] = node.used.pods;
    view.lastVersion += 1;
    view.versions[position] = view.lastVersion;
    if (sign > 0) view.podsCounted += 1;
  }

  /** Schedules up to `count` pods of a gang, on the nodes in `scope`. */
  placeMany(template: Template, count: number, nowMs: number, scope: Scope): Binding[] {
    this.#scope = scope;
    const bindings: Binding[] = [];
    const prototype = this.#prototypeOf(template);
    // A ranking covers only the scheduler's sample of a large cluster, so rank again when it is used up.
    for (let before = -1; before < bindings.length && bindings.length < count;) {
      before = bindings.length;
      for (const node of bestNodes(prototype, this.#view, this.#profile, hash32(this.#options.seed, this.#pods))) {
        if (bindings.push(this.bindOn(template, node, nowMs)) === count) break;
      }
    }
    while (bindings.length < count) {
      const result = this.place(template, nowMs);
      if (result.node === null) break;
      bindings.push(result);
    }
    this.#scope = null;
    return bindings;
  }

  /** Puts a pod of a gang on this node, without asking the filters. */
  bindOn(template: Template, node: NodeView, nowMs: number): Binding {
    if (!this.sumsOnly) return this.#bind(this.#newPod(template, nowMs), node);
    // The count of pods seeds the ties, so it advances either way.
    this.#pods += 1;
    return this.#bind(this.#prototypeOf(template), node);
  }

  /**
   * Each node's sum of the scores that the policy itself defines or weighs, or NaN where it rejects the node. Null if
   * it has no such score.
   */
  ownScores(template: Template, nodes: readonly NodeView[], nowMs: number): number[] | null {
    const { evaluate, scores } = this.#profile;
    const weighed = scores.filter(({ name }) => this.policy.weights?.[name] !== undefined);
    if ((evaluate === null && weighed.length === 0) || nodes.length === 0) return null;
    const candidate = this.#newPod(template, nowMs);
    const verdicts = evaluate?.(candidate, nodes, this.#view) ?? nodes.map(() => 0);
    let totals = verdicts.map((verdict) => (typeof verdict === 'number' ? verdict : Number.NaN));
    for (const { weight, rate } of weighed) {
      const rates = rate(candidate, nodes, this.#view);
      totals = totals.map((total, at) => total + weight * (rates[at] ?? 0));
    }
    return totals;
  }

  /** Removes these pods for a trial, and returns a function that puts them back. */
  lift(bindings: readonly Binding[]): () => void {
    const lifted = bindings.map((binding) => ({
      binding,
      pod: this.sumsOnly ? binding.candidate.pod : this.podOf(binding),
    }));
    for (const binding of bindings) this.remove(binding);
    return () => {
      for (const { binding, pod } of lifted) this.#add(binding, pod);
    };
  }

  /** The filters that apply to such a pod. Empty if one of them rejects it outright. */
  checksFor(template: Template, scope: Scope | null = null): readonly PreparedFilter[] {
    this.#scope = scope;
    const checks = prepareChecks(this.#prototypeOf(template), this.#view, this.#profile);
    this.#scope = null;
    return 'reason' in checks ? [] : checks;
  }

  /** The pods that the real scheduler would preempt for a new pod, or null if that wouldn't help. */
  victimsFor(
    template: Template,
    sparesOf?: (binding: Binding) => number,
  ): { readonly node: string; readonly victims: readonly Binding[] } | null {
    const view = this.#view;
    const source: VictimSource = {
      podsOn: (node) => [...(view.podsByNode.get(node) ?? [])].flatMap((key) => view.pods.get(key)?.pod ?? []),
      budgetsOf: () => [],
      sparesOf: (pod) => sparesOf?.(this.bindingOf(pod)) ?? 0,
      count: this.#countDevices,
    };
    const room = preemptAmong(this.#prototypeOf(template), view, source, this.#profile);
    return room === null ? null : { node: room.node, victims: room.victims.map((pod) => this.bindingOf(pod)) };
  }

  plan(input: Omit<PlannerInput, 'view' | 'profile'>): Plan | null {
    const plan = planRepair({ ...input, view: this.#view, profile: this.#profile, count: this.#countDevices });
    if (plan !== null) this.#plans += 1;
    return plan;
  }

  warnings(): string[] {
    return [...this.#proposalWarnings(), ...this.#sizeWarnings()];
  }

  #proposalWarnings(): string[] {
    const move = this.#firstProposal;
    if (move === undefined || this.#plans > 0) return [];
    const example = JSON.stringify(move, ['pod', 'to', 'for']);
    const isKnown = move.to === null || this.#view.nodes.has(move.to);
    const advice = isKnown ? 'see docs/reference/proposing-moves.md' : 'there is no such node';
    return [`the planner's rules allowed none of the moves that the policy proposed, such as ${example}; ${advice}`];
  }

  #sizeWarnings(): string[] {
    for (const [{ service }, { request }] of this.#prototypes) {
      const isLargeEnough = ({ capacity }: ScenarioNode): boolean =>
        capacity.cpuMilli >= request.cpuMilli && capacity.memoryBytes >= request.memoryBytes;
      if (this.nodes.some(isLargeEnough)) continue;
      const size = `${request.cpuMilli / 1000} cores and ${wholeMebibytes(request.memoryBytes)}`;
      return [`no node is large enough for ${service?.name ?? 'a task'}, which requests ${size}; check the units`];
    }
    return [];
  }

  bindingOf(pod: Pod): Binding {
    return present(this.#bindings.get(keyOf(resources.pods, pod)), 'the binding of a placed pod');
  }

  podOf({ key }: Binding): Pod {
    return present(this.#view.pods.get(key), 'a bound pod').pod;
  }

  /** Builds the Pod that represents a pending replica in the planner's input. */
  waitingPod(template: Template, name: string): Pod {
    const { pod } = this.#prototypeOf(template);
    return { ...pod, metadata: { ...pod.metadata, name, uid: name } };
  }

  /** Reserves room on the node for a pending pod. A null node releases the reservation. */
  nominate(pod: Pod, node: string | null): void {
    const key = keyOf(resources.pods, pod);
    if (node === null) this.#view.nominated.delete(key);
    else this.#view.nominated.set(key, { node, ...weightOf(pod) });
  }

  /** Marks a pod as moving to `node`, so that later plans treat its room as freed. Null removes the mark. */
  setDestination({ key }: Binding, node: string | null): void {
    const placed = this.#view.pods.get(key);
    // A pod that was lifted for a preemption has left the view.
    if (placed === undefined) return;
    const { [movingToAnnotation]: _, ...others } = placed.pod.metadata.annotations ?? {};
    const annotations = node === null ? others : { ...others, [movingToAnnotation]: node };
    placed.pod = { ...placed.pod, metadata: { ...placed.pod.metadata, annotations } };
  }

  /** Tells the scheduler how much memory a service's pods were seen to use. */
  setPeak(template: Template, bytes: number): void {
    for (const { name, capacity } of hasEstimates(this.#view) ? [] : this.nodes) {
      setNodeMemory(this.#view, name, { roomBytes: capacity.memoryBytes, isWorker: false, pods: {} });
    }
    const name = present(estimateNameOf(this.#prototypeOf(template).pod), "the name of a service's estimate");
    setWorkloadMemory(this.#view, name, { peak: { bytes }, confirmed: { bytes } });
  }

  /** The service's estimated peak memory. 0 if it is unknown, or if the policy ignores estimates. */
  learnedBytes(template: Template): number {
    if (!hasEstimates(this.#view) || !usesEstimates(this.policy)) return 0;
    return learnedBytes(this.#view, this.#prototypeOf(template).pod);
  }

  /** Whether one of these nodes passes the filters. Much cheaper than a search of the whole cluster. */
  fitsOnAny(template: Template, names: readonly string[]): boolean {
    const checks = prepareChecks(this.#prototypeOf(template), this.#view, this.#profile);
    return (
      !('reason' in checks) &&
      names.some((name) => checks.every(({ check }) => check(this.#view.nodes.get(name) as NodeView).length === 0))
    );
  }

  remove(binding: Binding): void {
    // A preempted pod may have been lifted already.
    if (!binding.isCounted) return;
    this.#account(binding, -1);
    if (this.sumsOnly) return this.#addToSums(binding, -1);
    this.#bindings.delete(binding.key);
    forgetPod(this.#view, binding.key);
  }

  #scopeFilter(): Filter {
    const reasons = ['node(s) were spares, or outside the domain of the gang'];
    return {
      name: 'GangScope',
      helpedBy: () => false,
      prepare: () => {
        const { usesSpares = false, allows } = this.#scope ?? {};
        if ((usesSpares || this.spares.size === 0) && allows === undefined) return null;
        // A trial copy of a node has the same position.
        const isClosed = ({ position }: NodeView): boolean => !usesSpares && this.spares.has(position);
        return (node) => (isClosed(node) || allows?.(node) === false ? reasons : content);
      },
    };
  }

  readonly #countDevices = (trial: NodeView, pod: Pod, sign: 1 | -1): void => {
    // Count no GPUs for a pod that the planner is only considering, because it has no binding yet.
    const { gpu = 0, devices = [] } = this.#bindings.get(keyOf(resources.pods, pod)) ?? {};
    if (gpu > 0) trial.gpus = adjusted(trial.gpus ?? [], devices, -sign * perDevice(gpu));
  };

  #notingProposals(plan: NonNullable<Profile['plan']>): Profile['plan'] {
    return (cluster) => {
      const moves = plan(cluster);
      this.#firstProposal ??= moves[0];
      return moves;
    };
  }

  #account(binding: Binding, sign: number): void {
    const { position, cpu, gpu, devices } = binding;
    binding.isCounted = sign > 0;
    const node = this.#view.ordered[position] as NodeView;
    if (gpu > 0) node.gpus = adjusted(node.gpus ?? [], devices, -sign * perDevice(gpu));
    this.allocated.cpu += sign * cpu;
    this.allocated.gpu += sign * gpu;
  }

  #prototypeOf(template: Template): Candidate {
    let prototype = this.#prototypes.get(template);
    if (prototype === undefined) {
      this.#prototypes.set(template, (prototype = candidateOf(podObject(template, this.#options.spread))));
      this.#view.namespaces.set(template.namespace, { 'kubernetes.io/metadata.name': template.namespace });
    }
    return prototype;
  }

  #newPod(template: Template, nowMs: number): Candidate {
    const prototype = this.#prototypeOf(template),
      { pod } = prototype;
    const name = `pod-${(this.#pods += 1)}`,
      uid = `${hash32(this.#options.seed, this.#pods)}-${name}`;
    return {
      ...prototype,
      pod: { ...pod, metadata: { ...pod.metadata, name, uid, creationTimestamp: rfc3339(nowMs) } },
    };
  }
}

const maxPerNodeFilter: Filter = {
  name: 'MaxPerNode',
  room: true,
  helpedBy: ({ type }) => type === 'roomFreed',
  prepare({ pod, owner }) {
    const limit = pod.metadata.annotations?.[maxPerNodeAnnotation],
      reasons = ['node(s) had too many replicas'];
    if (limit === undefined || owner === null) return null;
    return ({ owners }) => ((owners.get(owner) ?? 0) < Number(limit) ? content : reasons);
  },
};

const unstored = { uid: '', resourceVersion: '', creationTimestamp: '' };

function nodeObject(node: ScenarioNode, ready: boolean): Node {
  const { name, labels, taints, capacity } = node;
  const allocatable = {
    ...capacity.extended,
    cpu: `${capacity.cpuMilli}m`,
    memory: `${capacity.memoryBytes}`,
    pods: `${capacity.pods}`,
    'ephemeral-storage': `${capacity.ephemeralStorageBytes ?? 0}`,
  };
  const platform = { 'kubernetes.io/os': 'linux', 'kubernetes.io/arch': 'amd64' };
  return {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { ...unstored, name, labels: { ...platform, ...labels }, annotations: gpuAnnotationsOf(node) },
    spec: { taints: ready ? taints : [...taints, { ...unreachable, effect: 'NoSchedule' }] },
    status: { allocatable, conditions: [{ type: 'Ready', status: ready ? 'True' : 'Unknown' }] },
  };
}

export function podObject({ service, namespace, labels, spec }: Template, topologyKey: string | undefined): Pod {
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { ...unstored, name: '', namespace, labels }, spec };
  if (service === null) return pod;
  const { name, maxPerNode } = service;
  // Hash a name that isn't a valid object name. CSV files allow any name, but memory estimates need a valid one.
  const validName = /^[\w.-]{1,253}$/.test(name) ? name : `service-${hashText(name)}`;
  const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'ReplicaSet', name: validName, uid: name, controller: true }];
  const annotations = maxPerNode === undefined ? {} : { [maxPerNodeAnnotation]: `${maxPerNode}` };
  const topologySpreadConstraints = [...(spec.topologySpreadConstraints ?? [])];
  if (topologyKey !== undefined) {
    const labelSelector = { matchLabels: labels };
    topologySpreadConstraints.push({ topologyKey, labelSelector, maxSkew: 1, whenUnsatisfiable: 'ScheduleAnyway' });
  }
  const metadata = { ...pod.metadata, ownerReferences, annotations };
  return { ...pod, metadata, spec: { ...spec, topologySpreadConstraints } };
}

/** The `cpuAllocated` and `gpuAllocated` metrics, for the resources that the cluster has. */
export function allocationMetrics(allocated: Amounts, capacity: Amounts): Record<string, number> {
  const present = (['cpu', 'gpu'] as const).filter((resource) => capacity[resource] > 0);
  return Object.fromEntries(present.map((each) => [`${each}Allocated`, (100 * allocated[each]) / capacity[each]]));
}
