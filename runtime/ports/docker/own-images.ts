// Tells the images that Shoal brought into the engine from those of the engine's owner, and removes only the former.

import type Dockerode from 'dockerode';
import type { RegistryCredential } from '../../../cluster/objects/docker-config.ts';
import type { ImageFact } from '../../../cluster/ports.ts';
import { builtinImages } from '../image/archive.ts';
import type { PulledImages } from '../pulled-images.ts';
import { ignoring } from './idempotent.ts';
import { pull } from './images.ts';

interface ImageStore {
  readonly docker: Dockerode;
  readonly pulled: PulledImages;
}

/** An image that the engine already had, under any name, stays its owner's. */
export async function pullAndRecord(
  store: ImageStore, image: string, credentials?: readonly RegistryCredential[],
): Promise<string> {
  const { docker, pulled } = store;
  if (builtinImages.some(({ name }) => name === image)) return pull(docker, image);
  const before = await engineImages(store);
  const id = await pull(docker, image, credentials);
  if (before.has(id) && pulled.get(id) === undefined) return id;
  const tags = tagsOf(await docker.getImage(id).inspect());
  pulled.add(id, image, tags.filter((tag) => !tagsOf(before.get(id)).includes(tag)));
  return id;
}

/** Leaves out images that the owner has tagged since, or that any container uses. */
export async function removableImages(store: ImageStore): Promise<ImageFact[]> {
  if (store.pulled.all().length === 0) return [];
  const present = await engineImages(store);
  const inUse = new Set((await store.docker.listContainers({ all: true })).map(({ ImageID }) => ImageID));
  return store.pulled.all().flatMap(({ id, names, tags, usedAtMs }) => {
    const found = present.get(id);
    if (found === undefined || inUse.has(id) || tagsOf(found).some((tag) => !tags.includes(tag))) return [];
    return [{ id, names, usedAtMs, sizeBytes: found.Size }];
  });
}

export async function removeImage(store: ImageStore, id: string): Promise<void> {
  const found = (await engineImages(store)).get(id);
  if (found === undefined) return;
  if (!(await removableImages(store)).some((image) => image.id === id)) {
    throw new Error(`image ${id} is in use, or was not pulled by this peer`);
  }
  // Without `force`, the engine refuses to remove an image that has several tags by its ID.
  for (const reference of [...tagsOf(found).slice(1), id]) {
    await ignoring([404], store.docker.getImage(reference).remove({ noprune: true }));
  }
  store.pulled.forget(id);
}

/** Also forgets the images that someone else has removed, so that the record doesn't outgrow the engine. */
async function engineImages({ docker, pulled }: ImageStore): Promise<Map<string, Dockerode.ImageInfo>> {
  const recorded = pulled.all();
  const present = new Map((await docker.listImages({ all: true })).map((image) => [image.Id, image]));
  for (const { id } of recorded) if (!present.has(id)) pulled.forget(id);
  return present;
}

const tagsOf = (image: Pick<Dockerode.ImageInfo, 'RepoTags'> | undefined): string[] =>
  (image?.RepoTags ?? []).filter((tag) => tag !== '<none>:<none>');
