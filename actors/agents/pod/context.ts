// What a pod actor knows: the pod as the state has it, what the runtime said of its sandbox and containers,
// and the state of its volumes. Plain data, which the machines' guards read.
// What always holds: facts never go back (created → running → exited); a container that the runtime no longer
// has is kept as `gone`, for its exit code and its number are still needed.

import type { MemoryCause } from '../../../cluster/objects/records/memory/memory-evictions.ts';
import { assert } from '../../../cluster/assert.ts';
import type { ContainerFact, ContainerResources, PodIdentity, SandboxFact } from '../../../cluster/ports.ts';
import type { ConfigMap, Container, ContainerStatus, Pod, Secret, Service } from '../../../cluster/objects/types.ts';
import { initContainersOf, ephemeralContainersOf, containersOf } from '../../../cluster/objects/kinds/pod-containers.ts';
import type { RuntimeClass } from '../../../cluster/objects/kinds/runtime-class.ts';
import type { ProbeCount } from './probe-counts.ts';
import type { ServiceOutage } from './service-returns.ts';

export { initContainersOf, ephemeralContainersOf, sidecarsOf, containersOf } from '../../../cluster/objects/kinds/pod-containers.ts';

export interface Time { readonly nowMs: number; readonly wallMs: number }

export interface KnownSandbox { readonly fact: SandboxFact; readonly seenMs: number }

export interface KnownContainer {
  readonly fact: ContainerFact;
  /** When it was first heard of, monotonic. */
  readonly seenMs: number;
  /** When it exited, on the monotonic clock; null while it has not. */
  readonly exitedMs: number | null;
  /** The runtime does not have it any more. */
  readonly gone: boolean;
  /** A stop was answered, so it has exited; the fact that says how is still to come. */
  readonly stopped: boolean;
  /** Read from the pod's status, because the runtime had forgotten how it ended. */
  readonly restored?: true;
  /** Why it ended, where its exit code does not say. */
  readonly cause: 'ContainerCannotRun' | 'ContainerStatusUnknown' | 'Fenced' | null;
}

export interface Trouble { readonly reason: string; readonly message: string }

/** How it ended, where not the exit codes decide: rejected, evicted, or over its deadline. */
export interface Verdict {
  readonly reason: string;
  readonly message: string;
  /** The node ended the pod for its own reasons, so the pod gets the DisruptionTarget condition. */
  readonly disruption?: true;
  /** The pod itself made its node short. A Job's pod then gets no such condition, so that it counts as failed. */
  readonly isCulprit?: true;
  /** The pod itself made its node short of memory. */
  readonly memoryCause?: MemoryCause;
}

export interface PodContext {
  /** The stored pod, but with the resources that this node has allocated to it. */
  pod: Pod;
  /** The stored pod asks for other resources. `refusal`: why it doesn't get them now. */
  resize?: { readonly desired: Pod; readonly refusal: Trouble | null } | undefined;
  /** The pod was adopted, and the kubelet has yet to check its allocation against the current state. */
  unreviewed?: boolean;
  /** By container name: the resources that the runtime last accepted. Its reports can be older than that. */
  applied?: Map<string, { readonly id: string; readonly resources: ContainerResources }>;
  /** The ids of the runs that the last restart of all containers ended. */
  superseded?: ReadonlySet<string>;
  /** The ids of the runs that the node last killed to free memory, while keeping the pod. */
  killedForMemory?: readonly string[];
  /** The object is gone from the state: nothing is written any more. */
  removed: boolean;
  /** The state has it as Succeeded or Failed: nothing is ever started. */
  finished: boolean;
  /** When `activeDeadlineSeconds` are over, on the monotonic clock. */
  deadlineAtMs: number | null;
  startedWallMs: number;
  sandboxes: readonly KnownSandbox[];
  sandboxAttempts: number;
  /** Sorted by name, then attempt. */
  containers: readonly KnownContainer[];
  /** A create call is in flight, so another sandbox may appear. */
  creatingSandbox: boolean;
  volumes: 'unknown' | 'mounting' | 'mounted' | 'unmounting' | 'unmounted';
  /** The last failure while they were `mounting`. */
  mountError?: Partial<Trouble>;
  probes?: ProbeCount[];
  /** Why the node keeps the pod's containers stopped. */
  hold?: Trouble | undefined;
}

