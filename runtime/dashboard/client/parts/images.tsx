// The pushed images, with the nodes that have a copy.

import type { VNode } from 'preact';
import { shortName } from '../../../../cluster/objects/records/images/image-name.ts';
import { bytesText } from '../../../../cluster/objects/values/amounts.ts';
import type { ImageList } from '../../../../cluster/protocol/image-store.ts';
import { dashboardPath, getJson } from '../data/api.ts';
import { clockTime, shortImage } from '../data/format.ts';
import { usePoll } from '../data/poll.ts';
import { Card, Lines, StatusWithCause, Table } from './layout.tsx';

/** Shows nothing if there are none, or the user may not list them. */
export function PushedImages({ nowMs }: { nowMs: number }): VNode | null {
  const { items = [] } = usePoll(dashboardPath('images'), getJson<ImageList>).data ?? {};
  if (items.length === 0) return null;
  return (
    <Card title="Pushed images">
      <Table columns={['Image', 'Copies', 'Digest', 'Size', 'Pushed', 'On']}>
        {items
          .toSorted((a, b) => b.createdAt.localeCompare(a.createdAt))
          .map(({ digest, repository, tags, copies, copiesWanted, failures, sizeBytes, createdAt }) => (
            <tr key={digest}>
              <td>
                <Lines
                  lines={
                    tags.length > 0 ? tags.map(({ name }) => shortName(name)) : [`${shortName(repository)} (no tag)`]
                  }
                />
              </td>
              <td>
                <StatusWithCause
                  status={`${copies.length} of ${copiesWanted}`}
                  tone={copies.length >= copiesWanted ? 'good' : copies.length > 0 ? 'warn' : 'bad'}
                  cause={failures[0]?.message ?? ''}
                />
              </td>
              <td title={digest}>{shortImage(digest)}</td>
              <td>{bytesText(sizeBytes)}</td>
              <td>{clockTime(Date.parse(createdAt), nowMs)}</td>
              <td>{copies.join(', ') || '–'}</td>
            </tr>
          ))}
      </Table>
    </Card>
  );
}
