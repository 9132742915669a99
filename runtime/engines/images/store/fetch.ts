// Brings the blobs of a pushed image to this node, from any nodes that have them.

import { buffer } from 'node:stream/consumers';
import { isDeepStrictEqual } from 'node:util';
import { imageStoreLimits } from '../../../../cluster/limits/image-store.ts';
import { at } from '../../../../cluster/objects/fields.ts';
import { blobId, blobsOf } from '../../../../cluster/objects/records/images/stored-images.ts';
import type { Build, ImageBlob, StoredImage } from '../../../../cluster/objects/records/images/stored-images.ts';
import { sourcesOf } from '../../../../cluster/state/images/images.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { messageOf } from '../../shared/errors.ts';
import { DiskFull } from './blobs.ts';
import type { Blobs } from './blobs.ts';
import { readJson } from './nodes.ts';
import type { AskNode } from './nodes.ts';
import { readConfig } from './read-archive.ts';

export interface FetchOptions {
  readonly node: string;
  readonly blobs: Blobs;
  readonly ask: AskNode;
  state(): State;
}

/**
 * The caller holds the blobs. On success the `wanted` ones, by default all, are on disk, and the layers are those that
 * the image's digest covers.
 */
export type FetchBuilds = (
  image: StoredImage,
  builds: readonly Build[],
  signal: AbortSignal,
  wanted?: readonly ImageBlob[],
) => Promise<void>;

export function createFetcher({ node: self, blobs, ask, state }: FetchOptions): FetchBuilds {
  /** By blob id. A copy and a pod's pull often want the same blob at the same time. */
  const downloads = new Map<string, Promise<unknown>>();

  async function fetchBlob(
    image: StoredImage,
    blob: ImageBlob,
    failed: Set<string>,
    signal: AbortSignal,
  ): Promise<void> {
    const id = blobId(blob);
    while (downloads.has(id)) await downloads.get(id)?.catch(() => undefined);
    const download = downloadIfAbsent(image, blob, failed, signal).finally(() => downloads.delete(id));
    downloads.set(id, download);
    return download;
  }

  async function downloadIfAbsent(
    image: StoredImage,
    blob: ImageBlob,
    failed: Set<string>,
    signal: AbortSignal,
  ): Promise<void> {
    if (await blobs.has(blob)) return;
    const problems: string[] = [],
      path = `blobs/${blob.digest}?size=${blob.size}`;
    for (const node of sourcesOf(state(), image, blob, self).toSorted(
      (a, b) => Number(failed.has(a)) - Number(failed.has(b)),
    )) {
      const attempt = new AbortController();
      try {
        const request = {
          path,
          silenceMs: imageStoreLimits.silenceMsMax,
          signal: AbortSignal.any([signal, attempt.signal]),
        };
        return await blobs.write(blob, await ask(node, request));
      } catch (error) {
        if (error instanceof DiskFull || signal.aborted) throw error;
        failed.add(node);
        problems.push(`${node}: ${messageOf(error)}`);
      } finally {
        attempt.abort();
      }
    }
    throw new Error(
      `no node could send ${blob.digest} (${problems.join('; ') || 'none has it; push the image again'})`,
    );
  }

  async function requireReceipt(
    { namespace, uploadedTo }: StoredImage,
    blob: ImageBlob,
    signal: AbortSignal,
  ): Promise<void> {
    if (blobs.wasSentBy(blob, namespace)) return;
    const path = `blobs/${blob.digest}?size=${blob.size}&sender=${namespace}`;
    for (const node of uploadedTo.filter((each) => each !== self)) {
      const answer = ask(node, { path, silenceMs: imageStoreLimits.silenceMsMax, signal }).then(readJson);
      if (at(await answer.catch(() => null), 'wasSent') === true) return;
    }
    throw new Error(`no node confirms that namespace ${namespace} has uploaded ${blob.digest}; push the image again`);
  }

  return async (image, builds, signal, wanted = blobsOf(builds)) => {
    for (const blob of blobsOf(builds))
      if (image.unproven?.includes(blobId(blob))) await requireReceipt(image, blob, signal);
    const failed = new Set<string>();
    for (const blob of wanted) await fetchBlob(image, blob, failed, signal);
    for (const { platform, config, layers } of builds) {
      const stated = readConfig(JSON.parse((await buffer(blobs.read(config))).toString()));
      if (!isDeepStrictEqual(stated, { platform, layerDigests: layers.map(({ digest }) => digest) })) {
        throw new Error(`the layers or the platform are not those of the configuration ${config.digest}`);
      }
    }
  };
}
