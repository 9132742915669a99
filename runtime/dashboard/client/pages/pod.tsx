// The page of one pod.

import type { VNode } from 'preact';
import { containersOf } from '../../../../cluster/objects/kinds/pod-containers.ts';
import type { ContainerStatus, Pod } from '../../../../cluster/objects/types.ts';
import { durationText } from '../../../../cluster/objects/values/amounts.ts';
import { dashboardPath, getJson, podPath } from '../data/api.ts';
import { capitalize } from '../data/format.ts';
import { usePoll } from '../data/poll.ts';
import { href } from '../data/route.ts';
import type { PageProps } from '../data/view.ts';
import { Details } from '../parts/details.tsx';
import { Events } from '../parts/events.tsx';
import { Facts, Heading, Status, Table, Tabs } from '../parts/layout.tsx';
import { Logs } from '../parts/logs.tsx';
import { Banner, Loaded, Prose } from '../parts/notices.tsx';
import { NodeLink } from '../parts/pods.tsx';
import { useTexts, useUsage } from '../parts/usage.tsx';
import { Actors } from '../statechart/actors.tsx';

export function PodPage({ view, route }: PageProps): VNode {
  const [, namespace = '', name = ''] = route.path;
  const polled = usePoll(`${podPath(namespace, name)}?resourceVersion=0`, getJson<Pod>);
  const usage = useUsage({ namespace, name });
  const summary = view.pods.find((pod) => pod.namespace === namespace && pod.name === name);
  const owner = view.applications.find(({ id, kind }) => id === summary?.application && kind !== 'Pod');
  const tabs = {
    Logs: (
      <Loaded from={polled}>
        {(pod) => (
          <>
            <Containers pod={pod} />
            <Logs pod={pod} route={route} />
          </>
        )}
      </Loaded>
    ),
    Events: <Events namespace={namespace} kind="Pod" name={name} nowMs={view.nowMs} />,
    Details: (
      <Loaded from={polled}>
        {(pod) => (
          <>
            <Containers pod={pod} />
            <Details object={pod} />
          </>
        )}
      </Loaded>
    ),
    Statechart: <Actors path={dashboardPath('pod-actors', { namespace, name })} route={route} />,
  };
  const facts = summary && {
    Status: <Status {...summary} />,
    Node: <NodeLink name={summary.node} />,
    IP: polled.data?.status?.podIP ?? '–',
    Restarts: summary.restarts,
    Age: durationText(view.nowMs - Date.parse(summary.created)),
  };
  return (
    <>
      <Heading title={name}>
        Pod{' '}
        {owner && (
          <>
            of <a href={href(['applications', namespace, owner.kind, owner.name])}>{owner.name}</a>{' '}
          </>
        )}
        in <a href={href(['applications'], { namespace })}>{namespace}</a>
      </Heading>
      {summary?.cause && (
        <Banner tone={summary.tone} title={summary.status}>
          <Prose text={capitalize(summary.cause)} />
        </Banner>
      )}
      {facts && <Facts facts={facts} />}
      {usage?.pods[0] && <Facts facts={useTexts(usage.pods[0])} />}
      <Tabs tabs={tabs} selected={route.query['tab'] ?? (route.query['actor'] && 'statechart')} />
    </>
  );
}

function Containers({ pod }: { pod: Pod }): VNode {
  const statuses = [...(pod.status?.initContainerStatuses ?? []), ...(pod.status?.containerStatuses ?? [])];
  return (
    <Table columns={['Container', 'State', 'Restarts', 'Image']}>
      {containersOf(pod).map(({ name, image }) => {
        const status = statuses.find((each) => each.name === name);
        return (
          <tr key={name}>
            <td>{name}</td>
            <td>{stateOf(status)}</td>
            <td>{status?.restartCount ?? 0}</td>
            <td class="wrap">{image}</td>
          </tr>
        );
      })}
    </Table>
  );
}

function stateOf(status: ContainerStatus | undefined): string {
  const { running, terminated, waiting } = status?.state ?? {};
  if (running !== undefined) return status?.ready === true ? 'Running, ready' : 'Running, not ready';
  return terminated === undefined
    ? (waiting?.reason ?? 'Waiting')
    : `${terminated.reason ?? 'Ended'}, exit code ${terminated.exitCode}`;
}
