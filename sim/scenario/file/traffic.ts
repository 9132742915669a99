// The `traffic` of a scenario: clients that send requests, and what those cost the applications.

import { resolve } from 'node:path';
import { z } from 'zod';
import { quantityMilli } from '../../../cluster/objects/quantity.ts';
import { BadInput } from '../../world/artefact.ts';
import type { CallPolicy } from '../../world/traffic/caller.ts';
import type { Program } from '../../world/traffic/server.ts';
import { readTrace } from '../csv/read.ts';
import { targetError, targetNodes } from './faults.ts';
import type { Locate } from './read.ts';
import { scenarioLimits } from '../limits.ts';
import type { ScenarioNode } from './nodes.ts';
import { duration, exactDuration, positiveDuration, quantity, share } from './values.ts';

const servicePattern = /^(?:([a-z0-9-]+)\/)?([a-z0-9-]+)(?::([a-z0-9-]+))?$/;
const service = z
  .string()
  .regex(servicePattern, 'expected a Service, such as web, shop/web or web:80')
  .describe('NAME, NAMESPACE/NAME or NAME:PORT of a Service. The default is its first port.');

const retryCount = z.int().min(0).max(scenarioLimits.retriesMax);
const retryFields = z.strictObject({
  max: retryCount,
  backoff: duration.prefault(0).describe('The pause before the first retry. It doubles with each further one.'),
  backoffMax: duration.prefault('30s'),
  jitter: share.prefault(0).describe('Each pause is shortened by a random part of this share.'),
  budget: share.optional().describe('Retries as a share of new requests.'),
});

const callFields = {
  service,
  timeout: positiveDuration.prefault('5s').describe('For each attempt.'),
  retries: z.union([retryCount, retryFields], 'expected a number, or a mapping with "max"').default(0),
};
const call = z.strictObject(callFields);

const perSecond = z.number().min(0).max(scenarioLimits.requestsPerSecondMax);
const client = z.strictObject({
  name: z.string().min(1).optional().describe("The default is the Service's name."),
  ...callFields,
  rate: z
    .union(
      [
        perSecond,
        z.array(z.strictObject({ at: duration, rate: perSecond })).min(1),
        z.strictObject({ csv: z.string() }),
      ],
      'expected requests a second, a list of {at, rate}, or {csv: FILE}',
    )
    .describe('Requests a second: a number, steps, or a CSV file with the columns seconds and rate.'),
  from: z
    .string()
    .regex(/^(node|zone|group) \S+$/, 'expected "node NAME", "zone NAME" or "group NAME"')
    .optional()
    .describe('The nodes that it sends to, even when they are down. The default is all nodes that are up.'),
});

const cores = quantity.transform((text) => (quantityMilli(text) ?? 0) / 1000).prefault(0);
const places = z.int().max(scenarioLimits.requestsHeldMax);

const application = z
  .strictObject({
    app: z.string().describe('NAME, NAMESPACE/NAME or NAMESPACE/KIND/NAME of a workload, or * for all others.'),
    container: z.string().optional().describe('The container that serves. The default is the first.'),
    time: exactDuration
      .refine((ms) => ms >= 0.001, 'must be at least 0.001ms')
      .describe('The mean time of a request by itself, without its calls.'),
    cpuTime: exactDuration.prefault(0).describe('How much of that is CPU time.'),
    concurrency: places.min(1).default(100).describe('Requests served at once.'),
    queue: places.min(0).default(1000).describe('Requests that may wait. Further ones are refused.'),
    baseCpu: cores.describe('CPU that it uses without any request.'),
    warmUp: z
      .strictObject({
        for: positiveDuration.describe('Counted from when it serves.'),
        slowdown: z.number().min(1).max(1000).default(1).describe('Requests cost this many times as much at first.'),
        cpu: cores.describe('CPU that it uses besides, from its start.'),
      })
      .optional(),
    probes: z.enum(['queued', 'direct']).default('queued').describe('Whether HTTP and gRPC probes wait with requests.'),
    calls: z
      .array(z.union([service, call]))
      .default([])
      .describe('Services that each request calls, in turn.'),
  })
  .refine(({ time, cpuTime }) => cpuTime <= time, { path: ['cpuTime'], error: 'must not be longer than "time"' });

export const trafficSchema = z.strictObject({
  clients: z.array(client).min(1).max(scenarioLimits.clientsMax),
  applications: z.array(application).default([]),
});

export interface ServiceName {
  readonly namespace: string | undefined;
  readonly name: string;
  readonly port: string | undefined;
}

export interface CallSpec extends CallPolicy {
  readonly service: ServiceName;
  /** Where the file names the Service. */
  readonly place: string;
}

export interface RateStep {
  readonly atMs: number;
  readonly perSecond: number;
}

export interface ClientSpec extends CallSpec {
  readonly name: string;
  /** In order of time. There are no requests before the first. */
  readonly rates: readonly RateStep[];
  readonly nodes: readonly string[] | null;
}

