// Reads the jobs that Slurm's sacct prints. A job becomes a gang with a pod for each of its nodes.

import { parseRows } from '../../../scenario/csv/read.ts';
import type { Row } from '../../../scenario/csv/read.ts';
import { BadInput } from '../../../world/artefact.ts';
import type { SacctSource } from '../../model/csv-source.ts';
import { labLimits } from '../../model/limits.ts';
import { Remarks } from '../remarks.ts';
import { dateText, greatest, tooManyJobs, withinLimit } from './job-log.ts';
import type { JobLog, LogFiles, LoggedJob } from './job-log.ts';
import { countIn, dateIn, durationIn, isCutOff, parseCount, wholeValue } from './slurm-cells.ts';
import { slurmTableAsCsv } from './slurm-table.ts';

export const sacctCommand =
  'sacct -aDXP -S DATE -o JobID,Submit,Eligible,Start,End,Elapsed,Timelimit,AllocTRES,NodeList,State';

const idColumns = ['JobID', 'JobIDRaw'];
const runColumns = ['ElapsedRaw', 'Elapsed', 'End'];
const nodeColumns = ['NNodes', 'AllocNodes', 'ReqNodes'];
const cpuColumns = ['NCPUS', 'AllocCPUS', 'ReqCPUS'];
const tresColumns = ['AllocTRES', 'ReqTRES'];
const limitColumns = ['Timelimit', 'TimelimitRaw'];
/** A log needs one column of each list. */
const needed = [idColumns, runColumns, [...nodeColumns, ...cpuColumns, ...tresColumns]];
const optional = [...needed.flat(), ...limitColumns, 'Eligible', 'Start', 'Suspended', 'State', 'NodeList'];

/** The states of a run that was stopped through no fault of the job, each with its short form. */
const interruptedStates = [
  ['NODE_FAIL', 'NF'],
  ['PREEMPTED', 'PR'],
  ['REQUEUED', 'RQ'],
];

/** A job as its row has it. `arrivedMs` is still a date, and `limitMs` may be Infinity. */
interface JobRecord extends Omit<LoggedJob, 'limitMs'> {
  readonly limitMs: number | undefined;
  readonly remarks: readonly string[];
}

