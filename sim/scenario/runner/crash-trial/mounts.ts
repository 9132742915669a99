// What the containers of one host mount. Claims and the host's folders outlive a crash. A pod's scratch space
// doesn't, and a container's own files do only on Docker.

import { existsSync, readdirSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { expand } from '../../../../actors/agents/pod/env.ts';
import { wantedVolume } from '../../../../actors/agents/pod/volumes/wanted.ts';
import { defaultVolume } from '../../../../cluster/api/resources/volume-types/list.ts';
import { present } from '../../../../cluster/assert.ts';
import { textAt } from '../../../../cluster/objects/fields.ts';
import type { Container, Pod } from '../../../../cluster/objects/types.ts';
import { mountTarget } from '../../../../cluster/objects/volumes.ts';
import type { Volume as PodVolume } from '../../../../cluster/objects/volumes.ts';
import type { ContainerMount, ContainerSpec } from '../../../../cluster/ports.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { layerName } from '../../../programs/recording/operations.ts';
import type { Volumes } from '../../../programs/recording/volumes.ts';
import type { Disk, Disks, Mount } from '../../../programs/kernel/disks.ts';
import { writeProjectedFiles } from '../../../programs/kernel/projected-files.ts';
import { namesIn, plant, Volume } from '../../../programs/kernel/volume.ts';
import { copyBindSource } from '../../../programs/linux/bind-copies.ts';
import { BadInput } from '../../../world/artefact.ts';
import { projectedFile } from '../../../world/ports/volumes.ts';
import type { ProjectedFile } from '../../../world/ports/volumes.ts';

export const hostName = 'host';
export const hostIP = '198.18.0.1';
export const hostCapacity = { cpuMilli: 1_000, memoryBytes: 4 * 2 ** 30, pods: 110 };

/** `inner` leads from the volume's root to what is mounted. */
export type MountSource = { readonly inner: readonly string[] } & (
  | { readonly kind: 'claim'; readonly name: string }
  | { readonly kind: 'scratch'; readonly name: string }
  | { readonly kind: 'host'; readonly isReadOnly: boolean }
  | { readonly kind: 'files'; readonly files: ReadonlyMap<string, ProjectedFile> }
);

/** The volume of the host's folders. No claim has this name. */
export const hostVolume = 'bind mounts';

export function planMounts(
  pod: Pod,
  { volumeMounts = [] }: Container,
  state: State,
  env: ContainerSpec['env'],
): { mounts: ContainerMount[]; sources: Map<string, MountSource> } {
  const sources = new Map<string, MountSource>();
  const mounts = volumeMounts.map(({ name, mountPath, readOnly = false, subPath = '', subPathExpr }) => {
    const volume = pod.spec.volumes?.find((each) => each.name === name);
    if (volume === undefined) throw new BadInput(`pod ${pod.metadata.name} mounts "${name}", but has no such volume`);
    const valueOf = (variable: string): string | undefined => env.find((each) => each.name === variable)?.value;
    const source = sourceOf(
      pod,
      volume,
      state,
      namesIn(subPathExpr ? expand(subPathExpr, valueOf) : subPath),
      readOnly,
    );
    const target = mountTarget(mountPath);
    sources.set(target, source);
    const path = `/${source.kind}/${source.inner.join('/')}`;
    return { source: path, target, readOnly: readOnly || source.kind === 'files' };
  });
  return { mounts, sources };
}

function sourceOf(pod: Pod, volume: PodVolume, state: State, inner: string[], isReadOnly: boolean): MountSource {
  const { name, namespace, uid } = pod.metadata;
  const claim = textAt(volume, 'persistentVolumeClaim.claimName');
  const path = textAt(volume, 'hostPath.path');
  if (claim !== '') return { kind: 'claim', name: `${namespace}/${claim}`, inner };
  if (path !== '') return { kind: 'host', isReadOnly, inner: [...namesIn(resolve(path)), ...inner] };
  if ('ephemeral' in volume) return { kind: 'scratch', name: `${uid}/${volume.name}`, inner };
  const node = { name: hostName, capacity: hostCapacity };
  const context = { pod, state, node, hasTokenKeys: false, token: () => null };
  const wanted = wantedVolume({ ...context, volume: defaultVolume(volume) as PodVolume });
  if ('error' in wanted) throw new BadInput(`pod ${name} can't mount "${volume.name}": ${wanted.error}`);
  const { source, fsGroup } = wanted.call.call === 'set-up' ? wanted.call : {};
  if (source?.kind === 'empty') return { kind: 'scratch', name: `${uid}/${volume.name}`, inner };
  if (source?.kind !== 'files')
    throw new BadInput(`pod ${name} mounts "${volume.name}", but crash states don't support ${source?.kind} volumes`);
  const files = new Map(source.files.map((file) => [file.path, projectedFile(file, fsGroup?.id)]));
  return { kind: 'files', files, inner };
}

/** The host's folders that a project mounts. Those that nobody can write are the same in every state, and are shared. */
export class HostFolders {
  readonly #mounted: readonly (MountSource & { kind: 'host' })[];
  readonly #hasRealFiles: boolean;
  readonly #filledPaths = new Set<string>();
  readonly #constant = new Volume({ nowMs: () => 0, model: 'ext4', capacityBytes: Infinity, writeBack: null });

  /** With `hasRealFiles`, they begin as copies of this computer's, as under Docker. */
  constructor(sources: readonly MountSource[], hasRealFiles: boolean) {
    this.#mounted = sources.filter((source) => source.kind === 'host');
    this.#hasRealFiles = hasRealFiles;
  }

  /** Call it once, on new volumes. */
  fill(volumes: Volumes): void {
    for (const source of this.#hasRealFiles ? this.#mounted : []) {
      const path = hostPathOf(source);
      copyBindSource(this.volumeOf(source.inner, volumes), path);
      if (hasContents(path)) this.#filledPaths.add(path);
    }
  }

  /** Whether `fill` has found files there. A user can't delete such a folder to start afresh. */
  cameWithFiles(source: MountSource): boolean {
    return source.kind === 'host' && this.#filledPaths.has(hostPathOf(source));
  }

  volumeOf(path: readonly string[], volumes: Volumes): Volume {
    const overlaps = (other: readonly string[]): boolean =>
      path.slice(0, other.length).every((name, index) => name === other[index]);
    const isWritten = this.#mounted.some(({ inner, isReadOnly }) => !isReadOnly && overlaps(inner));
    return isWritten ? volumes.get(hostVolume) : this.#constant;
  }
}

const hostPathOf = ({ inner }: MountSource): string => `/${inner.join('/')}`;

/** They only make Git keep an empty folder. */
const placeholders = new Set(['.gitkeep', '.gitignore', '.keep']);

export const hasContents = (path: string): boolean =>
  existsSync(path) && (!statSync(path).isDirectory() || readdirSync(path).some((name) => !placeholders.has(name)));

export interface Storage {
  readonly volumes: Volumes;
  readonly folders: HostFolders;
  /** Whether the containers' own files are among the volumes, and if so, whether a container's next start has them. */
  readonly layers?: 'renewed' | 'kept' | undefined;
  /** By pod's uid and container's name. */
  sourcesOf(uid: string, container: string): ReadonlyMap<string, MountSource> | undefined;
}

/** The kernel's disks for one boot. */
export function disksOver(usual: Disks, { volumes, folders, layers, sourcesOf }: Storage): Disks {
  const scratch = new Map<string, Disk>();

  function diskOf(source: MountSource): Disk {
    if (source.kind === 'claim' || source.kind === 'host') return lastingDisk(source, volumes, folders);
    if (source.kind === 'files') {
      const disk = { ...usual.newLayer(), keepsOwners: true };
      const layout = source.inner.length > 0 ? 'plain' : 'links';
      writeProjectedFiles(disk.volume, source.files, layout, volumes.settings.epochMs);
      return disk;
    }
    const disk = scratch.get(source.name) ?? usual.newLayer();
    scratch.set(source.name, disk);
    return disk;
  }

  return {
    ...usual,
    sync: () => volumes.sync(),
    keptLayer(_machine, pod, container) {
      const name = layerName(pod.metadata.uid, container);
      if (layers === 'renewed') volumes.discard(name);
      return { volume: volumes.get(name), works: () => true };
    },
    mount(_machine, pod, container, { target, readOnly }) {
      const source = present(sourcesOf(pod.metadata.uid, container)?.get(target), 'a planned mount');
      const disk = diskOf(source);
      const { serial } = disk.volume;
      plant(disk.volume, source.inner, null, true);
      // The kubelet has made that folder long before.
      if (disk.volume.serial > serial) disk.volume.storeNames();
      return { disk, target: namesIn(target), inner: source.inner, isReadOnly: readOnly };
    },
  };
}

/** Whether a crash can damage it. */
export const isLasting = (source: MountSource): source is MountSource & { kind: 'claim' | 'host' } =>
  source.kind === 'claim' || (source.kind === 'host' && !source.isReadOnly);

export function lastingMounts(
  sources: ReadonlyMap<string, MountSource>,
  volumes: Volumes,
  folders: HostFolders,
): Mount[] {
  return [...sources].flatMap(([target, source]) => {
    if (!isLasting(source)) return [];
    return {
      disk: lastingDisk(source, volumes, folders),
      target: namesIn(target),
      inner: source.inner,
      isReadOnly: true,
    };
  });
}

function lastingDisk(source: MountSource & { kind: 'claim' | 'host' }, volumes: Volumes, folders: HostFolders): Disk {
  const volume = source.kind === 'claim' ? volumes.get(source.name) : folders.volumeOf(source.inner, volumes);
  return { volume, works: () => true, keepsOwners: source.kind === 'host' };
}
