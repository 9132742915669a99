// Reads an experiment with its traces and manifests, and lists its runs. The result is plain data for the workers.

import { existsSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, extname, isAbsolute, join, relative, resolve } from 'node:path';
import { z } from 'zod';
import { gpuResource } from '../../../actors/leader/scheduler/policies.ts';
import { assert } from '../../../cluster/assert.ts';
import { votersFor } from '../../../cluster/log/voters.ts';
import { quantityMilli, quantityValue } from '../../../cluster/objects/quantity.ts';
import { decodeText } from '../../../cluster/objects/values/text.ts';
import { BadInput } from '../../world/artefact.ts';
import { check, readChecked } from '../../scenario/file/read.ts';
import { defaultVoters } from '../../scenario/file/load.ts';
import type { Locate } from '../../scenario/file/read.ts';
import { expandNodes, membersOf, zoneOf } from '../../scenario/file/nodes.ts';
import type { ScenarioNode } from '../../scenario/file/nodes.ts';
import { labLimits } from '../model/limits.ts';
import { experimentSchema } from '../model/schema.ts';
import type { ClusterSpec, ExperimentSpec, PolicySpec } from '../model/schema.ts';
import { rackLabel } from '../model/types.ts';
import { version } from '../model/version.ts';
import type { Run } from '../results/compare.ts';
import { readLines, readText, readTrace, sha256 } from '../../scenario/csv/read.ts';
import type { Provenance, Trace } from '../../scenario/csv/read.ts';
import { loggedNodes } from '../traces/logs/cluster.ts';
import { readSacct } from '../traces/logs/sacct.ts';
import { alibaba2018Nodes, openbNodes } from '../traces/nodes.ts';
import { readNodes } from '../traces/plain/nodes.ts';
import { checkFailures, loadFailures, maySlow } from './failures.ts';
import type { Failures } from './failures.ts';
import { checkGangs, checkQueue, noteHarmlessSlowness, noteRevealedWork, policyThatQueuesGangs } from './gangs.ts';
import { checkDomain, mistake } from './section.ts';
import type { Section } from './section.ts';
import { numberOf, sweepNotes, sweptSpec } from './sweep.ts';
import { unsettledNote, warmUpFor } from './warm-up.ts';
import { checkWindows } from './windows.ts';
import { loadWorkload, templatesOf } from './workload.ts';
import type { Workload } from './workload.ts';

export interface Experiment {
  readonly name: string;
  readonly file: string;
  readonly source: string;
  readonly spec: ExperimentSpec;
  readonly clusters: ReadonlyMap<string, readonly ScenarioNode[]>;
  readonly workloads: ReadonlyMap<string, Workload>;
  readonly failures: ReadonlyMap<string, Failures>;
  readonly traces: readonly Provenance[];
  /** The SHA-256 of the policies' modules and programs, by their paths from the experiment's folder. */
  readonly policyFiles?: Readonly<Record<string, string>>;
  /** What a reader of the results must know about the inputs. */
  readonly notes: readonly string[];
  readonly runs: readonly Run[];
  /** Some policy needs the queue of gangs, so all run their tasks in it. It treats outages and preemption differently. */
  readonly queuesGangs?: boolean;
  /** With a sweep: what each of the runs' policies, named `POLICY@VALUE`, stands for. */
  readonly points?: ReadonlyMap<string, SweepPoint>;
}

export interface SweepPoint {
  readonly policy: string;
  readonly value: string;
  readonly number: number | null;
  readonly experiment: Experiment;
}

export interface RunParts {
  readonly spec: ExperimentSpec;
  readonly nodes: readonly ScenarioNode[];
  readonly workload: Workload;
  readonly failures: Failures;
  readonly settings: PolicySpec;
  /** The names of the voting nodes. Empty if the control plane runs outside the simulated nodes. */
  readonly voters: readonly string[];
}

export function partsOf(whole: Experiment, run: Run): RunParts {
  const { experiment, policy } = whole.points?.get(run.policy) ?? { experiment: whole, policy: run.policy },
    { spec } = experiment;
  const nodes = experiment.clusters.get(run.cluster),
    workload = experiment.workloads.get(run.workload);
  const failures = experiment.failures.get(run.failures),
    settings = spec.policies[policy];
  assert(
    nodes !== undefined && workload !== undefined && failures !== undefined && settings !== undefined,
    'a run names parts of its experiment',
  );
  const usualVoters = settings.platform === 'kubernetes' ? [] : defaultVoters(nodes);
  const voters = spec.clusters[run.cluster]?.voters ?? usualVoters;
  return { spec, nodes, workload, failures, settings, voters: voters === 'external' ? [] : voters };
}

