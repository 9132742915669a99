// What the cluster has learned about memory: one record for each workload, and one for each node. The leader writes them.

import { objectKey } from '../../../ids.ts';
import type { ObjectKey } from '../../../ids.ts';
import { estimateLimits } from '../../../limits/memory-estimates.ts';
import type { ControllerName, WorkloadName } from '../../kinds/applications.ts';
import { requestOf } from '../../kinds/requests.ts';
import { controllerOf } from '../../objects.ts';
import { memoryBytes } from '../../quantity.ts';
import { recordResource } from '../../record-kinds.ts';
import type { Container, KubeObject, Pod } from '../../types.ts';
import type { Leak } from './memory-evictions.ts';

/** The most memory that was in use, without page cache and without a margin. */
export interface Peak {
  readonly bytes: number;
  /** Since when all measurements have been well below `bytes`. Absent if the latest one wasn't. */
  readonly lowSinceMs?: number;
}

export interface WorkloadFigures {
  /** The peak of the workload's largest pod. */
  readonly peak: Peak;
  /**
   * Like `peak`, but excluding the measurements of worker nodes, which aren't trusted. Only this value can keep a pod
   * pending.
   */
  readonly confirmed: Peak;
  /** A node on which one of its pods runs, or last ran without being evicted. */
  readonly lastNode?: string;
}

export interface NodeFigures {
  /** The memory available to pods: the machine's total, minus usage outside pods and the eviction threshold. */
  readonly roomBytes: number;
  readonly isWorker: boolean;
  /** Each pod's peak, by pod uid. For an unlisted pod, its workload's estimate is used. */
  readonly pods: Readonly<Record<string, Peak>>;
  /** The highest sum of `pods` before one of them left, since the node last evicted a pod. */
  readonly carriedBytes?: number;
}

export interface WorkloadEstimate extends KubeObject, WorkloadFigures {
  readonly workload: ControllerName;
  readonly leak?: Leak;
  /** The revision whose leak has inflated the peak. The peak is forgotten once that revision is replaced. */
  readonly leakedRevision?: string;
}

export interface NodeEstimate extends KubeObject, NodeFigures {
  /** Set while a pod on this node has exceeded its previous memory peak and is still growing. */
  readonly hasGrowingPod?: true;
}

export const workloadMemories = recordResource('workloadmemory');
export const nodeMemories = recordResource('nodememory');

export const workloadMemoryKey = (name: string): ObjectKey => objectKey(workloadMemories, '', name);
export const nodeMemoryKey = (node: string): ObjectKey => objectKey(nodeMemories, '', node);

export const estimateName = ({ kind, namespace, name }: WorkloadName): string => `${namespace}.${kind}.${name}`;

/**
 * The name of the estimate record for the pod's workload, which all revisions share. Null if the pod has no controller.
 */
export function estimateNameOf(pod: Pod): string | null {
  const workload = estimatedWorkloadOf(pod);
  return workload === null ? null : estimateName(workload);
}

/**
 * Infers the pod's workload from its owner's generated name, because the scheduler's view holds neither ReplicaSets nor
 * Jobs.
 */
export function estimatedWorkloadOf(pod: Pod): ControllerName | null {
  const owner = controllerOf(pod);
  // Validate the owner reference, because the pod's author can put anything in it.
  if (owner === null || !/^\w{1,63}$/.test(owner.kind) || !/^[\w.-]{1,253}$/.test(owner.name)) return null;
  const { apiVersion, kind, name } = owner;
  const { namespace = '', labels } = pod.metadata;
  const hashSuffix = `-${labels?.['pod-template-hash']}`;
  if (kind === 'ReplicaSet' && name.endsWith(hashSuffix))
    return { apiVersion, kind: 'Deployment', namespace, name: name.slice(0, -hashSuffix.length) };
  const cronJob = kind === 'Job' ? /^(.+)-\d{8}$/.exec(name)?.[1] : undefined;
  if (cronJob !== undefined) return { apiVersion, kind: 'CronJob', namespace, name: cronJob };
  return { apiVersion, kind, namespace, name };
}

/** The pod's total memory limit, or Infinity if a container has no limit. */
export function memoryLimitOf(pod: Pod): number {
  const { spec } = pod;
  const ofPod = memoryBytes(spec.resources?.limits);
  if (ofPod > 0) return ofPod;
  const { containers, initContainers = [] } = spec;
  if ([...containers, ...initContainers].some(({ resources }) => memoryBytes(resources?.limits) === 0)) return Infinity;
  // Pass the limits to `requestOf` as requests, because both are totalled over init containers and sidecars by the same
  // rules.
  const atLimit = (each: Container): Container => ({ ...each, resources: { requests: each.resources?.limits ?? {} } });
  return requestOf({ spec: { containers: containers.map(atLimit), initContainers: initContainers.map(atLimit) } })
    .memoryBytes;
}

/** The highest sum of peaks that the node is known to have carried. */
export function carriedBytesOf({ pods, carriedBytes = 0 }: NodeFigures): number {
  const presentBytes = Object.values(pods).reduce((sum, { bytes }) => sum + bytes, 0);
  return Math.max(carriedBytes, presentBytes);
}

export const withMargin = (peakBytes: number): number => Math.ceil(peakBytes * (1 + estimateLimits.marginShare));
