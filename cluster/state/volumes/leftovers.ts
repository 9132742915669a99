// Files of copies that no volume uses: those of a node that has joined again, of a restored cluster, or of a volume
// that was retained or salvaged. Only an administrator has them deleted. Those of a deleted claim expire, and are listed
// apart (see deleted-volumes.ts).

import { copyOn, storageNodes } from '../../objects/records/volumes/replicated-volume.ts';
import type { CopyFile, StorageNode } from '../../objects/records/volumes/replicated-volume.ts';
import { list } from '../query.ts';
import { deletedVolumeNamed } from './deleted-volumes.ts';
import { recordOf } from './replicated-volumes.ts';
import type { State } from '../state.ts';

export interface Leftover extends CopyFile {
  readonly node: string;
  /** It is known to have had every synced write when its PersistentVolume was deleted. */
  readonly current: boolean;
  readonly isBeingDeleted: boolean;
}

/** How commands name the file. */
export const leftoverName = ({ node, volume, id }: Pick<Leftover, 'node' | 'volume' | 'id'>): string =>
  `${node}:${volume}.${id}`;

/** The name of the volume that a leftover becomes if it is salvaged while its own volume goes on. */
export const splitVolumeName = ({ volume, id }: Pick<CopyFile, 'volume' | 'id'>): string => `${volume}-${id}`;

/** A file that a new volume is about to take over counts as in use. */
export function isInUse(state: State, node: string, file: Pick<CopyFile, 'volume' | 'id'>): boolean {
  return [file.volume, splitVolumeName(file)].some((volume) => {
    const record = recordOf(state, volume);
    return record !== null && copyOn(record, node)?.id === file.id;
  });
}

export function isLeftover(state: State, node: string, file: CopyFile): boolean {
  const expires = deletedVolumeNamed(state, file.volume)?.holders.some(({ copy }) => copy === file.id) === true;
  return !expires && !isInUse(state, node, file);
}

/** A node's report may be older than a record, so the record has the last word. */
export const allLeftovers = (state: State): readonly Leftover[] =>
  list<StorageNode>(state, storageNodes).flatMap(({ metadata: { name: node }, leftovers = [] }) =>
    leftovers
      .filter((file) => isLeftover(state, node, file))
      .map((file) => {
        const { retained = [], retired = [] } = recordOf(state, file.volume) ?? {};
        const isThis = (copy: { node: string; id: string }): boolean => copy.node === node && copy.id === file.id;
        return { ...file, node, current: retained.find(isThis)?.inSync === true, isBeingDeleted: retired.some(isThis) };
      }),
  );

/** The leftover copies that a salvage could start from. */
export const leftoversOf = (state: State, volume: string): readonly Leftover[] =>
  allLeftovers(state).filter((file) => file.volume === volume && !file.isBeingDeleted);
