// The experiment file: clusters × workloads × failures × policies × seeds.

import { z } from 'zod';
import { builtInPolicies } from '../../../actors/leader/scheduler/policies.ts';
import { limits } from '../../../cluster/limits.ts';
import { defaultTimings } from '../../../cluster/state/timings.ts';
import type { Timings } from '../../../cluster/state/timings.ts';
import { schedulerSchemaFor } from '../../world/policy/load.ts';
import { faultRule } from '../../scenario/faults.ts';
import { hostnameLabel, nodeGroup, zoneLabel } from '../../scenario/nodes.ts';
import {
  count,
  duration,
  labelKey,
  labelValue,
  objectName,
  positiveDuration,
  quantity,
  timings,
} from '../../scenario/values.ts';
import { distribution } from './distribution.ts';
import { labLimits } from './limits.ts';
import { metricNames } from './metrics.ts';
import { isGpuAmount, outageActions } from './types.ts';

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
      ])
      .optional(),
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
    .max(1_000_000_000)
    .optional()
    .describe('A pod that fits nowhere preempts pods of lower priority.'),
  preemptionPolicy: z.enum(['PreemptLowerPriority', 'Never']).optional(),
};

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
            ...requests,
          })
          .refine((each) => each.minReady <= each.replicas, 'minReady must not exceed replicas'),
      )
      .default([]),
    tasks: z.array(z.strictObject({ every: distribution, for: distribution, ...requests })).default([]),
    manifests: z.array(file).default([]).describe('Files with Deployments.'),
    trace: z.strictObject({ format: z.enum(['openb', 'dlrm']), file }).optional(),
    fill: z
      .strictObject({ resource: z.enum(['gpu', 'cpu']), percent: z.number().min(1).max(1_000) })
      .optional()
      .describe('Ignore time: resample the pods until their requests reach this share of capacity.'),
  })
  .refine(
    (each) => each.services.length + each.tasks.length + each.manifests.length > 0 || each.trace !== undefined,
    'give services, tasks, manifests or a trace',
  );

const failures = z.strictObject({
  faults: z.array(faultRule).default([]),
  random: z
    .array(
      z.strictObject({
        domain: domain.prefault('node'),
        uptime: distribution,
        downtime: distribution,
        action: z.enum(outageActions).default('kill'),
        flap: z
          .strictObject({ down: distribution, up: distribution })
          .optional()
          .describe('During the downtime, fail and recover in turn for these times.'),
      }),
    )
    .default([]),
  trace: z.strictObject({ format: z.literal('lanl'), file, system: count }).optional(),
});

const schedulers = [...builtInPolicies.keys(), 'fgd'];

const isModelled = ({ restartGraceSeconds, rebalanceIntervalSeconds }: Timings): boolean =>
  restartGraceSeconds === defaultTimings.restartGraceSeconds && rebalanceIntervalSeconds === 0;

const policySettings = z.strictObject({
  scheduler: schedulerSchemaFor(schedulers).default('default'),
  timings: timings
    .refine(isModelled, 'the lab models neither restartGrace nor rebalanceInterval; remove them')
    .prefault('shoal'),
  spread: domain.optional().describe('Prefer to spread each service over nodes, zones, or any node label.'),
  preemption: z.boolean().default(true).describe('With false, priorities only order the pods that wait.'),
});

const policy = z.union(
  [
    z
      .enum([...schedulers, 'kubernetes'])
      .transform((name) => policySettings.parse(name === 'kubernetes' ? { timings: name } : { scheduler: name })),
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
  ],
  'expected a number of seeds, or a list of seeds',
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
  tradeoff: z.tuple([metric, metric]).default(['needlessEvictions', 'downtime']).describe('The axes of the plot.'),
});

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
});

export const experimentSchema = z.strictObject({
  clusters: named(cluster),
  workloads: named(workload),
  failures: named(failures).prefault({ none: {} }),
  policies: named(policy),
  seeds: seeds.prefault(10),
  duration: positiveDuration.prefault('1d'),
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
  sweep: sweep.optional(),
  metrics: z.array(metric).min(1).optional().describe('What to print and plot. Files hold all metrics.'),
});

export type ExperimentSpec = z.output<typeof experimentSchema>;
export type ClusterSpec = z.output<typeof cluster>;
export type WorkloadSpec = z.output<typeof workload>;
export type FailuresSpec = z.output<typeof failures>;
export type PolicySpec = z.output<typeof policySettings>;
