// Reads and changes a project's protection.

import { previewOf } from '../../../cluster/objects/records/previews.ts';
import {
  isDisposablePreview,
  protectionPath,
  protectorOf,
} from '../../../cluster/objects/records/projects/protection.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { Client } from '../../../sdk/client.ts';
import { readChoices, remember } from '../deploy/live/choices.ts';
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
  await client.request(isProtected ? 'PUT' : 'DELETE', `${protectionPath}/${namespace}`);
  await remember(client, namespace, { isProtected });
}
