// projected: ConfigMaps, Secrets, pod fields and ServiceAccount tokens in one directory, kept in memory.

import { keyRingOf } from '../../../../../cluster/api/access/keys.ts';
import type { Pod } from '../../../../../cluster/objects/types.ts';
import { isApiAccessVolume } from '../../../../../cluster/objects/volumes.ts';
import type { Projection, TokenProjection } from '../../../../../cluster/objects/volumes.ts';
import { configMapFiles } from './config-map.ts';
import { downwardFiles } from './downward-api.ts';
import { filesPlan } from './files.ts';
import type { Files, ProjectedFile } from './files.ts';
import { secretFiles } from './secret.ts';
import type { VolumeContext, VolumeType } from './volume-type.ts';

export const projected: VolumeType<'projected'> = ({ sources = [], defaultMode }, context) => {
  const groups: (readonly ProjectedFile[])[] = [];
  // A pod copied into a simulated cluster brings its token volume, but finds neither keys nor a CA there.
  const staysEmpty = isApiAccessVolume(context.volume) && keyRingOf(context.state) === null;
  for (const source of staysEmpty ? [] : sources) {
    const files = filesOf(source, context);
    if ('error' in files) return files;
    groups.push(files);
  }
  return filesPlan(groups.flat(), { memory: true, defaultMode }, context);
};

function filesOf({ configMap, secret, downwardAPI, serviceAccountToken }: Projection, context: VolumeContext): Files {
  if (configMap !== undefined) return configMapFiles(configMap, context);
  if (secret !== undefined) return secretFiles(secret, context);
  if (downwardAPI !== undefined) return downwardFiles(downwardAPI, context);
  return serviceAccountToken === undefined ? [] : tokenFiles(serviceAccountToken, context);
}

/** The token is private if the pod says which user or group will read it. */
function tokenFiles(projection: TokenProjection, context: VolumeContext): Files {
  const data = context.token(projection);
  if (typeof data !== 'string') return data ?? [];
  const file: ProjectedFile = { path: projection.path, data, encoding: 'utf8' };
  const owner = commonUser(context.pod);
  if (owner !== undefined) return [{ ...file, owner, mode: 0o600 }];
  return [context.pod.spec.securityContext?.fsGroup === undefined ? file : { ...file, mode: 0o600 }];
}

function commonUser({ spec }: Pod): number | undefined {
  const users = [...spec.initContainers ?? [], ...spec.containers]
    .map(({ securityContext }) => securityContext?.runAsUser ?? spec.securityContext?.runAsUser);
  return new Set(users).size === 1 ? users[0] : undefined;
}
