// secret: a Secret's keys as files, kept in memory.

import { objectKey } from '../../../ids.ts';
import { resources } from '../../../objects/objects.ts';
import type { Secret } from '../../../objects/types.ts';
import type { KeyProjection, VolumeSources } from '../../../objects/volumes.ts';
import { get } from '../../../state/query.ts';
import { required } from '../shared/validate.ts';
import { contentsOf, filesPlan, selectKeys, validateDefaultMode, validateKeyFiles, withDefaultMode } from './files.ts';
import type { Files } from './files.ts';
import type { VolumeContext, VolumeType } from './volume-type.ts';

export const secret: VolumeType<VolumeSources['secret']> = {
  defaults: withDefaultMode,
  validate(errors, source, path) {
    validateDefaultMode(errors, source, path);
    if (!source.secretName) required(errors, `${path}.secretName`);
    validateKeyFiles(errors, source, path);
  },
  plan: ({ secretName, defaultMode, ...projection }, context) =>
    filesPlan(secretFiles({ ...projection, name: secretName }, context), { memory: true, defaultMode }),
};

export function secretFiles(projection: KeyProjection, { state, pod }: VolumeContext): Files {
  const found = get<Secret>(state, objectKey(resources.secrets, pod.metadata.namespace ?? '', projection.name));
  if (found === null) return projection.optional ? [] : { error: `secret "${projection.name}" not found` };
  return selectKeys(contentsOf(found.data, 'base64'), projection, 'references non-existent secret key');
}
