// Writes the study that `shoal lab LOG` runs: the log's jobs on the log's cluster, under each built-in queue.

import { existsSync, readFileSync, statSync } from 'node:fs';
import { basename, join, relative } from 'node:path';
import { gpuResource } from '../../../actors/leader/scheduler/policies.ts';
import { Heap } from '../../../cluster/heap.ts';
import { readLines, readText } from '../../scenario/csv/read.ts';
import { plural } from '../../scenario/output/table.ts';
import { BadInput } from '../../world/artefact.ts';
import type { DateOrder } from '../model/csv-cells.ts';
import { labLimits } from '../model/limits.ts';
import { writeWhole } from '../results/store.ts';
import { hostsOf, loggedNodes, peakUse } from '../traces/logs/cluster.ts';
import { detectLog, logTitles, resembledLog } from '../traces/logs/detect.ts';
import { dateText, greatest } from '../traces/logs/job-log.ts';
import type { JobLog, LogFiles, LoggedJob } from '../traces/logs/job-log.ts';
import { readSacctmgr } from '../traces/logs/sacctmgr.ts';
import { attemptsOf, readJobLog } from './logged-jobs.ts';

export interface LogFlags {
  readonly out?: string;
  readonly data?: string;
  readonly nodes?: number;
  readonly cores?: number;
  readonly gpus?: number;
  readonly events?: string;
  readonly dates?: DateOrder;
}

export interface LogStudy {
  readonly file: string;
  /** The folder for the results, which also holds the study. */
  readonly out: string;
  readonly notes: readonly string[];
}

interface Cluster {
  /** The line of the study that describes its nodes. */
  readonly line: string;
  readonly cpuMilli: number;
  readonly gpus: number;
  readonly notes: readonly string[];
}

const dayMs = 86_400_000;
/** Failures and a poor queue stretch a run, so its limit is this many times the estimate of its length. */
const durationFactor = 10;
/** A replay's time grows with the number of nodes, and above this it takes minutes. */
const manyNodes = 10_000;

const pathAdvice = 'check the path';

/** The study reads the files again, and reports on them then. */
const quietly: LogFiles = {
  readLines: (file, parser, mayBeEmpty) => readLines(file, parser, mayBeEmpty, pathAdvice).items,
  note: () => undefined,
};

/** Writes a study for a job log. Null if the file is no log, and so should be a study itself. */
export function writeLogStudy(file: string, flags: LogFlags): LogStudy | null {
  const format = formatOf(file, flags);
  if (format === null) return null;
  const { events, dates } = flags;
  const name = basename(file).replace(/(?<=.)(\.\w+)??(\.(gz|bz2|xz|zst))?$/, '');
  const { out = `${name}-results` } = flags;
  const log = readJobLog({ format, file, dates }, quietly);
  const { jobs, originMs } = log;
  if (events !== undefined) readSacctmgr({ format: 'sacctmgr', file: events, origin: 0, dates }, quietly);
  const trace = (kind: string, path: string, more = ''): string =>
    `trace: {format: ${kind}, file: ${JSON.stringify(relative(out, path))}${dates ? `, dates: ${dates}` : ''}${more}}`;
  // Some SWF logs count from 1970, or are cut from a longer one.
  const firstMs = -greatest(jobs, ({ arrivedMs }) => -arrivedMs);
  const swfOrigin = firstMs > dayMs ? Math.floor(firstMs / 1000) : 0;
  let origin = swfOrigin === 0 ? '' : `, origin: ${swfOrigin}`;
  if (originMs !== undefined) origin = `, origin: "${dateText(originMs)}"`;
  const cluster = namedCluster(jobs, flags, trace(format, file)) ?? uniformCluster(log, file, flags);
  const joining =
    attemptsOf(jobs).length < jobs.length
      ? '    # joinAttempts: true  # an interrupted run and its rerun become one job\n'
      : '';
  const text = `stopWhenDone: true
duration: ${writtenDuration(durationFactor * (makespanMs(jobs, cluster) - 1000 * swfOrigin))}  # at most
seeds: 1  # random failures and windows need more
startup: 0s
rowsPerRun: {tasks: ${jobs.length}, gangs: 0, events: 0}
metrics: [waitingTime, boundedSlowdown, makespan, utilization]
clusters:
  logged:
    voters: external
    ${cluster.line}
workloads:
  logged:
    ${trace(format, file, origin)}
${joining}    # windows: {jobs: ${Math.floor(jobs.length / 10) || 1}}  # each seed replays another part of the log
    # checkpoint: {every: 1h, takes: 1m}
    # requeue: true  # without it, writing checkpoints takes jobs over their limits
failures:
  ${events === undefined ? 'none: {}' : `logged:\n    ${trace('sacctmgr', events, origin)}`}
  # random: {random: [{uptime: {exponential: 150d}, downtime: 1d}]}
policies:
  backfill: {queue: backfill}
  in-order: {queue: in-order}
  priority: {queue: priority}
  # mine: {queue: backfill, scheduler: {module: mine.mts}}
`;
  return { file: saveStudy(out, name, text), out, notes: cluster.notes };
}

