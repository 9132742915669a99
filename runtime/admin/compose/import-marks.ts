// Marks the claims that an import has begun to fill, so that no service starts unasked on empty or partial data.

import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { Client, ObjectInput } from '../../../sdk/client.ts';

/** Marks an import that hasn't finished. Its value is the volume's name as the user knows it. */
export const importAnnotation = 'shoal.dev/unfinished-import';

/** What is wrong with the claim and how to mend it, or null if no import into it is unfinished. */
export function unfinishedImportOf({ metadata }: KubeObject): string | null {
  const name = metadata.annotations?.[importAnnotation];
  return name === undefined
    ? null
    : `an import into the volume ${name} did not finish, so it may be empty or incomplete; ` +
        'run `shoal compose data import` again';
}

export async function mark(client: Client, claim: ObjectInput, name: string | null): Promise<void> {
  await client.patch(claim, { metadata: { annotations: { [importAnnotation]: name } } });
}

export const unmark = (client: Client, claim: ObjectInput): Promise<void> => mark(client, claim, null);

/** With "true", the claim may hold part of a copy beside its files. That does no harm, but takes space. */
export const partialCopyAnnotation = 'shoal.dev/partial-copy';

export async function markPartial(client: Client, claim: ObjectInput, isPartial: boolean): Promise<void> {
  await client.patch(claim, { metadata: { annotations: { [partialCopyAnnotation]: isPartial ? 'true' : null } } });
}
