// Decides which claims `down --volumes` deletes: those whose volumes Compose would.

import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { Client } from '../../../sdk/client.ts';
import { isOurs } from '../deploy/live/installed.ts';
import { objectName, sourceAnnotation } from '../deploy/translate/context.ts';
import type { Project } from '../deploy/translate/project.ts';

/**
 * The volumes that the file declares, unless they are external, and the anonymous ones of the `removed` services.
 * Without a file, all of the project's volumes. A folder is never one of them.
 */
export function isOwnedVolume(claim: KubeObject, file: Project | null, removed: ReadonlySet<string>): boolean {
  if (!isOurs(claim)) return false;
  const { name, annotations } = claim.metadata,
    [kind, source = ''] = annotations?.[sourceAnnotation]?.split(':') ?? [];
  if (kind === 'anonymous')
    return file === null || [source, source.replace(/-replica-\d+$/, '')].some((each) => removed.has(each));
  // Release 0.4.0 recorded no source.
  if (kind === undefined ? name.startsWith('folder-') : kind !== 'volume') return false;
  if (file === null) return true;
  const declared = Object.entries(file.volumes ?? {}).filter(([key, volume]) =>
    kind === undefined ? objectName(key) === name || volume.name === name : volume.name === source,
  );
  return declared.length > 0 && declared.every(([, { external }]) => external !== true);
}

export function isFolderVolume(claim: KubeObject): boolean {
  const { name, annotations } = claim.metadata;
  return isOurs(claim) && (annotations?.[sourceAnnotation]?.startsWith('folder:') ?? name.startsWith('folder-'));
}

/** Records that the file has made a volume external, so that a `down` without the file keeps it too. */
export async function disown(client: Client, claim: KubeObject): Promise<void> {
  const source = claim.metadata.annotations?.[sourceAnnotation];
  if (source?.startsWith('volume:'))
    await client.patch(claim, {
      metadata: { annotations: { [sourceAnnotation]: source.replace('volume', 'external') } },
    });
}