export const namesScenario = (raw: unknown): boolean => typeof raw === 'object' && raw !== null && 'scenario' in raw;

/** Traces are looked for in `dataDir`, and all other files beside the experiment. Throws `BadInput`. */
export function loadExperiment(file: string, dataDir = dirname(file)): Experiment {
  const experiment = loadVariants(file, dataDir);
  const variants = [...new Set([...(experiment.points?.values() ?? [{ experiment }])].map((each) => each.experiment))];
  const policy = policyThatQueuesGangs(variants);
  if (policy === undefined) return experiment;
  const note = `The policy ${policy} needs the queue of gangs, so every policy runs its tasks as gangs of one. They lose their unsaved work in any outage.`;
  const isAlone = variants.length === 1 && Object.keys(experiment.spec.policies).length === 1;
  return {
    ...experiment,
    queuesGangs: true,
    notes: isAlone ? experiment.notes : [...experiment.notes, note],
    runs: experiment.runs.map((run) => ({ ...run, id: sha256(`${run.id} gangs`).slice(0, 20) })),
  };
}

function loadVariants(file: string, dataDir: string): Experiment {
  const { value: raw, locate } = readChecked(file, z.unknown());
  if (namesScenario(raw)) throw new BadInput(`${locate(['scenario'])}: this command takes no study of a scenario`);
  const spec = check(raw, experimentSchema, locate);
  const loaded = new Map<string, unknown>(),
    base = build(spec, file, dataDir, locate, loaded),
    { sweep } = spec;
  if (sweep === undefined) return base;
  const count = base.runs.length * sweep.values.length,
    points = new Map<string, SweepPoint>();
  if (count > labLimits.runsMax) throw new BadInput(`${count} runs exceed ${labLimits.runsMax}; split the experiment`);
  const variants = sweep.values.map((value, i) => {
    try {
      return {
        value,
        experiment: build(sweptSpec(raw, spec, sweep.setting, value, locate), file, dataDir, locate, loaded),
      };
    } catch (error) {
      throw error instanceof BadInput ? new BadInput(`${locate(['sweep', 'values', i])}: ${error.message}`) : error;
    }
  });
  const runs: Run[] = [];
  for (let first = 0; first < base.runs.length; first += spec.seeds.length) {
    for (const { value, experiment } of variants) {
      for (const run of experiment.runs.slice(first, first + spec.seeds.length)) {
        const policy = `${run.policy}@${value}`;
        points.set(policy, { policy: run.policy, value: String(value), number: numberOf(value), experiment });
        runs.push({ ...run, policy, id: sha256(run.id + policy).slice(0, 20) });
      }
    }
  }
  const all = [base, ...variants.map(({ experiment }) => experiment)];
  return {
    ...base,
    runs,
    points,
    traces: [...new Map(all.flatMap(({ traces }) => traces).map((each) => [JSON.stringify(each), each])).values()],
    policyFiles: Object.assign({}, ...all.map((each) => each.policyFiles)),
    notes: [...new Set(all.flatMap(({ notes }) => notes)), ...sweepNotes(spec, sweep.setting)],
  };
}

