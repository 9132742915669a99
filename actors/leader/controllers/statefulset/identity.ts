// The stable identity of a StatefulSet's pod: its ordinal, name, host name and claims.

import { listAt, textAt } from '../../../../cluster/objects/fields.ts';
import type { Pod, PodSpec, PodTemplateSpec } from '../../../../cluster/objects/types.ts';
import { revisionLabel } from '../../../../cluster/objects/kinds/workloads.ts';
import type { ClaimTemplate, StatefulSet } from '../../../../cluster/objects/kinds/workloads.ts';
import type { ReconcileContext } from '../controller.ts';
import { podFromTemplate } from '../pod-template.ts';

/** A pod template and the name of the ControllerRevision that holds it. */
export interface Version {
  readonly name: string;
  readonly template: PodTemplateSpec;
}

export const podName = (set: StatefulSet, ordinal: number): string => `${set.metadata.name}-${ordinal}`;

export const claimPrefix = (set: StatefulSet, template: ClaimTemplate): string =>
  `${template.metadata?.name}-${set.metadata.name}-`;

/** The number that follows `prefix` in `name`, or null if the name has another form. */
export function ordinalAfter(prefix: string, name: string): number | null {
  const digits = name.slice(prefix.length);
  return name.startsWith(prefix) && /^(0|[1-9][0-9]{0,9})$/.test(digits) ? Number(digits) : null;
}

export const ordinalOf = (set: StatefulSet, pod: Pod): number | null =>
  ordinalAfter(`${set.metadata.name}-`, pod.metadata.name);

export const firstOrdinal = (set: StatefulSet): number => set.spec.ordinals?.start ?? 0;

/** False for the ordinals that a scale-down removes. */
export const isWanted = (set: StatefulSet, ordinal: number): boolean =>
  ordinal >= firstOrdinal(set) && ordinal < firstOrdinal(set) + (set.spec.replicas ?? 1);

/** Pods below the partition stay on the current revision. */
export const isBelowPartition = (set: StatefulSet, ordinal: number): boolean =>
  ordinal < firstOrdinal(set) + (set.spec.updateStrategy?.rollingUpdate?.partition ?? 0);

/** Without `rollingUpdate` settings, a pod that the update hasn't reached keeps its revision when it is recreated. */
export function awaitsUpdate(set: StatefulSet, ordinal: number, currentReplicas: number): boolean {
  const { type, rollingUpdate } = set.spec.updateStrategy ?? {};
  return type === 'RollingUpdate' && rollingUpdate === undefined && ordinal < firstOrdinal(set) + currentReplicas;
}

export const identityLabels = (set: StatefulSet, ordinal: number): Record<string, string> => ({
  'statefulset.kubernetes.io/pod-name': podName(set, ordinal),
  'apps.kubernetes.io/pod-index': String(ordinal),
});

export function newStatefulPod(set: StatefulSet, ordinal: number, version: Version, context: ReconcileContext): Pod {
  const name = podName(set, ordinal);
  const { serviceName = '', volumeClaimTemplates = [] } = set.spec;
  const claimed = volumeClaimTemplates.map((template) => ({
    name: template.metadata?.name ?? '',
    persistentVolumeClaim: { claimName: `${claimPrefix(set, template)}${ordinal}` },
  }));
  const others = listAt(version.template, 'spec.volumes').filter(
    (own) => !claimed.some((one) => one.name === textAt(own, 'name')),
  );
  const spec = {
    ...version.template.spec,
    hostname: name,
    ...(serviceName === '' ? {} : { subdomain: serviceName }),
    ...(claimed.length === 0 ? {} : { volumes: [...claimed, ...others] }),
  } as PodSpec;
  const pod = podFromTemplate(set, { ...version.template, spec }, context);
  const labels = { ...pod.metadata.labels, ...identityLabels(set, ordinal), [revisionLabel]: version.name };
  return { ...pod, metadata: { ...pod.metadata, name, labels } };
}
