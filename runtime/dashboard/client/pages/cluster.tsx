// The front page: the projects, current problems, what a single node failure would stop, and the map of the cluster.

import type { VNode } from 'preact';
import { durationText } from '../../../../cluster/objects/values/amounts.ts';
import type { ClusterView, UsageView } from '../../../../cluster/protocol/dashboard.ts';
import { byName, plural } from '../data/format.ts';
import { brokenNow, hasUncounted } from '../data/problems.ts';
import { href } from '../data/route.ts';
import type { Dependency } from '../../../../cluster/protocol/dependencies.ts';
import { sitesHeadline } from '../../../../cluster/protocol/sites.ts';
import type { Marked, PageProps, Tone, View } from '../data/view.ts';
import { NeedsAttention, SinglePoints } from '../parts/attention.tsx';
import { Filters, matches } from '../parts/filters.tsx';
import { PolledGpus } from '../parts/gpus.tsx';
import { History } from '../parts/history.tsx';
import { Card, Facts, Heading } from '../parts/layout.tsx';
import { bareNode, ClusterMap, roomyNodesMax } from '../parts/map.tsx';
import { Empty } from '../parts/notices.tsx';
import { ProjectTable } from '../parts/projects.tsx';
import { NodeMeters, nodeUsageFacts, useUsage } from '../parts/usage.tsx';

