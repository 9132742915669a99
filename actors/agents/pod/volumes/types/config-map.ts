// configMap: a ConfigMap's keys as files.

import { objectKey } from '../../../../../cluster/ids.ts';
import { resources } from '../../../../../cluster/objects/objects.ts';
import type { ConfigMap } from '../../../../../cluster/objects/types.ts';
import type { KeyProjection } from '../../../../../cluster/objects/volumes.ts';
import { get } from '../../../../../cluster/state/query.ts';
import { contentsOf, filesPlan, selectKeys } from './files.ts';
import type { Files } from './files.ts';
import type { VolumeContext, VolumeType } from './volume-type.ts';

export const configMap: VolumeType<'configMap'> = (spec, context) =>
  filesPlan(configMapFiles(spec, context), { memory: false, defaultMode: spec.defaultMode }, context);

export function configMapFiles(projection: KeyProjection, { state, pod }: VolumeContext): Files {
  const found = get<ConfigMap>(state, objectKey(resources.configMaps, pod.metadata.namespace ?? '', projection.name));
  if (found === null) return projection.optional ? [] : { error: `configmap "${projection.name}" not found` };
  const contents = [...contentsOf(found.data, 'utf8'), ...contentsOf(found.binaryData, 'base64')];
  return selectKeys(contents, projection, 'configmap references non-existent config key');
}
