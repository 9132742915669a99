// Priority: a pod gets its priority from its PriorityClass, or from the one that is the default; of these
// there is one at most.
//
// Source of facts: Kubernetes plugin/pkg/admission/priority (messages; what an update keeps; of several
// defaults the one with the lowest value counts), pkg/apis/scheduling (the two classes of the system).
// What always holds: the number in the pod is never the client's own.

import { objectKey } from '../../ids.ts';
import { get, list } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import { priorityClasses, systemPriorityClasses } from '../resources/classes.ts';
import type { Problem } from '../../protocol/status.ts';
import type { KubeObject, Pod } from '../../objects/types.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';

interface PriorityClass extends KubeObject {
  readonly value?: number; readonly globalDefault?: boolean; readonly preemptionPolicy?: string;
}

interface Ranked extends Pod { readonly spec: Pod['spec'] & { readonly priorityClassName?: string } }

const isOf = ({ writing: { route } }: Admission, group: string, kind: string): boolean =>
  route.resource.group === group && route.resource.kind === kind && route.subresource === '';

export function ranked(write: Admission, object: KubeObject): KubeObject | Problem {
  if (!isOf(write, '', 'Pod')) return object;
  const pod = object as Ranked, { spec } = pod;
  if (write.old !== null) return object;
  const { priorityClassName: name = '' } = spec, { state } = write.writing;
  const found = name === '' ? defaultClass(state) : classNamed(state, name);
  if (name !== '' && found === null) return denied(write, `no PriorityClass with name ${name} was found`);
  const priority = found?.value ?? 0, policy = found?.preemptionPolicy ?? 'PreemptLowerPriority';
  // 0 is what the pod's own defaults fill in.
  if ((spec.priority ?? 0) !== 0 && spec.priority !== priority) {
    return denied(write, `the integer value of priority (${spec.priority}) must not be provided in pod spec; `
      + `priority admission controller computed ${priority} from the given PriorityClass name`);
  }
  const stated = spec.preemptionPolicy ?? 'PreemptLowerPriority';
  if (stated !== 'PreemptLowerPriority' && stated !== policy) {
    return denied(
      write, `the string value of PreemptionPolicy (${stated}) must not be provided `
      + `in pod spec; priority admission controller computed ${policy} from the given PriorityClass name`);
  }
  const named = found === null ? {} : { priorityClassName: found.metadata.name };
  const isWhole = spec.priority === priority && spec.preemptionPolicy === policy;
  if (isWhole && name === (found?.metadata.name ?? '')) return object;
  return { ...pod, spec: { ...spec, ...named, priority, preemptionPolicy: policy } } as KubeObject;
}

function classNamed(state: State, name: string): PriorityClass | null {
  // Those of the system count from the beginning, before the first leader has stored them.
  const ofSystem = systemPriorityClasses.find(({ metadata }) => metadata.name === name) ?? null;
  return get<PriorityClass>(state, objectKey(priorityClasses, '', name))
    ?? ofSystem as KubeObject | null as PriorityClass | null;
}

function defaultClass(state: State): PriorityClass | null {
  let lowest: PriorityClass | null = null;
  for (const one of list<PriorityClass>(state, priorityClasses)) {
    const isLower = lowest === null || (one.value ?? 0) < (lowest.value ?? 0);
    if (one.globalDefault === true && isLower) lowest = one;
  }
  return lowest;
}

/** A second default is refused. */
export function oneDefault(write: Admission): Problem | null {
  if (!isOf(write, 'scheduling.k8s.io', 'PriorityClass') || write.object === null) return null;
  const { globalDefault, metadata } = write.object as PriorityClass;
  const other = globalDefault === true ? defaultClass(write.writing.state) : null;
  if (other === null || (write.operation === 'UPDATE' && other.metadata.name === metadata.name)) return null;
  return denied(write,
    `PriorityClass ${other.metadata.name} is already marked as default. Only one default can exist`);
}
