// `x-shoal.schedule`: commands that run at set times, each in a new pod that is a copy of the service's. A unit records
// only the commands. Their CronJobs follow from its workload, so they get whatever a rollback or a copy changes there.

import { parseDuration } from '../../../../cluster/api/cel/time.ts';
import { cronZone, scheduleError } from '../../../../cluster/api/resources/shared/cron.ts';
import { at, fieldsOf, textAt } from '../../../../cluster/objects/fields.ts';
import { shoalKey } from '../../../../cluster/objects/keys.ts';
import { finishOnSuccessAnnotation } from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import { scheduleLabel } from '../../../../cluster/objects/records/projects/schedules.ts';
import { managedByLabel, manager, objectName, runOfLabel, selectorOf, unlessEmpty } from './context.ts';
import type { Findings, Manifest, ServiceContext } from './context.ts';
import { containerIn } from './deployed.ts';
import { hiddenValuesOf } from './hidden-values.ts';
import { extensionOf } from './keys.ts';
import { networkOwnerOf } from './project.ts';
import { affinityBeside } from './replica-limit.ts';

export interface Schedule {
  readonly name: string;
  readonly cron: string;
  /** Undefined for UTC. */
  readonly timeZone?: string | undefined;
  /** As a container's spec has it. Undefined for the container's own. */
  readonly command?: readonly string[] | undefined;
  readonly timeoutSeconds: number;
  /** A run that is due during another is left out, and doesn't wait for it. */
  readonly skipsOverlaps?: true | undefined;
  /** No run makes up for those that were missed. */
  readonly skipsMissed?: true | undefined;
}

interface Scheduled {
  /** The value of the service's label. */
  readonly name: string;
  readonly workload: Manifest;
  readonly schedules?: readonly Schedule[] | undefined;
}

/** A run that hangs keeps all later ones from starting. This ends it before the next night's. */
const defaultTimeout = '12h';
export const timeoutSecondsMax = 30 * 86_400;
/** For a run's pod to start. The Job's deadline deletes the pod with its output, so the pod's own must come first. */
const startSecondsMax = 60;
/** A run that starts this late, as after an election, still isn't a missed one. */
const lateSecondsMax = 50;
/** Of each outcome, so that a failure stays visible among later successes. */
const keptRuns = 3;

export function schedulesOf(context: ServiceContext, isOneOff: boolean): Schedule[] | undefined {
  const given = at(context.service['x-shoal'], 'schedule');
  if (given === undefined) return undefined;
  const obstacle = obstacleTo(context, given, isOneOff);
  if (obstacle !== null) {
    context.refuse('x-shoal.schedule', obstacle);
    return undefined;
  }
  const schedules = Object.entries(fieldsOf(given)).map(([name, settings]) =>
    parseSchedule(name, settings, {
      warn: context.warn,
      refuse: (key, text) => context.refuse(key.replace('x-shoal', `x-shoal.schedule.${name}`), text),
    }),
  );
  const { words } = hiddenValuesOf(context);
  return unlessEmpty(schedules.map((each) => ({ ...each, command: each.command?.map(words.scheduled) })));
}

function obstacleTo({ service }: ServiceContext, given: unknown, isOneOff: boolean): string | null {
  if (typeof given !== 'object' || Array.isArray(given) || typeof at(given, 'cron') === 'string')
    return "expected names with their settings, such as {nightly: {cron: '0 3 * * *', command: ./clean-up}}";
  if (isOneOff)
    return 'this service is a one-off, which runs at every deployment; to run only on a schedule, set deploy.replicas: 0 and remove `restart`';
  return networkOwnerOf(service) === undefined
    ? null
    : "a run is a new pod, which can't join another service's network";
}

function parseSchedule(name: string, settings: unknown, findings: Findings): Schedule {
  const keys = ['cron', 'command', 'timezone', 'timeout'];
  const { cron, command, timezone, timeout = defaultTimeout } = extensionOf(settings, keys, findings);
  if (!/^[a-z\d][\w-]*$/i.test(name)) findings.refuse('x-shoal', 'expected a name of letters, digits, - and _');
  const time = timeOf(cron, timezone, { ...findings, refuse: (key, text) => findings.refuse(`x-shoal.${key}`, text) });
  const timeoutSeconds = Math.ceil(Number(parseDuration(String(timeout))?.nanos) / 1e9);
  if (!(timeoutSeconds >= 1 && timeoutSeconds <= timeoutSecondsMax))
    findings.refuse('x-shoal.timeout', `expected a duration such as 30m, of at most ${timeoutSecondsMax / 3600}h`);
  const words = wordsOf(command);
  if (words.length === 0) findings.refuse('x-shoal.command', 'expected a command, as text or as a list of words');
  return { name, ...time, command: words, timeoutSeconds };
}

