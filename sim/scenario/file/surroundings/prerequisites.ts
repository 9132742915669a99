// What a new pod needs in order to start. A running pod outlives these objects, so their loss shows only at a failure.

import { at, fieldsOf, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import type { KubeObject, PodSpec } from '../../../../cluster/objects/types.ts';
import { idOf, ofKind } from './objects.ts';

export interface Prerequisite {
  readonly kind: 'Secret' | 'ConfigMap' | 'PersistentVolumeClaim' | 'ServiceAccount';
  readonly name: string;
  readonly keys: readonly string[];
}

const referencePaths = {
  Secret: ['secret', 'secretRef', 'valueFrom.secretKeyRef'],
  ConfigMap: ['configMap', 'configMapRef', 'valueFrom.configMapKeyRef'],
  PersistentVolumeClaim: ['persistentVolumeClaim'],
};

/** Every namespace of a cluster has these. If the input has one, it is taken to have all others of its kind. */
const everPresent: Readonly<Record<string, string>> = { ConfigMap: 'kube-root-ca.crt', ServiceAccount: 'default' };

export function prerequisitesOf(spec: PodSpec): Prerequisite[] {
  const { volumes = [], initContainers = [], containers, serviceAccountName = textAt(spec, 'serviceAccount') } = spec;
  const users = [
    ...volumes.flatMap((volume) => [volume, ...listAt(volume, 'projected.sources')]),
    ...[...initContainers, ...containers].flatMap(({ env = [], envFrom = [] }) => [...env, ...envFrom]),
  ];
  const referenced = Object.entries(referencePaths).flatMap(([kind, paths]) =>
    paths
      .flatMap((path) => users.map((user) => at(user, path)))
      .filter((reference) => reference !== undefined && at(reference, 'optional') !== true)
      .map((reference) => ({
        kind: kind as Prerequisite['kind'],
        name: textAt(reference, 'name') || textAt(reference, 'secretName') || textAt(reference, 'claimName'),
        keys: [reference, ...listAt(reference, 'items')].flatMap((each) => textAt(each, 'key') || []),
      })),
  );
  const account: Prerequisite[] = serviceAccountName
    ? [{ kind: 'ServiceAccount', name: serviceAccountName, keys: [] }]
    : [];
  return [...referenced, ...account].filter(({ kind, name }) => name !== everPresent[kind]);
}

/** Returns a function that says what a pod is known to lack, if anything. */
export function lackFinder(objects: readonly KubeObject[]): (namespace: string, spec: PodSpec) => string | undefined {
  const known = new Map(ofKind(objects, ...Object.keys(everPresent)).map((object) => [idOf(object), object]));
  return (namespace, spec) =>
    prerequisitesOf(spec).flatMap(({ kind, name, keys }) => {
      const object = known.get(`${namespace}/${kind}/${name}`);
      if (object === undefined) {
        return known.has(`${namespace}/${kind}/${everPresent[kind]}`) ? `its ${kind} ${name} doesn't exist` : [];
      }
      const data = { ...fieldsOf(at(object, 'data')), ...fieldsOf(at(object, 'binaryData')) };
      return keys.filter((key) => !Object.hasOwn(data, key)).map((key) => `its ${kind} ${name} has no key ${key}`);
    })[0];
}
