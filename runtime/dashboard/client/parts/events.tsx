// The Kubernetes events of an object.

import type { VNode } from 'preact';
import { durationText } from '../../../../cluster/objects/values/amounts.ts';
import type { EventView } from '../../../../cluster/protocol/dashboard.ts';
import { dashboardPath, getJson } from '../data/api.ts';
import { usePoll } from '../data/poll.ts';
import { Status, Table } from './layout.tsx';
import { Empty, Loaded } from './notices.tsx';

export function Events({ nowMs, ...object }: { namespace: string; kind: string; name: string; nowMs: number }): VNode {
  const polled = usePoll(dashboardPath('events', object), getJson<EventView[]>);
  return (
    <Loaded from={polled}>
      {(events) =>
        events.length === 0 ? (
          <Empty title="No recent events" />
        ) : (
          <Table columns={['Age', 'Reason', 'Object', 'Message']}>
            {events.map((event, index) => (
              <tr key={index}>
                <td>{durationText(nowMs - Date.parse(event.at))}</td>
                <td>
                  <Status tone={event.warning ? 'warn' : 'idle'} status={event.reason} />
                </td>
                <td class="muted">{event.object}</td>
                <td class="wrap">
                  {event.message}
                  {event.count > 1 && <small> ×{event.count}</small>}
                </td>
              </tr>
            ))}
          </Table>
        )
      }
    </Loaded>
  );
}
