// A project's scheduled commands, each with its last run.

import type { VNode } from 'preact';
import type { ScheduleView } from '../../../../cluster/protocol/dashboard.ts';
import { capitalize, clockTime } from '../data/format.ts';
import { nextRunText } from '../data/project-summary.ts';
import type { Tone } from '../data/view.ts';
import { Commands } from './commands.tsx';
import { Card, StatusWithCause, Table } from './layout.tsx';

const tones: Record<NonNullable<ScheduleView['last']>['outcome'], Tone> = {
  running: 'info',
  stuck: 'bad',
  succeeded: 'good',
  failed: 'bad',
};

interface Props {
  readonly project: string;
  readonly schedules: readonly ScheduleView[];
  readonly nowMs: number;
}

export function ProjectSchedules({ project, schedules, nowMs }: Props): VNode | null {
  if (schedules.length === 0) return null;
  return (
    <Card title="Schedules">
      <Table columns={['Schedule', 'Last run', 'Started', 'Times', 'Next']}>
        {schedules.map(({ name, cron, timeZone, isSuspended, nextAtMs, last }) => (
          <tr key={name}>
            <td>{name}</td>
            <td>
              {last === null ? (
                'None yet'
              ) : (
                <StatusWithCause status={capitalize(last.outcome)} tone={tones[last.outcome]} cause={last.cause} />
              )}
            </td>
            <td>{last === null ? '–' : clockTime(last.startedAtMs, nowMs)}</td>
            <td>
              <code>{cron}</code> {timeZone}
            </td>
            <td>{isSuspended ? 'Suspended' : nextAtMs !== null && capitalize(nextRunText(nextAtMs, nowMs))}</td>
          </tr>
        ))}
      </Table>
      <Commands commands={{ 'Earlier runs, and the last output': `shoal compose -p ${project} schedules NAME` }} />
    </Card>
  );
}
