// The page of one node.

import type { VNode } from 'preact';
import type { Node } from '../../../../cluster/objects/types.ts';
import { bytesText } from '../../../../cluster/objects/values/amounts.ts';
import { dashboardPath, getJson } from '../data/api.ts';
import { capitalize } from '../data/format.ts';
import { usePoll } from '../data/poll.ts';
import type { PageProps } from '../data/view.ts';
import { Details } from '../parts/details.tsx';
import { Events } from '../parts/events.tsx';
import { PolledGpus } from '../parts/gpus.tsx';
import { Graphs } from '../parts/graphs.tsx';
import { Facts, Heading, Status, Tabs } from '../parts/layout.tsx';
import { Banner, Loaded, Missing, Prose } from '../parts/notices.tsx';
import { PodTable } from '../parts/pods.tsx';
import { nodeUsageFacts, useUsage } from '../parts/usage.tsx';
import { Actors } from '../statechart/actors.tsx';

export function NodePage({ view, route }: PageProps): VNode {
  const [, name = ''] = route.path;
  const usage = useUsage({ name });
  const node = view.nodes.find((each) => each.name === name);
  if (node === undefined && view.cluster !== null)
    return (
      <Missing view={view} namespace="" title="No such node">
        {name} is not in this cluster.
      </Missing>
    );
  const facts = node && {
    Status: <Status {...node} />,
    Role: capitalize(node.role ?? 'no peer') + (node.isWitness ? ', witness' : ''),
    ...(node.role === 'worker' && { 'Served by': node.servedBy ?? 'No member' }),
    Address: node.address,
    Allocatable: `${node.cpuMilli / 1000} CPU, ${bytesText(node.memoryBytes).replace(' ', '\u00a0')}`,
    Version: node.version,
  };
  const problems = (view.cluster?.problems ?? []).filter(
    (_message, at) => view.cluster?.problemIds[at]?.subject === `node/${name}`,
  );
  const tabs = {
    Pods: <PodTable pods={view.pods.filter((pod) => pod.node === name)} nowMs={view.nowMs} uses={usage?.pods ?? []} />,
    Statechart: <Actors path={dashboardPath('node-lifecycle', { name })} route={route} />,
    Agents: <Actors path={dashboardPath('node-actors', { name })} route={route} />,
    Events: <Events namespace="default" kind="Node" name={name} nowMs={view.nowMs} />,
    Details: <NodeDetails name={name} />,
  };
  return (
    <>
      <Heading title={name}>Node{node?.zone && ` in zone ${node.zone}`}</Heading>
      {problems.map((problem) => (
        <Banner key={problem} tone="warn" title="Needs attention">
          <Prose text={problem} />
        </Banner>
      ))}
      {facts && <Facts facts={facts} />}
      <Facts facts={nodeUsageFacts(node ? [node] : [], usage)} />
      {node?.hasGpus && <PolledGpus name={name} />}
      <Tabs tabs={tabs} selected={route.query['tab']} />
      <Graphs path="node-history" of={{ name }} route={route} />
    </>
  );
}

function NodeDetails({ name }: { name: string }): VNode {
  const polled = usePoll(`/api/v1/nodes/${encodeURIComponent(name)}?resourceVersion=0`, getJson<Node>);
  return <Loaded from={polled}>{(node) => <Details object={node} />}</Loaded>;
}
