// A service's named volumes and temporary file systems.

import { at } from '../../../../cluster/objects/fields.ts';
import { holdsData } from '../../../../cluster/objects/kinds/pod-data.ts';
import { backupAnnotation } from '../../../../cluster/state/backups/backup-claims.ts';
import { claimName, volumeGroupOf, volumesOf } from './claims.ts';
import { objectName } from './context.ts';
import type { ServiceContext } from './context.ts';
import { filesOf } from './files.ts';
import type { Mounted } from './files.ts';
import { cleanPath } from './paths.ts';
import type { Mount } from './project.ts';
import { isUnnamed } from './project.ts';
import { scratchOf } from './volumes.ts';
import { scratchAnnotation } from '../../../../cluster/objects/records/projects/stray-databases.ts';
import { checkPropagation, propagationOf } from './node-files.ts';

export function mountsOf(context: ServiceContext): Mounted {
  const { volumes = [], read_only: isReadOnly } = context.service;
  const files = filesOf(context);
  checkPropagation(context);
  const ofNode = volumes.filter(({ type }) => type === 'node');
  const isKept = (path: string): boolean => volumes.some((mount) => isNamed(mount) && mount.target === cleanPath(path));
  for (const { type, target } of volumes) {
    if (!['bind', 'volume', 'tmpfs', 'node', 'empty'].includes(type))
      context.refuse('volumes', `${target} has the type ${type}; use a named volume, or copy the files into the image`);
    if (/^[a-z]:\//i.test(target))
      context.warn(
        'volumes',
        `Compose reads "${target}" as a Windows path, so no volume is mounted; give it a longer name`,
      );
  }
  const scratch = [
    ...inMemory(context).map(({ target, size }) => ({ target, emptyDir: { medium: 'Memory', sizeLimit: size } })),
    // An empty directory would hide the image's files, so it stands in only where the container can't write otherwise.
    ...volumes
      .filter((mount) => mount.type === 'empty' || (isReadOnly === true && isUnnamed(mount) && !isKept(mount.target)))
      .map(({ target }) => ({ target, emptyDir: {} })),
  ];
  return {
    ...files,
    volumes: [
      ...claimVolumesOf(context),
      ...scratch.map(({ emptyDir }, index) => ({ name: `scratch-${index}`, emptyDir })),
      ...ofNode.map(({ source }, index) => ({ name: `node-${index}`, hostPath: { path: source } })),
      ...files.volumes,
    ],
    mounts: [
      ...volumes.filter(isNamed).map((mount) => ({ ...volumeMountOf(mount), readOnly: mount.read_only })),
      ...scratch.map(({ target }, index) => ({ name: `scratch-${index}`, mountPath: target })),
      ...ofNode.map((mount, index) => ({
        name: `node-${index}`,
        mountPath: mount.target,
        readOnly: mount.read_only,
        mountPropagation: propagationOf(mount),
      })),
      ...files.mounts,
    ],
  };
}

/** The pod's annotation, if the file accepts that backups lack every folder that the service writes on its node. */
export function folderExclusionOf({ service: { volumes = [] } }: ServiceContext): Record<string, string> {
  const written = volumes.filter(({ type, read_only: isReadOnly }) => type === 'node' && isReadOnly !== true);
  const excluded = written.filter((mount) => at(mount['x-shoal'], 'backup') === false);
  const isAccepted = ({ source = '' }: Mount): boolean =>
    !holdsData(source) || excluded.some((mount) => mount.source === source);
  return excluded.length > 0 && written.every(isAccepted) ? { [backupAnnotation]: 'false' } : {};
}

/** The pod's annotation for its scratch paths. The engine mounts an image's `VOLUME`, so no node looks there anyway. */
export function scratchPathsOf({ name, service, surroundings }: ServiceContext): Record<string, string> {
  const ofImage = surroundings.configOf?.(name)?.volumes.map(cleanPath) ?? [];
  const paths = scratchOf(service).filter((path) => !ofImage.includes(path));
  return paths.length === 0 ? {} : { [scratchAnnotation]: paths.join(',') };
}

export const isNamed = ({ type, source }: Mount): boolean => type === 'volume' && Boolean(source);

const podVolumeName = (volume: string): string => `volume-${objectName(volume)}`;

export const volumeMountOf = ({ source = '', target, volume }: Mount): object => ({
  name: podVolumeName(source),
  mountPath: target,
  subPath: volume?.subpath,
});

export const claimVolumesOf = ({ project, service }: ServiceContext): object[] =>
  [...new Set([...volumeGroupOf(project, service), ...volumesOf(service)])].map((volume) => ({
    name: podVolumeName(volume),
    persistentVolumeClaim: { claimName: claimName(project, volume) },
  }));

function inMemory(context: ServiceContext): { target: string; size: string | undefined }[] {
  const { tmpfs = [], volumes = [], shm_size: shmSize } = context.service;
  const short = tmpfs.map((text) => {
    const [target = '', options = ''] = text.split(':');
    const [, count, unit = ''] = /(?:^|,)size=(\d+)([kmg]?)b?(?:,|$)/i.exec(options) ?? [];
    const others = options.split(',').filter((option) => !/^(size=\d+[kmg]?b?|rw|exec|mode=1?777|)$/i.test(option));
    if (others.length > 0) context.warn('tmpfs', `ignored for ${target}: ${others.join(', ')}`);
    return { target, size: count && `${count}${unit && `${unit.toUpperCase()}i`}` };
  });
  return [
    ...short,
    ...volumes
      .filter(({ type }) => type === 'tmpfs')
      .map(({ target, tmpfs: options }) => ({ target, size: options?.size?.toString() })),
    ...(shmSize === undefined ? [] : [{ target: '/dev/shm', size: String(shmSize) }]),
  ];
}
