// Executes one run of an experiment. The workload and the failures depend on the seed but never on the policy.

import { dirname } from 'node:path';
import { builtInPolicies, gpuRequestOf } from '../../actors/leader/scheduler/policies.ts';
import type { SchedulingPolicy } from '../../cluster/objects/records/applications/scheduling-policy.ts';
import type { Random } from '../../cluster/random.ts';
import { loadPolicy } from '../world/policy/load.ts';
import type { TaskPolicy } from '../world/policy/lab-policy.ts';
import { LabCluster } from './engine/cluster.ts';
import { createFgd } from './engine/fgd.ts';
import { runFill } from './engine/fill.ts';
import type { QueueOptions } from './engine/timeline/types.ts';
import { deviceOptions } from './engine/gpus.ts';
import type { DeviceChooser } from './engine/gpus.ts';
import { FailureHistory } from './engine/history.ts';
import { Timeline } from './engine/timeline.ts';
import { canHalt, drainsOf, isRandom, maySlow, traceShareOf } from './experiment/failures.ts';
import type { Failures } from './experiment/failures.ts';
import { partsOf } from './experiment/load.ts';
import type { Experiment } from './experiment/load.ts';
import { drawRun } from './experiment/draw.ts';
import type { Drawn } from './experiment/draw.ts';
import { digestOf } from './experiment/played.ts';
import { settingsInEffect } from './experiment/settings.ts';
import { failuresFor } from './experiment/windows.ts';
import { randomFor } from './model/distribution.ts';
import { labLimits } from './model/limits.ts';
import type { Played } from './model/metrics.ts';
import type { PolicySpec } from './model/schema.ts';
import type { Replica } from './model/types.ts';
import type { Run, RunResult } from './results/compare.ts';

const progressWindowMsDefault = 60_000;

/** `pause` is awaited now and then, so that the thread can do other work. */
export async function executeRun(experiment: Experiment, run: Run, pause?: () => Promise<void>): Promise<RunResult> {
  const parts = partsOf(experiment, run);
  const { spec, nodes, workload, settings, voters } = parts;
  const { seed } = run;
  const failures = failuresFor(parts.failures, workload, seed);
  const { duration: durationMs, startup: startupMs, detection: detectionMs, images, concurrency } = spec;
  const { scheduler, timings, spread, preemption } = settings;
  const drawn = drawRun({ ...parts, failures }, seed);
  const { replicas, outages, sequel } = drawn;
  const name = typeof scheduler === 'string' ? scheduler : scheduler.policy;
  const fgd = name === 'fgd' ? createFgd(replicas) : null;
  const chooseDevices = name === 'random' ? anyDevices(randomFor(seed, 'devices')) : fgd?.chooseDevices;
  const builtIns = fgd === null ? builtInPolicies : new Map([['fgd', fgd.policy]]);
  const history = new FailureHistory();
  const {
    policy: loaded,
    tasks = {},
    scoreKey,
    close,
  } = await loadPolicy(scheduler, dirname(experiment.file), builtIns, history);
  const policy = withPlatformTies(loaded, settings);
  try {
    const { fill } = workload;
    // A kind of task that this seed draws only after the window must find the same model.
    const hasGangs = workload.tasks.some(({ gang, timeLimit }) => (gang ?? timeLimit) !== undefined);
    const queue =
      fill === undefined
        ? queueFor(settings, tasks, replicas, nodes.length, hasGangs || experiment.queuesGangs)
        : undefined;
    const hasOnlyGangs =
      queue !== undefined && [replicas, workload.tasks].every((own) => own.every(({ work }) => work !== undefined));
    const sumsOnly = hasOnlyGangs && !usersCodeSeesNodes(policy, settings);
    const hasServices = fill === undefined && replicas.some(({ template }) => template.service !== null);
    const described = { ...run, settings: settingsInEffect(parts, policy, queue, hasServices) };
    const cluster = new LabCluster(nodes, { policy, seed, spread, chooseDevices, scoreKey, sumsOnly });
    if (fill !== undefined) return { ...described, ...runFill(cluster, replicas, fill, randomFor(seed, 'fill')) };
    const timeline = new Timeline(cluster, {
      durationMs,
      sequel,
      stopsWhenDone: spec.stopWhenDone,
      startupMs,
      detectionMs,
      timings,
      images,
      concurrency,
      preemption,
      briefOutageMs: spec.briefOutage,
      voters,
      rowsMax: spec.rowsPerRun,
      queue,
      history,
      maySlow: maySlow(failures),
      drains: drainsOf(failures, nodes),
      chartsNodes: seed === spec.seeds[0] && replicas.some(({ work }) => work !== undefined),
    });
    const steps = timeline.runInSteps(replicas, outages);
    let step = steps.next();
    for (; !step.done; step = steps.next()) await pause?.();
    const played = playedIn(drawn, failures, seed, durationMs, timeline.windowMs);
    const measurement = { ...step.value, played };
    const evidence = { ...timeline.evidence(), isRandom: isRandom(failures) };
    if (!evidence.isRandom && outages.length === 0) return { ...described, ...measurement };
    const halts = canHalt(failures, nodes, policy.rules, voters.length > 0) ? evidence.halts : null;
    return { ...described, ...measurement, evidence: { ...evidence, halts } };
  } finally {
    close();
  }
}