export interface ApplicationSpec {
  readonly app: string;
  readonly place: string;
  readonly container: string | undefined;
  readonly program: Program;
  readonly probesWait: boolean;
  readonly calls: readonly CallSpec[];
}

export interface Traffic {
  readonly clients: readonly ClientSpec[];
  readonly applications: readonly ApplicationSpec[];
}

export function loadTraffic(
  file: z.output<typeof trafficSchema>,
  nodes: readonly ScenarioNode[],
  baseDir: string,
  locate: Locate,
): Traffic {
  const names = file.clients.map((each) => each.name ?? each.service);
  const clients = file.clients.map((each, i): ClientSpec => {
    const { from, name = each.service } = each;
    const at = (field: string): string => locate(['clients', i, field]);
    if (names.indexOf(name) < i) throw new BadInput(`${at('name')}: two clients are named ${name}; give each a "name"`);
    const error = from === undefined ? null : targetError(from, nodes);
    if (error !== null) throw new BadInput(`${at('from')}: ${error}`);
    return {
      ...callSpec(each, at('service')),
      name,
      rates: ratesOf(each.rate, baseDir, at('rate')),
      nodes: from === undefined ? null : targetNodes(from, nodes).map((node) => node.name),
    };
  });
  const applications = file.applications.map((each, i): ApplicationSpec => {
    const { app, container, concurrency, queue, warmUp } = each;
    const place = locate(['applications', i, 'app']);
    if (file.applications.findIndex((other) => other.app === app) < i)
      throw new BadInput(`${place}: ${app} appears twice`);
    return {
      app,
      place,
      container,
      probesWait: each.probes === 'queued',
      program: {
        timeMs: each.time,
        cpuMs: each.cpuTime,
        concurrency,
        queue,
        baseCores: each.baseCpu,
        warmUp: { ms: warmUp?.for ?? 0, slowdown: warmUp?.slowdown ?? 1, cores: warmUp?.cpu ?? 0 },
      },
      calls: each.calls.map((one, j) =>
        callSpec(typeof one === 'string' ? call.parse({ service: one }) : one, locate(['applications', i, 'calls', j])),
      ),
    };
  });
  return { clients, applications };
}

/** The same traffic, with these clients' rates multiplied. */
export const scaleTraffic = (traffic: Traffic, factor: number, names: readonly string[]): Traffic => ({
  ...traffic,
  clients: traffic.clients.map((each) =>
    names.includes(each.name)
      ? { ...each, rates: each.rates.map((step) => ({ ...step, perSecond: step.perSecond * factor })) }
      : each,
  ),
});

export const peakRate = ({ rates }: ClientSpec): number =>
  rates.reduce((most, step) => Math.max(most, step.perSecond), 0);

function callSpec({ service: text, timeout, retries }: z.output<typeof call>, place: string): CallSpec {
  const [, namespace, name = '', port] = servicePattern.exec(text) ?? [];
  const given = typeof retries === 'number' ? retryFields.parse({ max: retries }) : retries;
  const { max, backoff, backoffMax, jitter, budget = Infinity } = given;
  return {
    service: { namespace, name, port },
    place,
    timeoutMs: timeout,
    retries: { max, backoffMs: backoff, backoffMsMax: Math.max(backoff, backoffMax), jitter, budget },
  };
}

function ratesOf(rate: z.output<typeof client>['rate'], baseDir: string, place: string): readonly RateStep[] {
  if (typeof rate === 'number') return [{ atMs: 0, perSecond: rate }];
  const steps = Array.isArray(rate)
    ? rate.map((step) => ({ atMs: step.at, perSecond: step.rate }))
    : readRates(resolve(baseDir, rate.csv), place);
  const early = steps.find(({ atMs }, i) => atMs <= (steps[i - 1]?.atMs ?? -1));
  if (early !== undefined) throw new BadInput(`${place}: times must increase, but ${early.atMs / 1000}s doesn't`);
  return steps;
}

function readRates(file: string, place: string): readonly RateStep[] {
  const { items, provenance } = readTrace(
    file,
    {
      columns: ['seconds', 'rate'],
      headerless: true,
      read: (row) => ({ atMs: row.number('seconds') * 1000, perSecond: row.number('rate') }),
    },
    `it is named at ${place}`,
  );
  const gap = provenance.leftOut.find(({ reason }) => reason !== 'repeated header');
  if (gap !== undefined) throw new BadInput(`${file}:${gap.lines}: ${gap.reason}`);
  if ((items[0]?.atMs ?? 0) > scenarioLimits.durationMsMax) {
    throw new BadInput(`${file}: seconds count from the start of the run, so they can't be timestamps`);
  }
  const { requestsPerSecondMax } = scenarioLimits;
  if (items.some((step) => step.perSecond > requestsPerSecondMax)) {
    throw new BadInput(`${file}: a rate can be at most ${requestsPerSecondMax}`);
  }
  return items;
}
