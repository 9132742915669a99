// Pulls images through CRI, and imports the ones that Shoal brings along.

import { execFile } from 'node:child_process';
import { limits } from '../../../cluster/limits.ts';
import { pullWithCredentials } from '../shared/host-credentials.ts';
import { architecture, builtinImages, imageArchive } from '../images/archive.ts';
import type { BuiltinImage } from '../images/archive.ts';
import type { ImageStore } from '../images/own-images.ts';
import { criNamespace, settles } from './client.ts';
import type { CriClient } from './client.ts';
import type { Image } from './messages.ts';

export function containerdImages(cri: CriClient): ImageStore {
  return {
    async pull(name, credentials, signal) {
      const builtin = builtinImages.find((image) => image.name === name);
      if (builtin !== undefined) return loadBuiltin(cri, builtin);
      const { id } = await pullWithCredentials(name, credentials, (credential) =>
        cri.call('PullImage', { image: { name }, credential: credential ?? undefined }, limits.imagePullTimeoutMs, signal),
      signal);
      return id;
    },
    list: async () => (await cri.call('ListImages', {})).images,
    inUse: async () => (await cri.call('ListContainers', {})).containers.map(({ imageId, imageRef }) => imageId || imageRef),
    async remove({ id }) {
      await cri.call('RemoveImage', { image: { name: id } });
    },
  };
}

export async function findImage(cri: CriClient, name: string): Promise<Image | null> {
  return (await cri.call('ImageStatus', { image: { name } })).image;
}

/** Loads under way, by socket and image, so that pods that start together share one. */
const loads = new Map<string, Promise<string>>();

/** Returns the image's id. */
export function loadBuiltin(cri: CriClient, image: BuiltinImage): Promise<string> {
  const key = `${cri.socket} ${image.name}`;
  const loading = loads.get(key) ?? load(cri, image).finally(() => loads.delete(key));
  loads.set(key, loading);
  return loading;
}

async function load(cri: CriClient, image: BuiltinImage): Promise<string> {
  const { archive, id } = await imageArchive(image, architecture() ?? process.arch);
  const isPresent = async (): Promise<boolean> => (await findImage(cri, image.name))?.id === id;
  if (await isPresent()) return id;
  const failure = await importArchive(cri.socket, archive);
  // An import can fail because another peer on this host has just done the same.
  if (await (failure === null ? settles(isPresent) : isPresent())) return id;
  throw new Error(`can't import ${image.name} into containerd: ${failure ?? 'CRI does not list it'}`);
}

/** CRI has no call for this. Resolves with the reason if it fails. */
function importArchive(socket: string, archive: Buffer): Promise<string | null> {
  const args = ['--address', socket, '--namespace', criNamespace, 'images', 'import', '-'];
  return new Promise((resolve) => {
    const child = execFile('ctr', args, { timeout: limits.runtimeCallTimeoutMs }, (error, _stdout, stderr) => {
      if (error?.code === 'ENOENT') resolve('add the directory of its tool ctr to the peer\'s PATH');
      else resolve(error && (stderr.trim() || error.message));
    });
    child.stdin?.on('error', () => undefined).end(archive);
  });
}
