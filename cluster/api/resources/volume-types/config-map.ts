// configMap: a ConfigMap's keys as files.

import { objectKey } from '../../../ids.ts';
import { resources } from '../../../objects/objects.ts';
import type { ConfigMap } from '../../../objects/types.ts';
import type { KeyProjection, VolumeSources } from '../../../objects/volumes.ts';
import { get } from '../../../state/query.ts';
import { required } from '../shared/validate.ts';
import { contentsOf, filesPlan, selectKeys, validateDefaultMode, validateKeyFiles, withDefaultMode } from './files.ts';
import type { Files } from './files.ts';
import type { VolumeContext, VolumeType } from './volume-type.ts';

export const configMap: VolumeType<VolumeSources['configMap']> = {
  defaults: withDefaultMode,
  validate(errors, source, path) {
    validateDefaultMode(errors, source, path);
    if (!source.name) required(errors, `${path}.name`);
    validateKeyFiles(errors, source, path);
  },
  plan: (spec, context) => filesPlan(configMapFiles(spec, context), { memory: false, defaultMode: spec.defaultMode }),
};

export function configMapFiles(projection: KeyProjection, { state, pod }: VolumeContext): Files {
  const found = get<ConfigMap>(state, objectKey(resources.configMaps, pod.metadata.namespace ?? '', projection.name));
  if (found === null) return projection.optional ? [] : { error: `configmap "${projection.name}" not found` };
  const contents = [...contentsOf(found.data, 'utf8'), ...contentsOf(found.binaryData, 'base64')];
  return selectKeys(contents, projection, 'configmap references non-existent config key');
}