function formatOf(file: string, flags: LogFlags): 'swf' | 'sacct' | null {
  if (!existsSync(file)) return null;
  // A pipe can be read only once, and the study would have to read the log again.
  const isFile = statSync(file).isFile();
  const text = !isFile || /\.ya?ml$/i.test(file) ? '' : readText(file, pathAdvice).text;
  const format = detectLog(text) ?? resembledLog(text);
  if (format !== null && flags.data !== undefined)
    throw new BadInput('--data is for a study; give the path of the log');
  if (format === 'sacctmgr')
    throw new BadInput(`${file} is ${logTitles.sacctmgr}; name a log of jobs, and pass this with --events`);
  const forSacct = (['events', 'dates'] as const).find((flag) => flags[flag] !== undefined);
  if (forSacct !== undefined && format !== 'sacct')
    throw new BadInput(`--${forSacct} is for ${logTitles.sacct}, which ${file} is not`);
  const forLogs = (['nodes', 'cores', 'gpus'] as const).find((flag) => flags[flag] !== undefined);
  if (forLogs !== undefined && format === null)
    throw new BadInput(`--${forLogs} is for a job log, which ${file} is not`);
  return format;
}

/** A study that the user may have edited is never overwritten. */
function saveStudy(dir: string, name: string, text: string): string {
  for (let number = 1; ; number++) {
    const path = join(dir, number === 1 ? `${name}.yaml` : `${name}-${number}.yaml`);
    if (existsSync(path) && readFileSync(path, 'utf8') !== text) continue;
    writeWhole(path, text);
    return path;
  }
}

/** Null if a flag gives the size, or if the log doesn't say where and when most jobs ran. */
function namedCluster(jobs: readonly LoggedJob[], flags: LogFlags, line: string): Cluster | null {
  if ((flags.nodes ?? flags.cores ?? flags.gpus) !== undefined) return null;
  if (jobs.filter((job) => job.waitMs !== undefined && job.hostlist && hostsOf(job)).length <= jobs.length / 2)
    return null;
  const capacities = loggedNodes(jobs, '', quietly).map(({ capacity }) => capacity);
  return {
    line,
    cpuMilli: capacities.reduce((sum, { cpuMilli }) => sum + cpuMilli, 0),
    gpus: capacities.reduce((sum, { extended }) => sum + Number(extended?.[gpuResource] ?? 0), 0),
    notes: [],
  };
}

