// Says how many ready replicas a workload needs in order to serve, and where that number comes from.

import { shoalKey } from '../keys.ts';
import type { KubeObject, PodTemplateSpec } from '../types.ts';
import { isBuiltIn } from './applications.ts';
import { runsMajorityVote, runsQuorum } from './pod-data.ts';

/** The annotation that says how many ready replicas a workload needs: a number, or `majority`. */
export const needsAnnotation = shoalKey('needs-replicas');

export interface Needs {
  readonly replicas: number;
  /**
   * Where the number of needed replicas comes from.
   * - `annotation`: with fewer replicas, the workload is down.
   * - `budget`: with fewer, the workload is below its disruption budget, but serves as long as one replica is ready.
   * - `image`: the image's program usually needs a quorum. This is a guess, which is reported as "not checked" and
   *   raises no alarm.
   * - `default`: nothing says that one replica is too few.
   */
  readonly source: 'annotation' | 'budget' | 'image' | 'default';
  /** The annotation's value, if it was ignored because it is neither a positive number nor `majority`. */
  readonly invalid?: string;
}

export interface Replicated {
  readonly kind: string;
  /** The workload's object. Absent if it is deleted, or hidden from the caller. */
  readonly object?: (KubeObject & { readonly spec?: { readonly template?: PodTemplateSpec } }) | null | undefined;
  readonly pods: readonly PodTemplateSpec[];
  /** The desired replica count. */
  readonly replicas: number;
  /** The ready pods required by each disruption budget that covers only this workload's pods. */
  readonly budgetMinimums?: readonly number[];
}

/** Kinds whose pods never form a quorum, because they are interchangeable or run one per node. */
const kindsWithoutQuorum = new Set(['Deployment', 'ReplicaSet', 'ReplicationController', 'DaemonSet']);

export function needsOf(workload: Replicated): Needs {
  const stated = statedNeed(workload)?.trim();
  if (stated === undefined) return impliedNeeds(workload);
  if (stated === 'majority') return { replicas: majorityOf(workload.replicas), source: 'annotation' };
  if (/^[1-9]\d*$/.test(stated)) return { replicas: Number(stated), source: 'annotation' };
  return { ...impliedNeeds(workload), invalid: stated };
}

/** With fewer ready replicas than this, the workload is known to be down. */
export const replicasToServe = ({ replicas, source }: Needs): number => (source === 'annotation' ? replicas : 1);

/** Whether the user has stated how many replicas the workload needs, with the annotation or a disruption budget. */
export const isStated = ({ source }: Needs): boolean => source === 'annotation' || source === 'budget';

function statedNeed({ object, pods }: Replicated): string | undefined {
  for (const holder of [object, object?.spec?.template, ...pods]) {
    const value = holder?.metadata?.annotations?.[needsAnnotation];
    if (typeof value === 'string') return value;
  }
  return undefined;
}

function impliedNeeds({ kind, object, pods, replicas, budgetMinimums = [] }: Replicated): Needs {
  const budgeted = Math.max(0, ...budgetMinimums);
  if (budgeted > 0) return { replicas: budgeted, source: 'budget' };
  // Read `spec.template` only from built-in kinds. In a custom resource, that field could hold anything.
  const template = object && isBuiltIn(object) ? object.spec?.template : undefined;
  const spec = (pods[0] ?? template)?.spec;
  const mayVote = replicas > 1 && !kindsWithoutQuorum.has(kind);
  if (!mayVote || spec === undefined || !runsQuorum(spec)) return { replicas: 1, source: 'default' };
  return { replicas: runsMajorityVote(spec) ? majorityOf(replicas) : 1, source: 'image' };
}

const majorityOf = (replicas: number): number => Math.floor(replicas / 2) + 1;
