// Pushes one image: sends the blobs that the cluster lacks, waits for its copies, and only then moves its tags.
//
// Every step is safe to repeat. If the peer fails, the push starts again on the next and skips what has arrived.

import { setTimeout as sleep } from 'node:timers/promises';
import { imageStoreLimits } from '../../../cluster/limits/image-store.ts';
import { fullName, shortName } from '../../../cluster/objects/records/images/image-name.ts';
import type { ImageName } from '../../../cluster/objects/records/images/image-name.ts';
import { blobsOf, bytesOf } from '../../../cluster/objects/records/images/stored-images.ts';
import type { Build, ImageBlob } from '../../../cluster/objects/records/images/stored-images.ts';
import { repositoryPath } from '../../../cluster/protocol/image-store.ts';
import type { HeldLayers, MissingBlobs, NewImage, PushedImage } from '../../../cluster/protocol/image-store.ts';
import { allEnded, createLimiter } from '../../client/at-once.ts';
import type { Endpoint } from '../../client/kubeconfig.ts';
import { until } from '../../client/waiting.ts';
import { compressed, isDamage } from '../../engines/images/store/streams.ts';
import type { Chunks } from '../../engines/images/store/streams.ts';
import { PeerFailure, storeClient } from './store-client.ts';
import type { Post } from './store-client.ts';
import { messageOf } from '../../../cluster/error-message.ts';

export interface Push {
  /** Without a tag, the image is known only by its digest. */
  readonly names: readonly [ImageName, ...ImageName[]];
  /** Without it, all namespaces share the image. */
  readonly namespace?: string | undefined;
  readonly builds: readonly (Build & { readonly manifests?: readonly string[] })[];
  read(blob: ImageBlob): Chunks;
  /** Succeed with this many copies. By default, with as many as the nodes that are up can hold. */
  readonly copiesMin?: number | undefined;
  report(event: PushEvent): void;
}

/** Sizes are uncompressed. */
export type PushEvent =
  | { readonly type: 'sending'; readonly doneBytes: number; readonly totalBytes: number }
  | { readonly type: 'sent'; readonly layers: number; readonly ofLayers: number; readonly wireBytes: number }
  | { readonly type: 'copying'; readonly image: PushedImage }
  | { readonly type: 'retrying'; readonly reason: string };

/** Enough attempts, a second apart, to outlast an election. */
const attemptsMin = 6,
  retryMs = 1_000;
/** Small blobs cost a round trip and two flushes each, which overlap. */
const uploadsMax = 3;
/** The copies of a small change take a few of these. */
const pollMsMin = 40,
  pollMsMax = 2_000;
/** The leader needs a moment to replace a node that has failed, and to notice that a source has died. */
const failurePatienceMs = 3_000;
/** No node was even assigned in this time, so the leader's controller isn't working. */
const idleMsMax = 60_000;

export async function pushImage(endpoint: Endpoint, push: Push): Promise<PushedImage> {
  const { servers } = endpoint;
  for (let attempt = 0; ; attempt++) {
    try {
      return await pushThrough(storeClient(endpoint, servers[attempt % servers.length] ?? ''), push);
    } catch (error) {
      if (isDamage(error)) throw new Error(`the archive is damaged: ${messageOf(error)}`);
      const attemptsMax =
        error instanceof PeerFailure && error.status === 507 ? servers.length : Math.max(attemptsMin, servers.length);
      if (!(error instanceof PeerFailure) || attempt + 1 >= attemptsMax) throw error;
      push.report({ type: 'retrying', reason: error.message });
      if (attempt + 1 >= servers.length) await sleep(retryMs);
    }
  }
}

/** Those of these layers that the cluster has. Rejects if no peer answers, or one from before release 0.12.0 does. */
export async function heldLayers(
  endpoint: Endpoint,
  repository: string,
  namespace: string | undefined,
  digests: readonly string[],
): Promise<readonly ImageBlob[]> {
  const path = `${repositoryPath(repository, namespace)}?held`;
  let failure: unknown;
  for (const server of endpoint.servers) {
    try {
      return (await storeClient(endpoint, server)<HeldLayers>(path, { digests })).layers;
    } catch (error) {
      if (!(error instanceof PeerFailure)) throw error;
      failure = error;
    }
  }
  throw failure;
}

