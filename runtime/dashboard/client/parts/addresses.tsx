// The floating addresses, each with the node that answers for it.

import type { VNode } from 'preact';
import type { AddressView } from '../../../../cluster/protocol/dashboard.ts';
import type { Marked } from '../data/view.ts';
import { Card, Status, Table } from './layout.tsx';
import { NodeLink } from './pods.tsx';

const unheld: Record<AddressView['phase'], Marked> = {
  checking: { status: 'Being checked', tone: 'warn' },
  refused: { status: 'In use on the LAN', tone: 'bad' },
  active: { status: 'No node can hold it', tone: 'bad' },
};

export function Addresses({ addresses }: { addresses: readonly AddressView[] }): VNode | null {
  if (addresses.length === 0) return null;
  return (
    <Card title="Floating addresses">
      <Table columns={['Address', 'Status', 'For', 'Held by']}>
        {addresses.map(({ ip, service, phase, holder }) => (
          <tr key={`${ip} ${service}`}>
            <td>{ip}</td>
            <td>{holder === null ? <Status {...unheld[phase]} /> : <Status status="Held" tone="good" />}</td>
            <td>{service === null ? 'The virtual IP' : `Service ${service}`}</td>
            <td>{holder === null ? '–' : <NodeLink name={holder} />}</td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}
