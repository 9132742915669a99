// Extracts a program's settings from the manifests: its environment variables, command line and configuration files.

import { at, fieldsOf, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import type { Container, PodSpec } from '../../../../cluster/objects/types.ts';
import type { ObjectInput } from '../../../../sdk/client.ts';
import { idOf, ofKind } from './objects.ts';

export interface Setting {
  readonly source: 'variable' | 'command' | 'file';
  /** The name of the variable, the container or the file, depending on `source`. */
  readonly name: string;
  readonly value: string;
}

/** The data of a ConfigMap or a Secret in the pod's namespace. It is empty if there is no such object. */
export type DataOf = (kind: 'ConfigMap' | 'Secret', name: string) => Readonly<Record<string, unknown>>;

export function dataFinder(objects: readonly ObjectInput[]): (namespace: string) => DataOf {
  const known = new Map(ofKind(objects, 'ConfigMap', 'Secret').map((each) => [idOf(each), each]));
  return (namespace) => (kind, name) => {
    const object = known.get(`${namespace}/${kind}/${name}`);
    const plain = fieldsOf(at(object, 'stringData'));
    const encoded = Object.entries(plain).map(([key, value]) => [key, Buffer.from(String(value)).toString('base64')]);
    return { ...fieldsOf(at(object, 'data')), ...Object.fromEntries(encoded) };
  };
}

/** Collects the containers' settings. Values from Secrets are left out, because only their digests are available. */
export function settingsOf(spec: PodSpec, containers: readonly Container[], dataOf: DataOf): Setting[] {
  const own = containers.flatMap((container): Setting[] => {
    const { name, command = [], args = [] } = container;
    const line: Setting = { source: 'command', name, value: [...command, ...args].join(' ') };
    return [...variablesOf(container, 'ConfigMap', dataOf), line];
  });
  return [...own, ...filesOf(spec, dataOf)];
}

/**
 * The container's environment variables that come from ConfigMaps or from Secrets, as `kind` says. Literal values count
 * as coming from a ConfigMap.
 */
export function variablesOf(container: Container, kind: 'ConfigMap' | 'Secret', dataOf: DataOf): Setting[] {
  const values = new Map<string, unknown>();
  for (const { prefix = '', configMapRef, secretRef } of container.envFrom ?? []) {
    const reference = kind === 'Secret' ? secretRef : configMapRef;
    for (const [key, value] of Object.entries(dataOf(kind, reference?.name ?? ''))) values.set(prefix + key, value);
  }
  for (const { name, value, valueFrom } of container.env ?? []) {
    const reference = kind === 'Secret' ? valueFrom?.secretKeyRef : valueFrom?.configMapKeyRef;
    const literal = kind === 'Secret' ? undefined : value;
    values.set(name, reference === undefined ? literal : dataOf(kind, reference.name)[reference.key]);
  }
  return [...values].flatMap(([name, value]) => (typeof value === 'string' ? { source: 'variable', name, value } : []));
}

function filesOf({ volumes = [] }: PodSpec, dataOf: DataOf): Setting[] {
  return volumes
    .flatMap((volume) => [volume, ...listAt(volume, 'projected.sources')])
    .flatMap((source) => {
      const keys = listAt(source, 'configMap.items').map((item) => textAt(item, 'key'));
      return Object.entries(dataOf('ConfigMap', textAt(source, 'configMap.name')))
        .filter(([key]) => keys.length === 0 || keys.includes(key))
        .map(([name, value]): Setting => ({ source: 'file', name, value: String(value) }));
    });
}

/**
 * The values in a setting that match `pattern`, each with the word before it: the variable's name, a flag, or a key in
 * a file.
 */
export function valuesIn({ source, name, value }: Setting, pattern: RegExp): { key: string; value: string }[] {
  return [...value.matchAll(pattern)].map((match) => {
    const before = value.slice(Math.max(0, match.index - keyLengthMax), match.index);
    const word = /([\w.-]+)[\s"'=:]+$/.exec(before)?.[1];
    return { key: word ?? (source === 'variable' ? name : ''), value: match[0] };
  });
}

const keyLengthMax = 80;

/** The image's name without its registry, path, tag or digest: `postgres` for `docker.io/library/postgres:16`. */
export const programOf = ({ image }: Container): string => image.replace(/@.*/, '').replace(/.*\/|:[^/]*$/g, '');
