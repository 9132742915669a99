// Warnings about objects that are valid but probably not what their author meant, in Kubernetes' wording.

import { at, textAt } from '../../objects/fields.ts';
import type { KubeObject } from '../../objects/types.ts';
import { sameJson } from '../resources/shared/validate.ts';
import { fractionalBytes, podWarnings } from './pod.ts';
import { keyWarnings } from './keys.ts';

/** Where each kind keeps a pod's metadata and spec. */
const podPaths: ReadonlyMap<string, string> = new Map([
  ['v1 Pod', ''],
  ['v1 PodTemplate', 'template.'],
  ['v1 ReplicationController', 'spec.template.'],
  ['apps/v1 DaemonSet', 'spec.template.'],
  ['apps/v1 Deployment', 'spec.template.'],
  ['apps/v1 ReplicaSet', 'spec.template.'],
  ['apps/v1 StatefulSet', 'spec.template.'],
  ['batch/v1 Job', 'spec.template.'],
  ['batch/v1 CronJob', 'spec.jobTemplate.spec.template.'],
]);

/** The path of the pod's spec in an object. Undefined for a kind that has no pod's spec. */
export const podPathOf = ({ apiVersion, kind }: KubeObject): string | undefined =>
  podPaths.get(`${apiVersion} ${kind}`);

/** `old` is null for a create. */
export function objectWarnings(object: KubeObject, old: KubeObject | null): string[] {
  const kind = `${object.apiVersion} ${object.kind}`;
  return [...specWarnings(kind, object, old), ...keyWarnings(object, old, podPaths.get(kind) ?? '')];
}

/** An update is only warned about if it changes the spec. */
function specWarnings(kind: string, object: KubeObject, old: KubeObject | null): string[] {
  const podPath = podPaths.get(kind);
  if (podPath === undefined) return otherWarnings(kind, object);
  if (old === null) return [...nameWarnings(object), ...podWarnings(object, podPath)];
  // Most of a pod is immutable, so a warning on update would come too late.
  if (kind === 'v1 Pod') return [];
  const specField = podPath.slice(0, podPath.indexOf('.'));
  return sameJson(at(object, specField), at(old, specField)) ? [] : podWarnings(object, podPath);
}

function nameWarnings({ kind, metadata: { name } }: KubeObject): string[] {
  const problems = [
    ...(name.length > 63 ? ['must be no more than 63 characters'] : []),
    ...(name.includes('.') ? ['must not contain dots'] : []),
  ];
  if (problems.length === 0 || kind === 'PodTemplate' || kind === 'DaemonSet') return [];
  const use = kind === 'Pod' ? "the Pod's hostname" : 'Pod names and hostnames';
  return [
    `metadata.name: this is used in ${use}, which can result in surprising behavior; ` +
      `a DNS label is recommended: [${problems.join(' ')}]`,
  ];
}

function otherWarnings(kind: string, object: KubeObject): string[] {
  if (kind === 'v1 PersistentVolumeClaim') return [...fractionalBytes(object, 'spec.resources')];
  return kind === 'v1 Service' ? [...serviceWarnings(object)] : [];
}

function* serviceWarnings(service: KubeObject): Generator<string> {
  const isHeadless = textAt(service, 'spec.clusterIP') === 'None';
  if (isHeadless && textAt(service, 'spec.sessionAffinity') === 'ClientIP')
    yield 'spec.SessionAffinity is ignored for headless services';
  for (const key of ['service.kubernetes.io/topology-mode', 'service.kubernetes.io/topology-aware-hints']) {
    if (service.metadata.annotations?.[key]?.toLowerCase() === 'auto')
      yield `Shoal ignores the annotation ${key}; set spec.trafficDistribution to PreferSameZone instead`;
  }
}