/** `loaded` lets the values of a sweep share the sections that they don't change. */
function build(
  spec: ExperimentSpec,
  file: string,
  dataDir: string,
  locate: Locate,
  loaded: Map<string, unknown>,
): Experiment {
  const traces = new Map<string, Provenance>(),
    notes = new Set<string>();
  const inData = (path: string): string => (isAbsolute(path) ? path : join(dataDir, path));
  function record<T>(path: string, { items, provenance }: Trace<T>): readonly T[] {
    traces.set(JSON.stringify(provenance), { ...provenance, file: path });
    return items;
  }
  const sectionAt = (...prefix: string[]): Section => ({
    baseDir: dirname(file),
    durationMs: spec.duration,
    locate: (path) => locate([...prefix, ...path]),
    note: (text) => notes.add(text),
    readTrace: (path, format) => record(path, readTrace(inData(path), format)),
    readLines: (path, parser, mayBeEmpty) => record(path, readLines(inData(path), parser, mayBeEmpty)),
    readText(path, parse) {
      const { text, hash } = readText(inData(path));
      const items = parse(text);
      return record(path, { items, provenance: { file: path, sha256: hash, rowsUsed: items.length, leftOut: [] } });
    },
  });
  function loadEach<S, T>(
    axis: string,
    specs: Record<string, S>,
    load: (spec: S, section: Section) => T,
  ): Map<string, T> {
    return new Map(
      Object.entries(specs).map(([name, each]) => {
        const key = JSON.stringify([axis, name, each]);
        if (!loaded.has(key)) loaded.set(key, load(each, sectionAt(axis, name)));
        return [name, loaded.get(key) as T];
      }),
    );
  }
  const clusters = loadEach('clusters', spec.clusters, loadCluster);
  const workloads = loadEach('workloads', spec.workloads, (workload, section): Workload => {
    // Leave the sample size out of the cache key. Each run draws its own sample, so a sweep reads the traces only once.
    const key = JSON.stringify({ ...workload, sample: workload.sample !== undefined });
    if (!loaded.has(key)) loaded.set(key, loadWorkload(workload, section));
    return { ...(loaded.get(key) as Workload), sample: workload.sample };
  });
  const failures = loadEach('failures', spec.failures, loadFailures);
  const policyHashes: Record<string, string> = {};
  const policies = loadEach('policies', spec.policies, (policy, section) => {
    for (const nodes of clusters.values()) checkDomain(section, ['spread'], policy.spread, nodes);
    const learns = policy.requests?.cpu === 'learned' || policy.requests?.memory === 'learned';
    if (learns && ![...workloads.values()].flatMap(templatesOf).some(({ use }) => use)) {
      throw mistake(section, ['requests'], 'no workload has a "use" to learn from');
    }
    const hashes = policyFiles(policy, section.baseDir).map(
      (path) => [relative(section.baseDir, path), sha256(readFileSync(path))] as const,
    );
    for (const [path, hash] of hashes) policyHashes[path] = hash;
    return [policy, hashes.map(([, hash]) => hash)];
  });
  const fills = [...workloads.values()].some(({ fill }) => fill !== undefined);
  for (const [name, each] of failures) checkFailures(each, [...clusters.values()], fills, sectionAt('failures', name));
  if (failures.values().some(maySlow)) noteHarmlessSlowness(workloads, sectionAt());
  for (const [name, each] of workloads) {
    checkGangs(each, [...clusters.values()], sectionAt('workloads', name));
    for (const [cluster, nodes] of clusters) {
      const warmUp = warmUpFor(each, nodes, spec.duration);
      if (!warmUp.settles) notes.add(unsettledNote(warmUp, name, cluster));
    }
    checkWindows(each, spec.seeds, sectionAt('workloads', name));
    const hasTasks = each.tasks.length > 0 || each.traced.some(({ template }) => template.service === null);
    if (spec.stopWhenDone && (!hasTasks || each.fill !== undefined)) {
      throw mistake(sectionAt(), ['stopWhenDone'], `the workload ${name} has no task that ends; remove one of the two`);
    }
  }
  for (const [name, each] of Object.entries(spec.policies)) {
    checkQueue(each, workloads, sectionAt('policies', name));
    noteRevealedWork(each, workloads, sectionAt('policies', name));
  }
  const withVoters = new Map([...clusters].map(([name, nodes]) => [name, [nodes, spec.clusters[name]?.voters]]));
  return {
    name: basename(file, extname(file)),
    file,
    source: decodeText(readFileSync(file)) ?? '',
    spec,
    clusters,
    workloads,
    failures,
    traces: [...traces.values()],
    policyFiles: policyHashes,
    notes: [...notes],
    runs: listRuns(spec, [
      withVoters,
      new Map([...workloads].map(([name, each]) => [name, compacted(each)])),
      failures,
      policies,
    ]),
  };
}

/** The policy's module, or those arguments of its program that name files beside the experiment. */
export function policyFiles({ scheduler }: Pick<PolicySpec, 'scheduler'>, baseDir: string): string[] {
  if (typeof scheduler === 'string') return [];
  const { module, program = [] } = scheduler;
  const words = module === undefined ? program.filter((word) => !isAbsolute(word)) : [module];
  return words.map((word) => resolve(baseDir, word)).filter((path) => existsSync(path) && statSync(path).isFile());
}

