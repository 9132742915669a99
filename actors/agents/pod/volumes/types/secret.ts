// secret: a Secret's keys as files, kept in memory.

import { objectKey } from '../../../../../cluster/ids.ts';
import { resources } from '../../../../../cluster/objects/objects.ts';
import type { Secret } from '../../../../../cluster/objects/types.ts';
import type { KeyProjection } from '../../../../../cluster/objects/volumes.ts';
import { get } from '../../../../../cluster/state/query.ts';
import { contentsOf, filesPlan, selectKeys } from './files.ts';
import type { Files } from './files.ts';
import type { VolumeContext, VolumeType } from './volume-type.ts';

export const secret: VolumeType<'secret'> = ({ secretName, defaultMode, ...projection }, context) =>
  filesPlan(secretFiles({ ...projection, name: secretName }, context), { memory: true, defaultMode }, context);

export function secretFiles(projection: KeyProjection, { state, pod }: VolumeContext): Files {
  const found = get<Secret>(state, objectKey(resources.secrets, pod.metadata.namespace ?? '', projection.name));
  if (found === null) return projection.optional ? [] : { error: `secret "${projection.name}" not found` };
  return selectKeys(contentsOf(found.data, 'base64'), projection, 'references non-existent secret key');
}
