// What a command says about the data of a claim that it deletes.

import { unreachable } from '../../../cluster/assert.ts';
import { deletedVolumeLimits } from '../../../cluster/limits/deleted-volumes.ts';
import type { Fate } from '../../../cluster/objects/kinds/kept-volumes.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';

const hourMs = 3_600_000;

/** `atMs` is the time of the deletion. */
export function fateText(fate: Fate, atMs: number): string {
  const after = (hours: number): string => rfc3339(atMs + hours * hourMs);
  switch (fate.is) {
    case 'kept':
      return `its data is kept until ${after(deletedVolumeLimits.hours)}, or until its node needs the room`;
    case 'kept-for-a-day':
      return `its data is kept until ${after(deletedVolumeLimits.hoursRetained)}`;
    case 'retained':
      return 'its data is kept, because its reclaim policy is Retain';
    case 'no-room':
      return `its data can't be brought back, because there is no room to keep it on ${fate.nodes.join(', ')}`;
    case 'empty':
      return 'it has never held data';
    case 'foreign':
      return "its data is its storage driver's to delete, and Shoal can't bring it back";
    case 'disposable':
    case 'unsupported':
      return "its data can't be brought back";
    default:
      return unreachable(fate);
  }
}

export const canUndelete = ({ is }: Fate): boolean => is === 'kept' || is === 'kept-for-a-day' || is === 'retained';
