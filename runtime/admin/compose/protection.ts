// Reads and changes a project's protection.

import { levelSupports } from '../../../cluster/features.ts';
import { previewOf } from '../../../cluster/objects/records/previews.ts';
import {
  isDisposablePreview,
  keepPreviewAnnotation,
  protectionPath,
  protectorOf,
} from '../../../cluster/objects/records/projects/protection.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { ApiError } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';
import { readChoices, remember } from '../deploy/live/choices.ts';
import { askDeployFacts } from '../deploy/surroundings.ts';
import { namespaceOf } from '../deploy/translate/translate.ts';

export interface Protection {
  readonly isProtected: boolean;
  readonly isPreview: boolean;
  /** It is a preview that no administrator has protected. */
  readonly isDisposable: boolean;
}

export async function readProtection(client: Client, namespace: string): Promise<Protection> {
  const [object, choices] = await Promise.all([
    client.get<KubeObject>(namespaceOf({ namespace })),
    readChoices(client, namespace),
  ]);
  return {
    isProtected: protectorOf(object, choices) !== null,
    isPreview: previewOf(object) !== null,
    isDisposable: isDisposablePreview(object),
  };
}

/** `client` must hold the project's lock. */
export async function setProtection(client: Client, namespace: string, isProtected: boolean): Promise<void> {
  if (levelSupports((await askDeployFacts(client, namespace)).level, 'protection-marks'))
    await client.request(isProtected ? 'PUT' : 'DELETE', `${protectionPath}/${namespace}`);
  else await markPreview(client, namespace, isProtected);
  await remember(client, namespace, { isProtected });
}

/** Before feature level 11, only a preview has a mark, and only an administrator can change it. */
async function markPreview(client: Client, namespace: string, isProtected: boolean): Promise<void> {
  const { isPreview, isDisposable } = await readProtection(client, namespace);
  if (!isPreview || isDisposable !== isProtected) return;
  const annotations = { [keepPreviewAnnotation]: isProtected ? 'true' : null };
  await client.patch(namespaceOf({ namespace }), { metadata: { annotations } }).catch((error: unknown) => {
    if (!(isProtected && error instanceof ApiError && error.code === 403)) throw error;
  });
}
