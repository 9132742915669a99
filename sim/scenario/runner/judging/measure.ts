// Follows every application of a cluster, and its quorum, from the moment it is started.

import { resources } from '../../../../cluster/objects/objects.ts';
import { matchesSelector } from '../../../../cluster/objects/selector.ts';
import type { KubeObject, LabelSelector, Pod } from '../../../../cluster/objects/types.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import {
  applicationId,
  measuredWorkloadOf,
  countReplicas,
  isAvailable,
  listApplications,
  podsOf,
} from '../applications.ts';
import type { Workload } from '../applications.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { neverRests } from '../simulated/rest.ts';
import type { Rest } from '../simulated/rest.ts';
import { toSeconds } from '../result.ts';
import type { ScenarioResult } from '../result.ts';
import { createTally } from './tally.ts';
import type { Tally } from './tally.ts';

export type Measures = Pick<ScenarioResult, 'applications' | 'traffic' | 'quorumOutages' | 'secondsWithoutQuorum'>;

export interface Budget extends KubeObject {
  readonly spec: { readonly selector?: LabelSelector };
  readonly status?: { readonly desiredHealthy?: number };
}

/** The resolution of the time without a quorum. Replica counts are exact. */
const quorumPollMs = 50;

/** Returns a function that gives the measures so far. */
export function startMeasuring(cluster: AnyCluster, rest: Rest = neverRests): () => Measures {
  const originMs = cluster.nowMs();
  const elapsedMs = (): number => cluster.nowMs() - originMs;
  const tracked = new Map<string, { workload: Workload; tally: Tally }>();
  const outages = watchQuorum(cluster, elapsedMs, rest);

  function recount(workload: Workload): Tally {
    const id = applicationId(workload),
      counts = countReplicas(cluster, workload);
    const tally = tracked.get(id)?.tally ?? createTally(elapsedMs(), counts);
    tracked.set(id, { workload, tally });
    tally.count(elapsedMs(), counts, isBelowBudget(cluster, workload));
    return tally;
  }

  for (const workload of listApplications(cluster.state())) recount(workload);
  cluster.events.on('commit', (changes) => {
    for (const [workload, own] of Map.groupBy(changes, ({ object }) => measuredWorkloadOf(cluster.state(), object))) {
      if (workload === null) continue;
      const tally = recount(workload);
      for (const change of own) if (isBinding(change)) tally.bound(elapsedMs());
    }
  });
  cluster.events.on('containers', (pod) => {
    const workload = measuredWorkloadOf(cluster.state(), pod);
    if (workload !== null) recount(workload);
  });
  cluster.events.on('podFault', (pod) => {
    const workload = measuredWorkloadOf(cluster.state(), pod);
    if (workload !== null) recount(workload).blame(elapsedMs());
  });
  cluster.events.on('reachability', () => tracked.forEach(({ workload }) => recount(workload)));
  cluster.events.on('fault', (nodes, phase, action, _willEnd, detail) => {
    const uids = action === 'degrade' ? [] : (detail?.pods ?? []).map(({ metadata }) => metadata.uid);
    for (const { workload, tally } of tracked.values()) {
      const isHit = podsOf(cluster.state(), workload).some(
        ({ metadata, spec }) => nodes.includes(spec.nodeName ?? '') || uids.includes(metadata.uid),
      );
      if (isHit) tally.blame(phase === 'begin' ? elapsedMs() : null);
    }
  });

  return () => ({
    applications: [...tracked.values()].map(
      ({
        workload: {
          kind,
          metadata: { namespace = '', name },
        },
        tally,
      }) => ({ namespace, kind, name, ...tally.measures(elapsedMs()) }),
    ),
    quorumOutages: outages.map(({ fromMs, toMs = elapsedMs() }) => ({ from: toSeconds(fromMs), to: toSeconds(toMs) })),
    secondsWithoutQuorum: toSeconds(outages.reduce((sum, { fromMs, toMs = elapsedMs() }) => sum + toMs - fromMs, 0)),
  });
}

const isBinding = ({ object, previous }: Change): boolean =>
  object.kind === 'Pod' &&
  (object as Pod).spec.nodeName !== undefined &&
  (previous as Pod | null)?.spec.nodeName === undefined;

export function budgetsOf(state: State, { metadata, spec }: Workload): Budget[] {
  const { labels } = spec.template?.metadata ?? metadata;
  return list<Budget>(state, resources.podDisruptionBudgets, metadata.namespace).filter((budget) =>
    matchesSelector(budget.spec.selector, labels),
  );
}

function isBelowBudget(cluster: AnyCluster, workload: Workload): boolean {
  return budgetsOf(cluster.state(), workload).some(({ spec, status }) => {
    const healthy = list<Pod>(cluster.state(), resources.pods, workload.metadata.namespace).filter(
      (pod) => matchesSelector(spec.selector, pod.metadata.labels) && isAvailable(cluster, pod),
    );
    return healthy.length < (status?.desiredHealthy ?? 0);
  });
}

interface Outage {
  readonly fromMs: number;
  toMs?: number;
}

function watchQuorum(cluster: AnyCluster, elapsedMs: () => number, rest: Rest): readonly Outage[] {
  const outages: Outage[] = [];
  let open: Outage | null = null;
  function poll(): void {
    const hasQuorum = rest.isResting() || cluster.leader() !== undefined;
    if (open === null && !hasQuorum) outages.push((open = { fromMs: elapsedMs() }));
    if (open !== null && hasQuorum) {
      open.toMs = elapsedMs();
      open = null;
    }
    cluster.after(quorumPollMs, poll);
  }
  poll();
  return outages;
}
