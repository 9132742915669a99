// Where a pod could go, by brute force and with arithmetic of its own: every node, every condition, no cache.
// For the question whether a pod that waits is right to wait.

import { cpuMilli, memoryBytes } from '../../../../cluster/objects/quantity.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node, Pod, PodTemplateSpec, Taint, Toleration } from '../../../../cluster/objects/types.ts';
import { list, podsOnNode } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { selectsNode, isWitness } from '../facts/objects.ts';
import { claimsAllow } from '../storage/claims.ts';
import { portsClash } from './hostports.ts';
import { isOver, isReady } from '../facts/phases.ts';
import { askedBy, askedTogether } from './scheduling.ts';

/** The name of a node that this pod fits on as things are; null: there is none. */
export function feasibleNode(state: State, pod: Pod): string | null {
  const found = list<Node>(state, resources.nodes)
    .find((node) => isOpenTo(node, pod) && claimsAllow(state, pod, node.metadata.name) && fits(state, node, pod));
  return found?.metadata.name ?? null;
}

function isOpenTo(node: Node, pod: Pod): boolean {
  return isReady(node) && closedTo(node, pod) === null;
}

const cordon: Taint = { key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' };

/** Why this node takes no pod like this, however much room it has; null: it does. */
export function closedTo(node: Node, pod: Pod): string | null {
  const { metadata, spec } = node;
  const { tolerations = [], nodeSelector = {} } = pod.spec;
  const repels = (taint: Taint): boolean => taint.effect !== 'PreferNoSchedule'
    && !tolerations.some((each) => bears(each, taint));
  if (isWitness(node)) return 'is a witness';
  if (spec?.unschedulable === true && repels(cordon)) return 'is cordoned';
  const taint = spec?.taints?.find(repels);
  if (taint !== undefined) return `has the taint ${taint.key}`;
  const missing = Object.entries(nodeSelector).find(([key, value]) => metadata.labels?.[key] !== value);
  if (missing !== undefined) return `has no label ${missing.join('=')}`;
  if (lacksGpus(node, pod)) return 'has no GPU';
  const affinity = pod.spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  return selectsNode(affinity, node) ? null : 'does not match the node affinity';
}

/** Only whether the node has any. Which ones are free, and whether their driver answers, may change at any time. */
export function lacksGpus({ metadata }: Node, { metadata: own, spec }: PodTemplateSpec): boolean {
  const shares = spec.containers.some((container) => container.resources?.limits?.['shoal.dev/shared-gpu'] !== undefined);
  return (shares || own?.annotations?.['shoal.dev/gpu-needs'] !== undefined) && !metadata.annotations?.['shoal.dev/gpus'];
}

/** Kubernetes, "Taints and Tolerations". */
export function bears({ key, operator, value, effect }: Toleration, taint: Taint): boolean {
  const sameEffect = effect === undefined || effect === taint.effect;
  if ((key ?? '') === '') return sameEffect && operator === 'Exists';
  return sameEffect && key === taint.key && (operator === 'Exists' || (value ?? '') === (taint.value ?? ''));
}

function fits(state: State, { metadata, status }: Node, pod: Pod): boolean {
  const has = status?.allocatable ?? status?.capacity ?? {}, asked = askedBy(pod);
  const others = podsOnNode(state, metadata.name).filter((other) => !isOver(other));
  const { cpu, memory } = askedTogether([...others, pod]);
  return (asked.cpu === 0 || cpu <= cpuMilli(has)) && (asked.memory === 0 || memory <= memoryBytes(has))
    && others.length < Number(has['pods'] ?? 0) && !others.some((other) => portsClash(pod, other));
}