async function pushThrough(post: Post, push: Push): Promise<PushedImage> {
  const [first] = push.names,
    path = repositoryPath(first.repository, push.namespace);
  const uploadedTo = await upload(post, path, push);
  const builds = push.builds.map(({ platform, config, layers }) => ({ platform, config, layers }));
  const image = await awaitCopies(post, await post<PushedImage>(path, { builds, uploadedTo } satisfies NewImage), push);
  const manifests = [...new Set(push.builds.flatMap((build) => build.manifests ?? []))]
    .filter((text) => text.length <= imageStoreLimits.manifestLengthMax)
    .slice(0, imageStoreLimits.manifestsMax);
  for (const { repository, tag } of push.names)
    if (tag !== null)
      await post(`${repositoryPath(repository, push.namespace)}?digest=${image.digest}&tag=${tag}`, { manifests });
  return image;
}

/** Returns the nodes that took part. */
async function upload(post: Post, path: string, { builds, read, report }: Push): Promise<string[]> {
  const { node, missing } = await post<MissingBlobs>(`${path}?missing`, { blobs: blobsOf(builds) });
  const nodes = new Set([node]),
    totalBytes = bytesOf(missing);
  let doneBytes = 0,
    wireBytes = 0;
  let hasFailed = false;
  async function send(blob: ImageBlob): Promise<void> {
    if (hasFailed) return;
    const data = counted(read(blob), (bytes) =>
      report({ type: 'sending', doneBytes: (doneBytes += bytes), totalBytes }),
    );
    const body = counted(compressed(data), (bytes) => {
      wireBytes += bytes;
    });
    nodes.add((await post<{ node: string }>(`${path}?blob=${blob.digest}&size=${blob.size}`, body)).node);
  }
  function fail(error: unknown): never {
    hasFailed = true;
    throw error;
  }
  const inTurn = createLimiter(uploadsMax);
  await allEnded(missing.map((blob) => inTurn(() => send(blob).catch(fail))));
  const layers = new Set(builds.flatMap((build) => build.layers.map(({ digest }) => digest)));
  report({
    type: 'sent',
    layers: missing.filter(({ digest }) => layers.has(digest)).length,
    ofLayers: layers.size,
    wireBytes,
  });
  return [...nodes];
}

async function* counted(chunks: Chunks, count: (bytes: number) => void): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    count(chunk.length);
    yield chunk;
  }
}

async function awaitCopies(
  post: Post,
  created: PushedImage,
  { names: [name], namespace, copiesMin = Infinity, report }: Push,
): Promise<PushedImage> {
  const path = `${repositoryPath(name.repository, namespace)}?digest=${created.digest}`;
  let pauses = 0;
  const pollMs = (): number => Math.min(pollMsMin * 1.2 ** pauses++, pollMsMax);
  let workingAtMs = 0;
  let reportedCopies = -1;
  return until({ pollMs }, async (waitedMs) => {
    const image = pauses === 0 ? created : await post<PushedImage>(path);
    if (image.copies.length >= Math.min(copiesMin, image.copiesPossible)) return image;
    if (image.copies.length !== reportedCopies) report({ type: 'copying', image });
    reportedCopies = image.copies.length;
    const { pending, failures, copies, copiesPossible } = image;
    if (pending.some((node) => !failures.some((failure) => failure.node === node))) workingAtMs = waitedMs();
    if (waitedMs() - workingAtMs > (pending.length > 0 ? failurePatienceMs : idleMsMax)) {
      const reasons =
        failures.map(({ node, message }) => `${node}: ${message}`).join('; ') ||
        'no node is making one; see `shoal status`';
      const remedy =
        copies.length === 0 ? 'push again' : `push again, or accept that with --min-copies ${copies.length}`;
      throw new Error(
        `${shortName(fullName(name))} was not tagged, because it has only ${copies.length} of ${copiesPossible} copies ` +
          `(${reasons}); ${remedy}`,
      );
    }
    return undefined;
  });
}
