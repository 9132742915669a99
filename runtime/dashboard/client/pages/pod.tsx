// The page of one pod.

import type { VNode } from 'preact';
import { containersOf } from '../../../../cluster/objects/pod-containers.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { dashboardPath, getJson, podPath } from '../data/api.ts';
import { duration } from '../data/format.ts';
import { usePoll } from '../data/poll.ts';
import { href } from '../data/route.ts';
import type { PageProps } from '../data/view.ts';
import { Details } from '../parts/details.tsx';
import { Events } from '../parts/events.tsx';
import { Facts, Heading, Status, Table, Tabs } from '../parts/layout.tsx';
import { Logs } from '../parts/logs.tsx';
import { Loaded } from '../parts/notices.tsx';
import { NodeLink } from '../parts/pods.tsx';
import { Actors } from '../statechart/actors.tsx';

export function PodPage({ view, route }: PageProps): VNode {
  const [, namespace = '', name = ''] = route.path;
  const polled = usePoll(`${podPath(namespace, name)}?resourceVersion=0`, getJson<Pod>);
  const summary = view.pods.find((pod) => pod.namespace === namespace && pod.name === name);
  const owner = view.applications.find(({ id, kind }) => id === summary?.application && kind !== 'Pod');
  const tabs = {
    Statechart: <Actors path={dashboardPath('pod-actors', { namespace, name })} route={route} />,
    Logs: <Loaded from={polled}>{(pod) => <Logs pod={pod} route={route} />}</Loaded>,
    Events: <Events namespace={namespace} kind="Pod" name={name} nowMs={view.nowMs} />,
    Details: <Loaded from={polled}>{(pod) => <><Containers pod={pod} /><Details object={pod} /></>}</Loaded>,
  };
  const facts = summary && {
    Status: <Status {...summary} />,
    Node: <NodeLink name={summary.node} />,
    IP: polled.data?.status?.podIP ?? '–',
    Restarts: summary.restarts,
    Age: duration(view.nowMs - Date.parse(summary.created)),
  };
  return (
    <>
      <Heading title={name}>
        Pod {owner && <>of <a href={href(['applications', namespace, owner.kind, owner.name])}>{owner.name}</a> </>}
        in <a href={href(['applications'], { namespace })}>{namespace}</a>
      </Heading>
      {facts && <Facts facts={facts} />}
      <Tabs tabs={tabs} selected={route.query['tab']} />
    </>
  );
}

function Containers({ pod }: { pod: Pod }): VNode {
  return (
    <Table columns={['Container', 'Image']}>
      {containersOf(pod).map(({ name, image }) => <tr key={name}><td>{name}</td><td class="wrap">{image}</td></tr>)}
    </Table>
  );
}
