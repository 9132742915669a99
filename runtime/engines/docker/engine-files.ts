// The peer's files as the Docker engine sees them. All operations use containers that are never started.

import { mkdtemp, rmdir, unlink } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import type { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { finished } from 'node:stream/promises';
import type Dockerode from 'dockerode';
import { pack } from 'tar-stream';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import { sandboxImage } from '../images/archive.ts';
import type { EngineFiles } from '../../storage/volumes/node-storage.ts';
import { messageOf, statusOf } from '../shared/errors.ts';
import { load } from './images.ts';
import { bindMount } from './mounts.ts';

const target = '/mnt';
/**
 * Marks a helper container. Its value is the PeerId. With the owner label, these containers would be listed as parts of
 * pods.
 */
export const scratchLabel = 'shoal.dev/scratch';

/** `localName` gives the name by which the engine knows a pod's image. */
export function engineFiles(
  docker: Dockerode,
  owner = '',
  localName = (image: string): string => image,
  loadSandboxImage = (): Promise<string> => load(docker, sandboxImage),
): EngineFiles {
  const Labels = { [scratchLabel]: owner };

  async function withMount(source: string, use: (container: Dockerode.Container) => Promise<unknown>): Promise<void> {
    await loadSandboxImage();
    const container = await docker.createContainer({
      Image: sandboxImage.name,
      Labels,
      HostConfig: { NetworkMode: 'none', Mounts: [bindMount({ source, target, readOnly: false })] },
    });
    await use(container).finally(() => container.remove({ force: true }));
  }

  return {
    async sees(path) {
      try {
        await withMount(path, async () => {});
        return true;
      } catch (error) {
        // An engine that refuses a mount names its source.
        if (statusOf(error) !== 0 && messageOf(error).includes(basename(path))) return false;
        throw error;
      }
    },
    async removeScratch() {
      const found = await docker.listContainers({ all: true, filters: { label: [`${scratchLabel}=${owner}`] } });
      for (const { Id } of found) await docker.getContainer(Id).remove({ force: true, v: true });
    },
    async erase(path) {
      // Copying a file over a directory makes the engine delete the directory first.
      const archive = pack();
      archive.entry({ name: basename(path) }, '');
      archive.finalize();
      const bytes = await buffer(archive);
      await withMount(dirname(path), (container) => container.putArchive(bytes, { path: target }));
      await unlink(path);
    },
    async unpack(image, path, folder = '/') {
      const source = await docker.createContainer({
        Image: localName(image),
        Labels,
        Cmd: ['none'],
        HostConfig: { NetworkMode: 'none' },
      });
      await withMount(path, (container) => copyFolder(source, folder, container)).finally(() =>
        source.remove({ force: true, v: true }),
      );
    },
  };
}

/** The engine extracts the archive inside a container, so an image's links can't lead to the host's files. */
async function copyFolder(from: Dockerode.Container, folder: string, to: Dockerode.Container): Promise<void> {
  const archive = (await (folder === '/' ? from.export() : from.getArchive({ path: `${folder}/.` }))) as Readable,
    ended = new AbortController();
  const abortSignal = AbortSignal.any([ended.signal, AbortSignal.timeout(volumeLimits.unpackTimeoutMs)]);
  try {
    await Promise.all([
      finished(archive, { signal: abortSignal }),
      to.putArchive(archive, { path: target, abortSignal }),
    ]);
  } finally {
    ended.abort();
    archive.destroy();
  }
}

export async function sharesFiles(engine: EngineFiles, path: string): Promise<boolean> {
  const probe = await mkdtemp(join(path, '.probe'));
  // An engine that is down makes the node NotReady. It must not keep the peer from voting.
  return engine
    .sees(probe)
    .catch(() => true)
    .finally(() => rmdir(probe));
}

/** Rejects if no container could start, because the engine can't mount what the peer writes to `dir`. */
export async function requireSharedFiles(engine: EngineFiles, dir: string): Promise<void> {
  const path = resolve(dir);
  if (await sharesFiles(engine, path)) return;
  throw new Error(
    `the Docker engine can't see ${path}, which holds the files that pods mount. ` +
      'If DOCKER_HOST names another host, run the peer on that host. ' +
      `If the peer runs in a container, add --volume ${path}:${path}:rshared. ` +
      'If the engine runs in a virtual machine, share this directory with it',
  );
}
