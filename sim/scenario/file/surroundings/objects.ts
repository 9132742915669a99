// Reads objects as they stand in manifests, before an API server has checked them or filled in their defaults.

import { at, fieldsOf, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import type { Container, KubeObject, PodSpec, PodTemplateSpec } from '../../../../cluster/objects/types.ts';
import type { ObjectInput } from '../../../../sdk/client.ts';

export type Identity = Pick<ObjectInput, 'kind'> & {
  readonly metadata: Pick<ObjectInput['metadata'], 'namespace' | 'name'>;
};

export const namespaceOf = ({ metadata }: Identity): string => metadata.namespace || 'default';

/** `default/Deployment/web`. An object without a namespace counts as one of `default`. */
export const idOf = (object: Identity): string => `${namespaceOf(object)}/${object.kind}/${object.metadata.name}`;

/** `namespace/name`. */
export const pathOf = (object: Identity): string => `${namespaceOf(object)}/${object.metadata.name}`;

/** `Deployment web` in the default namespace, otherwise `Deployment shop/web`. */
export const titleOf = (object: Identity): string => `${object.kind} ${pathOf(object).replace(/^default\//, '')}`;

export const ofKind = <T extends KubeObject>(objects: readonly ObjectInput[], ...kinds: string[]): T[] =>
  objects.filter(({ kind }) => kinds.includes(kind)) as T[];

export const rollingKinds = ['Deployment', 'StatefulSet', 'DaemonSet'];

export const isWebhookConfiguration = ({ kind }: Identity): boolean => kind.endsWith('ingWebhookConfiguration');

/** Where a workload keeps the spec of its pods. */
export function podSpecPathOf({ apiVersion, kind }: ObjectInput): string | undefined {
  if (apiVersion.includes('.')) return undefined;
  if (kind === 'Pod') return 'spec';
  if (kind === 'CronJob') return 'spec.jobTemplate.spec.template.spec';
  return [...rollingKinds, 'ReplicaSet', 'ReplicationController', 'Job'].includes(kind)
    ? 'spec.template.spec'
    : undefined;
}

export function templateOf(object: ObjectInput): PodTemplateSpec | undefined {
  const path = podSpecPathOf(object);
  if (path === undefined || listAt(object, `${path}.containers`).length === 0) return undefined;
  return (path === 'spec' ? object : at(object, path.replace(/\.spec$/, ''))) as PodTemplateSpec;
}

export const containersOf = (spec: PodSpec): Container[] => [...(spec.initContainers ?? []), ...spec.containers];

/** An annotation of the workload, or else of its pods. */
export const annotationOf = (object: ObjectInput, key: string): string | undefined =>
  object.metadata.annotations?.[key] ?? templateOf(object)?.metadata?.annotations?.[key];

/** The claims that the object is, or has made for its pods. */
export const claimsOf = (object: ObjectInput): readonly unknown[] =>
  object.kind === 'PersistentVolumeClaim'
    ? [object]
    : [
        ...listAt(object, 'spec.volumeClaimTemplates'),
        ...listAt(templateOf(object), 'spec.volumes').flatMap(
          (each) => at(each, 'ephemeral.volumeClaimTemplate') ?? [],
        ),
      ];

/** A StatefulSet whose claims are deleted with it. */
export const ownsClaims = (object: ObjectInput): boolean =>
  listAt(object, 'spec.volumeClaimTemplates').length > 0 &&
  at(object, 'spec.persistentVolumeClaimRetentionPolicy.whenDeleted') === 'Delete';

/** The id of the workload that an autoscaler scales. */
export const scaledId = (scaler: ObjectInput): string =>
  `${namespaceOf(scaler)}/${textAt(scaler, 'spec.scaleTargetRef.kind')}/${textAt(scaler, 'spec.scaleTargetRef.name')}`;

/** Fields by which custom resources ask their operators for pods. */
const podFields = [
  'replicas',
  'instances',
  'size',
  'image',
  'imageName',
  'numberOfInstances',
  'members',
  'nodeSets',
  'template.spec',
  'podTemplate',
  'jobTargetRef',
  'workflowSpec',
  // Flux and Argo CD install other manifests.
  'chart',
  'chartRef',
  'prune',
  'destination.namespace',
];
/** Likewise, in the spec of one component. */
const componentFields = ['replicas', 'template.spec.containers'];

export const asksForPods = (object: ObjectInput): boolean =>
  /^[^/]*\.(?<!\.k8s\.)[^./]*\//.test(object.apiVersion) &&
  (podFields.some((field) => at(object, `spec.${field}`) !== undefined) ||
    Object.values(fieldsOf(at(object, 'spec')))
      .flat()
      .some((component) => componentFields.some((field) => at(component, field) !== undefined)));

/** When Helm or Argo CD creates the object, in Helm's words. Empty for an ordinary part of the release. */
export function hookEventsOf({ metadata: { annotations } }: ObjectInput): string[] {
  const events = String(annotations?.['helm.sh/hook'] ?? annotations?.['argocd.argoproj.io/hook'] ?? '');
  return (events.match(/[\w-]+/g) ?? []).flatMap((event) =>
    event.endsWith('Sync')
      ? ['install', 'upgrade', 'rollback'].map((verb) => `${event === 'PreSync' ? 'pre' : 'post'}-${verb}`)
      : event,
  );
}

/** A hook for tests or for uninstalling is no part of an install, an upgrade or a rollback. */
export function isReleased(object: ObjectInput): boolean {
  const events = hookEventsOf(object);
  return events.length === 0 || events.some((event) => /-(install|upgrade|rollback)$/.test(event));
}

export const isHelmHook = ({ metadata }: ObjectInput): boolean => metadata.annotations?.['helm.sh/hook'] !== undefined;

export const isDeletedOnSuccess = ({ metadata: { annotations = {} } }: ObjectInput): boolean =>
  ['helm.sh', 'argocd.argoproj.io'].some((tool) =>
    /hook-?succeeded/i.test(annotations[`${tool}/hook-delete-policy`] ?? ''),
  );

/** Whether a hook is deleted and created anew each time, which is the default. */
export const isRenewed = ({ metadata: { annotations = {} } }: ObjectInput): boolean =>
  /before-?hook-?creation|^$/i.test(
    annotations['helm.sh/hook-delete-policy'] ?? annotations['argocd.argoproj.io/hook-delete-policy'] ?? '',
  );

/** Argo CD or Flux deletes such an object and creates it anew, so its immutable fields may change. */
export const isForced = ({ metadata: { annotations = {} } }: ObjectInput): boolean =>
  /Force=true/.test(annotations['argocd.argoproj.io/sync-options'] ?? '') ||
  /^enabled$/i.test(annotations['kustomize.toolkit.fluxcd.io/force'] ?? '');

/** Whether it stays in the cluster when a release no longer has it. */
export const isKept = (object: ObjectInput): boolean =>
  hookEventsOf(object).length > 0 ||
  object.metadata.annotations?.['helm.sh/resource-policy'] === 'keep' ||
  String(object.metadata.annotations?.['argocd.argoproj.io/sync-options']).includes('Prune=false');
