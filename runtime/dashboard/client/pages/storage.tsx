// The claims, with the copies of their volumes and the pods that use them; backups; pushed images.

import type { VNode } from 'preact';
import { useContext } from 'preact/hooks';
import { bytesText } from '../../../../cluster/objects/values/amounts.ts';
import type { ClaimView } from '../../../../cluster/protocol/dashboard.ts';
import { capitalize, qualifiedName } from '../data/format.ts';
import type { PageProps, ShownPod, Tone } from '../data/view.ts';
import { Backups } from '../parts/backups.tsx';
import { Filters, matches } from '../parts/filters.tsx';
import { PushedImages } from '../parts/images.tsx';
import { Drills } from '../parts/drills.tsx';
import { Card, CurrentStatus, Heading, IsOutdated, Lines, Table } from '../parts/layout.tsx';
import { NoneListed } from '../parts/notices.tsx';
import { NodeLink, PodLink } from '../parts/pods.tsx';
import { progressText } from '../../../../cluster/objects/records/backups/task-progress.ts';

const tones: Record<ClaimView['status'], Tone> = {
  Healthy: 'good',
  Bound: 'good',
  Unused: 'idle',
  Pending: 'warn',
  Degraded: 'warn',
  Blocked: 'bad',
  Damaged: 'bad',
  Unavailable: 'bad',
  Lost: 'bad',
};

export function StoragePage({ view, route }: PageProps): VNode {
  const shown = view.claims.filter(({ name }) => matches(route, name));
  const transfers = view.cluster?.transfers ?? [];
  return (
    <>
      <Heading title="Storage" tools={<Filters view={view} route={route} />}>
        Claims, and where their data is kept.
      </Heading>
      <div class="card">
        {shown.length === 0 ? (
          <NoneListed title="No claims" isFiltered={view.claims.length > 0} />
        ) : (
          <ClaimTable claims={shown} pods={view.pods} />
        )}
      </div>
      {transfers.length > 0 && (
        <Card title="Under way">
          <Table columns={['Claim', 'Task', 'Progress']}>
            {transfers.map((transfer, index) => (
              <tr key={index}>
                <td>{transfer.claim}</td>
                <td>{capitalize(transfer.purpose)}</td>
                <td class="wrap">{capitalize(progressText(transfer))}</td>
              </tr>
            ))}
          </Table>
        </Card>
      )}
      {view.cluster?.backups && (
        <Card title="Backups">
          <Backups backups={view.cluster.backups} nowMs={view.nowMs} />
        </Card>
      )}
      {view.cluster?.backups?.map(
        ({ drills }) =>
          drills && (
            <Card key="drills" title="Drills">
              <Drills drills={drills} nowMs={view.nowMs} />
            </Card>
          ),
      )}
      <PushedImages nowMs={view.nowMs} />
    </>
  );
}

export function ClaimTable({ claims, pods }: { claims: readonly ClaimView[]; pods: readonly ShownPod[] }): VNode {
  const uses = pods.flatMap((pod) =>
    (pod.claims ?? []).map((name) => ({ pod, id: qualifiedName({ namespace: pod.namespace, name }) })),
  );
  const usesOf = Map.groupBy(uses, ({ id }) => id);
  return (
    <Table columns={['Claim', 'Status', 'Namespace', 'Class', 'Size', 'In use', 'Copies', 'Used by']}>
      {claims.map((claim) => (
        <ClaimRow
          key={qualifiedName(claim)}
          claim={claim}
          pods={usesOf.get(qualifiedName(claim))?.map(({ pod }) => pod) ?? []}
        />
      ))}
    </Table>
  );
}

function ClaimRow({ claim, pods }: { claim: ClaimView; pods: readonly ShownPod[] }): VNode {
  const inSyncTone = useContext(IsOutdated) ? 'idle' : 'good';
  const copies = (claim.copies?.all ?? []).map(({ node, state }) => (
    <span key={node} class="status">
      <i class={`mark ${state === 'InSync' ? inSyncTone : 'warn'}`} />
      <NodeLink name={node} />
      <small>{state === 'InSync' ? 'in sync' : state.toLowerCase()}</small>
    </span>
  ));
  return (
    <tr>
      <td>{claim.name}</td>
      <td>
        <CurrentStatus status={claim.status} tone={tones[claim.status]} cause={claim.cause} />
      </td>
      <td>{claim.namespace}</td>
      <td>{claim.storageClass || '–'}</td>
      <td>{bytesText(claim.sizeBytes)}</td>
      <td>
        {claim.use === undefined ? (
          '–'
        ) : (
          <span class="status">
            <i class={`mark ${claim.use.isNearlyFull ? 'warn' : 'good'}`} />
            {bytesText(claim.use.bytes)}
            <small>{claim.use.percent}%</small>
          </span>
        )}
      </td>
      <td>
        <Lines lines={copies} />
      </td>
      <td>
        <Lines
          lines={pods.map((pod) => (
            <PodLink key={pod.name} pod={pod} />
          ))}
        />
      </td>
    </tr>
  );
}
