// Finds out whether a project is protected.

import { isDisposablePreview } from '../../../cluster/objects/records/projects/protection.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { Client } from '../../../sdk/client.ts';
import { namespaceOf } from '../deploy/translate/translate.ts';

/** False only for a preview that no administrator keeps. */
export const isProtectedProject = async (client: Client, namespace: string): Promise<boolean> =>
  !isDisposablePreview(await client.get<KubeObject>(namespaceOf({ namespace })));
