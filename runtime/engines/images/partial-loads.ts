// Loads that leave out the layers which the engine has from an earlier image.

import { hash } from 'node:crypto';
import { aborted } from 'node:util';
import { bytesOf } from '../../../cluster/objects/records/images/stored-images.ts';
import type { Build } from '../../../cluster/objects/records/images/stored-images.ts';
import { messageOf } from '../shared/errors.ts';
import type { EngineImages } from './pod-images.ts';
import type { PulledImage } from './pulled-images.ts';

/** A load of the whole image may still succeed. */
export class PartialLoadFailed extends Error {}

/** Calls `load` with the result of `countReusable`, once the loads have ended that would raise it much. */
export type LoadInTurn = <T>(
  build: Build,
  signal: AbortSignal,
  countReusable: () => Promise<number>,
  load: (reused: number) => Promise<T>,
) => Promise<T>;

/** Images on a new base often arrive together, and would each bring that base. */
export function createLoadOrder(): LoadInTurn {
  const underWay = new Map<Promise<unknown>, Build>();
  return (build, signal, countReusable, load) => {
    const earlier = [...underWay];
    async function start(): ReturnType<typeof load> {
      const reused = await countReusable();
      const useful = earlier.filter(([, other]) => isWorthAwaiting(other, build, reused));
      if (useful.length === 0) return load(reused);
      await Promise.race([Promise.allSettled(useful.map(([ended]) => ended)), aborted(signal, build)]);
      signal.throwIfAborted();
      return load(await countReusable());
    }
    const ended: ReturnType<typeof load> = start().finally(() => underWay.delete(ended));
    underWay.set(ended, build);
    return ended;
  };
}

/** Whether `build` lacks most of what the other load brings. Otherwise a pod could wait for a much larger image. */
function isWorthAwaiting(other: Build, build: Build, reused: number): boolean {
  const shared = commonLength(layerDigestsOf(build), layerDigestsOf(other));
  return 2 * bytesOf(build.layers.slice(reused, shared)) > bytesOf(other.layers.slice(reused));
}

export const layerDigestsOf = ({ layers }: Build): string[] => layers.map(({ digest }) => digest);

/** The record may name images that the engine's owner has pruned. After this many of those, the rest is gone too. */
const candidatesMax = 5;

/** How many of these layers, from the lowest, the engine has in one of these images. */
export async function countLoadedLayers(
  layers: readonly string[],
  images: readonly Pick<PulledImage, 'id' | 'layers' | 'usedAtMs'>[],
  find: EngineImages['find'],
): Promise<number> {
  const candidates = images
    .map(({ id, usedAtMs, layers: theirs = [] }) => ({ id, usedAtMs, shared: commonLength(layers, theirs) }))
    .filter(({ shared }) => shared > 0)
    .sort((a, b) => b.shared - a.shared || b.usedAtMs - a.usedAtMs);
  for (const { id, shared } of candidates.slice(0, candidatesMax))
    if ((await find(id).catch(() => null)) !== null) return shared;
  return 0;
}

/** Runs a partial load, and returns the image's id. containerd accepts one even if the other layers have just gone. */
export async function checkedLoad(
  engine: Pick<EngineImages, 'isComplete'>,
  load: () => Promise<string>,
): Promise<string> {
  try {
    const id = await load();
    if (await engine.isComplete(id)) return id;
  } catch (error) {
    throw new PartialLoadFailed(messageOf(error), { cause: error });
  }
  throw new PartialLoadFailed('the engine lacks layers that were left out');
}

/** Names each layer together with those below it, as an engine stores it. */
export function chainIdsOf(digests: readonly string[]): string[] {
  return digests.map((_, index) => `sha256:${hash('sha256', digests.slice(0, index + 1).join())}`);
}

/** An engine knows a layer only on top of the same lower ones. */
function commonLength(ours: readonly string[], theirs: readonly string[]): number {
  const first = ours.findIndex((digest, index) => digest !== theirs[index]);
  return first < 0 ? ours.length : first;
}
