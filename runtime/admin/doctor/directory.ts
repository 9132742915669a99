// Checks that the data directory holds no files of others under the names that a peer uses.

import { strayPaths, takenPaths } from '../../host/ownership.ts';
import type { Settings } from '../../peer/settings.ts';
import { findingsOf } from './finding.ts';
import type { Finding } from './finding.ts';

const { ok, warn, fail } = findingsOf('directory');

export function checkDirectory(dir: string, settings: Settings): Finding {
  try {
    const taken = takenPaths(dir, settings);
    if (taken.length > 0)
      return fail(
        `a peer needs these names, which are taken: ${taken.join(', ')}`,
        'move them away, or choose another --dir',
      );
    const stray = strayPaths(dir, settings);
    if (stray.length === 0) return ok(`no other files are in the peer's way in ${dir}`);
    return warn(
      `the peer's folders hold other files, which it leaves alone: ${stray.join(', ')}`,
      'move them away; after `shoal reset` they would keep a new peer from starting here',
    );
  } catch (error) {
    return fail(
      `can't read ${dir} (${(error as NodeJS.ErrnoException).code})`,
      'run shoal as its owner, or choose another --dir',
    );
  }
}
