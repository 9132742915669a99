// The certificates that Ingresses ask for.

import type { VNode } from 'preact';
import { durationText } from '../../../../cluster/objects/values/amounts.ts';
import type { CertificateView } from '../../../../cluster/protocol/dashboard.ts';
import type { Tone } from '../data/view.ts';
import { Card, Lines, StatusWithCause, Table } from './layout.tsx';

const tones: Record<CertificateView['state'], Tone> = {
  Ready: 'good',
  Renewing: 'good',
  Ordering: 'warn',
  Failing: 'bad',
  Expired: 'bad',
};

export function Certificates({
  certificates,
  nowMs,
}: {
  certificates: readonly CertificateView[];
  nowMs: number;
}): VNode | null {
  if (certificates.length === 0) return null;
  const expiry = (leftMs: number): string =>
    leftMs > 0 ? `in ${durationText(leftMs)}` : `${durationText(-leftMs)} ago`;
  return (
    <Card title="Certificates">
      <Table columns={['Names', 'Status', 'Expires', 'Secret']}>
        {certificates.map(({ secret, names, state, message, expiresAt }) => (
          <tr key={secret}>
            <td>
              <Lines lines={names} />
            </td>
            <td>
              <StatusWithCause status={state} tone={tones[state]} cause={message} />
            </td>
            <td title={expiresAt ?? ''}>{expiresAt === null ? '–' : expiry(Date.parse(expiresAt) - nowMs)}</td>
            <td>{secret}</td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}
