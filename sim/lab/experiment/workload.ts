// Turns a workload's services, tasks, manifests and trace into replicas.

import { uniform } from '../../../cluster/random.ts';
import { present } from '../../../cluster/assert.ts';
import type { Random } from '../../../cluster/random.ts';
import { BadInput } from '../../world/artefact.ts';
import { collectManifests } from '../../scenario/file/manifests.ts';
import { drawMs, randomFor } from '../model/distribution.ts';
import { labLimits } from '../model/limits.ts';
import type { WorkloadSpec } from '../model/schema.ts';
import type { Replica, Span, Template, Work } from '../model/types.ts';
import { withMeasured } from '../traces/plain/measured.ts';
import { readPods } from '../traces/plain/pods.ts';
import type { PodRow } from '../traces/plain/pods.ts';
import { dlrmPods, openbPods } from '../traces/pods.ts';
import { readDeployment } from './deployments.ts';
import type { ReplicaGroup } from './deployments.ts';
import { gangsOf, readJobLog } from './logged-jobs.ts';
import { rankerOf } from './priorities.ts';
import { sampleGroups } from './sample.ts';
import { mistake } from './section.ts';
import type { Section } from './section.ts';
import { templateFor } from './template.ts';
import { loadUse } from './use.ts';
import { tracedFor } from './windows.ts';

export interface Workload extends Pick<WorkloadSpec, 'fill' | 'sample' | 'windows'> {
  readonly groups: readonly ReplicaGroup[];
  readonly traced: readonly Replica[];
  readonly tasks: readonly TaskKind[];
}

export type TaskKind = WorkloadSpec['tasks'][number] & { readonly name: string; readonly template: Template };

const tooMany = `a workload may have at most ${labLimits.replicasMax} replicas`;

export function loadWorkload(spec: WorkloadSpec, section: Section): Workload {
  const { services, manifests, trace, fill, sample, windows, checkpoint, requeue } = spec;
  const objects = collectManifests(manifests, section.baseDir, (path) => section.locate(['manifests', ...path]));
  const rank = rankerOf(objects);
  const deployments = objects.flatMap((manifest) => readDeployment(manifest, section, rank) ?? []);
  const rows = trace?.format === 'csv' ? readPods(trace, section) : [];
  const published = loadTrace(spec, section);
  const sizes = services
    .map(({ count = 1, replicas }) => count * replicas)
    .concat([...deployments, ...rows].map(({ replicas }) => replicas));
  if (sizes.reduce((sum, size) => sum + size, published.length) > labLimits.replicasMax)
    throw mistake(section, [], tooMany);

  const groups = [...deployments, ...services.flatMap(expandService), ...rows.filter(isPermanent).map(groupOf)];
  const timedRows = rows.filter((row) => !isPermanent(row));
  const serviceNames = [...groups.map(({ template }) => template), ...timedRows].flatMap(
    ({ service }) => service?.name ?? [],
  );
  for (const [name, { length }] of Map.groupBy(serviceNames, String)) {
    if (length > 1) throw mistake(section, [], `${length} services are named ${name}; rename them`);
  }
  const traced = published.concat(replicasOf(timedRows, spec));
  const late = traced.filter(({ fromMs }) => fromMs >= section.durationMs).length;
  if ((fill ?? windows) === undefined && late > 0)
    section.note(`${late} of the ${traced.length} pods in ${trace?.file} arrive after the run ends.`);
  const tasks = spec.tasks.map((task, i): TaskKind => {
    const { name = `task-${i + 1}` } = task;
    const kind = { checkpoint, requeue, ...task, name, template: templateFor(task, null, name) };
    for (const field of ['every', 'work', 'for'] as const) kind[field] &&= withMeasured(kind[field], section);
    return kind;
  });

  const withUse = loadUse(
    spec,
    new Set([...groups, ...traced, ...tasks].flatMap((each) => nameOf(each) ?? [])),
    section,
  );
  function addUse<T extends Named>(each: T): T {
    const template = withUse(each.template, nameOf(each));
    return template === each.template ? each : { ...each, template };
  }
  const workload = {
    groups: groups.map(addUse),
    traced: traced.map(addUse),
    tasks: tasks.map(addUse),
    fill,
    sample,
    windows,
  };
  checkWorkload(workload, spec, section);
  checkRequeue(workload, spec, section);
  return workload;
}

