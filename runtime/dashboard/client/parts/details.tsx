// The conditions, labels and annotations of a pod or node.

import type { VNode } from 'preact';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { Table } from './layout.tsx';

export function Details({ object: { metadata, status } }: { object: Pod | Node }): VNode {
  return (
    <>
      <Table columns={['Condition', 'Status', 'Message']}>
        {status?.conditions?.map((condition) => (
          <tr key={condition.type}>
            <td>{condition.type}</td>
            <td>{condition.status}</td>
            <td class="wrap">{condition.message ?? condition.reason}</td>
          </tr>
        ))}
      </Table>
      <Pairs title="Label" pairs={metadata.labels} />
      <Pairs title="Annotation" pairs={metadata.annotations} />
    </>
  );
}

function Pairs({
  title,
  pairs = {},
}: {
  title: string;
  pairs: Readonly<Record<string, string>> | undefined;
}): VNode | null {
  const rows = Object.entries(pairs).map(([key, value]) => (
    <tr key={key}>
      <td>{key}</td>
      <td class="wrap">{value}</td>
    </tr>
  ));
  return rows.length === 0 ? null : <Table columns={[title, 'Value']}>{rows}</Table>;
}
