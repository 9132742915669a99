// The experiment file: clusters × workloads × failures × policies × seeds.

import { z } from 'zod';
import { builtInPolicies } from '../../../actors/leader/scheduler/policies.ts';
import { limits } from '../../../cluster/limits.ts';
import { defaultTimings } from '../../../cluster/state/nodes/timings.ts';
import { schedulerSchemaFor } from '../../world/policy/load.ts';
import type { SchedulerSpec } from '../../world/policy/load.ts';
import { faultRule } from '../../scenario/file/faults.ts';
import { hostnameLabel, nodeGroup, zoneLabel } from '../../scenario/file/nodes.ts';
import {
  count,
  duration,
  labelKey,
  labelValue,
  objectName,
  positiveDuration,
  quantity,
  share,
  givenTimings,
  timingsOn,
} from '../../scenario/file/values.ts';
import {
  amounts,
  nodesSource,
  outagesSource,
  podsSource,
  sacctmgrSource,
  sacctNodesSource,
  sacctSource,
  swfSource,
  useSource,
} from './csv-source.ts';
import { distribution } from './distribution.ts';
import { labLimits } from './limits.ts';
import { metricNames } from './metrics.ts';
import { disciplines, isGpuAmount, isSlow, labActions } from './types.ts';

const file = z.string().min(1);
const shortLabels = new Map([
  ['node', hostnameLabel],
  ['zone', zoneLabel],
]);
const domain = labelKey.transform((key) => shortLabels.get(key) ?? key).describe('node, zone, or any node label.');

const cluster = z
  .strictObject({
    nodes: z.array(nodeGroup).default([]),
    trace: z
      .discriminatedUnion('format', [
        z.strictObject({ format: z.literal('openb'), file }),
        z.strictObject({
          format: z.literal('alibaba2018'),
          file,
          memory: quantity.describe('The memory of the largest machine. The trace only has shares of it.'),
        }),
        nodesSource,
        sacctNodesSource,
      ])
      .optional(),
    rackSize: z.int().min(1).optional().describe('Puts this many nodes of a zone into each rack, in order.'),
    voters: z
      .union([z.literal('external'), z.array(z.string()).min(1)], 'expected a list of nodes, or external')
      .optional()
      .describe('The nodes that vote at first, or external for a control plane that never fails.'),
  })
  .refine(({ nodes, trace }) => nodes.length > 0 || trace !== undefined, 'give nodes or a trace');

const requests = {
  cpu: quantity.prefault('100m'),
  memory: quantity.prefault('128Mi'),
  gpu: z.number().min(0).refine(isGpuAmount, 'expected whole GPUs, or a fraction of one').default(0),
  nodeSelector: z.record(labelKey, labelValue).default({}),
  labels: z.record(labelKey, labelValue).default({}),
  image: z.string().min(1).optional().describe('By default each service, and each kind of task, has its own image.'),
  priority: z
    .int32()
    .max(labLimits.priorityMax)
    .optional()
    .describe('A pod that fits nowhere preempts pods of lower priority.'),
  preemptionPolicy: z.enum(['PreemptLowerPriority', 'Never']).optional(),
  toleration: duration.optional().describe('How long its pods stay on a NotReady node, whatever the policy.'),
  use: amounts.optional().describe('What each pod really uses. By default its requests.'),
};

const checkpoint = z.strictObject({
  every: positiveDuration.describe('The work between two checkpoints.'),
  takes: duration.prefault(0).describe('The time to write one, in which no work is done.'),
  restore: duration.prefault(0).describe('The time to read one after an interruption.'),
});

const gangSize = z.int().min(1).max(labLimits.gangPodsMax);

const gang = z.union(
  [
    gangSize.transform((size) => ({ size })),
    z
      .strictObject({
        size: gangSize.describe('The number of pods.'),
        min: gangSize.optional().describe('An elastic gang also runs with this few, more slowly.'),
        within: labelKey.optional().describe('rack, zone or any node label. All pods lie within one.'),
        restart: duration.optional().describe('What each restart takes, besides start-up and restoring.'),
        hold: duration.optional().describe('How long it keeps its nodes while it lacks a pod. By default for good.'),
      })
      .refine(({ size, min = size }) => min <= size, 'min must not exceed size'),
  ],
  'expected a number of pods, or a mapping with size',
);

const timeLimit = z.union(
  [
    positiveDuration.transform((ms) => ({ ms })),
    z
      .string()
      .regex(/^[1-9]\d{0,4}(\.\d+)?%(\.\.[1-9]\d{0,4}(\.\d+)?%)?$/)
      .transform((text) => {
        const [ofWork = 1, ofWorkMax = ofWork] = text.split('..').map((each) => Number.parseFloat(each) / 100);
        return { ofWork, ofWorkMax };
      })
      .refine(({ ofWork, ofWorkMax }) => ofWork <= ofWorkMax, 'a range must begin with the smaller percentage'),
  ],
  'expected a duration, or a percentage of the work such as 150% or 110%..300%',
);

