// Repeats a run of an experiment in the full simulator, with Raft, gossip and kubelets, and with the same outages.

import { dirname } from 'node:path';
import { assert } from '../../../cluster/assert.ts';
import { shoalKey } from '../../../cluster/objects/keys.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { ObjectInput } from '../../../sdk/client.ts';
import { applyManifests } from '../../scenario/runner/manifests/apply.ts';
import { withCluster } from '../../scenario/runner/simulated/cluster.ts';
import type { Cluster } from '../../scenario/runner/simulated/cluster.ts';
import { leavesForTaint } from '../../world/check/facts/phases.ts';
import { createInjector } from '../../scenario/runner/faults/inject.ts';
import { startMeasuring } from '../../scenario/runner/judging/measure.ts';
import type { Sample } from '../../scenario/runner/result.ts';
import { prepareNodes, settle } from '../../scenario/runner/setup.ts';
import { vouchedLabel } from '../../../cluster/objects/kinds/failure-domains.ts';
import { withWorkers } from '../../scenario/file/nodes.ts';
import type { ScenarioNode } from '../../scenario/file/nodes.ts';
import { controlPlane } from '../../scenario/runner/platform.ts';
import { podObject } from '../engine/cluster.ts';
import { needlessTest } from '../engine/needless.ts';
import { redeclarer } from '../experiment/declarations.ts';
import type { ReplicaGroup } from '../experiment/deployments.ts';
import { drawOutages } from '../experiment/failures.ts';
import { partsOf } from '../experiment/load.ts';
import type { Experiment } from '../experiment/load.ts';
import { sampleGroups } from '../experiment/sample.ts';
import type { PolicySpec } from '../model/schema.ts';
import type { Outage } from '../model/types.ts';
import type { Run, RunResult } from '../results/compare.ts';
import { meanOf } from '../results/statistics.ts';

/** Time for one Deployment's pods to be bound, so that both schedulers meet the pods in the same order. */
const placeMs = 300;

/** An outage that is under way at time 0 begins at most this long before. Its failover is usually over by then. */
const leadMsMax = 600_000;

export function simulateRun(experiment: Experiment, run: Run): Promise<RunResult> {
  const { spec, nodes, workload, failures, settings, voters } = partsOf(experiment, run);
  const { seed } = run;
  const groups = redeclarer(settings)(sampleGroups(workload.groups, workload.sample, seed));
  const machines = voters.length > 0 ? { nodes, voters } : withExternalVoters(nodes);
  const outages = drawOutages(failures, nodes, seed, spec.duration),
    { timings, scheduler } = settings;
  const images = [...spec.images, { match: '*', startup: spec.startup }],
    baseDir = dirname(experiment.file);
  return withCluster({ seed, ...machines, images, timings, scheduler, baseDir }, async (cluster) => {
    await prepareNodes(cluster);
    const rank = ({ template }: ReplicaGroup): number => template.spec.priority ?? 0;
    for (const group of groups.toSorted((a, b) => rank(b) - rank(a))) {
      await applyManifests(
        cluster,
        objectsOf(group, settings).map((object) => ({ object, locate: () => experiment.file })),
      );
      await cluster.sleep(placeMs);
    }
    await settle(cluster);
    const leadMs = Math.min(
      leadMsMax,
      outages.reduce((most, { fromMs }) => Math.max(most, -fromMs), 0),
    );
    injectOutages(cluster, outages, leadMs);
    if (leadMs > 0) await cluster.sleep(leadMs);
    const measured = startMeasuring(cluster),
      evictions = watchEvictions(cluster);
    await cluster.sleep(spec.duration);
    const { applications } = measured(),
      seconds = spec.duration / 1000,
      isNeedless = needlessTest(outages, spec.briefOutage);
    const downtimes = groups.map(({ template, replicas }) => {
      const found = applications.find(
        ({ namespace, name }) => namespace === template.namespace && name === nameOf(template),
      );
      assert(found !== undefined, 'each service has a Deployment');
      return secondsBelow(found.timeline, Math.min(replicas, template.service?.minReady ?? 1), seconds);
    });
    const missing = meanOf(applications.map(({ replicaSecondsMissing }) => replicaSecondsMissing));
    const metrics = {
      unavailability: (100 * missing) / (seconds * meanOf(groups.map(({ replicas }) => replicas))),
      downtime: meanOf(downtimes),
      podsMoved: evictions.length,
      needlessEvictions: evictions.filter(({ node, atMs }) => isNeedless(node, atMs)).length,
    };
    return { ...run, metrics, curve: { xLabel: '', yLabel: '', points: [] } };
  });
}

