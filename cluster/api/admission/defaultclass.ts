// What is created without a class gets the one that is the default: Ingresses an IngressClass, claims of
// volumes a StorageClass. Of several defaults the newest counts.
// Source of facts: Kubernetes plugin/pkg/admission: network/defaultingressclass, storage/storageclass.

import { at } from '../../objects/fields.ts';
import { resourceName } from '../../ids.ts';
import type { ResourceName } from '../../ids.ts';
import { list } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import type { KubeObject } from '../../objects/types.ts';
import type { Admission } from '../policy/attributes.ts';
import type { PersistentVolumeClaim } from '../../objects/kinds/storage.ts';
import { withReplicationOpen } from './default-replication.ts';

interface Classed {
  readonly group: string; readonly kind: string; readonly classes: ResourceName;
  /** Of the object's specification. */
  readonly field: string;
  /** An older way to name the class of an object. */
  readonly annotation: string;
  /** On a class: that it is the default. */
  readonly marks: readonly string[];
}

const claims: Classed = {
  group: '', kind: 'PersistentVolumeClaim', classes: resourceName('storage.k8s.io/storageclasses'),
  field: 'storageClassName', annotation: 'volume.beta.kubernetes.io/storage-class',
  marks: [
    'storageclass.kubernetes.io/is-default-class', 'storageclass.beta.kubernetes.io/is-default-class',
  ],
};

const classed: readonly Classed[] = [
  {
    group: 'networking.k8s.io', kind: 'Ingress', classes: resourceName('networking.k8s.io/ingressclasses'),
    field: 'ingressClassName', annotation: 'kubernetes.io/ingress.class',
    marks: ['ingressclass.kubernetes.io/is-default-class'],
  },
  claims,
];

export function withDefaultClass(write: Admission, object: KubeObject): KubeObject {
  const { resource, subresource } = write.writing.route;
  const rule = classed.find(({ group, kind }) => group === resource.group && kind === resource.kind);
  if (rule === undefined || write.old !== null || subresource !== '') return object;
  const isNamed = at(object, `spec.${rule.field}`) !== undefined
    || object.metadata.annotations?.[rule.annotation] !== undefined;
  const found = isNamed ? null : defaultOf(write.writing.state, rule);
  if (found === null) return object;
  const { spec } = object as KubeObject & { readonly spec?: object };
  const filled = { ...object, spec: { ...spec, [rule.field]: found.metadata.name } } as KubeObject;
  return rule === claims ? withReplicationOpen(write.writing.state, filled as PersistentVolumeClaim) : filled;
}

export const defaultStorageClass = (state: State): KubeObject | null => defaultOf(state, claims);

function defaultOf(state: State, { classes, marks }: Classed): KubeObject | null {
  const isDefault = ({ metadata: { annotations = {} } }: KubeObject): boolean =>
    marks.some((mark) => annotations[mark] === 'true');
  let newest: KubeObject | null = null;
  // By name: of those that were made within one second the first counts.
  for (const one of list<KubeObject>(state, classes)) {
    const isNewer = newest === null || one.metadata.creationTimestamp > newest.metadata.creationTimestamp;
    if (isNewer && isDefault(one)) newest = one;
  }
  return newest;
}
