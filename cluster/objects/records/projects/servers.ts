// The workloads of a project's services that keep running: Deployments, and the DaemonSets of global services.

import { at, fieldsOf } from '../../fields.ts';
import { shoalKey } from '../../keys.ts';

/**
 * No node has this label, so a DaemonSet that selects it has no pods. In a restored copy, it is also the gate that holds a
 * pod, and the annotation with the replicas that a workload had.
 */
export const suspendedKey = shoalKey('suspended');

/** Whether the workload's pods are meant to keep running, unlike those of a one-off. */
export const isServer = (workload: unknown): boolean => at(workload, 'kind') === 'Deployment' || isDaemonSet(workload);

export const isDaemonSet = (workload: unknown): boolean => at(workload, 'kind') === 'DaemonSet';

/** Whether the workload asks for no pods: it has no replicas, or is a DaemonSet that was stopped. */
export const wantsNoPods = (workload: unknown): boolean =>
  at(workload, 'spec.replicas') === 0 || suspendedKey in fieldsOf(at(workload, 'spec.template.spec.nodeSelector'));