type Named = Pick<Replica, 'name' | 'template'>;

const nameOf = ({ name, template }: Named): string | undefined => name ?? template.service?.name;

export const templatesOf = ({ groups, traced, tasks }: Workload): Template[] =>
  [...groups, ...traced, ...tasks].map(({ template }) => template);

function checkWorkload(workload: Workload, spec: WorkloadSpec, section: Section): void {
  const templates = templatesOf(workload);
  if (templates.length === 0) throw mistake(section, [], 'the manifests hold no Deployment');
  if (spec.fill !== undefined && templates.some((each) => each.spec.priority)) {
    throw mistake(section, ['fill'], 'no pod leaves during a fill, so priorities have no effect; remove them');
  }
  if (spec.sample !== undefined && (workload.groups.length === 0 || spec.manifests.length > 0)) {
    throw mistake(section, ['sample'], "it draws from services that have no start or end, and can't copy manifests");
  }
  const format = spec.trace?.format;
  if (spec.windows !== undefined && format !== 'swf' && format !== 'sacct') {
    throw mistake(section, ['windows'], 'it needs a trace of the format swf or sacct');
  }
  if (spec.joinAttempts && format !== 'sacct')
    throw mistake(section, ['joinAttempts'], 'it needs a trace of the format sacct');
  if (spec.history !== undefined && spec.use === undefined) throw mistake(section, ['history'], 'add traces of "use"');
  if (spec.checkpoint !== undefined && ![...workload.traced, ...workload.tasks].some(({ work }) => work)) {
    throw mistake(section, ['checkpoint'], 'no task has "work"');
  }
}

function checkRequeue({ tasks, traced }: Workload, spec: WorkloadSpec, section: Section): void {
  const needs = 'it applies to tasks with a timeLimit and a checkpoint';
  const canResume = ({ checkpoint, timeLimit }: TaskKind): boolean =>
    checkpoint !== undefined && timeLimit !== undefined;
  const at = tasks.findIndex((task, i) => spec.tasks[i]?.requeue && !canResume(task));
  if (at >= 0) throw mistake(section, ['tasks', at, 'requeue'], `${needs}; add them`);
  if (!spec.requeue || tasks.some(canResume) || traced.some(({ work }) => work?.checkpoint && work.limitMs)) return;
  throw mistake(section, ['requeue'], `${needs}, and no task has both`);
}

function expandService(given: WorkloadSpec['services'][number]): ReplicaGroup[] {
  const { count, replicas, minReady, maxPerNode, critical } = given;
  return Array.from({ length: count ?? 1 }, (_, i) => {
    const suffix = count === undefined ? '' : `-${i + 1}`;
    const name = given.name + suffix;
    const service = { name, minReady, maxPerNode, critical, application: given.application?.concat(suffix) };
    return { replicas, template: templateFor(given, service, name) };
  });
}

const isPermanent = ({ service, fromMs, untilMs }: PodRow): boolean =>
  service !== null && fromMs === 0 && untilMs === Infinity;

const groupOf = ({ settings, service, name, replicas }: PodRow): ReplicaGroup => ({
  replicas,
  template: templateFor(settings, service, name),
});

/**
 * Turns CSV rows into replicas. Identical tasks share a template, so that the scheduler can skip them all when one
 * doesn't fit.
 */
function replicasOf(rows: readonly PodRow[], { checkpoint, requeue }: WorkloadSpec): Replica[] {
  const templates = new Map<string, Template>();
  return rows.flatMap(({ name, settings, service, replicas, fromMs, untilMs, workMs, gang, limitMs }) => {
    const key = JSON.stringify([settings, service]);
    const template = templates.get(key) ?? templateFor(settings, service, service?.name ?? 'task');
    templates.set(key, template);
    const replica = {
      name,
      template,
      fromMs,
      untilMs,
      ...(workMs !== undefined && { work: { ms: workMs, checkpoint, ...(gang && { gang, limitMs, requeue }) } }),
    };
    return Array.from({ length: replicas }, () => replica);
  });
}

