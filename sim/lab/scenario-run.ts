// Plays one run of a scenario's study, and gives its result in the lab's metrics.

import { present } from '../../cluster/assert.ts';
import type { ScenarioResult } from '../scenario/runner/result.ts';
import { displayName } from '../scenario/runner/result.ts';
import { runScenario } from '../scenario/runner/run.ts';
import type { ScenarioStudy } from './experiment/study.ts';
import { DetailRows } from './model/details.ts';
import { labLimits } from './model/limits.ts';
import type { Curve } from './model/metrics.ts';
import type { Run, RunResult } from './results/compare.ts';

const sum = <T>(items: readonly T[], of: (item: T) => number): number =>
  items.reduce((total, item) => total + of(item), 0);
const percent = (part: number, whole: number): number => (whole === 0 ? 0 : (100 * part) / whole);

export async function playRun({ scenarios, drawingFaults }: ScenarioStudy, run: Run): Promise<RunResult> {
  const result = await runScenario(present(scenarios.get(run.id), 'the scenario of a run'), { seed: run.seed });
  const evidence = { isRandom: true, outages: result.faults.length, halts: null, costs: {} };
  const { applications, durationSeconds, symptoms, warnings } = result;
  const clients = result.traffic?.clients ?? [];
  const latencies = clients.flatMap(({ p99Ms }) => p99Ms ?? []);
  const wantedSeconds = sum(applications, ({ timeline }) =>
    sum([...timeline.entries()], ([i, { at, desired }]) => desired * ((timeline[i + 1]?.at ?? durationSeconds) - at)),
  );
  const failed = sum(clients, ({ requests, success }) => requests * (1 - success));
  const metrics = {
    unavailability: percent(
      sum(applications, (each) => each.replicaSecondsMissing),
      wantedSeconds,
    ),
    downtime: sum(applications, (each) => each.downtimeSeconds / applications.length),
    podsMoved: sum(applications, (each) => each.podsMoved),
    symptoms: symptoms.length,
    quorumLost: result.secondsWithoutQuorum,
    ...(clients.length > 0 && {
      failedRequests: percent(
        failed,
        sum(clients, ({ requests }) => requests),
      ),
    }),
    ...(latencies.length > 0 && { latency: Math.max(...latencies) }),
  };
  const rows = new DetailRows(Infinity);
  for (const application of applications) {
    const { replicas, timeline, downtimeSeconds: downtime } = application;
    rows.add('services', { service: displayName(application), replicas, ready: timeline.at(-1)?.ready, downtime });
  }
  return {
    ...run,
    metrics,
    ...(drawingFaults.has(run.id) && { evidence }),
    curve: curveOf(result),
    details: rows.details(),
    ...(warnings.length > 0 && { warnings }),
  };
}

/** By the share of the run, because a study may vary its duration. */
function curveOf({ applications, traffic, durationSeconds }: ScenarioResult): Curve {
  const valueAt = (seconds: number): number =>
    traffic === undefined
      ? sum(applications, ({ timeline }) => timeline.findLast(({ at }) => at <= seconds)?.ready ?? 0)
      : sum(
          traffic.clients,
          ({ timeline }) => (timeline.find(({ at }) => at >= seconds) ?? timeline.at(-1))?.succeeded ?? 0,
        );
  const shares = Array.from({ length: labLimits.curvePoints }, (_, i) => (i + 1) / labLimits.curvePoints);
  return {
    xLabel: 'Time (% of the run)',
    yLabel: traffic === undefined ? 'Ready replicas' : 'Successful requests a second',
    points: shares.map((share) => [100 * share, valueAt(share * durationSeconds)]),
  };
}
