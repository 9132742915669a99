// Plays a scenario's faults and changes, from now until its duration is over.

import { expandFaults, targetNodes } from '../faults.ts';
import type { TimedFault } from '../faults.ts';
import type { Scenario } from '../load.ts';
import { isPodTarget } from '../pod-target.ts';
import { describeStep } from '../steps.ts';
import type { Step } from '../steps.ts';
import type { Cluster } from './cluster.ts';
import { podsToDrain } from './drain.ts';
import { createInjector } from './inject.ts';
import { findPod, injectPodFault } from './pod-faults.ts';
import type { PodFault } from './pod-faults.ts';
import { displayName, toSeconds } from './result.ts';
import type { ExpectationResult, FaultResult, ScenarioResult } from './result.ts';
import { startStep } from './steps.ts';
import type { RunningStep } from './steps.ts';

type Played = Pick<ScenarioResult, 'faults' | 'expectations' | 'warnings'>;

/** The expectations in its result are the steps that failed. */
export async function playTimeline(cluster: Cluster, scenario: Scenario): Promise<Played> {
  const { loop, spec } = cluster;
  const inject = createInjector(cluster);
  const faults: FaultResult[] = [];
  const warnings: string[] = [];
  const active = new Set<FaultResult>();

  function begin({ action, targets, atMs, forMs }: TimedFault): void {
    if ((action === 'kill' || action === 'crash') && targets.some(isPodTarget)) {
      return targets.forEach((target) => hitPod(action, target, toSeconds(atMs)));
    }
    const hit = targets.flatMap<{ name: string }>((target) =>
      target === 'leader' ? (cluster.leader() ?? []) : targetNodes(target, spec.nodes),
    );
    const nodes = [...new Set(hit.map(({ name }) => name))];
    const endMs = Math.min(scenario.durationMs, atMs + (forMs ?? Infinity));
    const fault = { action, target: targets.join(', '), nodes, from: toSeconds(atMs), to: toSeconds(endMs) };
    if (nodes.length === 0) warnings.push(`there was no leader to ${action} at ${fault.from} s`);
    faults.push(fault);
    active.add(fault);
    const undo = inject(action, nodes, forMs !== null);
    if (endMs === scenario.durationMs) return;
    loop.after(endMs - atMs, () => {
      finish(fault);
      undo();
    });
  }

  function hitPod(action: PodFault, target: string, at: number): void {
    const pod = findPod(cluster, target);
    if (pod === undefined) return void warnings.push(`there was no running ${target} to ${action} at ${at} s`);
    faults.push({
      action,
      target: `pod ${displayName(pod.metadata)}`,
      nodes: [pod.spec.nodeName ?? ''],
      from: at,
      to: at,
    });
    loop.spawn(injectPodFault(cluster, action, pod));
  }

  function finish(fault: FaultResult): void {
    active.delete(fault);
    for (const node of fault.action === 'drain' ? fault.nodes : []) {
      const [left] = podsToDrain(cluster, node);
      if (left !== undefined)
        warnings.push(`the drain of ${node} did not finish: ${left.metadata.name} was still there`);
    }
  }

  for (const fault of expandFaults(scenario.faults, spec.nodes, spec.seed, scenario.durationMs)) {
    loop.after(fault.atMs, () => begin(fault));
  }
  const outcomesOfSteps = playSteps(cluster, scenario.changes);
  await cluster.sleep(scenario.durationMs);
  active.forEach(finish);
  const steps = outcomesOfSteps();
  return { faults, expectations: steps.expectations, warnings: [...warnings, ...steps.warnings] };
}

/** Starts each step at its time, or after the one before. The function that it returns reports those that fell short. */
function playSteps(cluster: Cluster, steps: readonly Step[]): () => Omit<Played, 'faults'> {
  const running = new Map<Step, RunningStep>(),
    outcomes = new Map<Step, string | null>();
  let previous = Promise.resolve(true);
  for (const step of steps) {
    const mayStart = step.atMs === null ? previous : cluster.sleep(step.atMs).then(() => true);
    previous = mayStart.then(async (isDue) => {
      if (!isDue) return false;
      const started = startStep(cluster, step);
      running.set(step, started);
      outcomes.set(step, await started.done);
      return outcomes.get(step) === null;
    });
    cluster.loop.spawn(previous);
  }
  return () => {
    const expectations: ExpectationResult[] = [],
      warnings: string[] = [];
    for (const [i, step] of steps.entries()) {
      const name = `step ${i + 1}, ${describeStep(step)},`;
      const actual = outcomes.has(step) ? outcomes.get(step) : running.get(step)?.obstacle();
      if (typeof actual === 'string') expectations.push({ expected: `${name} finishes`, actual, passed: false });
      else if (outcomes.has(step)) continue;
      else if (step.atMs === null) warnings.push(`${name} ${running.has(step) ? 'had not finished' : 'never began'}`);
      else warnings.push(`the change at ${toSeconds(step.atMs)} s was not applied by the end`);
    }
    return { expectations, warnings };
  };
}
