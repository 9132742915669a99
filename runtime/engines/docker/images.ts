// Pulls images from registries, loads and saves archives, and loads the images that Shoal brings along.

import { createInterface } from 'node:readline';
import { addAbortSignal, Readable } from 'node:stream';
import { isDeepStrictEqual } from 'node:util';
import type Dockerode from 'dockerode';
import { limits } from '../../../cluster/limits.ts';
import type { RegistryCredential } from '../../../cluster/objects/kinds/docker-config.ts';
import { builtinImages, imageArchive } from '../images/archive.ts';
import type { BuiltinImage } from '../images/archive.ts';
import { DamagedImage } from '../images/damaged-image.ts';
import { fetchMissingLayers } from '../images/missing-layers.ts';
import { messageOf, statusOf } from '../shared/errors.ts';
import { pullWithCredentials, serverAddress } from '../shared/host-credentials.ts';
import { dockerContentStore, isComplete } from './content-store.ts';
import { exportWithRoom, urgentFloor } from './export-room.ts';
import { ignoring } from './idempotent.ts';
import type { EngineImages } from '../images/pod-images.ts';
import type { ImageDescription } from '../images/inspected-image.ts';

export function dockerImages(docker: Dockerode): EngineImages {
  return {
    pull: (...args) => pull(docker, ...args),
    async find(name) {
      const found = await inspect(docker, name);
      return found && { id: found.Id, repoDigests: found.RepoDigests ?? [], sizeBytes: found.Size };
    },
    async load(name, archive, abortSignal) {
      await loadArchive(docker, archive, abortSignal);
      return arrivedImageId(docker, name);
    },
    isComplete: (id) => isComplete(docker, id),
    async *save(id, signal) {
      const open = async (): Promise<Readable> => addAbortSignal(signal, (await docker.getImage(id).get()) as Readable);
      yield* exportWithRoom(docker, id, urgentFloor, open);
    },
    list: async () =>
      (await docker.listImages({ all: true })).map(({ Id, RepoTags, RepoDigests, Size }) => ({
        id: Id,
        tags: (RepoTags ?? []).filter((tag) => tag !== '<none>:<none>'),
        repoDigests: (RepoDigests ?? []).filter((digest) => digest !== '<none>@<none>'),
        sizeBytes: Size,
      })),
    inUse: async () => (await docker.listContainers({ all: true })).map(({ ImageID }) => ImageID),
    async remove({ id, tags }) {
      // Without `force`, the engine refuses to remove an image that has several tags by its ID.
      for (const reference of [...tags.slice(1), id]) {
        await ignoring([404], docker.getImage(reference).remove({ noprune: true }));
      }
    },
  };
}

/** The id of an image. Empty if the engine doesn't have the image. */
export const imageId = async (docker: Dockerode, image: string): Promise<string> =>
  (await inspect(docker, image))?.Id ?? '';

export const repoDigestsOf = async (docker: Dockerode, image: string): Promise<readonly string[]> =>
  (await inspect(docker, image))?.RepoDigests ?? [];

export async function describeImage(docker: Dockerode, name: string): Promise<ImageDescription> {
  const { Config, RepoDigests } = await docker.getImage(name).inspect();
  return { config: Config, repoDigests: RepoDigests ?? [] };
}

/** Returns the image's id. */
export async function pull(
  docker: Dockerode,
  image: string,
  ofPod: readonly RegistryCredential[] = [],
  signal?: AbortSignal,
  accepted?: (credential: RegistryCredential | null) => void,
  answered?: () => void,
): Promise<string> {
  const builtin = builtinImages.find(({ name }) => name === image);
  if (builtin !== undefined) return load(docker, builtin);
  const credential = await pullWithCredentials(
    image,
    ofPod,
    (each) => pullAs(docker, image, each, signal, answered).then(() => each),
    signal,
  );
  accepted?.(credential);
  const id = await arrivedImageId(docker, image);
  const store = dockerContentStore(docker, (...args) => loadArchive(docker, ...args));
  await fetchMissingLayers(store, { image, id, credential }, signal ?? AbortSignal.timeout(limits.imagePullTimeoutMs));
  return id;
}

