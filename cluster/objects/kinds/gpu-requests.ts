// What a pod asks of a node's GPUs.
//
// A container gets a shared GPU only through the resource, so quotas and grants see every user. The annotation says
// which one. An entry for a container that the pod lacks only places the pod, beside a service that shares its volume.

import { shoalKey } from '../keys.ts';
import { quantityValue } from '../quantity.ts';
import type { Container, Pod } from '../types.ts';
import { isObject, ownValue } from '../values/json.ts';
import type { Json } from '../values/json.ts';
import { having, listOf, matching, optional } from '../values/shape.ts';
import type { PodRequest } from './requests.ts';

/** Its amount is a number of NVIDIA cards, unless the annotation says otherwise. */
export const sharedGpuResource = 'shoal.dev/shared-gpu';
/** Cards that the container has to itself. */
export const exclusiveGpuResource = 'nvidia.com/gpu';
/** JSON: a `GpuNeed` by container name. */
export const gpuNeedsAnnotation = shoalKey('gpu-needs');

export interface GpuNeed {
  /** NVIDIA cards: all that no pod holds, a number of them, or these indexes and UUIDs. */
  readonly nvidia?: 'all' | number | readonly string[] | undefined;
  /** /dev/dri, a file in it, or /dev/kfd, each as `SOURCE:TARGET:PERMISSIONS`. */
  readonly files?: readonly string[] | undefined;
  /** Other vendors' CDI devices. */
  readonly cdi?: readonly string[] | undefined;
}

/** A pod or a template. */
export interface GpuPod {
  readonly metadata?: { readonly annotations?: Readonly<Record<string, string>> | undefined } | undefined;
  readonly spec: Pod['spec'];
}

export interface GpuRequest {
  /** What the pod's containers share, by container name. */
  readonly shared: ReadonlyMap<string, GpuNeed>;
  /** What other pods need that must run on the same node, by their container's name. */
  readonly beside: ReadonlyMap<string, GpuNeed>;
  /** Whether a container asks for `nvidia.com/gpu`. `heldCardsOf` has the amount. */
  readonly isExclusive: boolean;
}

export function gpuRequestOf(pod: GpuPod): GpuRequest {
  const containers = [...(pod.spec.initContainers ?? []), ...pod.spec.containers];
  const needs = parseGpuNeeds(pod.metadata?.annotations?.[gpuNeedsAnnotation] ?? '{}') ?? {};
  const shared = new Map<string, GpuNeed>();
  for (const container of containers) {
    const amount = limitOf(container, sharedGpuResource);
    if (amount > 0) shared.set(container.name, ownValue(needs, container.name) ?? { nvidia: amount });
  }
  return {
    shared,
    beside: new Map(Object.entries(needs).filter(([name]) => !shared.has(name))),
    isExclusive: containers.some((container) => limitOf(container, exclusiveGpuResource) > 0),
  };
}

/** Whether one of the pod's own containers gets a GPU, shared or not. */
export function usesGpu({ spec }: Pick<Pod, 'spec'>): boolean {
  const asks = (container: Container): boolean =>
    limitOf(container, sharedGpuResource) > 0 || limitOf(container, exclusiveGpuResource) > 0;
  return spec.containers.some(asks) || (spec.initContainers ?? []).some(asks);
}

/** Whether the pod gets a GPU, or must run beside one that does. */
export const concernsGpus = (pod: GpuPod): boolean =>
  pod.metadata?.annotations?.[gpuNeedsAnnotation] !== undefined || usesGpu(pod);

/** How many cards the pod has to itself. */
export const heldCardsOf = ({ others }: Pick<PodRequest, 'others'>): number =>
  (others.find(([name]) => name === exclusiveGpuResource)?.[1] ?? 0) / 1000;

function limitOf({ resources }: Container, resource: string): number {
  const amount = resources?.limits?.[resource];
  return amount === undefined ? 0 : (quantityValue(String(amount)) ?? 0);
}

export const gpuFilePattern = /^\/dev\/(kfd|dri(\/(card|renderD)\d+)?):\/[^:,]+:[rwm]{1,3}$/;
/** An index or a UUID. */
export const cardIdPattern = /^(0|[1-9]\d{0,2}|GPU-[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12})$/;
export const cdiNamePattern = /^[a-z][\w.-]*\/[a-z][\w.-]*=[\w.:-]+$/i;

const isCardList = listOf(matching(cardIdPattern));
const isNeed = having({
  nvidia: optional((value) => {
    if (Array.isArray(value)) return value.length > 0 && isCardList(value);
    return value === 'all' || (Number.isSafeInteger(value) && Number(value) > 0);
  }),
  files: optional(listOf(matching(gpuFilePattern))),
  cdi: optional(listOf(matching(cdiNamePattern))),
});

/** Null if the annotation isn't valid. */
export function parseGpuNeeds(annotation: string): Readonly<Record<string, GpuNeed>> | null {
  try {
    const parsed = JSON.parse(annotation) as Json;
    return isObject(parsed) && Object.values(parsed).every(isNeed) ? (parsed as Record<string, GpuNeed>) : null;
  } catch {
    return null;
  }
}
