// What happens to every cluster sooner or later, done to all of its workloads or nodes.

import { withAt } from '../../../../cluster/objects/fields.ts';
import { isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { list, podsOnNode } from '../../../../cluster/state/query.ts';
import { messageOf } from '../../../../sdk/environment.ts';
import type { Exercise } from '../../file/steps.ts';
import { rollingKinds } from '../../file/surroundings/objects.ts';
import {
  measuredWorkloadOf,
  countReplicas,
  isWorkload,
  listApplications,
  missingReason,
  podsOf,
} from '../applications.ts';
import type { Workload } from '../applications.ts';
import { causeAt } from '../cause.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { evict, podsToDrain } from '../faults/drain.ts';
import { createInjector } from '../faults/inject.ts';
import { budgetsOf } from '../judging/measure.ts';
import { obstacleOf, webhookCause } from '../manifests/obstacles.ts';
import { injectPodFault } from '../pod-faults.ts';
import { release } from './release.ts';
import { awaitOutcome } from '../setup.ts';
import { writeManifest } from '../manifests/apply.ts';
import { autoscalersOf } from '../symptoms/requirements.ts';

/** A drained node is back after this time, and the next drain begins, whether or not the evicted pods are ready. */
const rebootMs = 30_000;
const powerCutMs = 5_000;
/** More replicas cost time, and rarely show anything new. */
const scaledReplicasMax = 12;

export async function exercise(cluster: AnyCluster, name: Exercise): Promise<void> {
  await { restart, drain: drainInTurn, evict: evictAllowed, 'cold-start': coldStart, scale }[name](cluster);
  await awaitOutcome(cluster);
}

async function restart(cluster: AnyCluster): Promise<void> {
  const annotations = { 'shoal.dev/rollout': String(cluster.loop.now()) };
  for (const {
    apiVersion,
    kind,
    metadata: { namespace, name },
  } of listApplications(cluster.state())) {
    const object = withAt({ apiVersion, kind, metadata: { namespace, name } }, 'spec.template.metadata', {
      annotations,
    });
    if (isWorkload(object) && rollingKinds.includes(kind))
      await writeManifest(cluster, { object, locate: () => 'scenario' }, 'patch');
  }
}

async function drainInTurn(cluster: AnyCluster): Promise<void> {
  for (const node of cluster.nodes.keys()) {
    const found = new Set(podsToDrain(cluster, node).map(({ metadata }) => metadata.uid));
    const left = (): Pod[] =>
      podsOnNode(cluster.state(), node).filter((pod) => found.has(pod.metadata.uid) && !isEnded(pod));
    if (found.size === 0) continue;
    const uncordon = createInjector(cluster)('drain', [node], true);
    await awaitOutcome(cluster, () => left().length === 0);
    for (const pod of left()) {
      const refusal = await evict(cluster, pod).then(() => null, messageOf);
      const object = measuredWorkloadOf(cluster.state(), pod) ?? pod;
      const { ready, desired } = countReplicas(cluster, object as Workload);
      if (refusal === null) continue;
      const why = ready < desired ? ` A replica is missing: ${missingReason(cluster, object as Workload)}` : '';
      const cause = ready < desired ? obstacleOf(cluster, object as Workload) : causeAt('budget-blocks', object);
      cluster.events.emit('setback', {
        kind: 'drain',
        object,
        text: `blocks the drain of ${node}: ${refusal}${why}`,
        cause: webhookCause(cluster, refusal) ?? cause,
        pods: [pod],
      });
    }
    await cluster.sleep(rebootMs);
    uncordon();
  }
}

/** Several nodes may be drained at once, and then only a budget sets a limit. */
async function evictAllowed(cluster: AnyCluster): Promise<void> {
  const guarded = listApplications(cluster.state()).filter(
    (each) => each.kind !== 'DaemonSet' && budgetsOf(cluster.state(), each).length > 0,
  );
  await Promise.allSettled(guarded.flatMap((each) => podsOf(cluster.state(), each)).map((pod) => evict(cluster, pod)));
}

/** On Kubernetes the pods are gone too, as when a node pool returns from zero. Shoal's API is down with its nodes. */
async function coldStart(cluster: AnyCluster): Promise<void> {
  const powerOn = createInjector(cluster)('kill', [...cluster.nodes.keys()], true);
  const pods = cluster.spec.platform === 'kubernetes' ? list<Pod>(cluster.state(), resources.pods) : [];
  await Promise.allSettled(
    pods
      .filter((pod) => controllerOf(pod) !== null && !isEnded(pod))
      .map((pod) => injectPodFault(cluster, 'kill', pod)),
  );
  await cluster.sleep(powerCutMs);
  powerOn();
}

/** Each autoscaler goes to its maximum, and the same manifests are released again. */
async function scale(cluster: AnyCluster): Promise<void> {
  const scalers = listApplications(cluster.state()).flatMap((each) => autoscalersOf(cluster, each));
  for (const {
    apiVersion,
    kind,
    metadata: { namespace, name },
    spec,
  } of scalers) {
    const minReplicas = Math.min(spec.maxReplicas, Math.max(scaledReplicasMax, (spec.minReplicas ?? 1) + 1));
    const object = { apiVersion, kind, metadata: { namespace, name }, spec: { minReplicas } };
    await writeManifest(cluster, { object, locate: () => 'scenario' }, 'patch');
  }
  await awaitOutcome(cluster);
  for (const workload of listApplications(cluster.state())) {
    const { ready, desired } = countReplicas(cluster, workload);
    const text = `reaches only ${ready} of the ${desired} replicas that its autoscaler may ask for: ${missingReason(cluster, workload)}`;
    if (ready < desired && autoscalersOf(cluster, workload).length > 0)
      cluster.events.emit('setback', {
        kind: 'replicas',
        object: workload,
        text,
        cause: obstacleOf(cluster, workload),
      });
  }
  await release(cluster, { manifests: cluster.release, written: cluster.written }, 'upgrade');
}