/** For hashing. A trace's pods share few templates, which would otherwise make up most of the text. */
function compacted(workload: Workload): object {
  const templates = [...new Set(workload.traced.map(({ template }) => template))];
  const numbers = new Map(templates.map((template, at) => [template, at]));
  return {
    ...workload,
    templates,
    traced: workload.traced.map((each) => ({ ...each, template: numbers.get(each.template) })),
  };
}

function listRuns(spec: ExperimentSpec, axes: readonly ReadonlyMap<string, unknown>[]): Run[] {
  const count = axes.reduce((product, { size }) => product * size, spec.seeds.length);
  if (count > labLimits.runsMax) throw new BadInput(`${count} runs exceed ${labLimits.runsMax}; split the experiment`);
  const common = JSON.stringify([
    version,
    spec.duration,
    spec.startup,
    spec.detection,
    spec.images,
    spec.concurrency,
    spec.briefOutage,
    spec.rowsPerRun,
    spec.stopWhenDone,
  ]);
  let cells = [{ names: [] as string[], hash: common }];
  for (const axis of axes) {
    const choices = [...axis].map((entry) => ({ name: entry[0], hash: sha256(JSON.stringify(entry)) }));
    cells = cells.flatMap((cell) =>
      choices.map(({ name, hash }) => ({ names: [...cell.names, name], hash: cell.hash + hash })),
    );
  }
  return cells.flatMap(({ names: [cluster = '', workload = '', failures = '', policy = ''], hash }) =>
    spec.seeds.map((seed) => ({ id: sha256(hash + seed).slice(0, 20), cluster, workload, failures, policy, seed })),
  );
}

function importNodes(trace: ClusterSpec['trace'], section: Section): readonly ScenarioNode[] {
  if (trace === undefined) return [];
  if (trace.format === 'csv') return readNodes(trace, section);
  if (trace.format === 'sacct')
    return loggedNodes(readSacct(trace, { ...section, note: () => undefined }).jobs, trace.file, section);
  const format = trace.format === 'openb' ? openbNodes() : alibaba2018Nodes(quantityValue(trace.memory) ?? 0);
  return section.readTrace(trace.file, format);
}

function checkVoters(voters: readonly string[], nodes: readonly ScenarioNode[], section: Section): void {
  const members = membersOf(nodes);
  const stranger = voters.find((voter) => !members.some(({ name }) => name === voter));
  if (stranger !== undefined) throw mistake(section, ['voters'], `there is no member "${stranger}"`);
  const wanted = votersFor(members.length);
  if (voters.length === wanted && new Set(voters).size === wanted) return;
  throw mistake(section, ['voters'], `a cluster of ${members.length} members needs exactly ${wanted}`);
}

function withRacks(nodes: readonly ScenarioNode[], rackSize: number): ScenarioNode[] {
  const counts = new Map<string | undefined, number>();
  return nodes.map((node) => {
    const zone = zoneOf(node);
    const count = counts.get(zone) ?? 0;
    counts.set(zone, count + 1);
    const rack = `${zone ?? 'rack'}-${Math.floor(count / rackSize) + 1}`;
    return { ...node, labels: { [rackLabel]: rack, ...node.labels } };
  });
}

function loadCluster(
  { nodes: groups, trace, voters, rackSize }: ClusterSpec,
  section: Section,
): readonly ScenarioNode[] {
  const imported = importNodes(trace, section);
  if (groups.reduce((sum, { count = 1 }) => sum + count, imported.length) > labLimits.nodesMax) {
    throw mistake(section, [], `a cluster may have at most ${labLimits.nodesMax} nodes`);
  }
  const nodes = [...imported, ...expandNodes(groups)],
    names = new Set<string>();
  for (const { name, capacity } of nodes) {
    if (names.has(name)) throw mistake(section, ['nodes'], `two nodes are named ${name}; give each group its own name`);
    names.add(name);
    const gpus = (quantityMilli(capacity.extended?.[gpuResource] ?? '0') ?? 0) / 1000;
    if (Number.isInteger(gpus) && gpus <= labLimits.gpusPerNodeMax) continue;
    throw mistake(section, [], `${name} has ${gpus} GPUs; expected a whole number up to ${labLimits.gpusPerNodeMax}`);
  }
  if (Array.isArray(voters)) checkVoters(voters, nodes, section);
  return rackSize === undefined ? nodes : withRacks(nodes, rackSize);
}