function uniformCluster({ jobs, size }: JobLog, file: string, flags: LogFlags): Cluster {
  const cores = flags.cores ?? size?.cores ?? Math.ceil(greatest(jobs, (job) => job.cpuMilli) / 1000);
  const gpus = flags.gpus ?? greatest(jobs, (job) => job.gpus);
  const notes: string[] = [];
  if (size === undefined && flags.cores === undefined) {
    notes.push(`Each node gets as many cores as the largest pod, ${cores}. Pass --cores if they have more.`);
  }
  let nodes = flags.nodes ?? (size && Math.ceil((size.nodes * size.cores) / cores));
  if (nodes === undefined) {
    if (jobs.every(({ waitMs }) => waitMs === undefined))
      throw new BadInput(`${file} doesn't tell the cluster's size; pass --nodes`);
    const byCores = peakUse(jobs, (job) => job.pods * job.cpuMilli) / (1000 * cores);
    const byGpus = gpus === 0 ? 0 : peakUse(jobs, (job) => job.pods * job.gpus) / gpus;
    const byJob = greatest(jobs, (job) => (job.hasNodes || job.cpuMilli > 1000 ? job.pods : 1));
    nodes = Math.ceil(Math.max(byCores, byGpus, byJob));
    notes.push(`The cluster gets as many nodes as the jobs filled at once, ${nodes}. Pass --nodes if it has more.`);
  }
  const coresAdvice = 'with --cores, give the cores of each real node';
  if (nodes > labLimits.nodesMax) {
    throw new BadInput(
      `${file} needs ${nodes} nodes of ${plural(cores, 'core')}, and a cluster may have ${labLimits.nodesMax}; ${coresAdvice}`,
    );
  }
  if (cores === 1 && flags.cores === undefined && nodes > manyNodes) {
    notes.push(
      `Each of the ${nodes} processors counts as a node. That is slow, and makes each fail alone; ${coresAdvice}.`,
    );
  }
  const resources = gpus === 0 ? '' : `, resources: {${gpuResource}: ${gpus}}`;
  const memoryMi = nodeMemoryMi(jobs, nodes, cores);
  if (memoryMi > 0)
    notes.push(`Each node gets the memory that the jobs need, ${memoryMi}Mi. Edit the study if they have more.`);
  const memory = memoryMi === 0 ? '' : `, memory: ${memoryMi}Mi`;
  const line = `nodes: [{count: ${nodes}, cpu: ${cores}${memory}, pods: ${Math.max(110, cores)}${resources}}]`;
  return { line, cpuMilli: 1000 * cores * nodes, gpus: gpus * nodes, notes };
}

/** Enough for any one job, even where its pods have to share nodes, and for all that ran at once. */
function nodeMemoryMi(jobs: readonly LoggedJob[], nodes: number, cores: number): number {
  const podsPerNode = ({ pods, cpuMilli }: LoggedJob): number =>
    Math.min(Math.ceil(pods / nodes), Math.max(1, Math.floor((1000 * cores) / cpuMilli)));
  const forOne = greatest(jobs, (job) => (job.memoryMi ?? 0) * podsPerNode(job));
  return Math.ceil(Math.max(forOne, peakUse(jobs, (job) => job.pods * (job.memoryMi ?? 0)) / nodes));
}

/** When the last job would end if all ran in order on one pool of cores and GPUs, with time to run the longest again. */
function makespanMs(jobs: readonly LoggedJob[], cluster: Cluster): number {
  const running = new Heap<{ endMs: number; job: LoggedJob }>((a, b) => a.endMs < b.endMs);
  let { cpuMilli, gpus } = cluster;
  let nowMs = 0;
  let endMs = 0;
  for (const job of jobs.toSorted((a, b) => a.arrivedMs - b.arrivedMs)) {
    nowMs = Math.max(nowMs, job.arrivedMs);
    cpuMilli -= job.pods * job.cpuMilli;
    gpus -= job.pods * job.gpus;
    while (cpuMilli < 0 || gpus < 0) {
      const ended = running.pop();
      if (ended === undefined) break;
      nowMs = Math.max(nowMs, ended.endMs);
      cpuMilli += ended.job.pods * ended.job.cpuMilli;
      gpus += ended.job.pods * ended.job.gpus;
    }
    running.push({ endMs: nowMs + job.runMs, job });
    endMs = Math.max(endMs, nowMs + job.runMs, job.arrivedMs + (job.waitMs ?? 0) + job.runMs);
  }
  return endMs + greatest(jobs, ({ runMs }) => runMs);
}

function writtenDuration(ms: number): string {
  const minutes = Math.ceil(ms / 60_000);
  if (minutes <= 120) return `${minutes}m`;
  return minutes <= 72 * 60 ? `${Math.ceil(minutes / 60)}h` : `${Math.ceil(minutes / 1440)}d`;
}
