// downwardAPI: the pod's metadata and its containers' resources as files.

import { canonicalQuantity } from '../../../objects/quantity.ts';
import { resourceValue } from '../../../objects/kinds/resource-value.ts';
import type { ObjectMeta } from '../../../objects/types.ts';
import type { DownwardFile, DownwardProjection, VolumeSources } from '../../../objects/volumes.ts';
import { validateFieldRef } from '../shared/containervalidate.ts';
import { validateResourceFieldRef } from '../shared/resource-field.ts';
import { invalid, required } from '../shared/validate.ts';
import type { Errors, Loose } from '../shared/validate.ts';
import { filesPlan, validateDefaultMode, validateFile, withDefaultMode } from './files.ts';
import type { Files, ProjectedFile } from './files.ts';
import type { Unavailable, VolumeContext, VolumeType } from './volume-type.ts';
import { containersOf } from '../../../objects/kinds/pod-containers.ts';
import { withPodLimits } from '../../../objects/kinds/pod-resources.ts';

export const downwardAPI: VolumeType<VolumeSources['downwardAPI']> = {
  defaults: (source) => defaultDownward(withDefaultMode(source)),
  validate(errors, source, path) {
    validateDefaultMode(errors, source, path);
    validateDownwardFiles(errors, source, path);
  },
  plan: (spec, context) => filesPlan(downwardFiles(spec, context), { memory: true, defaultMode: spec.defaultMode }),
};

export function defaultDownward<T extends Loose<DownwardProjection>>(source: T): T {
  const items = source.items?.map((item) => {
    const { fieldRef, resourceFieldRef } = item;
    if (fieldRef) return { ...item, fieldRef: { ...fieldRef, apiVersion: fieldRef.apiVersion || 'v1' } };
    if (!resourceFieldRef) return item;
    const divisor = canonicalQuantity(String(resourceFieldRef.divisor ?? '0'));
    return { ...item, resourceFieldRef: { ...resourceFieldRef, divisor } };
  });
  return items === undefined ? source : { ...source, items };
}

const fieldPaths = ['metadata.annotations', 'metadata.labels', 'metadata.name', 'metadata.namespace', 'metadata.uid'];

export function validateDownwardFiles(errors: Errors, { items = [] }: Loose<DownwardProjection>, path: string): void {
  for (const [i, item] of items.entries()) {
    const at = `${path}.items[${i}]`;
    const { fieldRef, resourceFieldRef } = item;
    validateFile(errors, item, at);
    if (fieldRef && resourceFieldRef) {
      invalid(errors, at, 'resource', 'fieldRef and resourceFieldRef can not be specified simultaneously');
    } else if (fieldRef) {
      validateFieldRef(errors, fieldRef, `${at}.fieldRef`, fieldPaths);
    } else if (resourceFieldRef) {
      if (!resourceFieldRef.containerName) required(errors, `${at}.resourceFieldRef.containerName`);
      validateResourceFieldRef(errors, resourceFieldRef, `${at}.resourceFieldRef`);
    } else {
      required(errors, at, 'one of fieldRef and resourceFieldRef is required');
    }
  }
}

export function downwardFiles({ items = [] }: DownwardProjection, context: VolumeContext): Files {
  const files: ProjectedFile[] = [];
  for (const item of items) {
    const data = valueOf(item, context);
    if (typeof data !== 'string') return data;
    files.push({ path: item.path, mode: item.mode, data, encoding: 'utf8' });
  }
  return files;
}

function valueOf({ fieldRef, resourceFieldRef }: DownwardFile, { pod, node }: VolumeContext): string | Unavailable {
  if (resourceFieldRef === undefined) return metadataValue(fieldRef?.fieldPath ?? '', pod.metadata);
  const container = containersOf(pod).find(({ name }) => name === resourceFieldRef.containerName);
  if (container === undefined) return { error: `container ${resourceFieldRef.containerName} not found` };
  return resourceValue(resourceFieldRef, withPodLimits(container, pod.spec), node.capacity);
}

function metadataValue(path: string, metadata: ObjectMeta): string | Unavailable {
  const [, field, key] = /^metadata\.(\w+)(?:\['(.*)'\])?$/.exec(path) ?? [];
  if (field === 'name' || field === 'namespace' || field === 'uid') return metadata[field] ?? '';
  if (field !== 'labels' && field !== 'annotations') return { error: `unsupported fieldPath: ${path}` };
  const values = metadata[field] ?? {};
  if (key !== undefined) return Object.hasOwn(values, key) ? (values[key] ?? '') : '';
  const text =
    formatted.get(values) ??
    Object.keys(values)
      .sort()
      .map((name) => `${name}=${JSON.stringify(values[name])}`)
      .join('\n');
  formatted.set(values, text);
  return text;
}

/** A pod can ask for its annotations in thousands of files, which then share one string. */
const formatted = new WeakMap<object, string>();
