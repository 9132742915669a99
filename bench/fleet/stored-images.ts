// Records that some applications' images were pushed to the cluster's own store, and that each member has a copy.

import { splitKey } from '../../cluster/ids.ts';
import type { ObjectKey } from '../../cluster/ids.ts';
import { withAt } from '../../cluster/objects/fields.ts';
import { newborn } from '../../cluster/objects/objects.ts';
import { digestOfBuilds, imageKey, tagKey } from '../../cluster/objects/records/images/stored-images.ts';
import type { ImageBlob } from '../../cluster/objects/records/images/stored-images.ts';
import { rfc3339 } from '../../cluster/objects/values/time.ts';
import { storeNodes } from '../../cluster/state/images/images.ts';
import { place } from '../../cluster/state/indexes.ts';
import type { Making } from '../../cluster/state/indexes.ts';
import { worldEpochMs } from '../../sim/world/ports/clock.ts';

const blob = (number: number): ImageBlob => ({
  digest: `sha256:${number.toString(16).padStart(64, '0')}`,
  size: 2 ** 24,
});

export function addStoredImages(contents: Making, names: readonly string[], newUid: () => string): void {
  const copies = storeNodes(contents).map(({ metadata }) => metadata.name);
  const pushedAt = rfc3339(worldEpochMs);

  function add(key: ObjectKey, kind: string, fields: object): void {
    const blank = { apiVersion: 'images.shoal.dev/v1', kind, metadata: { name: splitKey(key).name }, ...fields };
    const record = newborn(blank, { uid: newUid(), nowWallMs: worldEpochMs });
    place(contents, key, withAt(record, 'metadata.resourceVersion', String(contents.revision)));
  }

  for (const [at, name] of names.entries()) {
    const repository = `docker.io/example/${name}`;
    const reference = `${repository}:1`;
    const builds = [{ platform: 'linux/amd64', config: blob(2 * at + 1), layers: [blob(0), blob(2 * at + 2)] }];
    const digest = digestOfBuilds(builds);
    const placement = { assigned: copies, copies, uploadedTo: [], failures: [] };
    add(imageKey(digest), 'Image', { digest, repository, builds, touchedAt: pushedAt, ...placement });
    add(tagKey(reference), 'ImageTag', { reference, digest, pushedAt, pushedBy: 'owner' });
  }
}