export interface PodInput {
  readonly pod: Pod;
  readonly sandboxes: readonly SandboxFact[];
  readonly containers: readonly ContainerFact[];
  readonly verdict: Verdict | null;
  readonly time: Time;
}

export type PodEvent =
  | { readonly type: 'sandbox'; readonly sandbox: SandboxFact }
  | { readonly type: 'sandbox-gone'; readonly id: string }
  | { readonly type: 'container'; readonly container: ContainerFact }
  | { readonly type: 'container-gone'; readonly id: string }
  /** All that the runtime has of this pod, asked for at `askedMs`. */
  | {
      readonly type: 'listed'; readonly askedMs: number;
      readonly sandboxes: readonly SandboxFact[]; readonly containers: readonly ContainerFact[];
    };

export interface Lookup {
  configMap(namespace: string, name: string): ConfigMap | null;
  secret(namespace: string, name: string): Secret | null;
  /** Whether the namespace is confined, or PodSecurity keeps its pods from the host. */
  isConfined?(namespace: string): boolean;
  runtimeClass?(name: string): RuntimeClass | null;
  /** Whether the name stands for an image in the cluster's store. */
  pushedDigest?(image: string): string | undefined;
  /** Sorted by name. */
  services(namespace: string): readonly Service[];
  /** The latest outage of each deployed service in the namespace, if it is over. */
  endedOutages?(namespace: string): readonly ServiceOutage[];
}

/** The newest attempt of a container, whether or not the runtime still has it. */
export function newest(context: PodContext, name: string): KnownContainer | null {
  return context.containers.findLast((known) => known.fact.name === name) ?? null;
}

/** The newest attempt in this sandbox. */
export function newestIn(context: PodContext, sandbox: string, name: string): KnownContainer | null {
  return context.containers.findLast(({ fact }) => fact.name === name && fact.sandbox === sandbox) ?? null;
}

/** The sandbox of the highest attempt. */
export const currentSandbox = (context: PodContext): KnownSandbox | null => context.sandboxes.at(-1) ?? null;

export function containerNamed(pod: Pod, name: string): Container {
  const container = containersOf(pod).find((each) => each.name === name);
  assert(container !== undefined, 'a pod never loses a container');
  return container;
}

export const isEphemeral = (pod: Pod, container: string): boolean =>
  ephemeralContainersOf(pod).some(({ name }) => name === container);

export type Role = 'init' | 'sidecar' | 'app' | 'ephemeral';

export function roleOf(pod: Pod, name: string): Role {
  const init = initContainersOf(pod).find((each) => each.name === name);
  if (init !== undefined) return init.restartPolicy === 'Always' ? 'sidecar' : 'init';
  return isEphemeral(pod, name) ? 'ephemeral' : 'app';
}

const lists = {
  init: 'initContainer', sidecar: 'initContainer', app: 'container', ephemeral: 'ephemeralContainer',
} as const;

/** How an Event refers to a container. */
export const fieldPathOf = (pod: Pod, name: string): string => `spec.${lists[roleOf(pod, name)]}s{${name}}`;

export function storedStatus(pod: Pod, name: string): ContainerStatus | undefined {
  return pod.status?.[`${lists[roleOf(pod, name)]}Statuses`]?.find((status) => status.name === name);
}

/** The stored status counts too, because the runtime may have lost the earlier attempts. */
export function nextAttempt(context: PodContext, name: string): number {
  const status = storedStatus(context.pod, name);
  const ran = status?.containerID !== undefined || status?.lastState?.terminated !== undefined;
  return Math.max(ran ? (status.restartCount ?? 0) : -1, newest(context, name)?.fact.attempt ?? -1) + 1;
}

export const isDeleted = ({ removed, pod }: PodContext): boolean =>
  removed || pod.metadata.deletionTimestamp !== undefined;

export const identityOf = ({ metadata: { namespace = '', name, uid } }: Pod): PodIdentity => ({ namespace, name, uid });
