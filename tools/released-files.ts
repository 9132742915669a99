// Reads the list of files that existed in release 041e98e. It is a list rather than a git query so that it also
// works in a shallow clone.

import { readFileSync } from 'node:fs';

export interface ReleasedFile {
  readonly released: string;
  readonly current: string;
}

export function releasedFiles(): ReleasedFile[] {
  return readFileSync(new URL('./released-files.txt', import.meta.url), 'utf8')
    .split(/\r?\n/)
    .filter((line) => line !== '' && !line.startsWith('#'))
    .map((line) => {
      const [released = '', current = released] = line.split(' ');
      return { released, current };
    });
}
