// How reports and pages name the changes to files, and their loss.

import type { DiskLoss, FileChange, LostChange } from '../../../programs/kernel/disk-events.ts';

export const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`;

export function lengthOfTime(ms: number): string {
  if (ms < 0.1) return 'under 0.1 ms';
  if (ms < 10) return `${Number(ms.toFixed(1))} ms`;
  return ms < 1000 ? `${Math.round(ms)} ms` : `${Number((ms / 1000).toFixed(1))} s`;
}

/** Names a change to a file, such as "the rename of /a to /b". */
export function nameOfChange({ kind, path, to, offset = 0, bytes = 0 }: FileChange): string {
  switch (kind) {
    case 'create':
      return `the creation of ${path}`;
    case 'remove':
      return `the removal of ${path}`;
    case 'truncate':
      return `the truncation of ${path} to ${counted(offset, 'byte')}`;
    case 'write':
      return `the write of ${counted(bytes, 'byte')} to ${path}${offset > 0 ? ` at offset ${offset}` : ''}`;
    default:
      return `the ${kind} of ${path} to ${to}`;
  }
}

export const changesData = ({ kind }: FileChange): boolean => kind === 'write' || kind === 'truncate';

/**
 * Says what became of a change, such as "undid the creation of /a, 4 ms after it was made. Its folder had not been
 * synced since."
 */
export function lossPhrase({ change, fate }: LostChange, cause: DiskLoss['cause'], atMs: number): string {
  const what = `${nameOfChange(change)}, ${lengthOfTime(atMs - change.atMs)} after it was made.`;
  if (cause === 'failed sync') return `dropped ${what} A later sync stores only the pages that are written again.`;
  const unsynced = changesData(change) ? 'The file' : 'Its folder';
  return `${fate === 'torn' ? 'kept only part of' : 'undid'} ${what} ${unsynced} had not been synced since.`;
}
