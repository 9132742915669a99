// The name by which a container's exact image can be pulled again, for `imageID` in its status.

import { fullRepository } from '../../../cluster/objects/kinds/docker-config.ts';

/** `repoDigests` has a `NAME@DIGEST` for each repository that the image came from. Null if it came from none. */
export function imageRef(image: string, repoDigests: readonly string[]): string | null {
  // A name that has a digest is exact already.
  const known = [image, ...repoDigests].filter((name) => /@\w+:[0-9a-f]+$/.test(name));
  const best = known.find((name) => fullRepository(name) === fullRepository(image)) ?? known[0];
  return best === undefined ? null : fullRepository(best) + best.slice(best.indexOf('@'));
}
