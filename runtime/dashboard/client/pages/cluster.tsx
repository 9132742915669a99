// The front page: what one failure would stop, what needs attention, and the map.

import type { VNode } from 'preact';
import type { ClusterView, UsageView } from '../../../../cluster/protocol/dashboard.ts';
import { byName, plural } from '../data/format.ts';
import { risksOf } from '../data/risks.ts';
import type { Risk } from '../data/risks.ts';
import type { Marked, PageProps, ShownApplication, Tone, View } from '../data/view.ts';
import { NeedsAttention, SinglePoints } from '../parts/attention.tsx';
import { Filters, matches } from '../parts/filters.tsx';
import { History } from '../parts/history.tsx';
import { Card, Facts, Heading } from '../parts/layout.tsx';
import { bareNode, ClusterMap, roomyNodesMax } from '../parts/map.tsx';
import { Empty } from '../parts/notices.tsx';
import { NodeMeters, nodeUsageFacts, useUsage } from '../parts/usage.tsx';

const legend = { good: 'Ready', warn: 'Not ready', bad: 'Failing', idle: 'Ended or unknown' };
const recentEntries = 12;

export function ClusterPage({ view, route }: PageProps): VNode {
  const { cluster } = view;
  const usage = useUsage();
  const pods = view.pods.filter(({ name, node }) => matches(route, name) || matches(route, node));
  const nodes =
    cluster !== null
      ? view.nodes
      : [...new Set(view.pods.map(({ node }) => node))].filter(Boolean).map(bareNode).sort(byName);
  const map = (
    <Card title="Map" tools={<Filters view={view} route={route} />}>
      {nodes.length + pods.length === 0 ? (
        <Empty title="No pods">There are none that your roles let you list.</Empty>
      ) : (
        <ClusterMap
          nodes={nodes}
          pods={pods}
          legend={legend}
          meters={(node) => <NodeMeters node={node} usage={usage} />}
        />
      )}
    </Card>
  );
  if (cluster === null) {
    return (
      <>
        <Heading title="Your pods">
          To see the leader, the voters and all nodes, you need a role that can list nodes.
        </Heading>
        {map}
      </>
    );
  }
  // Below a large map, the problems would be out of sight.
  const isSmall = nodes.length <= roomyNodesMax;
  const risks = risksOf(view.applications, view.claims);
  const problems = (
    <>
      <NeedsAttention view={view} />
      <SinglePoints risks={risks} />
    </>
  );
  return (
    <>
      <Summary view={view} cluster={cluster} risks={risks} usage={usage} />
      <div class="columns">
        <div class="stack">
          {map}
          {isSmall && problems}
        </div>
        <div class="stack">
          {!isSmall && problems}
          <Card title="Recent changes" tools={<a href="#/timeline">See all</a>}>
            <History entries={cluster.timeline.slice(-recentEntries)} nowMs={view.nowMs} />
          </Card>
        </div>
      </div>
    </>
  );
}

function Summary({
  view,
  cluster,
  risks,
  usage,
}: {
  view: View;
  cluster: ClusterView;
  risks: readonly Risk[];
  usage: UsageView | null;
}): VNode {
  const [tone, title, explanation] = verdictOn(view, cluster.survives, risks);
  const leader = view.nodes.find(({ role }) => role === 'leader');
  const healthy = (all: readonly Marked[]): VNode => (
    <>
      {all.filter((each) => each.tone === 'good').length} <small>of {all.length}</small>
    </>
  );
  const versions = new Set(view.nodes.map(({ version }) => version).filter(Boolean));
  const facts = {
    Leader: (
      <>
        {leader?.name ?? 'None'} <small>term {cluster.term}</small>
      </>
    ),
    'Nodes ready': healthy(view.nodes),
    'Pods ready': healthy(view.pods.filter(({ health }) => health !== 'ended')),
    'Applications healthy': healthy(
      view.applications.filter(({ status }) => status !== 'Idle' && status !== 'Completed'),
    ),
    Version: [...versions].sort().join(', '),
  };
  return (
    <>
      <div role="status">
        <Heading tone={tone} title={title}>
          {explanation}
        </Heading>
      </div>
      <Facts facts={facts} />
      <Facts facts={nodeUsageFacts(view.nodes, usage)} />
    </>
  );
}

function verdictOn(view: View, survives: number, risks: readonly Risk[]): [Tone, string, string] {
  if (!view.quorum) return ['bad', 'No quorum', 'Pods keep running unless they are fenced. Writes need a leader.'];
  const [worst] = risks,
    down = view.applications.filter(({ status }) => status === 'Down');
  const downNow = down.length === 0 ? '' : ` Down now: ${namesOf(down)}.`;
  const stopped = risks.filter(({ node }) => node === worst?.node).map(({ application }) => application);
  const loss = worst && `Losing ${worst.node} would stop ${namesOf(stopped)}`;
  if (survives === 0) {
    return [
      'warn',
      'One more failure can stop writes',
      `The cluster has a quorum, but no voter to spare.${loss ? ` ${loss}.` : ''}${downNow}`,
    ];
  }
  const failures = plural(survives, 'more failure');
  if (loss !== undefined) {
    const others = [...new Set(risks.map(({ application }) => application))].filter((each) => !stopped.includes(each));
    const also = others.length === 0 ? '' : `One failure could also stop ${namesOf(others)}. `;
    return ['warn', loss, `${also}The cluster itself survives ${failures}.${downNow}`];
  }
  const which = survives === 1 ? 'Any node can fail' : `Any ${survives} nodes can fail at once`;
  const scope = view.workloads.namespace === '' ? '' : ` in ${view.workloads.namespace}`;
  return [
    down.length === 0 ? 'good' : 'warn',
    `Survives ${failures}`,
    `${which}, even the leader, and the cluster carries on. No application${scope} depends on a single node.${downNow}`,
  ];
}

function namesOf(applications: readonly ShownApplication[]): string {
  const names = applications.map(({ name }) => name);
  return new Intl.ListFormat('en').format(
    names.length > 3 ? [...names.slice(0, 2), `${names.length - 2} more`] : names,
  );
}
