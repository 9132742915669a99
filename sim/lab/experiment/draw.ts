// Draws what happens in a run before, in and after its window. The seed decides it, and never the policy.

import { BadInput } from '../../world/artefact.ts';
import type { Sequel } from '../engine/timeline/types.ts';
import { labLimits } from '../model/limits.ts';
import type { Outage, Replica } from '../model/types.ts';
import { redeclarer } from './declarations.ts';
import { drawOutages, recordEndMsOf } from './failures.ts';
import type { RunParts } from './load.ts';
import { warmUpFor } from './warm-up.ts';
import { drawReplicas, drawTasks } from './workload.ts';
import type { Workload } from './workload.ts';

export interface Drawn {
  readonly replicas: readonly Replica[];
  readonly outages: readonly Outage[];
  /** Undefined if no task has work. */
  readonly sequel: Sequel | undefined;
}

export function drawRun({ spec, nodes, workload, failures, settings }: RunParts, seed: number): Drawn {
  const { duration: durationMs } = spec;
  const redeclare = redeclarer(settings);
  const startMs = -warmUpFor(workload, nodes, durationMs).ms;
  const own = drawReplicas(workload, seed, durationMs);
  const earlier = startMs < 0 ? drawTasks(workload, seed, { fromMs: startMs, untilMs: 0 }) : [];
  const replicas = redeclare(own.concat(earlier));
  const outages = drawOutages(failures, nodes, seed, durationMs, { fromMs: startMs, untilMs: durationMs });
  if (!own.some(({ work }) => work !== undefined)) return { replicas, outages, sequel: undefined };
  const sequel: Sequel = {
    limitMs: Math.min(labLimits.durationsMax * durationMs, recordEndMsOf(failures, seed, durationMs)),
    hasOtherTasks: hasOtherTasks(workload, own, durationMs),
    draw(fromMs, untilMs) {
      try {
        return {
          replicas: redeclare(drawTasks(workload, seed, { fromMs, untilMs })),
          outages: drawOutages(failures, nodes, seed, durationMs, { fromMs, untilMs }),
        };
      } catch (error) {
        if (error instanceof BadInput) return null;
        throw error;
      }
    },
  };
  return { replicas, outages, sequel };
}

function hasOtherTasks({ tasks }: Workload, replicas: readonly Replica[], durationMs: number): boolean {
  const byTemplate = Map.groupBy(replicas, ({ template }) => template);
  return (
    tasks.some(({ work, template, count }) => work !== undefined && byTemplate.get(template)?.length !== count) ||
    replicas.some(({ work, fromMs }) => work !== undefined && fromMs >= durationMs)
  );
}
