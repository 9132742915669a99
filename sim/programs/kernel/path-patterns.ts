// Tells which paths name the same kind of file, such as the segments of a log.

import { programLimits } from '../limits.ts';

/** Further names of one length in one folder are taken to be random. */
const similarNamesMax = 6;

export class PathPatterns {
  /** By their folder and their length. */
  readonly #names = new Map<string, Set<string>>();

  /** The path, with `*` for the parts that vary. */
  of(path: string): string {
    if (this.#names.size > programLimits.crashPointsMax) this.#names.clear();
    let pattern = '';
    for (const name of path.split('/').slice(1)) {
      const withoutNumbers = name.replaceAll(/[a-z\d]+/gi, (word) => (/\d/.test(word) ? '*' : word));
      const key = `${pattern}/${name.length}`;
      const similar = this.#names.get(key) ?? new Set<string>();
      if (similar.size < similarNamesMax) this.#names.set(key, similar.add(withoutNumbers));
      pattern += similar.has(withoutNumbers) ? `/${withoutNumbers}` : '/*';
    }
    return pattern;
  }
}
