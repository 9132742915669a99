// Finds where this node has a volume that is neither local nor replicated.

import { readFileSync } from 'node:fs';
import type { ForeignSource } from '../../../cluster/objects/records/backups/volume-task.ts';
import { unescapePath } from '../volumes/mounts.ts';

/**
 * Finds a foreign volume's path on this host. It goes by the mount table, so that an empty mount point never passes for
 * the volume.
 */
export function foreignPath(source: ForeignSource, table = readFileSync('/proc/self/mounts', 'utf8')): string {
  if ('hostPath' in source) return source.hostPath;
  const points = table.split('\n').map((line) => unescapePath(line.split(' ')[1] ?? ''));
  const found = points.find((point) => {
    const [, below = ''] = point.split(`/${source.pod}/volumes/`);
    const name = below.replace(/^kubernetes\.io~nfs\//, '').replace(/^kubernetes\.io~csi\/(.+)\/mount$/, '$1');
    return source.names.includes(name);
  });
  if (found === undefined) throw new Error('its volume is not mounted on this node; try again');
  return found;
}
