// The record of the images that may not be whole on the engine's disk. An image that it doesn't name is trusted.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { replacingInBackground } from '../../host/replace-file.ts';
import { ImageStates } from './image-states.ts';

/** A pull or a load, from its start until it is flushed. */
export interface Arrival {
  /** The image's name in the engine. */
  readonly name: string;
  /** The name by which a pod asked for it. */
  readonly image: string;
  readonly boot: string;
  /** Absent in releases before 0.10.0. */
  readonly begunAtMs?: number;
  /** The short ids of the images that the engine had before. */
  readonly before: readonly string[];
  /** For a load: the digest of its configuration, which most engines take as its id. */
  readonly config?: string;
  /** For a load: the `chainIdsOf` the layers in its archive. */
  readonly layers?: readonly string[];
  /** The archive leaves out the lower layers. */
  readonly isPartial?: boolean;
}

export interface ImageJournal {
  readonly arrivals: Set<Arrival>;
  /**
   * What interrupted arrivals may have left damaged in the engine: the chain ids of a load's layers, and the pod's
   * name for a pulled image, whose layers are unknown.
   */
  readonly interrupted: Set<string>;
  /** Of the images that have arrived. Until then, an image's id is unknown. */
  readonly states: ImageStates;
  /** Never rejects. */
  save(): Promise<void>;
  /** Waits for the last save, and ignores later ones. */
  close(): Promise<void>;
}

type Lists = Omit<ImageJournal, 'save' | 'close'>;
type Stored = Partial<Record<'interrupted' | 'suspects' | 'unverified', string[]> & { arrivals: Arrival[] }>;

/** Of each list. The oldest entries go first. */
const entriesMax = 256;

/** `ownIds` are the images that this peer has fetched. Without a journal, a release that never flushed did that. */
export function openImageJournal(dir: string, ownIds: readonly string[]): ImageJournal {
  const path = join(dir, 'image-journal.json');
  const write = replacingInBackground(path, { durable: true });
  const lists = read(path) ?? listsOf({ unverified: [...ownIds] });
  let written = Promise.resolve();
  let isClosed = false;
  return {
    ...lists,
    close() {
      isClosed = true;
      return written;
    },
    save() {
      if (isClosed) return written;
      const { arrivals, interrupted, states } = lists;
      states.limitTo(entriesMax);
      for (const list of [arrivals, interrupted] as Set<unknown>[]) {
        for (const oldest of list) if (list.size > entriesMax) list.delete(oldest);
      }
      written = write(JSON.stringify({ arrivals: [...arrivals], interrupted: [...interrupted], ...states.stored() }));
      return written;
    },
  };
}

function read(path: string): Lists | null {
  try {
    return listsOf(JSON.parse(readFileSync(path, 'utf8')) as Stored);
  } catch {
    return null;
  }
}

const listsOf = ({ arrivals = [], interrupted, suspects, unverified }: Stored): Lists => ({
  arrivals: new Set(arrivals.filter(({ name, before }) => typeof name === 'string' && Array.isArray(before))),
  interrupted: new Set(interrupted),
  states: new ImageStates({ suspects, unverified }),
});
