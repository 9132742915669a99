// Reads a study of a scenario, whose axes and sweep each set some of the scenario's fields, and lists its runs.

import { readFileSync } from 'node:fs';
import { basename, extname, resolve } from 'node:path';
import { z } from 'zod';
import { decodeText } from '../../../cluster/objects/values/text.ts';
import { sha256 } from '../../scenario/csv/read.ts';
import { check, readChecked } from '../../scenario/file/read.ts';
import { asWritten, loadScenario, rootOf } from '../../scenario/file/load.ts';
import type { ScenarioInput } from '../../scenario/file/schema.ts';
import { BadInput } from '../../world/artefact.ts';
import { labLimits } from '../model/limits.ts';
import type { MetricName } from '../model/metrics.ts';
import { scenarioStudySchema } from '../model/schema.ts';
import { version } from '../model/version.ts';
import { caseTitle } from '../results/compare.ts';
import type { Run } from '../results/compare.ts';
import { isDrawn } from './failures.ts';
import { loadExperiment, namesScenario, policyFiles } from './load.ts';
import type { Experiment, SweepPoint } from './load.ts';
import { CodeInspector } from './own-code.ts';
import type { OwnCode } from './own-code.ts';
import { dotted, numberOf, withValue } from './sweep.ts';

export interface ScenarioStudy extends Pick<
  Experiment,
  'name' | 'source' | 'traces' | 'policyFiles' | 'notes' | 'runs'
> {
  readonly spec: z.output<typeof scenarioStudySchema>;
  readonly points?: ReadonlyMap<string, Omit<SweepPoint, 'experiment'>>;
  /** By the id of the run. */
  readonly scenarios: ReadonlyMap<string, ScenarioInput>;
  /** For the runs that have a policy, a controller or a program of the user's. */
  readonly code: ReadonlyMap<string, OwnCode>;
  /** The ids of the runs whose faults the seed draws. */
  readonly drawingFaults: ReadonlySet<string>;
}

export type Study = Experiment | ScenarioStudy;

/** Rejects with `BadInput` if any of its runs is wrong. */
export async function loadStudy(file: string, dataDir?: string): Promise<Study> {
  const { value: raw, locate } = readChecked(file, z.unknown());
  if (typeof raw === 'string') {
    throw new BadInput(`${file}: expected a study in YAML, or a job log (SWF or sacct) that is saved in a file`);
  }
  if (!namesScenario(raw)) return loadExperiment(file, dataDir);
  const spec = check(raw, scenarioStudySchema, locate);
  const { seeds, sweep } = spec;
  const scenarioFile = rootOf(file, spec.scenario);
  const { traffic } = await loadScenario(scenarioFile);
  const base = asWritten(scenarioFile);
  const points = new Map<string, Omit<SweepPoint, 'experiment'>>();
  const policies = Object.entries(spec.policies).flatMap(([policy, fields]) => {
    if (sweep === undefined) return [[policy, fields] as const];
    return sweep.values.map((value) => {
      points.set(`${policy}@${value}`, { policy, value: String(value), number: numberOf(value) });
      return [`${policy}@${value}`, { ...fields, [sweep.setting]: value }] as const;
    });
  });
  const axes = [...[spec.clusters, spec.workloads, spec.failures].map((axis) => Object.entries(axis)), policies];
  const count = axes.reduce((product, { length }) => product * length, seeds.length);
  if (count > labLimits.runsMax) throw new BadInput(`${count} runs exceed ${labLimits.runsMax}; split the study`);

  const runs: Run[] = [];
  const scenarios = new Map<string, ScenarioInput>();
  const code = new Map<string, OwnCode>();
  const drawingFaults = new Set<string>();
  const cells = axes.reduce<(typeof policies)[]>(
    (all, axis) => all.flatMap((cell) => axis.map((one) => [...cell, one])),
    [[]],
  );
  for (const cell of cells) {
    const [cluster = '', workload = '', failures = '', policy = ''] = cell.map(([name]) => name);
    const names = { cluster, workload, failures, policy };
    try {
      const scenario = cell.flatMap(([, fields]) => Object.entries(fields)).reduce(withField, base);
      const { hash, own, drawsFaults } = await inspect(scenario, file);
      for (const seed of seeds) {
        const id = sha256(JSON.stringify([version, hash, names, seed])).slice(0, 20);
        runs.push({ ...names, id, seed });
        scenarios.set(id, scenario);
        if (own !== undefined) code.set(id, own);
        if (drawsFaults) drawingFaults.add(id);
      }
    } catch (error) {
      if (!(error instanceof BadInput)) throw error;
      throw new BadInput(`${file}: ${error.message} (${caseTitle(names)}, policy ${policy})`);
    }
  }
  const usual: MetricName[] = traffic === undefined ? ['unavailability', 'downtime'] : ['failedRequests', 'latency'];
  return {
    name: basename(file, extname(file)),
    source: decodeText(readFileSync(file)) ?? '',
    spec: { ...spec, metrics: spec.metrics ?? [...usual, 'symptoms'] },
    traces: [],
    notes: [],
    runs,
    scenarios,
    code,
    drawingFaults,
    ...(sweep && { points }),
  };
}

function withField(scenario: ScenarioInput, [path, value]: readonly [string, unknown]): ScenarioInput {
  if (path === 'seed') throw new BadInput("cannot set seed; list the seeds in the study's `seeds`");
  try {
    return withValue(scenario, dotted(path), value) as ScenarioInput;
  } catch (error) {
    throw error instanceof BadInput ? new BadInput(`${path}: ${error.message}`) : error;
  }
}

/** The hash covers the files that the scenario names, so that editing one repeats its runs. */
async function inspect(
  input: ScenarioInput,
  studyFile: string,
): Promise<{ hash: string; own: OwnCode | undefined; drawsFaults: boolean }> {
  const { baseDir, ...scenario } = await loadScenario(input);
  const modules = (input.controllers ?? []).flatMap((each) =>
    'module' in each && typeof each.module === 'string' ? resolve(baseDir, each.module) : [],
  );
  const files = [...modules, ...policyFiles({ scheduler: scenario.scheduler ?? 'default' }, baseDir)];
  const hash = sha256(
    JSON.stringify([{ ...scenario, controllers: input.controllers }, files.map((path) => sha256(readFileSync(path)))]),
  );
  const inspector = new CodeInspector(baseDir, studyFile);
  const programs = scenario.images.flatMap(({ program, executable }) => program ?? executable ?? []);
  const hasMoreCode = programs.length + scenario.controllers.length > 0 || scenario.operator !== undefined;
  const own = hasMoreCode
    ? inspector.untracedCode([...files, ...programs])
    : inspector.codeOf(scenario.scheduler ?? 'default');
  return { hash, own, drawsFaults: scenario.chaos !== undefined || scenario.faults.some(isDrawn) };
}
