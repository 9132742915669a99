// Folders of the user's computer and volumes of the user's Docker, as places.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { architecture, imageArchive, moverImage, tinyBytes } from '../../engines/images/archive.ts';
import { moverPlace } from './places.ts';
import type { Place } from './places.ts';
import { localProgram, outputOf } from './programs.ts';

/** Docker's own client knows the user's contexts, including those over SSH. */
export const dockerProgram = localProgram('docker');
export const docker = async (...args: readonly string[]): Promise<string> =>
  (await outputOf(dockerProgram, args)).output.trim();

export async function dockerVolumePlace(volume: string, access: 'read' | 'write'): Promise<Place> {
  return inDocker(`Docker's volume ${volume}`, ['type=volume', `source=${volume}`, 'volume-nocopy'], access);
}

/**
 * A container has often left files that only root can read, and only root can restore their owners. So for other users
 * the mover runs in Docker, if that is on this computer. There it also sees the owners that containers see.
 */
export async function folderPlace(path: string, access: 'read' | 'write'): Promise<Place> {
  const name = `the folder ${path}`,
    arch = process.platform === 'linux' ? architecture() : null;
  if (arch === null || process.getuid?.() !== 0) {
    if (await hasLocalDocker()) return inDocker(name, ['type=bind', `source=${path}`], access);
    if (arch === null)
      throw new Error('folders can be copied only while Docker runs here; start it, or use an archive');
  }
  return nativeFolderPlace(path, arch);
}

export function nativeFolderPlace(path: string, arch: string): Place {
  return moverPlace(`the folder ${path}`, async ([command = ''], streams) => {
    const scratch = mkdtempSync(join(tmpdir(), 'shoal-mover-')),
      program = join(scratch, 'mover');
    try {
      writeFileSync(program, tinyBytes(arch, moverImage.program), { mode: 0o700 });
      return await localProgram(program)([command, path], streams);
    } finally {
      rmSync(scratch, { recursive: true });
    }
  });
}

async function hasLocalDocker(): Promise<boolean> {
  try {
    const host = await docker('context', 'inspect', '--format={{.Endpoints.docker.Host}}');
    return /^(unix|npipe):/.test(host) && (await serverArchitecture()) !== '';
  } catch {
    return false;
  }
}

const serverArchitecture = (): Promise<string> => docker('version', '--format={{.Server.Arch}}');

async function inDocker(name: string, mount: readonly string[], access: 'read' | 'write'): Promise<Place> {
  const { archive } = await imageArchive(moverImage, await serverArchitecture());
  await outputOf(dockerProgram, ['load'], { stdin: Readable.from([archive]) });
  // --mount takes a line of CSV.
  const fields = [...mount, 'target=/data', ...(access === 'read' ? ['readonly'] : [])].map(
    (field) => `"${field.replaceAll('"', '""')}"`,
  );
  // Without --log-driver, Docker would keep a second copy of the stream as the container's log.
  const flags = ['--rm', '--interactive', '--network=none', '--log-driver=none', '--security-opt=label=disable'];
  return moverPlace(name, ([command = ''], streams) =>
    dockerProgram(['run', ...flags, `--mount=${fields.join(',')}`, moverImage.name, command, '/data'], streams),
  );
}

export interface DockerContainer {
  readonly Name: string;
  readonly Created: string;
  readonly State: { readonly Running: boolean };
  /** The image's ID. */
  readonly Image: string;
  readonly Config: { readonly Image: string; readonly Labels: Readonly<Record<string, string>> | null };
  readonly Mounts: readonly { Name?: string; Source: string; Destination: string; RW: boolean }[];
}

/** The containers of the local Docker. None, if Docker doesn't run. */
export async function dockerContainers(): Promise<DockerContainer[]> {
  const ids = (await docker('ps', '--all', '--quiet').catch(() => '')).split('\n').filter(Boolean);
  if (ids.length === 0) return [];
  // It fails if a container has gone meanwhile, but still describes the others.
  const tolerant: typeof dockerProgram = (args, streams) => dockerProgram(args, streams).then(() => 0);
  return JSON.parse((await outputOf(tolerant, ['container', 'inspect', ...ids])).output) as DockerContainer[];
}
