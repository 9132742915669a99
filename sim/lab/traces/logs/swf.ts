// Reads the Standard Workload Format of the Parallel Workloads Archive: comments that begin with a semicolon, and a line
// of 18 numbers for each job, where -1 means unknown.

import { BadInput } from '../../../world/artefact.ts';
import { swfLabels } from '../../model/csv-source.ts';
import type { SwfSource } from '../../model/csv-source.ts';
import { labLimits } from '../../model/limits.ts';
import { Remarks } from '../remarks.ts';
import { greatest, tooManyJobs, withinLimit } from './job-log.ts';
import type { JobLog, LogFiles, LoggedJob } from './job-log.ts';

const fieldCount = 18;
const positions = {
  job: 0,
  submit: 1,
  wait: 2,
  run: 3,
  allocated: 4,
  requested: 7,
  limit: 8,
  status: 10,
  labels: 11,
  preceding: 16,
};
/** A job that was swapped out has a line for each part, besides the line that sums them up. */
const partialStatuses = new Set([2, 3, 4]);
const cancelledStatus = 5;
/** Counts jobs much faster than they can be read. */
const hasRunTime = /^\s*\d\S*\s+\S+\s+\S+\s+[0.]*[1-9]/;

export function readSwf(source: SwfSource, files: LogFiles): JobLog {
  const { file } = source;
  const header = new Map<string, number>();
  const remarks = new Remarks();
  const jobs = files.readLines<LoggedJob>(file, (text, keep) => {
    const lines = text.split('\n');
    if (
      lines.length > labLimits.replicasMax &&
      lines.filter((line) => hasRunTime.test(line)).length > labLimits.replicasMax
    ) {
      throw tooManyJobs(file);
    }
    // Some sites add fields of their own to every job. In a single line, they are a sign of damage.
    const allowsMore = wordsOf(lines.find(isJob) ?? '').length > fieldCount;
    for (const [at, line] of lines.entries()) {
      const [, key, value] = /^\s*"?;\s*(MaxProcs|MaxNodes):\s*([1-9]\d*)/.exec(line) ?? [];
      if (key !== undefined) header.set(key, Number(value));
      if (isJob(line)) keep(jobOf(fieldsOf(line, allowsMore, `${file}:${at + 1}`), source, remarks), at + 1);
    }
    if (allowsMore)
      files.note(`The jobs of ${file} have more than ${fieldCount} fields. The further ones are ignored.`);
  });
  remarks.report(file, files);
  const size = sizeOf(header);
  // The largest pods that divide every job and every node fit exactly where single processors would.
  const cores = jobs.reduce((divisor, { pods }) => gcd(divisor, pods), size?.cores ?? 1);
  if (greatest(jobs, ({ pods }) => pods) / cores > labLimits.gangPodsMax) {
    throw new BadInput(`${file}: a job needs more than ${labLimits.gangPodsMax} pods, which is too many for a gang`);
  }
  if (cores === 1) return { jobs, size };
  files.note(`The jobs of ${file} take processors in multiples of ${cores}, so each pod requests ${cores} cores.`);
  return { jobs: jobs.map((job) => ({ ...job, pods: job.pods / cores, cpuMilli: 1000 * cores })), size };
}

const isJob = (line: string): boolean => !/^\s*("?;|$)/.test(line);
const wordsOf = (line: string): string[] => line.replace(/;.*/, '').trim().split(/\s+/);

function fieldsOf(line: string, allowsMore: boolean, place: string): number[] {
  const words = wordsOf(line).slice(0, allowsMore ? fieldCount : undefined);
  const fields = words.map(Number);
  const wrong = fields.findIndex((field) => !(Math.abs(field) < 1e12));
  if (wrong < 0 && fields.length === fieldCount) return fields;
  const expected = `${place}: expected ${fieldCount} numbers with spaces between them`;
  const [, separator] = /^\s*(?:-?[\d.]+\s*([;,])\s*){9}/.exec(line) ?? [];
  if (separator !== undefined)
    throw new BadInput(`${expected}, but found "${separator}" between them; replace it with a space`);
  const found = wrong < 0 ? fields.length : JSON.stringify(words[wrong]?.slice(0, 40));
  throw new BadInput(`${expected}, but found ${found}`);
}

function jobOf(
  fields: readonly number[],
  { labels = [], origin = 0 }: SwfSource,
  remarks: Remarks,
): LoggedJob | string {
  const field = (name: keyof typeof positions): number => fields[positions[name]] as number;
  const ms = (name: keyof typeof positions): number => Math.round(field(name) * 1000);
  if (partialStatuses.has(field('status'))) return 'a part of a job, not its summary';
  if (ms('run') <= 0) return field('status') === cancelledStatus ? 'cancelled before it ran' : 'no run time';
  if (field('submit') < 0) return 'no submit time';
  if (field('submit') < origin) return 'it arrived before the origin';
  const pods = field('requested') > 0 ? field('requested') : field('allocated');
  if (pods <= 0 || !Number.isInteger(pods)) return 'no whole number of processors';
  if (field('requested') <= 0)
    remarks.add('the requested processors are unknown, so the allocated ones stand in for them');
  if (field('wait') < 0) remarks.add('the wait is unknown');
  if (field('preceding') > 0) remarks.add('the job depends on another, which the replay ignores');
  const { runMs, limitMs } = withinLimit(ms('run'), ms('limit') > 0 ? ms('limit') : undefined, remarks);
  const values = labels.map((label) => [label, String(fields[positions.labels + swfLabels.indexOf(label)])]);
  return {
    name: String(field('job')),
    arrivedMs: ms('submit') - 1000 * origin,
    waitMs: field('wait') < 0 ? undefined : ms('wait'),
    runMs,
    limitMs,
    pods,
    cpuMilli: 1000,
    gpus: 0,
    labels: Object.fromEntries(values.filter(([, value]) => value !== '-1')),
  };
}

/** Where the processors don't divide among the nodes, each counts as a node. */
function sizeOf(header: ReadonlyMap<string, number>): JobLog['size'] {
  const processors = header.get('MaxProcs') ?? header.get('MaxNodes');
  if (processors === undefined) return undefined;
  const nodes = header.get('MaxNodes') ?? processors;
  return processors % nodes === 0 ? { nodes, cores: processors / nodes } : { nodes: processors, cores: 1 };
}

const gcd = (a: number, b: number): number => (b === 0 ? a : gcd(b, a % b));
