// The downloads that containerd keeps for exports.

import { listAt, textAt } from '../../../cluster/objects/fields.ts';
import type { ImageBlob } from '../../../cluster/objects/records/images/stored-images.ts';
import { runTool } from '../../host/command.ts';
import { lazySnapshotter, manifestLayers } from '../images/missing-layers.ts';
import type { ContentStore } from '../images/missing-layers.ts';
import { registryEndpoints } from '../images/registry-blobs.ts';

type Ctr = (...args: readonly string[]) => Promise<string>;

/** `flags` name the socket and the namespace. */
export function containerdContentStore(flags: readonly string[], add: ContentStore['add']): ContentStore {
  const ctr: Ctr = async (...args) => {
    const { ok, output, error } = await runTool('ctr', [...flags, ...args]);
    if (!ok) throw new Error(`ctr ${args.join(' ')} failed: ${error}`);
    return output;
  };
  return {
    isComplete: async (id) => /\scomplete \(/.test(await ctr('images', 'check', `name==${id}`)),
    doubtfulLayers: (id) => missingLayers(ctr, id),
    endpoints: async (image) => registryEndpoints(image),
    add,
  };
}

/** Real images nest one index, and list a few dozen manifests. */
const manifestsMax = 100;

async function missingLayers(ctr: Ctr, id: string): Promise<ImageBlob[]> {
  // The labels of an image's configuration name its snapshotter.
  if (lazySnapshotter.test(await ctr('content', 'list', `digest==${id}`))) return [];
  const present = new Set((await ctr('content', 'list', '--quiet')).split('\n'));
  const listing = await ctr('images', 'list', `name==${id}`);
  const digests = [/^\S+ +application\/\S+ +(\S+)/m.exec(listing)?.[1] ?? ''];
  for (const digest of digests) {
    if (!present.has(digest) || digests.length > manifestsMax) continue;
    const manifest: unknown = JSON.parse(await ctr('content', 'get', digest));
    digests.push(...listAt(manifest, 'manifests').map((each) => textAt(each, 'digest')));
    if (textAt(manifest, 'config.digest') !== id) continue;
    // With `discard_unpacked_layers`, the manifest's labels hold no layers, and containerd would delete them again.
    const labels = await ctr('content', 'list', `digest==${digest}`);
    return manifestLayers(manifest).filter((layer) => !present.has(layer.digest) && labels.includes(layer.digest));
  }
  return [];
}
