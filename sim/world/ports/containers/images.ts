// The images of a simulated host. All have the same size.

import type { ImageFact } from '../../../../cluster/ports.ts';
import { hashText, hexOf } from '../../../../cluster/random.ts';

const sizeBytes = 100 * 2 ** 20;

export const imageId = (image: string): string => `sha256:${hexOf(hashText(image))}`;

/** `images`: when each was last used, by name. */
export const imageFacts = (images: ReadonlyMap<string, number>): ImageFact[] =>
  [...images].map(([name, usedAtMs]) => ({ id: imageId(name), names: [name], sizeBytes, usedAtMs }));
