// The result of a rehearsal on the cluster map, one failure at a time.

import type { VNode } from 'preact';
import { severity, verdict } from '../../../../sdk/rehearsal.ts';
import type { Rehearsal, Trial } from '../../../../sdk/rehearsal.ts';
import { byName, capitalize } from '../data/format.ts';
import {
  alreadyDown,
  alreadyDownIn,
  hasChangedSince,
  markOfOutcome,
  markOfPod,
  markOfTrial,
  titleOf,
} from '../data/rehearsal-marks.ts';
import { hrefWith } from '../data/route.ts';
import type { PageProps, View } from '../data/view.ts';
import { Card, Status, Table } from '../parts/layout.tsx';
import { bareNode, ClusterMap } from '../parts/map.tsx';
import type { MapNode } from '../parts/map.tsx';
import { Banner, Prose } from '../parts/notices.tsx';

const legend = { good: 'Stays up', warn: 'Application degraded', bad: 'Application down', idle: 'Stopped or unknown' };

const worstOf = ({ quorumLost, outcomes }: Trial): number =>
  quorumLost ? Number.MAX_SAFE_INTEGER : Math.max(0, ...Object.values(outcomes).map(severity));

export function RehearsalResult({
  view,
  route,
  rehearsal,
  source,
}: PageProps & { rehearsal: Rehearsal; source: string }): VNode {
  const trials = rehearsal.trials.toSorted((a, b) => worstOf(b) - worstOf(a));
  const selected = trials.find(({ failure }) => failure.title === route.query['failure']) ?? trials[0];
  return (
    <>
      {isOfCluster(rehearsal, view) && hasChangedSince(rehearsal, view) && (
        <Banner tone="warn" title="Outdated">
          Pods have changed since this rehearsal. The map shows where they ran then.
        </Banner>
      )}
      <Banner tone={rehearsal.survives ? 'good' : 'warn'} title={titleOf(rehearsal)}>
        <span aria-live="off">{source}.</span>
      </Banner>
      <div class="columns">
        {selected && (
          <Card title={`If ${selected.failure.title}`}>
            {selected.quorumLost && (
              <Banner tone="bad" title="The quorum is lost">
                No pod is replaced until it is back.
              </Banner>
            )}
            <TrialMap view={view} rehearsal={rehearsal} trial={selected} />
            <Outcomes rehearsal={rehearsal} trial={selected} />
          </Card>
        )}
        <div class="stack">
          <Card title="Failures">
            <nav class="picker" aria-label="Failures, worst first">
              {trials.map((trial, index) => (
                <a key={index} href={hrefWith({ failure: trial.failure.title })} aria-current={trial === selected}>
                  <Status tone={markOfTrial(trial).tone} status={trial.failure.title} />
                  <small>{markOfTrial(trial).status}</small>
                </a>
              ))}
            </nav>
          </Card>
          <Advice rehearsal={rehearsal} />
        </div>
      </div>
    </>
  );
}

/** Draws the cluster as it was rehearsed, which may differ from today's. */
function TrialMap({ view, rehearsal, trial }: { view: View; rehearsal: Rehearsal; trial: Trial }): VNode {
  const { placement, voters = [] } = rehearsal;
  const names = new Set([...nodeNamesIn(rehearsal), ...voters, ...(placement ?? []).map(({ node }) => node)]);
  const live = new Map(isOfCluster(rehearsal, view) ? view.nodes.map((node) => [node.name, node]) : []);
  const status = trial.failure.kind === 'drain' ? 'Drained' : 'Fails';
  const nodes = [...names].map((name): MapNode => {
    const { zone = '', isWitness } = live.get(name) ?? {};
    const node = { ...bareNode(name), zone, ...(isWitness && { isWitness }) };
    const role = voters.includes(name) ? 'voter' : null;
    return trial.failure.nodes.includes(name) ? { ...node, role, status, tone: 'bad' } : { ...node, role };
  });
  const down = new Set(alreadyDownIn(rehearsal));
  const pods = (placement ?? []).map((pod) => ({
    ...pod,
    namespace: pod.application.split('/')[0] ?? '',
    ...markOfPod(pod, trial, down),
  }));
  return (
    <>
      {placement === undefined && <p class="muted">This result doesn’t say where the pods ran, so none are drawn.</p>}
      <ClusterMap nodes={nodes.sort(byName)} pods={pods.sort(byName)} legend={legend} />
    </>
  );
}

const nodeNamesIn = ({ trials }: Rehearsal): string[] => trials.flatMap(({ failure }) => failure.nodes);

/** A saved result may be that of another cluster, or of manifests. */
function isOfCluster(rehearsal: Rehearsal, view: View): boolean {
  const rehearsed = new Set(nodeNamesIn(rehearsal));
  return view.nodes.some(({ name }) => rehearsed.has(name));
}

function Outcomes({ rehearsal, trial }: { rehearsal: Rehearsal; trial: Trial }): VNode {
  const down = alreadyDownIn(rehearsal);
  const outcomes = Object.entries(trial.outcomes)
    .filter(([id]) => !down.includes(id))
    .sort(([, a], [, b]) => severity(b) - severity(a));
  if (outcomes.length + down.length === 0) return <p>Every application stays up.</p>;
  return (
    <Table columns={['Application', 'Outcome', 'Why']}>
      {down.map((id) => (
        <tr key={id}>
          <td>{id}</td>
          <td>
            <Status {...alreadyDown} />
          </td>
          <td class="wrap">It had too few ready pods before any failure.</td>
        </tr>
      ))}
      {outcomes.map(([id, outcome]) => (
        <tr key={id}>
          <td>{id}</td>
          <td>
            <Status tone={markOfOutcome(outcome).tone} status={capitalize(verdict(outcome))} />
          </td>
          <td class="wrap">
            <Prose text={outcome.why} />
          </td>
        </tr>
      ))}
    </Table>
  );
}

function Advice({ rehearsal: { fixes, assumptions, unknowns = [], cautions = [] } }: { rehearsal: Rehearsal }): VNode {
  const notes = Object.entries({ 'Could not be judged': unknowns, Cautions: cautions }).filter(
    ([, texts]) => texts.length > 0,
  );
  return (
    <>
      {notes.map(([title, texts]) => (
        <Card key={title} title={title}>
          <ul class="notes">
            {texts.map((text) => (
              <li key={text}>
                <Prose text={text} />
              </li>
            ))}
          </ul>
        </Card>
      ))}
      {fixes.length > 0 && (
        <Card title="What would help">
          <ul class="notes">
            {fixes.map(({ description, command }, index) => (
              <li key={index}>
                <Prose text={description} />
                {command !== null && <pre>{command}</pre>}
              </li>
            ))}
          </ul>
        </Card>
      )}
      <details>
        <summary>What the simulation assumes</summary>
        <ul class="notes">
          {assumptions.map((text) => (
            <li key={text}>
              <Prose text={text} />
            </li>
          ))}
        </ul>
      </details>
    </>
  );
}