const requeue = z.boolean().describe('At its time limit, a task queues again and resumes from its last checkpoint.');

const task = z
  .strictObject({
    name: objectName.max(50).optional(),
    every: distribution.optional().describe('The time between arrivals. Without it, all arrive at the start.'),
    count: z.int().min(1).max(labLimits.replicasMax).optional().describe('How many arrive at most.'),
    work: distribution.optional().describe('The running time that it needs to complete.'),
    for: distribution.optional().describe('It leaves this long after it arrived, whether it ran or not.'),
    checkpoint: checkpoint.optional(),
    gang: gang.optional().describe('Its pods start together, and work only while all are ready.'),
    timeLimit: timeLimit.optional().describe('It is stopped after running this long at a stretch.'),
    requeue: requeue.optional(),
    ...requests,
  })
  .refine((each) => (each.every ?? each.count) !== undefined, 'say how tasks arrive, with "every" or "count"')
  .refine((each) => (each.work ?? each.for) !== undefined, 'say when a task ends, with "work" or "for"')
  .refine((each) => each.checkpoint === undefined || each.work !== undefined, '"checkpoint" needs "work"')
  .refine(
    (each) => (each.gang ?? each.timeLimit) === undefined || each.work !== undefined,
    '"gang" and "timeLimit" need "work"',
  );

const workload = z
  .strictObject({
    services: z
      .array(
        z
          .strictObject({
            name: objectName.max(50),
            count: z.int().min(1).optional().describe('This many alike services, named NAME-1, NAME-2 and so on.'),
            replicas: z.int().min(1).default(1),
            minReady: z.int().min(1).default(1),
            maxPerNode: z.int().min(1).optional(),
            application: objectName.optional().describe('With a count, they belong to APPLICATION-1 and so on.'),
            critical: z.boolean().optional().describe('With false, its application is served without it.'),
            ...requests,
          })
          .refine((each) => each.minReady <= each.replicas, 'minReady must not exceed replicas'),
      )
      .default([]),
    tasks: z.array(task).default([]),
    checkpoint: checkpoint.optional().describe('For all tasks with work that have none of their own.'),
    requeue: requeue.optional(),
    manifests: z.array(file).default([]).describe('Files with Deployments.'),
    trace: z
      .discriminatedUnion('format', [
        z.strictObject({ format: z.enum(['openb', 'dlrm']), file }),
        podsSource,
        swfSource,
        sacctSource,
      ])
      .optional(),
    joinAttempts: z.boolean().optional().describe("Replay a logged job's interrupted runs and its rerun as one job."),
    windows: z
      .strictObject({
        jobs: z.int().min(1).describe('The jobs in each window.'),
        starts: z
          .array(count)
          .min(1)
          .optional()
          .describe('How many jobs precede each window. By default, each begins where the last one ends.'),
      })
      .optional()
      .describe('Seed N replays only the Nth window of the job log.'),
    use: z.array(useSource).optional().describe('Traces of what the services and tasks really use.'),
    history: duration.optional().describe('This much of those traces lies before the run, to learn from.'),
    sample: z.int().min(1).max(labLimits.replicasMax).optional().describe('Each seed draws this many applications.'),
    fill: z
      .strictObject({ resource: z.enum(['gpu', 'cpu']), percent: z.number().min(1).max(1_000) })
      .optional()
      .describe('Ignore time: resample the pods until their requests reach this share of capacity.'),
  })
  .refine(
    (each) => each.services.length + each.tasks.length + each.manifests.length > 0 || each.trace !== undefined,
    'give services, tasks, manifests or a trace',
  );

const notFactor = `expected a number above 1 and up to ${labLimits.slowdownMax}, such as 2 for half the speed`;

