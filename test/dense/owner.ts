// What the volume's owner sees and asks for, through the product's own handlers.

import { planLossAcceptance, planSalvage } from '../../actors/member/serving/routes/volumes/salvage-requests.ts';
import type { Plan } from '../../actors/member/serving/routes/volumes/salvage-requests.ts';
import { objectKey } from '../../cluster/ids.ts';
import { resources } from '../../cluster/objects/objects.ts';
import { isComparing, recordKey, withComparison } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import { isProblem } from '../../cluster/protocol/status.ts';
import type { Problem } from '../../cluster/protocol/status.ts';
import { thisRelease } from '../../cluster/release.ts';
import type { State } from '../../cluster/state/state.ts';
import { volumeHealth } from '../../cluster/state/volumes/replicated-volumes.ts';
import type { VolumeHealth } from '../../cluster/state/volumes/replicated-volumes.ts';
import { isMember, volume } from './cluster.ts';
import type { Cluster } from './cluster.ts';

export const healthOf = (cluster: Cluster): VolumeHealth => volumeHealth(stateOf(cluster), cluster.record);

export function compare(cluster: Cluster): void {
  const { record, leader, clock } = cluster;
  if (leader !== null && !isComparing(record)) cluster.commit(record, withComparison(record, `at-${clock.nowMs()}`));
}

export const salvagePlan = (cluster: Cluster, node: string): Plan | Problem =>
  planSalvage(stateOf(cluster), { volume, node }, () => ({ uid: 'uid', nowWallMs: 0 }));

export const lossPlan = (cluster: Cluster, blocks: readonly number[]): Plan | Problem =>
  planLossAcceptance(stateOf(cluster), { volume, blocks });

export function carryOut(cluster: Cluster, plan: Plan | Problem): void {
  if (isProblem(plan)) throw new Error(`the owner was refused: ${plan.message}`);
  cluster.commit(cluster.record, plan.ops[0].object);
}

/** A state with only the record and the nodes. */
function stateOf({ record, servers }: Cluster): State {
  const all = new Map<string, object>([[recordKey(volume), record]]);
  for (const { name, presence } of servers.filter(isMember)) {
    const conditions = [{ type: 'Ready', status: presence === 'up' ? 'True' : 'Unknown' }];
    all.set(objectKey(resources.nodes, '', name), { metadata: { name }, status: { conditions } });
  }
  const contents = { level: thisRelease.maxLevel, objects: { get: (key) => all.get(key), list: () => [] } };
  return { ...contents, contents };
}