/** Its findings are about the keys `cron` and `timezone`. */
export function timeOf(cron: unknown, timezone: unknown, findings: Findings): Pick<Schedule, 'cron' | 'timeZone'> {
  const cronError =
    typeof cron === 'string' ? scheduleError(withSundayAsZero(cron)) : 'it is missing, or not in quotes';
  if (cronError !== null) findings.refuse('cron', `expected a time such as '0 3 * * *' or @daily: ${cronError}`);
  const timeZone = timezone === undefined ? undefined : String(timezone);
  if (cronZone(timeZone) === null) findings.refuse('timezone', 'expected a time zone such as Europe/Berlin');
  return { cron: withSundayAsZero(String(cron)), timeZone };
}

/** A crontab also takes 7 for Sunday, but a CronJob doesn't. */
function withSundayAsZero(cron: string): string {
  const fields = cron.trim().split(/\s+/);
  if (fields.length !== 5 || !fields[4]?.includes('7')) return cron;
  const days = fields[4].split(',').flatMap((part) => {
    const [, first, step = '1'] = /^([0-7])-7(?:\/([1-9]))?$/.exec(part === '7' ? '7-7' : part) ?? [];
    if (first === undefined) return [part];
    const count = Math.floor((7 - Number(first)) / Number(step)) + 1;
    return Array.from({ length: count }, (_, index) => String((Number(first) + index * Number(step)) % 7));
  });
  return [...fields.slice(0, 4), days.join(',')].join(' ');
}

/** Empty if it is no command. */
function wordsOf(command: unknown): string[] {
  if (typeof command === 'string') return command.trim() === '' ? [] : ['/bin/sh', '-c', command];
  const isList = Array.isArray(command) && command[0] !== '' && command.every((word) => typeof word !== 'object');
  return isList ? command.map(String) : [];
}

export const cronJobsOf = (unit: Scheduled): Manifest[] =>
  (unit.schedules ?? []).map((schedule) => cronJobOf(unit, schedule));

export const cronJobNameOf = (service: string, { name }: Schedule): string => objectName(`${service}-${name}`);

function cronJobOf(unit: Scheduled, schedule: Schedule): Manifest {
  const name = cronJobNameOf(unit.name, schedule);
  const stopSecondsMax = Number(at(unit.workload, 'spec.template.spec.terminationGracePeriodSeconds') ?? 0);
  const spec = {
    schedule: schedule.cron,
    timeZone: schedule.timeZone,
    // Spelled out, so that a deployment undoes `shoal compose stop`.
    suspend: false,
    concurrencyPolicy: 'Forbid',
    startingDeadlineSeconds: schedule.skipsMissed && lateSecondsMax,
    successfulJobsHistoryLimit: keptRuns,
    failedJobsHistoryLimit: keptRuns,
    jobTemplate: {
      metadata: { labels: { [scheduleLabel]: name, [runOfLabel]: unit.name } },
      spec: {
        activeDeadlineSeconds: startSecondsMax + schedule.timeoutSeconds + stopSecondsMax,
        // A command that fails isn't repeated, but one that is lost with its node is.
        backoffLimit: 0,
        podFailurePolicy: {
          rules: [{ action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget', status: 'True' }] }],
        },
        template: podTemplateOf(unit, name, schedule),
      },
    },
  };
  const annotations = schedule.skipsOverlaps && { [shoalKey('skip-overlaps')]: 'true' };
  const metadata = { name, namespace: unit.workload.metadata.namespace, labels: selectorOf(unit.name), annotations };
  // As JSON, it loses its undefined fields.
  return JSON.parse(JSON.stringify({ apiVersion: 'batch/v1', kind: 'CronJob', metadata, spec })) as Manifest;
}

/** Without the service's label, so that the pod gets no requests, and without what belongs to the service's server. */
function podTemplateOf({ name: service, workload }: Scheduled, cronJob: string, schedule: Schedule): object {
  const { command, timeoutSeconds } = schedule;
  const annotations = Object.entries(fieldsOf(at(workload, 'spec.template.metadata.annotations'))).filter(
    ([key]) => key !== finishOnSuccessAnnotation && !key.includes('.hook.backup.'),
  );
  const words = command && { command, args: undefined };
  const ofServer = { ports: undefined, readinessProbe: undefined, lifecycle: undefined };
  const container = { ...fieldsOf(containerIn(workload)), ...ofServer, stdin: undefined, tty: undefined, ...words };
  return {
    metadata: {
      labels: {
        [managedByLabel]: manager,
        [shoalKey('one-off')]: 'schedule',
        [runOfLabel]: service,
        [scheduleLabel]: cronJob,
      },
      annotations: unlessEmpty(Object.fromEntries(annotations)),
    },
    spec: {
      ...fieldsOf(at(workload, 'spec.template.spec')),
      hostname: undefined,
      affinity: affinityBeside(workload),
      restartPolicy: 'Never',
      activeDeadlineSeconds: timeoutSeconds,
      containers: [container],
    },
  };
}

export const describeTime = (cronJob: unknown): string =>
  `${textAt(cronJob, 'spec.schedule')} (${textAt(cronJob, 'spec.timeZone') || 'UTC'})`;