async function loadArchive(docker: Dockerode, archive: Readable, abortSignal: AbortSignal): Promise<void> {
  // Its error is reported below, also if it comes before the client listens.
  archive.on('error', () => undefined);
  try {
    await followProgress((await docker.loadImage(archive, { abortSignal })) as Readable);
  } catch (error) {
    throw archive.errored ?? error;
  } finally {
    archive.destroy();
  }
}

/** Asked once, because the engine runs several programs to state its version. */
const architectures = new WeakMap<Dockerode, string>();

export async function load(docker: Dockerode, image: BuiltinImage): Promise<string> {
  const arch = architectures.get(docker) ?? (await docker.version()).Arch;
  architectures.set(docker, arch);
  const { archive, layer } = await imageArchive(image, arch);
  const found = await inspect(docker, image.name);
  // Compare contents, because an image's id depends on the engine's image store.
  const contents = [found?.RootFS.Layers, found?.Config.Entrypoint, found?.Config.Cmd];
  if (found !== null && isDeepStrictEqual(contents, [[layer], image.entrypoint, image.command])) return found.Id;
  await followProgress((await docker.loadImage(Readable.from([archive]))) as Readable);
  return arrivedImageId(docker, image.name);
}

/** The engine ends a download when the last client that waits for it hangs up. */
async function pullAs(
  docker: Dockerode,
  image: string,
  credential: RegistryCredential | null,
  abortSignal?: AbortSignal,
  answered?: () => void,
): Promise<void> {
  // Without a tag, Docker would pull every tag there is.
  const reference = /[:@][^/]+$/.test(image) ? image : `${image}:latest`;
  const authconfig = credential && {
    username: credential.username,
    password: credential.password,
    identitytoken: credential.identityToken,
    serveraddress: serverAddress(image),
  };
  // The engine's response begins once the registry has resolved the tag or refused.
  await followProgress(
    (await docker.pull(reference, { abortSignal, ...(authconfig && { authconfig }) }).finally(answered)) as Readable,
  );
}

interface ProgressLine {
  readonly error?: string;
  /** `code` is an HTTP status. Docker sets it since 29.10. */
  readonly errorDetail?: { readonly message?: string; readonly code?: number };
}

/** The engine answers 200 as soon as it starts, and reports a later failure as a line of the body. */
async function followProgress(progress: Readable): Promise<void> {
  try {
    for await (const line of createInterface({ input: progress, crlfDelay: Infinity }).on('error', () => undefined)) {
      if (!line.startsWith('{')) continue;
      const { error, errorDetail } = JSON.parse(line) as ProgressLine;
      const message = errorDetail?.message || error;
      if (message) throw Object.assign(new Error(message), { statusCode: errorDetail?.code || 500, isStreamed: true });
    }
  } finally {
    progress.destroy();
  }
}

async function arrivedImageId(docker: Dockerode, image: string): Promise<string> {
  const id = await imageId(docker, image);
  if (id === '') throw new Error(`Docker reported no error, but does not have image "${image}"`);
  return id;
}

async function inspect(docker: Dockerode, image: string): Promise<Dockerode.ImageInspectInfo | null> {
  try {
    return await docker.getImage(image).inspect();
  } catch (error) {
    if (statusOf(error) === 404) return null;
    throw reportsDamage(error) ? new DamagedImage(image, { cause: error }) : error;
  }
}

/** How Docker fails on a layer with files that are empty or missing, be they the image's or the storage driver's. */
const damage = /file integrity checksum failed|unexpected EOF|overlay.*(invalid argument|no such file or directory)/;

export const reportsDamage = (error: unknown): boolean => statusOf(error) === 500 && damage.test(messageOf(error));