export function readSacct(source: SacctSource, files: LogFiles): JobLog {
  const { file, labels = [] } = source;
  const records = files.readLines<JobRecord>(file, (text, keep) => {
    if (/^\s*\{/.test(text) || !/\bsubmit\b/i.test(text)) throw lacking(file, 'a heading Submit');
    const rows: [JobRecord | string, number][] = [];
    const format = { columns: ['Submit', ...labels], optional, read: (row: Row) => recordOf(row, source) };
    const csv = slurmTableAsCsv(text, [...format.columns, ...optional], (reason, line) => rows.push([reason, line]));
    let count = 0;
    parseRows(file, csv, format, (record, line) => {
      rows.push([record, line]);
      if (typeof record !== 'string') count += 1;
      if (count > labLimits.replicasMax) throw tooManyJobs(file);
    });
    const fullest = fullestRecords(rows.map(([record]) => record).filter((record) => typeof record !== 'string'));
    for (const [record, line] of rows)
      keep(typeof record === 'string' || fullest.has(record) ? record : 'a repeated job', line);
  });
  const originMs = source.origin ?? -greatest(records, ({ arrivedMs }) => -arrivedMs);
  const longestMs = greatest(records, ({ runMs, limitMs = 0 }) => Math.max(runMs, limitMs === Infinity ? 0 : limitMs));
  const remarks = new Remarks();
  const jobs = records.map(({ remarks: own, ...job }): LoggedJob => {
    for (const remark of own) remarks.add(remark);
    if (job.limitMs === Infinity) remarks.add("the job has no time limit of its own, so it gets the log's longest");
    const times = withinLimit(job.runMs, job.limitMs === Infinity ? longestMs : job.limitMs, remarks);
    return Object.assign(job, times, { arrivedMs: job.arrivedMs - originMs });
  });
  remarks.report(file, files);
  if (source.origin === undefined) files.note(`The origin of ${file} is its first arrival, ${dateText(originMs)}.`);
  // Array elements get their rows late. Among jobs that arrive together, Slurm prefers the lower id.
  jobs.sort((a, b) => a.arrivedMs - b.arrivedMs || Number.parseInt(a.name, 10) - Number.parseInt(b.name, 10));
  return { jobs, originMs };
}

const lacking = (file: string, what: string): BadInput =>
  new BadInput(`${file} lacks ${what}; export the jobs with: ${sacctCommand}`);

/** Exports of adjoining periods both list the jobs that span them, the earlier one perhaps as still running. */
function fullestRecords(records: readonly JobRecord[]): Set<JobRecord> {
  const copies = Map.groupBy(records, ({ name, arrivedMs, waitMs }) => `${name} ${arrivedMs} ${waitMs}`);
  return new Set(copies.values().map((own) => own.reduce((a, b) => (b.runMs > a.runMs ? b : a))));
}

const columnOf = (row: Row, columns: readonly string[]): string =>
  columns.find((column) => row.heading(column) !== '') ?? '';

function recordOf(row: Row, source: SacctSource): JobRecord | string {
  const absent = needed.find((columns) => columnOf(row, columns) === '');
  if (absent !== undefined) throw lacking(source.file, `one of the columns ${absent.join(', ')}`);
  const name = row.text(columnOf(row, idColumns));
  if (!/^\d/.test(name)) return 'no job id';
  if (name.includes('.')) return 'a step of a job';
  if (name.includes('[')) return 'a range of array jobs that never started';
  if (isCutOff(name)) row.refuse(columnOf(row, idColumns), wholeValue);
  const remarks: string[] = [];
  const times = timesOf(row, source, remarks);
  if (typeof times === 'string') return times;
  const size = sizeOf(row, remarks);
  if (size === null) return 'no nodes or CPUs';
  if (name.includes('+')) remarks.push('a component of a heterogeneous job counts as a job of its own');
  if (/^(RUNNING|SUSPENDED|R|S)$/.test(row.text('State')) || row.text('End') === 'Unknown') {
    remarks.push('the job had not ended, so its run time is that so far');
  }
  const state = row.text('State');
  const ending = interruptedStates.find((names) => names.includes(state))?.[0];
  if (ending !== undefined) remarks.push(`the run ended in ${ending}, so it counts as lost work of the log`);
  const labels = (source.labels ?? []).map((column) => [column, row.text(column)]).filter(([, value]) => value !== '');
  const hostlist = row.text('NodeList') || undefined;
  const wasInterrupted = ending !== undefined;
  return {
    name,
    ...times,
    ...size,
    limitMs: limitOf(row),
    labels: Object.fromEntries(labels),
    hostlist,
    wasInterrupted,
    remarks,
  };
}

function timesOf(
  row: Row,
  { dates, origin = -Infinity }: SacctSource,
  remarks: string[],
): Pick<LoggedJob, 'arrivedMs' | 'waitMs' | 'runMs'> | string {
  const submitMs = dateIn(row, 'Submit', dates);
  if (submitMs === undefined) return 'no submit time';
  const startMs = dateIn(row, 'Start', dates);
  const runMs =
    durationIn(row, 'ElapsedRaw', 1000) ??
    durationIn(row, 'Elapsed', 1000) ??
    runMsByDates(row, startMs, dateIn(row, 'End', dates));
  if (runMs <= 0) return reasonNotRun(row.text('State'));
  const arrivedMs = Math.max(submitMs, Math.min(dateIn(row, 'Eligible', dates) ?? submitMs, startMs ?? Infinity));
  if (arrivedMs < origin) return 'it arrived before the origin';
  if (arrivedMs > submitMs) remarks.push('the job was held back, so it arrives when it became eligible');
  // Local times go backwards when summer time ends.
  const waitMs = startMs === undefined || startMs < arrivedMs ? undefined : startMs - arrivedMs;
  if (waitMs === undefined) remarks.push('the wait is unknown');
  return { arrivedMs, waitMs, runMs };
}

const runMsByDates = (row: Row, startMs: number | undefined, endMs: number | undefined): number =>
  startMs === undefined || endMs === undefined ? 0 : endMs - startMs - (durationIn(row, 'Suspended', 1000) ?? 0);

function reasonNotRun(state: string): string {
  if (state.startsWith('CA')) return 'cancelled before it ran';
  return state === 'PENDING' || state === 'PD' ? 'still pending' : 'no run time';
}

function limitOf(row: Row): number | undefined {
  const column = columnOf(row, limitColumns);
  if (/^(unlimited|infinite|partition)/i.test(row.text(column))) return Infinity;
  const limitMs = durationIn(row, column, 60_000);
  return limitMs === 0 ? Infinity : limitMs;
}

function sizeOf(
  row: Row,
  remarks: string[],
): Pick<LoggedJob, 'pods' | 'hasNodes' | 'cpuMilli' | 'memoryMi' | 'gpus'> | null {
  const nodes = countIn(row, columnOf(row, nodeColumns)) || tresIn(row, /^node$/);
  const cpus = countIn(row, columnOf(row, cpuColumns)) || tresIn(row, /^cpu$/);
  const isWhole = !isCutOff(row.text(columnOf(row, tresColumns)));
  if (!isWhole) remarks.push('the list of resources is cut off, so the job gets no GPUs or memory');
  const gpus = isWhole ? tresIn(row, /^gres\/gpu$/) || tresIn(row, /^gres\/gpu:/) : 0;
  const memoryMi = isWhole ? memoryMiIn(row) : 0;
  const pods = nodes || cpus;
  if (pods === 0) return null;
  if (pods > labLimits.gangPodsMax)
    row.refuse(columnOf(row, idColumns), `a job of at most ${labLimits.gangPodsMax} nodes`);
  if (nodes === 0) remarks.push('the nodes are unknown, so each CPU is a pod');
  if (cpus === 0) remarks.push('the CPUs are unknown, so each node counts as one core');
  if (gpus % pods !== 0) remarks.push("the GPUs don't divide among the nodes, so they are rounded up");
  return {
    pods,
    hasNodes: nodes > 0,
    cpuMilli: Math.floor((1000 * Math.max(cpus, pods)) / pods),
    ...(memoryMi > 0 && { memoryMi: Math.floor(memoryMi / pods) }),
    gpus: Math.ceil(gpus / pods),
  };
}

/** The whole job's memory. Slurm's units are powers of 1,024, and a plain number counts megabytes. */
function memoryMiIn(row: Row): number {
  const column = columnOf(row, tresColumns);
  const value = /(?:^|,)mem=([^,]*)/.exec(row.text(column))?.[1];
  if (value === undefined) return 0;
  const [, amount = '', unit = ''] =
    /^(\d{1,15}(?:\.\d+)?)([KMGTP]?)$/.exec(value) ?? row.refuse(column, 'an amount such as 64G for mem');
  return Number(amount) * 1024 ** ('KMGTP'.indexOf(unit || 'M') - 1);
}

/** Sums the matching entries of a list of trackable resources, such as `cpu=8,gres/gpu=2,node=1`. */
function tresIn(row: Row, pattern: RegExp): number {
  const column = columnOf(row, tresColumns);
  if (isCutOff(row.text(column))) row.refuse(column, wholeValue);
  let sum = 0;
  for (const entry of row.text(column).split(',')) {
    const [name = '', value = ''] = entry.split('=');
    if (pattern.test(name)) sum += parseCount(value) ?? row.refuse(column, `a whole number for ${name}`);
  }
  return sum;
}
