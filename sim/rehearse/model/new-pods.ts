// Makes the pods that controllers would create.

import type { ReconcileContext } from '../../../actors/leader/controllers/controller.ts';
import { podFromTemplate } from '../../../actors/leader/controllers/pod-template.ts';
import { newStatefulPod, ordinalOf } from '../../../actors/leader/controllers/statefulset/identity.ts';
import { textAt } from '../../../cluster/objects/fields.ts';
import type { Pod, PodTemplateSpec } from '../../../cluster/objects/types.ts';
import { revisionLabel } from '../../../cluster/objects/workloads.ts';
import type { StatefulSet } from '../../../cluster/objects/workloads.ts';
import type { Workload } from '../../scenario/runner/applications.ts';

/** Names and uids that follow from `prefix` alone, so that a trial doesn't depend on those before it. */
export function namingContext(prefix: string): ReconcileContext {
  let count = 0;
  const next = (): string => `${prefix}${(count += 1)}`;
  return { nowWallMs: 0, refusal: null, newUid: next, suffix: next };
}

/**
 * A copy of the pod, since that has what webhooks added to the template. Only a StatefulSet whose template has
 * changed since makes a different one.
 */
export function replacementOf(pod: Pod, workload: Workload | undefined, context: ReconcileContext): Pod {
  const isStateful = workload?.kind === 'StatefulSet',
    latest = textAt(workload, 'status.updateRevision');
  if (isStateful && latest !== '' && pod.metadata.labels?.[revisionLabel] !== latest) {
    const set = workload as StatefulSet;
    return newStatefulPod(set, ordinalOf(set, pod) ?? 0, { name: latest, template: set.spec.template }, context);
  }
  const { deletionTimestamp, ...metadata } = pod.metadata,
    { nodeName, ...spec } = pod.spec;
  const pinned = workload?.spec.template?.spec.nodeName;
  const name = isStateful ? metadata.name : `${metadata.generateName ?? `${metadata.name}-`}${context.suffix()}`;
  return {
    ...pod,
    metadata: { ...metadata, name, uid: context.newUid() },
    spec: { ...spec, ...(pinned && { nodeName: pinned }) },
    status: { phase: 'Pending' },
  };
}

/** The first pod of a Deployment, ReplicaSet or ReplicationController, and the ReplicaSet that a Deployment gets. */
export function firstReplica(workload: Workload, context: ReconcileContext): { pod: Pod; sets: Workload[] } {
  const template = workload.spec.template as PodTemplateSpec;
  if (workload.kind !== 'Deployment') return { pod: podFromTemplate(workload, template, context), sets: [] };
  const {
      apiVersion,
      kind,
      metadata: { name, uid },
    } = workload,
    hash = { 'pod-template-hash': context.suffix() };
  const labels = { ...template.metadata?.labels, ...hash };
  const hashed = { ...template, metadata: { ...template.metadata, labels } };
  const set: Workload = {
    apiVersion,
    kind: 'ReplicaSet',
    metadata: {
      ...workload.metadata,
      name: `${name}-${hash['pod-template-hash']}`,
      uid: context.newUid(),
      labels,
      ownerReferences: [{ apiVersion, kind, name, uid, controller: true }],
    },
    spec: {
      replicas: workload.spec.replicas ?? 1,
      template: hashed,
      selector: { ...workload.spec.selector, matchLabels: { ...workload.spec.selector?.matchLabels, ...hash } },
    },
  };
  return { pod: podFromTemplate(set, hashed, context), sets: [set] };
}

export function running(pod: Pod, ready: boolean): Pod {
  return { ...pod, status: { phase: 'Running', conditions: [{ type: 'Ready', status: ready ? 'True' : 'False' }] } };
}

export const boundTo = (pod: Pod, nodeName: string): Pod => ({
  ...pod,
  spec: { ...pod.spec, nodeName },
  status: { phase: 'Pending' },
});
