// The page /metrics of one peer: figures under the names that dashboards know from Kubernetes' programs, of
// which a peer is all in one, and Shoal's own of the log and its members.
//
// Counts are kept where things happen; what can be looked up is looked up when somebody asks. Those of the
// scheduler and the controllers are the leader's, and begin anew with each leader, as a counter may.
// What always holds: a figure that nobody has is left out, never zero.
// Source: Kubernetes Metrics Reference (names, labels and meanings).

import { trustIn } from '../../../cluster/api/certificates/trust.ts';
import { metricsText, single } from '../../../cluster/metrics.ts';
import type { Family, Sample } from '../../../cluster/metrics.ts';
import { objectCounts } from '../../../cluster/state/query.ts';
import type { LeaderFigures } from '../../leader/leader.ts';
import type { KubeletFigures } from '../../agents/kubelet/kubelet.ts';
import type { Core } from '../../core/core.ts';
import type { PeerStatus } from '../status/status.ts';
import { stateBytes, stateBytesMax, stateLimit } from '../../../cluster/state/capacity.ts';
import { levelOf } from '../../../cluster/state/level.ts';
import { releaseOf } from '../../core/core.ts';
import { volumeMetrics } from './volume-metrics.ts';
import { buildInfo, kubeletMetricsPage, ofKubelet, ofProcess, samplesOf } from '../../node-api/metrics.ts';
import { attempt } from '../../core/supervisor.ts';

export { kubeletMetricsPage };

export interface MetricsSources {
  readonly status: () => PeerStatus;
  readonly requests: () => readonly Family[];
  readonly runtime: () => readonly Family[];
  /** `leader`: null where another peer leads. */
  readonly workers: () => { readonly kubelet: KubeletFigures; readonly leader: LeaderFigures | null };
}

export function metricsPage(core: Core, { status, requests, runtime, workers }: MetricsSources): string {
  const { kubelet, leader } = workers();
  // These read users' objects.
  const from = (key: string, read: () => readonly Family[]): readonly Family[] =>
    attempt(core, { name: 'metrics', key }, read) ?? [];
  return metricsText([
    buildInfo, ...requests(), ...ofState(core), ...from('authority', () => ofAuthority(core)), ...ofLeader(leader), ...ofKubelet(core, kubelet),
    ...runtime(), ...ofLog(core, status()), ...ofProcess(core.config.process?.() ?? null),
    single('shoal_feature_level', 'gauge', "The cluster's feature level.", levelOf(core.state)),
    single('shoal_feature_level_supported', 'gauge', 'The highest level this peer supports.', releaseOf(core).maxLevel),
    single('shoal_state_bytes', 'gauge', "The size of the cluster's state.", stateBytes(core.state)),
    single('shoal_state_limit_bytes', 'gauge', 'The size from which the state refuses growth.',
      stateLimit(core.state) ?? stateBytesMax(core.config.heapBytesMax)),
    ...from('volumes', () => volumeMetrics(core.state)),
    ...core.failures.families(),
    ...core.config.metrics?.() ?? [],
  ]);
}

function ofState(core: Core): readonly Family[] {
  const counts = objectCounts(core.state).flatMap(([name, value]) => {
    const [group = '', resource = ''] = name.split('/');
    // What Shoal keeps for itself is no kind.
    return group.startsWith('_') ? [] : [{ group: group === 'core' ? '' : group, resource, value }];
  });
  const named = ({ group, resource }: (typeof counts)[number]): string =>
    group === '' ? resource : `${resource}.${group}`;
  return [
    { name: 'apiserver_resource_objects', type: 'gauge', help: 'Number of stored objects, by resource.',
      samples: counts.map(({ group, resource, value }) => ({ labels: { group, resource }, value })) },
    { name: 'apiserver_storage_objects', type: 'gauge', help: 'Number of stored objects (the name before v1.34).',
      samples: counts.map((each) => ({ labels: { resource: named(each) }, value: each.value })) },
  ];
}

function ofAuthority(core: Core): readonly Family[] {
  const trust = trustIn(core.state);
  return trust === null ? [] : [{
    name: 'shoal_ca_expiration_timestamp_seconds', type: 'gauge', help: "When the cluster's CA expires.",
    samples: [{ labels: {}, value: trust.expiresAtMs / 1000 }],
  }];
}

function ofLeader(figures: LeaderFigures | null): readonly Family[] {
  if (figures === null) return [];
  const { pending, attempts } = figures.scheduler;
  const queues = (value: (queue: LeaderFigures['queues'][number]) => number): readonly Sample[] =>
    figures.queues.map((queue) => ({ labels: { name: queue.name }, value: value(queue) }));
  return [
    { name: 'scheduler_pending_pods', type: 'gauge', help: 'Number of unscheduled pods, by queue.',
      samples: samplesOf('queue', pending) },
    { name: 'scheduler_schedule_attempts_total', type: 'counter', help: 'Scheduling attempts, by result.',
      samples: Object.entries(attempts).map(([result, value]) =>
        ({ labels: { profile: 'default-scheduler', result }, value })) },
    { name: 'workqueue_depth', type: 'gauge', help: 'Current depth of the work queue.',
      samples: queues(({ depth }) => depth) },
    { name: 'workqueue_adds_total', type: 'counter', help: 'Keys added to the work queue.',
      samples: queues(({ adds }) => adds) },
    { name: 'workqueue_retries_total', type: 'counter', help: 'Keys requeued after a rejected write.',
      samples: queues(({ retries }) => retries) },
  ];
}

function ofLog(core: Core, status: PeerStatus): readonly Family[] {
  const { term, leader, commit, applied, lastIndex, members, quorum, survives, network } = status;
  const kinds = new Map<string, Sample & { value: number }>();
  for (const { voter, liveness } of members) {
    const role = voter ? 'voter' : 'learner', key = `${role} ${liveness}`;
    const one = kinds.get(key) ?? { labels: { role, liveness }, value: 0 };
    kinds.set(key, { ...one, value: one.value + 1 });
  }
  return [
    single('shoal_log_term', 'gauge', 'Current term of the replicated log.', term),
    single('shoal_log_last_index', 'gauge', 'Index of the last log entry on this peer.', lastIndex),
    single('shoal_log_commit_index', 'gauge', 'Index of the last entry known to be committed.', commit),
    single('shoal_log_applied_index', 'gauge', 'Index of the last applied entry.', applied),
    single('shoal_has_leader', 'gauge', '1 if this peer knows of a leader.', Number(leader !== null)),
    single('shoal_is_leader', 'gauge', '1 if this peer is the leader.', Number(leader === core.self)),
    single('shoal_has_quorum', 'gauge', '1 if this peer can accept writes.', Number(quorum)),
    single('shoal_failures_survived', 'gauge', 'Members that may fail before writes stop.', survives),
    { name: 'shoal_members', type: 'gauge', help: 'Number of members, by role and liveness.',
      samples: [...kinds.values()] },
    { name: 'shoal_problems', type: 'gauge', help: 'Number of problems that `shoal status` lists, by reason.',
      samples: [...Map.groupBy(status.problems, ({ reason }) => reason)]
        .map(([reason, { length }]) => ({ labels: { reason }, value: length })) },
    ...network === null ? [] : [
      single('shoal_network_received_bytes_total', 'counter', 'Bytes received from other peers.', network.bytesIn),
      single('shoal_network_sent_bytes_total', 'counter', 'Bytes sent to other peers.', network.bytesOut),
      single('shoal_network_dropped_frames_total', 'counter', 'Frames that could not be sent.', network.dropped),
    ],
  ];
}
