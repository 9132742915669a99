// The end of a move that is not in the cluster: what the user named, or else where Compose keeps the volume.

import { existsSync, mkdirSync, statSync } from 'node:fs';
import { resolve, sep } from 'node:path';
import { docker, dockerVolumePlace, folderPlace } from './local-places.ts';
import type { DockerContainer } from './local-places.ts';
import { archivePlace, isArchiveName } from './places.ts';
import type { Place } from './places.ts';
import type { LiveProject } from './project.ts';
import type { ProjectVolume } from './volumes.ts';

export type Outside =
  | { readonly type: 'volume'; readonly name: string }
  | { readonly type: 'folder' | 'archive'; readonly path: string };

export function outsideOf(argument: string, access: 'read' | 'write'): Outside {
  if (argument.startsWith('docker:')) {
    const name = argument.slice('docker:'.length);
    if (!/^[a-z\d][\w.-]+$/i.test(name)) throw new Error(`"${name}" is not the name of a Docker volume`);
    return { type: 'volume', name };
  }
  if (argument === '') throw new Error('the path is empty');
  if (argument === '-') {
    if (process[access === 'read' ? 'stdin' : 'stdout'].isTTY) throw new Error('"-" needs a pipe, not a terminal');
    return { type: 'archive', path: '-' };
  }
  const path = resolve(argument),
    stats = statSync(path, { throwIfNoEntry: false });
  if (stats?.isDirectory() === true) return { type: 'folder', path };
  if (isArchiveName(path) || (access === 'read' && stats !== undefined)) return { type: 'archive', path };
  if (access === 'write' && (stats !== undefined || /\.(zip|gz|zst|xz|bz2|7z)$/.test(path)))
    throw new Error(`an archive's name must end in .tar, .tar.gz or .tar.zst, which ${argument} doesn't`);
  return { type: 'folder', path };
}

/** Where a volume's data lies outside the cluster. Null for an anonymous volume that no container of Compose has. */
export function homeOf(
  project: LiveProject,
  { home }: ProjectVolume,
  containers: readonly DockerContainer[],
): Outside | null {
  if (home.type !== 'anonymous') return home;
  const labels = {
    project: project.name,
    service: home.service,
    'container-number': `${home.replica}`,
    oneoff: 'False',
  };
  const name = containers
    .find(({ Config }) =>
      Object.entries(labels).every(([key, value]) => Config.Labels?.[`com.docker.compose.${key}`] === value),
    )
    ?.Mounts.find(({ Destination }) => Destination === home.target)?.Name;
  return name === undefined ? null : { type: 'volume', name };
}

export const titleOf = (outside: Outside): string =>
  outside.type === 'volume' ? `Docker volume ${outside.name}` : `${outside.type} ${outside.path}`;

export async function exists(outside: Outside): Promise<boolean> {
  if (outside.type !== 'volume') return outside.path === '-' || existsSync(outside.path);
  return (await docker('volume', 'ls', '--quiet')).split('\n').includes(outside.name);
}

/** A volume that Compose will use gets the labels without which Compose warns about it. */
export async function create(project: LiveProject, { home, names }: ProjectVolume, outside: Outside): Promise<void> {
  if (outside.type === 'folder') mkdirSync(outside.path, { recursive: true });
  if (outside.type !== 'volume') return;
  const labels =
    home.type === 'volume' && home.name === outside.name ? [`project=${project.name}`, `volume=${names[0]}`] : [];
  await docker('volume', 'create', ...labels.map((label) => `--label=com.docker.compose.${label}`), outside.name);
}

export async function placeOf(outside: Outside, access: 'read' | 'write'): Promise<Place> {
  if (outside.type === 'volume') return dockerVolumePlace(outside.name, access);
  if (outside.type !== 'folder') return archivePlace(outside.path);
  return { ...(await folderPlace(outside.path, access)), advice: { denied: 'run this as root, or use an archive' } };
}

/** A copy of a running database is damaged, and so is one that is replaced under it. */
export function refuseWriters(outside: Outside, containers: readonly DockerContainer[], advice: string): void {
  if (outside.type === 'archive') return;
  const writer = containers.find(
    ({ State, Mounts }) =>
      State.Running &&
      Mounts.some(({ Name, Source, RW }) =>
        outside.type === 'volume'
          ? RW && Name === outside.name
          : RW && `${Source}${sep}`.startsWith(`${outside.path}${sep}`),
      ),
  );
  if (writer !== undefined)
    throw new Error(
      `the container ${writer.Name.replace(/^\//, '')} is using the ${titleOf(outside)}; run \`docker compose stop\`, ${advice}`,
    );
}

/** The files of such a volume are on a server, where others may use them. */
export async function refuseNetworkVolume(outside: Outside): Promise<void> {
  if (outside.type !== 'volume' || !(await exists(outside))) return;
  if (/"type":"nfs4?"/.test(await docker('volume', 'inspect', '--format={{json .Options}}', outside.name)))
    throw new Error(`the ${titleOf(outside)} is an NFS export, whose files are never replaced; name another target`);
}
