// Rebuilds a snapshot on simulated peers, with Raft, gossip and kubelets. The model of trials is checked against that.

import { resources } from '../../cluster/objects/objects.ts';
import type { Node } from '../../cluster/objects/types.ts';
import { list } from '../../cluster/state/query.ts';
import { readyStatus } from '../../actors/leader/node/lifecycle.ts';
import { BadInput } from '../world/artefact.ts';
import { applicationId, countReplicas, listApplications, missingReason } from '../scenario/runner/applications.ts';
import type { Workload } from '../scenario/runner/applications.ts';
import { applyManifests } from '../scenario/runner/manifests/apply.ts';
import { withCluster } from '../scenario/runner/simulated/cluster.ts';
import type { Cluster } from '../scenario/runner/simulated/cluster.ts';
import { createInjector } from '../scenario/runner/faults/inject.ts';
import { prepareNodes, settle, waitUntil } from '../scenario/runner/setup.ts';
import { scenarioLimits } from '../scenario/limits.ts';
import type { Snapshot } from './snapshot.ts';
import { ballastImage, standInsOf } from './stand-ins.ts';
import type { StandIn } from './stand-ins.ts';

/** Time for ReplicaSets to adopt their pods before Deployments look at them. */
const adoptionMs = 200;

export function withRestored<T>(snapshot: Snapshot, script: (cluster: Cluster) => Promise<T>): Promise<T> {
  const images = [
    { match: ballastImage, run: scenarioLimits.durationMsMax },
    { match: '*', startup: 0, run: 0 },
  ];
  return withCluster({ ...snapshot, images }, async (cluster) => {
    await restoreNodes(cluster, snapshot);
    await restoreObjects(cluster, snapshot);
    const [short] = await settleAsBefore(cluster, snapshot);
    if (short === undefined) return script(cluster);
    throw new BadInput(`cannot reproduce ${applicationId(short)} in the simulator: ${missingReason(cluster, short)}`);
  });
}

async function restoreNodes(cluster: Cluster, { down }: Snapshot): Promise<void> {
  await prepareNodes(cluster);
  createInjector(cluster)('kill', down);
  await waitUntil(cluster, () =>
    list<Node>(cluster.state(), resources.nodes).every(
      (node) => (readyStatus(node) === 'True') !== down.includes(node.metadata.name),
    ),
  );
}

async function restoreObjects(cluster: Cluster, snapshot: Snapshot): Promise<void> {
  const objects = standInsOf(snapshot);
  const create = (standIns: readonly StandIn[]): Promise<void> =>
    applyManifests(
      cluster,
      standIns.map((object) => ({
        object,
        locate: () => `cannot reproduce ${object.kind} ${object.metadata.name} in the simulator`,
      })),
      'create',
    );
  await create(objects.foundation);
  await create(objects.pods);
  await create(objects.workloads.filter(({ kind }) => kind === 'ReplicaSet'));
  await cluster.sleep(adoptionMs);
  await create(objects.workloads.filter(({ kind }) => kind !== 'ReplicaSet'));
  await create(objects.limits);
}

/** Resolves to the applications that don't become as ready as they were. */
async function settleAsBefore(cluster: Cluster, { applications }: Snapshot): Promise<Workload[]> {
  const wanted = new Map(applications.map(({ id, ready }) => [id, ready]));
  const lagging = (): Workload[] =>
    listApplications(cluster.state()).filter((workload) => {
      const { ready, desired } = countReplicas(cluster, workload);
      return ready < Math.min(desired, wanted.get(applicationId(workload)) ?? 0);
    });
  await settle(cluster, { isDone: () => lagging().length === 0 });
  return lagging();
}
