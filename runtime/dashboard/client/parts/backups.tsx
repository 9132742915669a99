// The backup schedules, each with its last result.

import type { VNode } from 'preact';
import { outcomeWord, unsavedText } from '../../../../cluster/objects/records/backups/backup-record.ts';
import type { BackupStatus } from '../../../../cluster/protocol/backups.ts';
import { capitalize, clockTime } from '../data/format.ts';
import { backupTones } from '../data/project-summary.ts';
import { Lines, StatusWithCause, Table } from './layout.tsx';
import { Empty, Prose } from './notices.tsx';

export function Backups({ backups, nowMs }: { backups: readonly BackupStatus[]; nowMs: number }): VNode {
  if (backups.length === 0) {
    return (
      <Empty title="No scheduled backups">
        <Prose text="Set them up with `shoal backup schedule`." />
      </Empty>
    );
  }
  const time = (ms: number | null): string => (ms === null ? '–' : clockTime(ms, nowMs));
  return (
    <Table columns={['Backups to', 'Last result', 'Taken', 'Last good', 'Next']}>
      {backups.map(({ owner, schedule, last, running, completeAtMs, nextAtMs, isPaused }) => (
        <tr key={owner}>
          <td>
            {schedule === null ? (
              `The folder of ${owner}`
            ) : (
              <Lines
                lines={[schedule.repository, schedule.directory].flatMap((place) =>
                  place === null ? [] : <span key={place}>{place}</span>,
                )}
              />
            )}
          </td>
          <td class="wrap">
            {last === null ? (
              'None yet'
            ) : (
              <StatusWithCause
                status={capitalize(outcomeWord(last))}
                tone={backupTones[outcomeWord(last)]}
                cause={last.message || (last.skipped ? `Not saved: ${unsavedText(last.skipped)}` : '')}
              />
            )}
          </td>
          <td>{last === null ? '–' : `${time(last.startedAtMs)} on ${last.node}`}</td>
          <td>{time(completeAtMs)}</td>
          <td>{isPaused ? 'Paused' : running === null ? time(nextAtMs) : `Running on ${running.node}`}</td>
        </tr>
      ))}
    </Table>
  );
}
