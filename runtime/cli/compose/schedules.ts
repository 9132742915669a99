// `shoal compose schedules`: a project's scheduled commands, how their last runs ended, and what they printed.

import { stripVTControlCharacters } from 'node:util';
import { textAt } from '../../../cluster/objects/fields.ts';
import { endOf } from '../../../cluster/objects/kinds/job.ts';
import type { CronJob, Job } from '../../../cluster/objects/kinds/job.ts';
import { scheduleOf } from '../../../cluster/objects/records/projects/schedules.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { containerOf, findProject } from '../../admin/compose/project.ts';
import type { LiveProject, ProjectFlags } from '../../admin/compose/project.ts';
import { kinds, podKind, serviceOf } from '../../admin/deploy/live/installed.ts';
import { listSchedules } from '../../admin/deploy/live/schedules.ts';
import { podsOf } from '../../admin/deploy/live/stop.ts';
import { askDeployFacts } from '../../admin/deploy/surroundings.ts';
import { objectName } from '../../admin/deploy/translate/context.ts';
import { describeTime } from '../../admin/deploy/translate/schedules.ts';
import { terminationOf } from '../../admin/deploy/live/verdict.ts';
import { computer } from '../../client/computer.ts';
import { openClient } from '../../client/requests.ts';
import { table } from '../../client/table.ts';
import { wasLostWhileReady } from '../../../cluster/objects/records/applications/outages.ts';

export interface SchedulesFlags extends ProjectFlags {
  readonly output: 'text' | 'json';
}

interface Run {
  readonly name: string;
  readonly startedAt: string;
  readonly endedAt: string | null;
  readonly outcome: 'running' | 'waiting' | 'succeeded' | 'failed';
  /** Why it failed, or what it waits for. */
  readonly cause: string | null;
}

interface Listed {
  readonly name: string;
  readonly service: string;
  readonly schedule: string;
  /** Why no run starts. */
  readonly heldBy: string | null;
  /** Newest first. */
  readonly runs: readonly Run[];
}

/** The end of a longer log is what explains a failure. */
const logLinesMax = 1_000;
const logBytesMax = 2 ** 20;

/** `name` selects a schedule or one of its runs. */
export async function schedules(name: string | undefined, flags: SchedulesFlags): Promise<void> {
  const project = await findProject(flags);
  const { client, namespace } = project;
  const { log } = computer().console;
  const [cronJobs, jobs, pods, { scheduleHold = null }] = await Promise.all([
    listSchedules(project),
    client.list<Job>(kinds.job, { namespace }),
    client.list<Pod>(podKind, { namespace }),
    askDeployFacts(client, namespace),
  ]);
  const all = cronJobs.map((cronJob) => listed(cronJob, jobs.items, pods.items, scheduleHold));
  const chosen = name === undefined ? undefined : choose(project, all, name);
  if (flags.output === 'json') return log(JSON.stringify(chosen ? [chosen] : all, null, 2));
  if (chosen === undefined)
    return log(all.length === 0 ? `The project ${project.name} has no scheduled commands.` : overview(all));
  log(details(chosen));
  const run = chosen.runs.find((each) => each.name === name) ?? chosen.runs[0];
  const job = jobs.items.find(({ metadata }) => metadata.name === run?.name);
  if (job !== undefined) log(await outputOf(job, lastPodOf(job, pods.items), flags));
}

function listed(cronJob: CronJob, jobs: readonly Job[], pods: readonly Pod[], hold: string | null): Listed {
  const { name } = cronJob.metadata;
  return {
    name,
    service: serviceOf(cronJob) ?? '',
    schedule: describeTime(cronJob),
    heldBy: cronJob.spec.suspend === true ? 'it is suspended; `shoal compose start` resumes it' : hold,
    runs: jobs
      .filter((job) => scheduleOf(job) === name)
      .map((job) => runOf(job, lastPodOf(job, pods)))
      .sort((a, b) => b.startedAt.localeCompare(a.startedAt)),
  };
}

const lastPodOf = (job: Job, pods: readonly Pod[]): Pod | undefined =>
  podsOf(job, pods)
    .sort((a, b) => a.metadata.creationTimestamp.localeCompare(b.metadata.creationTimestamp))
    .at(-1);

