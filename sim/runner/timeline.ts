// Plays a scenario's faults and changes, from now until its duration is over.

import { expandFaults, targetNodes } from '../scenario/faults.ts';
import type { TimedFault } from '../scenario/faults.ts';
import type { Scenario } from '../scenario/load.ts';
import { applyManifests } from './apply.ts';
import type { Cluster } from './cluster.ts';
import { podsToDrain } from './drain.ts';
import { createInjector } from './inject.ts';
import { toSeconds } from './result.ts';
import type { FaultResult, ScenarioResult } from './result.ts';

export async function playTimeline(
  cluster: Cluster, scenario: Scenario,
): Promise<Pick<ScenarioResult, 'faults' | 'warnings'>> {
  const { loop, spec } = cluster;
  const inject = createInjector(cluster);
  const faults: FaultResult[] = [];
  const warnings: string[] = [];
  const active = new Set<FaultResult>();

  function begin({ action, targets, atMs, forMs }: TimedFault): void {
    const hit = targets.flatMap<{ name: string }>((target) =>
      target === 'leader' ? cluster.leader() ?? [] : targetNodes(target, spec.nodes));
    const nodes = [...new Set(hit.map(({ name }) => name))];
    const endMs = Math.min(scenario.durationMs, atMs + (forMs ?? Infinity));
    const fault = { action, target: targets.join(', '), nodes, from: toSeconds(atMs), to: toSeconds(endMs) };
    if (nodes.length === 0) warnings.push(`there was no leader to ${action} at ${fault.from} s`);
    faults.push(fault);
    active.add(fault);
    const undo = inject(action, nodes);
    if (endMs === scenario.durationMs) return;
    loop.after(endMs - atMs, () => {
      finish(fault);
      undo();
    });
  }

  function finish(fault: FaultResult): void {
    active.delete(fault);
    for (const node of fault.action === 'drain' ? fault.nodes : []) {
      const [left] = podsToDrain(cluster, node);
      if (left !== undefined) warnings.push(`the drain of ${node} did not finish: ${left.metadata.name} was still there`);
    }
  }

  for (const fault of expandFaults(scenario.faults, spec.nodes, spec.seed, scenario.durationMs)) {
    loop.after(fault.atMs, () => begin(fault));
  }
  const pending = new Set(scenario.changes);
  for (const change of pending) {
    const applied = cluster.sleep(change.atMs).then(() => applyManifests(cluster, change.manifests));
    loop.spawn(applied.then(() => pending.delete(change)));
  }
  await cluster.sleep(scenario.durationMs);
  active.forEach(finish);
  for (const { atMs } of pending) warnings.push(`the change at ${toSeconds(atMs)} s was not applied by the end`);
  return { faults, warnings };
}