const legend = { good: 'Ready', warn: 'Not ready', bad: 'Failing', idle: 'Ended or unknown' };
/** The most projects to list on the front page. More would push the list of problems off the screen. */
const projectRowsMax = 6;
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
  const projects = Boolean(view.projects?.length) && (
    <Card title="Projects" tools={<a href={href(['projects'])}>All projects</a>}>
      <ProjectTable view={view} rowsMax={projectRowsMax} />
    </Card>
  );
  if (cluster === null) {
    return (
      <>
        <Heading title="Your pods">
          To see the leader, the voters and all nodes, you need a role that can list nodes.
        </Heading>
        {projects}
        <NeedsAttention view={view} />
        {map}
      </>
    );
  }
  // Below a large map, the problems would be out of sight.
  const isSmall = nodes.length <= roomyNodesMax;
  const broken = brokenNow(view);
  const attention = <NeedsAttention view={view} />;
  const problems = (
    <>
      {broken.length === 0 && attention}
      {cluster.survival && <SinglePoints survival={cluster.survival} />}
    </>
  );
  return (
    <>
      <Headline view={view} broken={broken} outlook={outlookOf(cluster)} />
      {projects}
      {broken.length > 0 && attention}
      <Summary view={view} cluster={cluster} usage={usage} />
      <div class="columns">
        <div class="stack">
          {map}
          {isSmall && problems}
          {view.nodes.some(({ hasGpus }) => hasGpus) && <PolledGpus />}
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

type Verdict = readonly [tone: Tone, title: string, explanation: string];

const unknownVerdict: Verdict = ['idle', 'The cluster’s state is unknown', 'Below is what was last known.'];

function Headline({ view, broken, outlook }: { view: View; broken: readonly string[]; outlook: Verdict }): VNode {
  const [tone, title, explanation] = view.isLost
    ? unknownVerdict
    : withSites(view, clusterVerdict(view, broken, outlook));
  return (
    <div role="status">
      <Heading tone={tone} title={title}>
        {explanation}
      </Heading>
    </div>
  );
}

function clusterVerdict(view: View, [first, ...others]: readonly string[], outlook: Verdict): Verdict {
  if (!view.quorum) return ['bad', 'No quorum', 'Pods keep running unless they are fenced. Writes need a leader.'];
  if (first === undefined) return view.isOutdated ? unknownVerdict : outlook;
  const over = hasUncounted(view) ? 'over ' : '';
  const more = others.length === 0 ? '' : `, and ${over}${plural(others.length, 'more problem')}`;
  return ['bad', first + more, `${outlook[1]}. ${outlook[2]}`];
}

/** If sites are down, makes them the headline, with any other failure as the explanation. */
function withSites({ cluster, quorum }: View, verdict: Verdict): Verdict {
  const sites = sitesHeadline(cluster?.domains ?? []);
  if (sites === null) return verdict;
  const [tone, title, explanation] = verdict;
  const cause = tone === 'bad' ? `${title}. ${explanation}` : 'The Network page says why.';
  return ['bad', quorum ? sites : `${sites}, as far as is known`, cause];
}

function Summary({ view, cluster, usage }: { view: View; cluster: ClusterView; usage: UsageView | null }): VNode {
  const leader = view.nodes.find(({ role }) => role === 'leader');
  const healthy = (all: readonly Marked[], isUnknown = view.isOutdated): VNode => (
    <>
      {isUnknown ? 'Unknown' : all.filter((each) => each.tone === 'good').length} <small>of {all.length}</small>
    </>
  );
  const versions = new Set(view.nodes.map(({ version }) => version).filter(Boolean));
  const facts = {
    Leader: (
      <>
        {leader?.name ?? 'None'} <small>term {cluster.term}</small>
      </>
    ),
    'Nodes ready': healthy(view.nodes, view.isLost),
    'Pods ready': healthy(view.pods.filter(({ health }) => health !== 'ended')),
    'Applications healthy': healthy(
      view.applications.filter(({ status }) => status !== 'Idle' && status !== 'Completed'),
    ),
    Version: [...versions].sort().join(', '),
  };
  return (
    <>
      <Facts facts={facts} />
      <Facts facts={{ ...nodeUsageFacts(view.nodes, usage), ...upkeepFacts(cluster, view.nowMs) }} />
    </>
  );
}

/** Each links to the page that has the details. */
function upkeepFacts(
  { backups, addresses = [], certificates = [] }: ClusterView,
  nowMs: number,
): Record<string, VNode | undefined> {
  const savedAtMs = Math.max(...(backups ?? []).map(({ completeAtMs }) => completeAtMs ?? -Infinity));
  const saved =
    savedAtMs > -Infinity ? `${durationText(nowMs - savedAtMs)} ago` : backups?.length ? 'None yet' : 'Not scheduled';
  const virtual = addresses.find(({ service }) => service === null);
  const valid = certificates.filter(({ expiresAt }) => expiresAt !== null && Date.parse(expiresAt) > nowMs);
  return {
    'Last complete backup': backups && <a href="#/storage">{saved}</a>,
    'Virtual IP': virtual && (
      <>
        <a href="#/network">{virtual.ip}</a> <small>on {virtual.holder ?? 'no node'}</small>
      </>
    ),
    'Certificates valid':
      certificates.length === 0 ? undefined : (
        <>
          <a href="#/network">{valid.length}</a> <small>of {certificates.length}</small>
        </>
      ),
  };
}

/** What further failures would do. */
function outlookOf({ survives, survival }: ClusterView): Verdict {
  if (survives === 0)
    return ['warn', 'One more failure can stop writes', 'The cluster has a quorum, but no voter to spare.'];
  const quorum = `The quorum lasts through ${plural(survives, 'more failure')}`;
  if (survival?.verdict === 'yes') {
    const explanation =
      'Any node can fail, even the leader. Its applications start elsewhere with their data, after a short interruption.';
    return ['good', 'Survives the failure of any node', survives > 1 ? `${explanation} ${quorum}.` : explanation];
  }
  if (survival?.verdict !== 'no')
    return ['good', quorum, 'Whether all applications would start elsewhere is not checked.'];
  const [worst] = survival.exceptions;
  if (worst === undefined) return ['warn', 'Something in another namespace depends on a single node', `${quorum}.`];
  const lost = survival.exceptions.filter(({ node }) => node === worst.node);
  return ['warn', `Losing ${worst.node} would take out ${namesOf(lost)}`, `${quorum}.`];
}

function namesOf(dependencies: readonly Dependency[]): string {
  const names = [...new Set(dependencies.map(({ subject }) => subject.replace('/', ' ')))];
  return new Intl.ListFormat('en').format(
    names.length > 3 ? [...names.slice(0, 2), `${names.length - 2} more`] : names,
  );
}