const failures = z.strictObject({
  faults: z.array(faultRule.refine(({ aim }) => aim === undefined, '"aim" needs a scenario with programs')).default([]),
  random: z
    .array(
      z
        .strictObject({
          domain: domain.prefault('node'),
          uptime: distribution,
          downtime: distribution,
          ages: z
            .enum(['new', 'random'])
            .optional()
            .describe(
              'With random, failures come at their long-run rate from the start. That is the default, unless the uptime is fixed.',
            ),
          action: z.enum(labActions).default('kill'),
          factor: z
            .number(notFactor)
            .gt(1, notFactor)
            .max(labLimits.slowdownMax, notFactor)
            .optional()
            .describe('With the action slow, tasks take this many times as long.'),
          flap: z
            .strictObject({ down: distribution, up: distribution })
            .optional()
            .describe('During the downtime, fail and recover in turn for these times.'),
          nodeSelector: z.record(labelKey, labelValue).optional().describe('Only nodes with these labels fail.'),
          share: share.optional().describe('At each failure, this share of the domains is drawn and fails together.'),
          lemons: z
            .strictObject({ share, factor: z.number().positive() })
            .optional()
            .describe('This share of the domains fails `factor` times as often.'),
          permanent: share.optional().describe('The chance that a failure is for good.'),
        })
        .refine((each) => each.share === undefined || each.lemons === undefined, 'give only one of share and lemons')
        .refine((each) => isSlow(each) === (each.factor !== undefined), {
          path: ['factor'],
          error: '"action: slow" and "factor" go together, as in factor: 2 for half the speed',
        }),
    )
    .default([]),
  trace: z
    .discriminatedUnion('format', [
      z.strictObject({ format: z.literal('lanl'), file, system: count }),
      z.strictObject({
        format: z.literal('infinitehbd'),
        file,
        servers: z.int().min(1).max(labLimits.nodesMax).default(400).describe('Including those without a fault.'),
        from: duration.prefault(0).describe('Where in the trace the run begins. Policies know the earlier faults.'),
      }),
      outagesSource,
      sacctmgrSource,
    ])
    .optional(),
});

const schedulers = [...builtInPolicies.keys(), 'fgd'];

const isModelled = (given: z.output<typeof givenTimings>): boolean =>
  timingsOn('shoal', given).restartGraceSeconds === defaultTimings.restartGraceSeconds;

const size = z.union([z.literal('learned'), share], 'expected learned, or a share of the request such as 50%');

const sizing = z.strictObject({
  cpu: size.default(1),
  memory: size.default(1),
  percentile: z.number().gt(0).max(100).default(100).describe('Of the samples before the run.'),
  margin: share.default(0.15),
});

const policyFields = z.strictObject({
  platform: z.enum(['shoal', 'kubernetes']).default('shoal').describe('Whose rules spread, preempt and evict.'),
  scheduler: schedulerSchemaFor(schedulers).default('default'),
  timings: givenTimings.refine(isModelled, 'the lab does not model restartGrace; remove it').optional(),
  requests: sizing.optional().describe("Replace the pods' requests."),
  spread: domain.optional().describe('Prefer to spread each service over nodes, zones, or any node label.'),
  priorities: z.boolean().default(true).describe('With false, all pods have the same priority.'),
  preemption: z.boolean().default(true).describe('With false, priorities only order the pods that wait.'),
  queue: z.enum(disciplines).optional().describe('Whether tasks may pass one that waits. By default, priority.'),
  spares: z
    .union([count, z.string().regex(/^\d\d?(\.\d+)?%$/)], 'expected a number of nodes, or a share such as 2%')
    .optional()
    .describe("Empty nodes that only replace tasks' lost pods."),
  progressWindow: duration
    .refine((ms) => ms >= labLimits.progressWindowMsMin, 'must be at least 1s')
    .optional()
    .describe("How often the policy's checkProgress sees each running task. By default, 1m."),
});

const policySettings = policyFields.transform((given) => ({
  ...given,
  scheduler: given.platform === 'kubernetes' ? withKubernetesRules(given.scheduler) : given.scheduler,
  timings: timingsOn(given.platform, given.timings),
}));

function withKubernetesRules(scheduler: SchedulerSpec): SchedulerSpec {
  const settings = typeof scheduler === 'string' ? { policy: scheduler } : scheduler;
  // Make the default policy break ties between nodes at random, as Kubernetes does. The other built-in policies keep
  // their own rule for ties.
  const isDefault = (settings.policy ?? settings.module ?? 'default') === 'default';
  return { rules: 'kubernetes', memoryEstimates: false, ...(isDefault && { ties: 'random' }), ...settings };
}

const policy = z.union(
  [
    z
      .enum([...schedulers, 'kubernetes'])
      .transform((name) => policySettings.parse(name === 'kubernetes' ? { platform: name } : { scheduler: name })),
    policySettings,
  ],
  `expected ${schedulers.join(', ')}, kubernetes, or a mapping with scheduler, timings or spread`,
);

/** Names become parts of file names. */
const name = z
  .string()
  .regex(/^[a-z][a-z0-9.-]{0,39}$/, 'use up to 40 of a-z, 0-9, "-" and ".", starting with a letter');

const named = <T extends z.ZodType>(item: T): z.ZodRecord<typeof name, T> =>
  z.record(name, item).refine((items) => Object.keys(items).length > 0, 'give at least one');

const rangeExpected = `expected a range such as 101..160, of at most ${labLimits.runsMax} seeds`;