function playedIn(
  { replicas, outages, sequel }: Drawn,
  failures: Failures,
  seed: number,
  durationMs: number,
  windowMs: number,
): Played {
  const traceShare = traceShareOf(failures, seed, durationMs, windowMs);
  return {
    digest: digestOf(replicas, outages),
    ...(traceShare !== undefined && { traceShare }),
    ...(sequel && sequel.limitMs < labLimits.durationsMax * durationMs && { endsWithRecord: true }),
  };
}

function usersCodeSeesNodes({ filter, score, evaluate }: SchedulingPolicy, { scheduler }: PolicySpec): boolean {
  const isBuiltIn = typeof scheduler === 'string' || (scheduler.module ?? scheduler.program) === undefined;
  return !isBuiltIn && (filter ?? score ?? evaluate) !== undefined;
}

/** A module that scores no nodes leaves them to the default policy, whose ties are random on Kubernetes. */
function withPlatformTies(policy: SchedulingPolicy, { platform }: PolicySpec): SchedulingPolicy {
  const isDefault = (policy.score ?? policy.evaluate ?? policy.ties) === undefined;
  return platform === 'kubernetes' && isDefault ? { ...policy, ties: 'random' } : policy;
}

/** Undefined if no task or policy of the study needs the queue of gangs. Tasks then wait among the other pods. */
function queueFor(
  settings: PolicySpec,
  policy: TaskPolicy,
  replicas: readonly Replica[],
  nodes: number,
  isAskedFor = false,
): QueueOptions | undefined {
  const { queue, spares, progressWindow: progressWindowMs = progressWindowMsDefault } = settings;
  const hasHooks = (policy.order ?? policy.rank ?? policy.checkpointEveryMs ?? policy.checkProgress) !== undefined;
  if (!replicas.some(({ work }) => work && (isAskedFor || hasHooks || work.gang || work.limitMs))) return undefined;
  // In floating point, 2.2% of 1,500 is slightly more than 33.
  const count = typeof spares === 'string' ? Math.ceil((nodes * Number.parseFloat(spares)) / 100 - 1e-9) : spares;
  return { ...policy, discipline: queue ?? 'priority', spares: count ?? 0, progressWindowMs };
}

const anyDevices =
  (random: Random): DeviceChooser =>
  (pod, { gpus }) => {
    const options = deviceOptions(gpus ?? [], gpuRequestOf(pod));
    return options[random.below(options.length)] ?? [];
  };
