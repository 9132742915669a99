// Reads the credentials for an image from a pod's imagePullSecrets.

import { decodeBase64Text } from '../../../cluster/api/resources/base64.ts';
import { objectKey } from '../../../cluster/ids.ts';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import { credentialsFor } from '../../../cluster/objects/docker-config.ts';
import type { RegistryCredential } from '../../../cluster/objects/docker-config.ts';
import { at } from '../../../cluster/objects/fields.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { accountKey } from '../../../cluster/objects/service-account.ts';
import type { ServiceAccount } from '../../../cluster/objects/service-account.ts';
import type { Pod, Secret } from '../../../cluster/objects/types.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';

export interface PullSecrets {
  readonly credentials: readonly RegistryCredential[];
  /** Secrets that don't exist or hold no Docker configuration. */
  readonly unusable: readonly string[];
}

export function readPullSecrets(state: State, pod: Pod, image: string): PullSecrets {
  // Admission copies the account's secrets into the pod, unless the pod was created first.
  const references = pod.spec.imagePullSecrets ?? get<ServiceAccount>(state, accountKey(pod))?.imagePullSecrets ?? [];
  let credentials: RegistryCredential[] = [];
  const unusable: string[] = [];
  for (const { name } of references) {
    if (!name) continue;
    const auths = authsOf(get<Secret>(state, objectKey(resources.secrets, pod.metadata.namespace ?? '', name)));
    if (auths === undefined) unusable.push(name);
    else credentials = credentials.concat(credentialsFor(image, auths, decodeBase64Text));
  }
  return { credentials: credentials.slice(0, volumeLimits.pullCredentialsMax), unusable };
}

function authsOf(secret: Secret | null): unknown {
  if (secret?.type === 'kubernetes.io/dockerconfigjson') return at(parse(secret.data?.['.dockerconfigjson']), 'auths');
  return secret?.type === 'kubernetes.io/dockercfg' ? parse(secret.data?.['.dockercfg']) : undefined;
}

function parse(base64 = ''): unknown {
  try {
    return JSON.parse(decodeBase64Text(base64) ?? '');
  } catch {
    return undefined;
  }
}