/** Any trace but a plain table. */
function loadTrace(spec: WorkloadSpec, section: Section): readonly Replica[] {
  const { trace, fill } = spec;
  if (trace === undefined || trace.format === 'csv') return [];
  if (trace.format === 'swf' || trace.format === 'sacct') {
    const { jobs } = readJobLog(trace, section);
    return gangsOf(jobs, spec, section);
  }
  const { format, file } = trace;
  const timed = fill === undefined;
  const replicas = section.readTrace(file, format === 'openb' ? openbPods(timed) : dlrmPods(timed));
  if (format === 'dlrm') section.note('The RDMA and disk requests of the DLRM trace are not modelled.');
  return replicas;
}

function workOf({ checkpoint, gang, timeLimit, requeue }: TaskKind, ms: number, limits: Random): Work {
  const work = { ms, checkpoint, ...(gang && { gang }), ...(requeue && { requeue }) };
  if (timeLimit === undefined) return work;
  if ('ms' in timeLimit) return { ...work, limitMs: timeLimit.ms };
  const { ofWork, ofWorkMax } = timeLimit;
  return { ...work, limitMs: Math.ceil(ms * (ofWork + (ofWorkMax - ofWork) * uniform(limits))) };
}

export function drawReplicas(workload: Workload, seed: number, durationMs: number): Replica[] {
  const { groups, sample } = workload;
  const replicas = sampleGroups(groups, sample, seed)
    .flatMap(({ template, replicas: length }) =>
      Array.from({ length }, (): Replica => ({ template, fromMs: 0, untilMs: Infinity })),
    )
    .concat(tracedFor(workload, seed));
  return addDrawnTasks(replicas, workload, seed, { fromMs: 0, untilMs: durationMs });
}

/** The drawn tasks that arrive in a span before or after the window. */
export const drawTasks = (workload: Workload, seed: number, span: Span): Replica[] =>
  addDrawnTasks([], workload, seed, span);

export const isEndless = ({ every, count }: TaskKind): boolean => every !== undefined && count === undefined;

function addDrawnTasks(replicas: Replica[], { tasks }: Workload, seed: number, span: Span): Replica[] {
  const isEarlier = span.fromMs < 0;
  for (const [i, task] of tasks.entries()) {
    if (isEarlier && !isEndless(task)) continue;
    const { name, template, work } = task;
    const random = randomFor(seed, `${isEarlier ? 'earlier ' : ''}tasks ${i}`);
    const limits = randomFor(seed, `${isEarlier ? 'earlier ' : ''}time limits ${i}`);
    for (const fromMs of (isEarlier ? earlierArrivals : arrivals)(task, span, random)) {
      const untilMs = task.for === undefined ? Infinity : fromMs + drawMs(task.for, random);
      const replica = {
        name,
        template,
        fromMs,
        untilMs,
        ...(work && { work: workOf(task, drawMs(work, random), limits) }),
      };
      if (fromMs >= span.fromMs && replicas.push(replica) > labLimits.replicasMax) {
        throw new BadInput(`tasks[${i}]: ${tooMany}; choose a longer "every"`);
      }
    }
  }
  return replicas;
}

/** From time 0 until the span ends. */
function* arrivals({ every, count = Infinity }: TaskKind, { untilMs }: Span, random: Random): Generator<number> {
  const gapMs = (): number => (every === undefined ? 0 : drawMs(every, random));
  for (let n = 0, atMs = gapMs(); n < count && atMs < untilMs; n++, atMs += gapMs()) yield atMs;
}

/** Backwards from time 0. The window's first gap follows an arrival, except in a Poisson stream, which has no memory. */
function* earlierArrivals({ every }: TaskKind, { fromMs }: Span, random: Random): Generator<number> {
  const gap = present(every, 'the time between the arrivals of a stream');
  for (let atMs = gap.shape === 1 ? -drawMs(gap, random) : -1; atMs >= fromMs; atMs -= drawMs(gap, random)) yield atMs;
}