function runOf(job: Job, pod: Pod | undefined): Run {
  const run = { name: job.metadata.name, startedAt: job.metadata.creationTimestamp, endedAt: null, cause: null };
  const end = endOf(job);
  if (end === null && pod !== undefined && wasLostWhileReady(pod))
    return { ...run, outcome: 'waiting', cause: `its node ${pod.spec.nodeName} is not ready` };
  if (end === null && pod?.status?.phase !== 'Pending' && pod !== undefined) return { ...run, outcome: 'running' };
  if (end === null) return { ...run, outcome: 'waiting', cause: obstacleOf(pod) };
  const endedAt = textAt(end, 'lastTransitionTime');
  if (end.type === 'Complete') return { ...run, endedAt, outcome: 'succeeded' };
  return { ...run, endedAt, outcome: 'failed', cause: failureOf(job, pod) };
}

function obstacleOf(pod: Pod | undefined): string | null {
  const unplaced = pod?.status?.conditions?.find(({ type, status }) => type === 'PodScheduled' && status === 'False');
  const waiting = pod?.status?.containerStatuses?.[0]?.state?.waiting;
  return unplaced?.message ?? waiting?.message ?? waiting?.reason ?? null;
}

function failureOf(job: Job, pod: Pod | undefined): string {
  const end = endOf(job);
  if ([textAt(end, 'reason'), textAt(pod, 'status.reason')].includes('DeadlineExceeded'))
    return `stopped at its timeout of ${job.spec.template.spec.activeDeadlineSeconds} s`;
  if (pod?.status?.reason === 'Evicted') return `evicted: ${pod.status.message ?? ''}`;
  const exit = pod && terminationOf(pod);
  if (!exit) return textAt(end, 'message');
  if (exit.reason === 'ContainerCannotRun' && exit.message) return `it could not start: ${exit.message.trim()}`;
  return exit.reason === 'OOMKilled' ? 'out of memory' : `exit code ${exit.exitCode}`;
}

/** Takes the name in the file too, unless several services have it. */
function choose(project: LiveProject, all: readonly Listed[], name: string): Listed {
  const exact = all.find((each) => each.name === name || each.runs.some((run) => run.name === name));
  const [short, other] = all.filter((each) => each.name === objectName(`${each.service}-${name}`));
  const found = exact ?? (other === undefined ? short : undefined);
  if (found !== undefined) return found;
  const known = all.map((each) => each.name).join(', ') || 'none';
  throw new Error(`${name} names no single schedule or run; the project ${project.name} has ${known}`);
}

const outcomeOf = ({ outcome, cause }: Run): string =>
  stripVTControlCharacters(cause === null ? outcome : `${outcome}: ${cause}`);

const holdLines = ({ name, heldBy }: Listed): string[] =>
  heldBy === null ? [] : [`No run of ${name} starts, because ${heldBy}.`];

function overview(all: readonly Listed[]): string {
  const rows = all.map(({ name, schedule, runs: [last] }) => [
    name,
    schedule,
    last?.startedAt ?? '-',
    last === undefined ? '-' : outcomeOf(last),
  ]);
  return [table(['NAME', 'SCHEDULE', 'LAST RUN', 'OUTCOME'], rows), ...all.flatMap(holdLines)].join('\n');
}

function details(schedule: Listed): string {
  const rows = schedule.runs.map((run) => [run.name, run.startedAt, run.endedAt ?? '-', outcomeOf(run)]);
  const runs =
    rows.length === 0 ? `${schedule.name} has not run yet.` : table(['RUN', 'STARTED', 'ENDED', 'OUTCOME'], rows);
  return [runs, ...holdLines(schedule)].join('\n');
}

async function outputOf(job: Job, pod: Pod | undefined, flags: ProjectFlags): Promise<string> {
  const { name } = job.metadata;
  if (pod === undefined) return `\n${name} has no pod, and so no log.`;
  if (terminationOf(pod)?.reason === 'ContainerCannotRun') return `\n${name} did not start, and so has no log.`;
  const { namespace, pod: podName, container } = containerOf(pod);
  const query = `container=${container}&tailLines=${logLinesMax}&limitBytes=${logBytesMax}`;
  const { status, body } = await openClient(flags).send(
    'GET',
    `/api/v1/namespaces/${namespace}/pods/${podName}/log?${query}`,
  );
  if (status !== 200) return `\nThe log of ${name} can't be read now; see \`kubectl -n ${namespace} logs ${podName}\`.`;
  return `\nOutput of ${name}:\n${stripVTControlCharacters(body).trimEnd() || '(none)'}`;
}
