// The record of the images that may not be whole on the engine's disk. An image that it doesn't name is trusted.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { replacingInBackground } from '../../host/replace-file.ts';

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
}

export interface ImageJournal {
  readonly arrivals: Set<Arrival>;
  /** Pods' names for images whose arrival was interrupted. The engine may have kept damaged layers of them. */
  readonly interrupted: Set<string>;
  /** The ids of images that count as absent until they are replaced. */
  readonly suspects: Set<string>;
  /** The ids of images that are usable, but may hold layers that were never flushed. */
  readonly unverified: Set<string>;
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
      for (const list of Object.values<Set<unknown>>(lists)) {
        for (const oldest of list) if (list.size > entriesMax) list.delete(oldest);
      }
      written = write(JSON.stringify(lists, (_, value: unknown) => (value instanceof Set ? [...value] : value)));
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
  suspects: new Set(suspects),
  unverified: new Set(unverified),
});