const seedRange = z
  .string()
  .regex(/^\d{1,15}\.\.\d{1,15}$/, rangeExpected)
  .transform((text) => text.split('..').map(Number))
  .refine(([first = 0, last = 0]) => first <= last && last - first < labLimits.runsMax, rangeExpected)
  .transform(([first = 0, last = 0]) => Array.from({ length: last - first + 1 }, (_, i) => first + i));

const seeds = z.union(
  [
    z
      .int()
      .min(1)
      .max(labLimits.runsMax)
      .transform((length) => Array.from({ length }, (_, i) => i + 1)),
    z
      .array(count)
      .min(1)
      .refine((list) => new Set(list).size === list.length, 'a seed appears twice'),
    seedRange,
  ],
  'expected a number of seeds, or a list of seeds, or a range such as 101..160',
);

const metric = z.enum(metricNames);

const sweep = z.strictObject({
  setting: z
    .string()
    .describe('toleration, nodeGrace, evictionInterval, or a path such as clusters.big.nodes[0].count.'),
  values: z
    .array(z.union([z.string(), z.number(), z.boolean()], 'expected a number, a duration or a word'))
    .min(2)
    .max(labLimits.sweepValuesMax)
    .refine((list) => new Set(list.map(String)).size === list.length, 'a value appears twice'),
  tradeoff: z
    .tuple([metric, metric])
    .nullable()
    .default(['needlessEvictions', 'downtime'])
    .describe('The axes of the plot, or null for none.'),
});

const rowsMax = count.max(labLimits.rowsPerRunMax);
const tableRows = rowsMax.default(labLimits.rowsPerRunDefault);

const logScale = z
  .array(z.enum([...metricNames, 'sweep', 'curve']))
  .optional()
  .describe("The axes to plot logarithmically: those of these metrics, of the sweep's setting, or of the curve.");

const rowsPerRun = z
  .union(
    [
      rowsMax,
      z.strictObject({
        services: tableRows,
        tasks: tableRows,
        events: tableRows,
        gangs: tableRows,
        nodeOutages: tableRows,
      }),
    ],
    'expected a number, or one for each table, as in {tasks: 50000, events: 0}',
  )
  .default(labLimits.rowsPerRunDefault)
  .describe('The most rows that a run adds to events.csv, and to each of the other tables of rows. 0 turns them off.');

const variants = named(
  z.record(z.string(), z.unknown()).describe('New values by their paths in the scenario.'),
).prefault({ default: {} });

export const scenarioStudySchema = z.strictObject({
  scenario: file.describe('Each run plays this scenario in the full simulator.'),
  clusters: variants,
  workloads: variants,
  failures: variants,
  policies: variants,
  seeds: seeds.prefault(10),
  sweep: sweep.extend({ tradeoff: z.tuple([metric, metric]).optional() }).optional(),
  metrics: z.array(metric).min(1).optional(),
  logScale,
});

export const experimentSchema = z.strictObject({
  clusters: named(cluster),
  workloads: named(workload),
  failures: named(failures).prefault({ none: {} }),
  policies: named(policy),
  seeds: seeds.prefault(10),
  duration: positiveDuration
    .prefault('1d')
    .describe('The measured time. Tasks that arrive in it are followed to their end.'),
  stopWhenDone: z.boolean().optional().describe('End the measured time with the last task, if that is sooner.'),
  startup: duration.prefault('5s').describe('From binding a pod, or its node coming back, until it is ready.'),
  detection: duration.prefault('5s').describe('How long gossip takes to declare a silent node dead.'),
  images: z
    .array(
      z.strictObject({
        match: z
          .string()
          .default('*')
          .describe('An image name; * matches anything. The first rule that sets a time wins.'),
        pull: duration.optional().describe('Time to pull the image, once on each node.'),
        startup: duration.optional(),
      }),
    )
    .default([]),
  concurrency: z
    .strictObject({ pulls: z.int().min(1).default(limits.imagePullsMax), startups: z.int().min(1).optional() })
    .prefault({})
    .describe('How many pulls and start-ups a node runs at a time. The others wait.'),
  briefOutage: duration.prefault('5m').describe('An eviction is needless if the outage lasts no longer than this.'),
  rowsPerRun,
  logScale,
  sweep: sweep.optional(),
  metrics: z.array(metric).min(1).optional().describe('What to print and plot. Files hold all metrics.'),
});

export type ExperimentSpec = z.output<typeof experimentSchema>;
export type ClusterSpec = z.output<typeof cluster>;
export type WorkloadSpec = z.output<typeof workload>;
export type FailuresSpec = z.output<typeof failures>;
export type PolicySpec = z.output<typeof policySettings>;
export type PodSettings = z.output<z.ZodObject<typeof requests>>;
