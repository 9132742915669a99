// downwardAPI: the pod's metadata and its containers' resources as files.

import type { ObjectMeta } from '../../../../../cluster/objects/types.ts';
import type { DownwardFile, DownwardProjection } from '../../../../../cluster/objects/volumes.ts';
import { resourceValue } from '../../resource-field.ts';
import { filesPlan } from './files.ts';
import type { Files, ProjectedFile } from './files.ts';
import { allContainers } from './mounts.ts';
import type { Unavailable, VolumeContext, VolumeType } from './volume-type.ts';

export const downwardAPI: VolumeType<'downwardAPI'> = (spec, context) =>
  filesPlan(downwardFiles(spec, context), { memory: true, defaultMode: spec.defaultMode }, context);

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
  const container = allContainers(pod).find(({ name }) => name === resourceFieldRef.containerName);
  if (container === undefined) return { error: `container ${resourceFieldRef.containerName} not found` };
  return resourceValue(resourceFieldRef, container, node.capacity);
}

function metadataValue(path: string, metadata: ObjectMeta): string | Unavailable {
  const [, field, key] = /^metadata\.(\w+)(?:\['(.*)'\])?$/.exec(path) ?? [];
  if (field === 'name' || field === 'namespace' || field === 'uid') return metadata[field] ?? '';
  if (field !== 'labels' && field !== 'annotations') return { error: `unsupported fieldPath: ${path}` };
  const values = new Map(Object.entries(metadata[field] ?? {}));
  if (key !== undefined) return values.get(key) ?? '';
  return [...values.keys()].sort().map((name) => `${name}=${JSON.stringify(values.get(name))}`).join('\n');
}
