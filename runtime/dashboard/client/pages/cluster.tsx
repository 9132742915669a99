// The front page: how many more failures the cluster survives, and the map.

import type { VNode } from 'preact';
import type { ClusterView } from '../../../../cluster/protocol/dashboard.ts';
import { byName, plural } from '../data/format.ts';
import { href } from '../data/route.ts';
import type { Marked, PageProps, Tone, View } from '../data/view.ts';
import { Filters, matches } from '../parts/filters.tsx';
import { History } from '../parts/history.tsx';
import { Card, Facts, Heading } from '../parts/layout.tsx';
import { bareNode, ClusterMap, roomyNodesMax } from '../parts/map.tsx';
import { Empty, Prose } from '../parts/notices.tsx';

const legend = { good: 'Ready', warn: 'Not ready', bad: 'Failing', idle: 'Ended or unknown' };
const recentEntries = 12;
const openProblems = 3;

export function ClusterPage({ view, route }: PageProps): VNode {
  const { cluster } = view;
  const pods = view.pods.filter(({ name, node }) => matches(route, name) || matches(route, node));
  const nodes = cluster !== null ? view.nodes
    : [...new Set(view.pods.map(({ node }) => node))].filter(Boolean).map(bareNode).sort(byName);
  const map = (
    <Card title="Map" tools={<Filters view={view} route={route} />}>
      {nodes.length + pods.length === 0 ? <Empty title="No pods">There are none that your roles let you list.</Empty>
        : <ClusterMap nodes={nodes} pods={pods} legend={legend} />}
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
  const problems = <Problems problems={cluster.problems} applications={view.applications} />;
  return (
    <>
      <Summary view={view} cluster={cluster} />
      <div class="columns">
        <div class="stack">{map}{isSmall && problems}</div>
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

function Summary({ view, cluster }: { view: View; cluster: ClusterView }): VNode {
  const [tone, title, explanation] = verdictOn(view.quorum, cluster.survives);
  const leader = view.nodes.find(({ role }) => role === 'leader');
  const healthy = (all: readonly Marked[]): VNode =>
    <>{all.filter((each) => each.tone === 'good').length} <small>of {all.length}</small></>;
  const versions = new Set(view.nodes.map(({ version }) => version).filter(Boolean));
  const facts = {
    'Leader': <>{leader?.name ?? 'None'} <small>term {cluster.term}</small></>,
    'Nodes ready': healthy(view.nodes),
    'Pods ready': healthy(view.pods.filter(({ health }) => health !== 'ended')),
    'Applications healthy': healthy(view.applications.filter(({ status }) => status !== 'Idle')),
    'Version': [...versions].sort().join(', '),
  };
  return (
    <>
      <div role="status"><Heading tone={tone} title={title}>{explanation}</Heading></div>
      <Facts facts={facts} />
    </>
  );
}

function verdictOn(quorum: boolean, survives: number): [Tone, string, string] {
  if (!quorum) return ['bad', 'No quorum', 'Pods keep running unless they are fenced. Writes need a leader.'];
  if (survives === 0) return ['warn', 'One more failure can stop writes', 'The cluster has a quorum, but no voter to spare.'];
  const which = survives === 1 ? 'Any node can fail' : `Any ${survives} nodes can fail at once`;
  return ['good', `Survives ${plural(survives, 'more failure')}`, `${which}, even the leader, and the cluster carries on.`];
}

function Problems({ problems, applications }: Pick<ClusterView, 'problems'> & Pick<View, 'applications'>): VNode | null {
  const unhealthy = applications.filter(({ status }) => status === 'Down' || status === 'Degraded');
  const items = [
    ...problems.map((problem) => <li key={problem}><Prose text={problem} /></li>),
    ...unhealthy.map(({ id, namespace, kind, name, ready }) => (
      <li key={id}><a href={href(['applications', namespace, kind, name])}>{name}</a> has {ready} pods ready.</li>
    )),
  ];
  if (items.length === 0) return null;
  return (
    <Card title="Needs attention">
      <ul class="notes">{items.slice(0, openProblems)}</ul>
      {items.length > openProblems && (
        <details>
          <summary>{items.length - openProblems} more</summary>
          <ul class="notes">{items.slice(openProblems)}</ul>
        </details>
      )}
    </Card>
  );
}
