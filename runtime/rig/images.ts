// Unpacks a rig's images once, onto a disk that all hosts mount read-only. The user's Docker is only read.

import { mkdirSync, renameSync, rmSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { MissingProgram } from '../host/run-program.ts';
import { diskFiles } from './boot-script.ts';
import { boot, createRootDisk, engineSocketOf, startEngine, turnOff } from './boot.ts';
import { createDisk } from './disks.ts';
import { placeIn } from './ledger.ts';
import type { Place } from './ledger.ts';
import { attempt, run } from './programs.ts';
import type { RigImages } from './types.ts';

const loaderRootBytes = 64 * 2 ** 20;
const loadTimeoutMs = 3_600_000;

/** It takes the socket and the images' names. The second command must ignore the user's context and certificates. */
const copyScript = `socket=$1; shift
docker image save -- "$@" | env -i PATH="$PATH" docker --host "unix://$socket" image load --quiet`;

/** Returns their total size. Throws if the user's Docker lacks any. */
export async function measureImages({ names, archives }: RigImages, signal?: AbortSignal): Promise<number> {
  let bytes = archives.reduce((sum, path) => sum + statSync(path).size, 0);
  if (names.length === 0) return bytes;
  const sizes = await Promise.all(names.map((name) => sizeInDocker(name, signal)));
  const missing = names.filter((_, index) => sizes[index] === null);
  if (missing.length > 0) {
    const { code, stderr } = await attempt(['docker', 'version'], { env: process.env, signal });
    if (code !== 0) {
      throw new Error(`the images come from your Docker, which doesn't answer: ${stderr.trim()}${sudoHint()}`);
    }
    throw new Error(
      `your Docker lacks the ${missing.length === 1 ? 'image' : 'images'} ${missing.join(', ')}; ` +
        `the hosts have no uplink, so run \`docker pull\` or \`docker build\` first${sudoHint()}`,
    );
  }
  for (const size of sizes) bytes += size ?? 0;
  return bytes;
}

function sudoHint(): string {
  if (process.env['SUDO_USER'] === undefined || process.env['DOCKER_HOST']) return '';
  return "\nUnder sudo, that is root's Docker. If yours is rootless or a context, name it: sudo DOCKER_HOST=… shoal …";
}

async function sizeInDocker(name: string, signal?: AbortSignal): Promise<number | null> {
  const command = ['docker', 'image', 'inspect', '--format', '{{.Size}}', '--', name];
  const { code, stdout } = await attempt(command, { env: process.env, signal }).catch((error: unknown) => {
    if (!(error instanceof MissingProgram)) throw error;
    throw new Error("the images come from your Docker, but the program docker is missing; install Docker's CLI");
  });
  return code === 0 ? Number(stdout) : null;
}

/** Makes the images' disk in the rig's folder, with the engine of a host that has no network. */
export async function loadImages(rig: Place, images: RigImages, bytes: number, signal: AbortSignal): Promise<void> {
  const place = placeIn(rig, 'host-0');
  const disk = join(place.dir, diskFiles.engine);
  mkdirSync(place.dir);
  await createRootDisk(place, 'images', '127.0.0.1', loaderRootBytes);
  await createDisk(disk, bytes, { hasJournal: false });
  const loader = await boot(place, 'images', signal);
  await startEngine(place, loader, signal);

  const socket = engineSocketOf(place);
  const options = { signal, timeoutMs: loadTimeoutMs };
  if (images.names.length > 0) {
    const command = [...loader.inCgroup, 'sh', '-c', copyScript, 'sh', socket, ...images.names];
    await run('copy the images from your Docker', command, { ...options, env: process.env });
  }
  for (const archive of images.archives) {
    const load = ['docker', '--host', `unix://${socket}`, 'image', 'load', '--quiet', '--input', resolve(archive)];
    await run(`load the images in ${archive}`, [...loader.inCgroup, ...load], options);
  }
  await turnOff(place);
  renameSync(disk, join(rig.dir, diskFiles.images));
  rmSync(place.dir, { recursive: true });
}
