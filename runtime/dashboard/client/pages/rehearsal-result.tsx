// The result of a rehearsal on the cluster map, one failure at a time.

import type { VNode } from 'preact';
import { hasWeakness, isSurvived, severity, verdict } from '../../../../sdk/rehearsal.ts';
import type { Outcome, Rehearsal, Trial } from '../../../../sdk/rehearsal.ts';
import { byName, capitalize, plural } from '../data/format.ts';
import { hrefWith } from '../data/route.ts';
import type { Marked, PageProps, View } from '../data/view.ts';
import { Card, Status, Table } from '../parts/layout.tsx';
import { bareNode, ClusterMap } from '../parts/map.tsx';
import type { MapNode } from '../parts/map.tsx';
import { Banner, Prose } from '../parts/notices.tsx';

const legend = { good: 'Stays up', warn: 'Application degraded', bad: 'Application down', idle: 'Not rehearsed' };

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
  const title =
    rehearsal.result === 'unknown'
      ? 'No weakness was found, but not everything could be judged'
      : `Survives ${trials.filter(isSurvived).length} of ${plural(trials.length, 'rehearsed failure')}`;
  return (
    <>
      <Banner tone={rehearsal.survives ? 'good' : 'warn'} title={title}>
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
            <Outcomes trial={selected} />
          </Card>
        )}
        <div class="stack">
          <Card title="Failures">
            <nav class="picker" aria-label="Failures, worst first">
              {trials.map((trial, index) => (
                <a key={index} href={hrefWith({ failure: trial.failure.title })} aria-current={trial === selected}>
                  <Status tone={isSurvived(trial) ? 'good' : 'bad'} status={trial.failure.title} />
                  <small>{isSurvived(trial) ? 'survived' : hasWeakness(trial) ? 'weakness' : 'unknown'}</small>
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

function markOf(outcome: Outcome | undefined): Marked {
  if (outcome === undefined) return { tone: 'good', status: 'Stays up' };
  if (outcome.losesData) return { tone: 'bad', status: 'Loses its data' };
  return outcome.downSeconds === 0 ? { tone: 'warn', status: 'Degraded' } : { tone: 'bad', status: 'Down' };
}

function TrialMap({ view, rehearsal, trial }: { view: View; rehearsal: Rehearsal; trial: Trial }): VNode {
  const names = [...new Set(rehearsal.trials.flatMap(({ failure }) => failure.nodes))];
  const live = new Set(view.nodes.map(({ name }) => name));
  const isThisCluster = names.every((name) => live.has(name));
  const status = trial.failure.kind === 'drain' ? 'Drained' : 'Fails';
  const nodes = (isThisCluster ? view.nodes : names.map(bareNode).sort(byName)).map((node): MapNode =>
    trial.failure.nodes.includes(node.name) ? { ...node, status, tone: 'bad' } : node,
  );
  const rehearsed = new Set(rehearsal.applications.map(({ id }) => id));
  const pods = view.pods
    .filter(({ health, node }) => isThisCluster && health !== 'ended' && node !== '')
    .map((pod) => {
      if (!rehearsed.has(pod.application)) return { ...pod, tone: 'idle' as const, status: 'Not rehearsed' };
      const outcome = trial.outcomes[pod.application];
      const isSpared = outcome?.downSeconds === 0 && !trial.failure.nodes.includes(pod.node);
      return { ...pod, ...markOf(isSpared ? undefined : outcome) };
    });
  return (
    <>
      {!isThisCluster && (
        <p class="muted">These are not the nodes that you see in this cluster, so no pods are drawn.</p>
      )}
      <ClusterMap nodes={nodes} pods={pods} legend={legend} />
    </>
  );
}

function Outcomes({ trial }: { trial: Trial }): VNode {
  const outcomes = Object.entries(trial.outcomes).sort(([, a], [, b]) => severity(b) - severity(a));
  if (outcomes.length === 0) return <p>Every application stays up.</p>;
  return (
    <Table columns={['Application', 'Outcome', 'Why']}>
      {outcomes.map(([id, outcome]) => (
        <tr key={id}>
          <td>{id}</td>
          <td>
            <Status tone={markOf(outcome).tone} status={capitalize(verdict(outcome))} />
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