/** Models an external control plane: adds one member that never fails, and makes the study's nodes its workers. */
function withExternalVoters(nodes: readonly ScenarioNode[]): { nodes: ScenarioNode[]; voters: string[] } {
  const member = { ...controlPlane, labels: { ...controlPlane.labels, 'node.kubernetes.io/exclude-disruption': '' } };
  const vouched = nodes.map((node) => ({ ...node, labels: { ...node.labels, [vouchedLabel]: 'true' } }));
  return { nodes: [member, ...withWorkers(vouched, Infinity)], voters: [member.name] };
}

const nameOf = ({ service }: ReplicaGroup['template']): string => service?.name.split('/').at(-1) ?? '';

function objectsOf({ template, replicas }: ReplicaGroup, { spread, preemption }: PolicySpec): ObjectInput[] {
  const { namespace, labels } = template,
    { priority = 0, preemptionPolicy, ...spec } = podObject(template, spread).spec;
  const policy = preemption ? (preemptionPolicy ?? 'PreemptLowerPriority') : 'Never';
  const name = `lab-${priority}-${policy.toLowerCase()}`;
  const priorityClass = {
    apiVersion: 'scheduling.k8s.io/v1',
    kind: 'PriorityClass',
    metadata: { name },
    value: priority,
    preemptionPolicy: policy,
  };
  const annotations = template.service?.staysPut ? { [shoalKey('rebalance')]: 'false' } : {};
  const deployment = {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name: nameOf(template), namespace },
    spec: {
      replicas,
      selector: { matchLabels: labels },
      ...(template.service?.neverSurges && { strategy: { type: 'Recreate' } }),
      template: { metadata: { labels, annotations }, spec: { ...spec, priorityClassName: name } },
    },
  };
  return [priorityClass, deployment];
}

/** Replacing a pod counts, even if it is taken back later. */
function watchEvictions(cluster: Cluster): readonly { node: string; atMs: number }[] {
  const evictions: { node: string; atMs: number }[] = [],
    originMs = cluster.nowMs();
  cluster.events.on('commit', (changes) => {
    for (const { object, previous } of changes) {
      if (object.kind === 'Pod' && previous !== null && leavesForTaint(previous as Pod, object as Pod))
        evictions.push({ node: (object as Pod).spec.nodeName ?? '', atMs: cluster.nowMs() - originMs });
    }
  });
  return evictions;
}

/** Time 0 is `leadMs` from now. */
function injectOutages(cluster: Cluster, outages: readonly Outage[], leadMs: number): void {
  const inject = createInjector(cluster),
    { loop } = cluster;
  for (const together of Map.groupBy(
    outages.filter(({ untilMs }) => untilMs > -leadMs),
    ({ action, fromMs, untilMs }) => `${action} ${fromMs} ${untilMs}`,
  ).values()) {
    const { action = 'kill', fromMs, untilMs } = together[0] as Outage;
    assert(action !== 'slow', 'a study with slow nodes is not verified');
    const beginMs = Math.max(-leadMs, fromMs);
    loop.after(leadMs + beginMs, () => {
      const undo = inject(
        action,
        together.map(({ node }) => node),
      );
      if (untilMs < Infinity) loop.after(untilMs - beginMs, undo);
    });
  }
}

const secondsBelow = (samples: readonly Sample[], minReady: number, end: number): number =>
  samples.reduce((sum, { at, ready }, i) => sum + (ready < minReady ? (samples[i + 1]?.at ?? end) - at : 0), 0);
