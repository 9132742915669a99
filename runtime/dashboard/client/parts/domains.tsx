// What visitors of each domain get.

import type { VNode } from 'preact';
import type { DomainStatus } from '../../../../cluster/objects/network/domain.ts';
import { outageMarkOf } from '../data/projects.ts';
import type { Marked, Tone } from '../data/view.ts';
import { Card, Lines, CurrentStatus, Table } from './layout.tsx';

const tones: Record<DomainStatus['state'], Tone> = {
  Serving: 'good',
  Checking: 'idle',
  NotChecked: 'idle',
  Waiting: 'warn',
  Failing: 'bad',
};

function markOf(domain: DomainStatus): Marked & { cause: string } {
  const { state, message: cause } = domain;
  const outage = outageMarkOf(domain);
  if (outage !== null) return outage;
  if (state === 'Serving' && cause !== '') return { status: 'Serving IPv4 only', tone: 'warn', cause };
  return { status: state === 'NotChecked' ? 'Not checked' : state, tone: tones[state], cause };
}

export function Domains({ domains }: { domains: readonly DomainStatus[] }): VNode | null {
  if (domains.length === 0) return null;
  return (
    <Card title="Domains">
      <Table columns={['Domain', 'Status', 'Namespace', 'Served by']}>
        {domains.map((domain) => (
          <tr key={domain.host}>
            <td>{domain.host}</td>
            <td>
              <CurrentStatus {...markOf(domain)} />
            </td>
            <td>
              <Lines lines={domain.namespaces} />
            </td>
            <td>{domain.nodes.join(', ') || '–'}</td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}
