// Compose's `update_config.monitor`: watches the updated services for a while after they have become ready.

import { isReady } from '../../../../cluster/objects/conditions.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { goDuration } from '../../../../cluster/objects/values/time.ts';
import type { Client } from '../../../../sdk/client.ts';
import { computer } from '../../../client/computer.ts';
import { until } from '../../../client/waiting.ts';
import { podKind } from '../live/installed.ts';
import type { ReleaseWatch } from './release-watch.ts';
import type { Failure } from './rollout.ts';
import type { Plan } from '../translate/translate.ts';
import type { Unit } from '../translate/workload.ts';
import type { Verdict } from '../live/verdict.ts';

const pollMs = 1_000;

const monitorMsOf = ({ monitorSeconds = 0 }: Unit): number => monitorSeconds * 1000;

/**
 * Resolves with the first failure, or with `skipped` if no updated service asks to be monitored. A pod that replaces an
 * evicted one gets `timeoutMs` beyond the end of the monitoring to become ready.
 */
export async function monitor(
  client: Client,
  { namespace, units }: Plan,
  watch: ReleaseWatch,
  timeoutMs: number,
): Promise<Failure | 'passed' | 'skipped'> {
  const asking = units.filter((unit) => monitorMsOf(unit) > 0);
  if (asking.length === 0) return 'skipped';
  const listPods = async (): Promise<readonly Pod[]> => (await client.list<Pod>(podKind, { namespace })).items;
  const first = await listPods();
  let watched = asking.filter((unit) => watch.newPodsOf(unit, first).length > 0);
  if (watched.length === 0) return 'skipped';
  for (const unit of watched)
    computer().console.log(`${unit.workload.metadata.name}: monitoring for ${goDuration(monitorMsOf(unit))}`);
  return until<Failure | 'passed'>({ pollMs }, async (waitedMs) => {
    const listedAfterMs = waitedMs();
    const pods = await listPods();
    await watch.observe(pods);
    const laggardOf = (unit: Unit): Verdict | undefined => unreadyAmong(watch.newPodsOf(unit, pods));
    for (const unit of watched) {
      const isOverdue = listedAfterMs > monitorMsOf(unit) + timeoutMs;
      const verdict = watch.lateFailureOf(unit, pods) ?? (isOverdue ? laggardOf(unit) : undefined);
      if (verdict !== undefined) return { service: unit.workload.metadata.name, verdict, skipped: [], stopped: [] };
    }
    watched = watched.filter((unit) => listedAfterMs < monitorMsOf(unit) || laggardOf(unit) !== undefined);
    return watched.length === 0 && 'passed';
  });
}

function unreadyAmong(pods: readonly Pod[]): Verdict | undefined {
  const pod = pods.find((each) => isActive(each) && !isReady(each));
  return pod && { state: 'unready', text: 'it has lost a pod, and no replacement has become ready', pod };
}
