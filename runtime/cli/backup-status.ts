// The line about a backup schedule in `shoal status` and `shoal backup schedule`.

import { outcomeWord } from '../../cluster/objects/backup-record.ts';
import { rfc3339 } from '../../cluster/objects/time.ts';
import type { BackupStatus } from '../../cluster/protocol/backups.ts';

export function describeBackups({ owner, last, running, nextAtMs }: BackupStatus): string {
  const result = last === null ? 'none yet' : `${outcomeWord(last)}, ${rfc3339(last.startedAtMs)} on ${last.node}`;
  const sentences = [`Last backup${owner === null ? '' : ` by the flags of ${owner}`}: ${result}.`];
  if (running !== null) sentences.push(`${running.node} is taking one.`);
  else if (nextAtMs !== null) sentences.push(`Next: ${nextAtMs <= Date.now() ? 'now' : rfc3339(nextAtMs)}.`);
  return sentences.join(' ');
}
