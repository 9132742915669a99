// The record of the images that this peer pulled. The runtime's other images belong to the host's owner.
// Losing an entry is safe: its image is then never removed.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { replacingInBackground } from '../../host/replace-file.ts';

export interface PulledImage {
  readonly id: string;
  /** The references by which pods asked for it. */
  readonly names: readonly string[];
  /** The tags that the pulls added, as the runtime spells them. */
  readonly tags: readonly string[];
  readonly usedAtMs: number;
  /** It was fetched for a failover, and no pod has used it. */
  readonly isSpare?: true;
  /** The digests of its layers, if this peer has loaded it from an archive. A later load may leave those out. */
  readonly layers?: readonly string[];
}

export interface PulledImages {
  all(): PulledImage[];
  get(id: string): PulledImage | undefined;
  add(id: string, name: string, tags: readonly string[], asSpare?: boolean): void;
  /** Does nothing for an image of the host's owner. */
  noteLayers(id: string, layers: readonly string[]): void;
  /** A container is created from the image of this name. The time is saved with the next change. */
  used(name: string): void;
  forget(id: string): void;
  /** Resolves once the changes so far are on disk, or their write has failed. */
  saved(): Promise<void>;
}

export function openPulledImages(dir: string): PulledImages {
  const path = join(dir, 'pulled-images.json');
  const images = new Map(load(path).map((image) => [image.id, image]));
  const write = replacingInBackground(path, { durable: true });
  let written = Promise.resolve();

  function save(): void {
    written = write(JSON.stringify([...images.values()]));
  }

  return {
    saved: () => written,
    all: () => [...images.values()],
    get: (id) => images.get(id),
    add(id, name, tags, asSpare) {
      const known = images.get(id);
      // The tag has moved on. Its earlier images would otherwise be kept for as long as a pod names it.
      for (const other of images.values()) {
        if (other.id === id || !other.names.includes(name)) continue;
        images.set(other.id, {
          ...other,
          names: union(
            other.names.filter((each) => each !== name),
            [other.id],
          ),
        });
      }
      images.set(id, {
        id,
        names: union(known?.names, [name]),
        tags: union(known?.tags, tags),
        usedAtMs: Date.now(),
        ...(asSpare && (known === undefined || known.isSpare) && { isSpare: true }),
        ...(known?.layers && { layers: known.layers }),
      });
      save();
    },
    noteLayers(id, layers) {
      const image = images.get(id);
      if (image === undefined) return;
      images.set(id, { ...image, layers });
      save();
    },
    used(name) {
      const image = [...images.values()].findLast(({ names }) => names.includes(name));
      if (image !== undefined) images.set(image.id, { ...image, usedAtMs: Date.now() });
    },
    forget(id) {
      if (images.delete(id)) save();
    },
  };
}

const union = (known: readonly string[] | undefined, added: readonly string[]): string[] => [
  ...new Set([...(known ?? []), ...added]),
];

function load(path: string): PulledImage[] {
  try {
    const stored = JSON.parse(readFileSync(path, 'utf8')) as PulledImage[];
    return stored.filter(({ names, tags }) => Array.isArray(names) && Array.isArray(tags));
  } catch {
    return [];
  }
}
