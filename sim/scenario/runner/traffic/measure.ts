// Starts a scenario's traffic, samples it, and turns the samples into what a run reports.

import type { CallCounts, Caller } from '../../../world/traffic/caller.ts';
import { scenarioLimits } from '../../limits.ts';
import { peakRate } from '../../file/traffic.ts';
import type { CallSpec, Traffic } from '../../file/traffic.ts';
import { applicationId } from '../applications.ts';
import type { Cluster } from '../simulated/cluster.ts';
import type { Rest } from '../simulated/rest.ts';
import { toSeconds } from '../result.ts';
import type { ClientResult, FaultResult, Interval, LoadResult, TrafficResult } from '../result.ts';
import type { LoadedApplication } from './applications.ts';
import { explainOutage } from './causes.ts';
import type { History, Load } from './causes.ts';
import { startFlow } from './flow.ts';
import type { LoadedClient } from './flow.ts';

export interface MeasuredTraffic {
  checkNames(): void;
  result(faults: readonly FaultResult[]): TrafficResult;
}

/** A client is well within one point of its share of successes before the trigger, but always between these. */
const wellMin = 0.9;
const wellMax = 0.99;
/** It has recovered if it is well for this long at the end, or for half the time since the trigger. */
const wellSeconds = 30;

export function startTraffic(cluster: Cluster, traffic: Traffic, durationMs: number, rest?: Rest): MeasuredTraffic {
  const sampleMs = Math.ceil(durationMs / scenarioLimits.trafficSamplesMax / 1000) * 1000;
  const history: History = { sampleMs, counts: new Map(), loads: new Map(), reached: new Map() };
  const before = new Map<Caller, CallCounts>();
  let samples = 0;

  const flow = startFlow(cluster, traffic, onStep, rest);
  tracePaths();

  function onStep(ms: number, elapsedMs: number, times: number): void {
    if (elapsedMs > durationMs) return;
    for (const application of flow.applications) addLoad(application, ms * times, times);
    if (elapsedMs % sampleMs !== 0) return;
    for (const { caller } of [...flow.clients, ...flow.applications.flatMap(({ calls }) => calls)]) sample(caller);
    samples += 1;
  }

  function tracePaths(): void {
    const serviceId = ({ service }: CallSpec, namespace = 'default'): string =>
      `${service.namespace ?? namespace}/Service/${service.name}`;
    for (const { spec, caller } of flow.clients) {
      const path = new Set([
        `client ${spec.name}`,
        serviceId(spec),
        ...(spec.nodes ?? []).map((name) => `node ${name}`),
      ]);
      const reached = new Set(history.reached.get(caller));
      for (const { workload, calls, spec: application } of reached) {
        path.add(applicationId(workload));
        for (const call of application.calls) path.add(serviceId(call, workload.metadata.namespace));
        for (const call of calls) for (const next of history.reached.get(call.caller) ?? []) reached.add(next);
      }
      cluster.paths.set(spec.name, path);
    }
  }

  function addLoad(application: LoadedApplication, ms: number, times: number): void {
    const loads = history.loads.get(application) ?? [];
    history.loads.set(application, loads);
    const load = (loads[samples] ??= { arrivals: 0, capacity: 0, held: 0 });
    for (const { arrivals, capacity, queue } of application.servers) {
      load.arrivals += (arrivals * times * 1000) / sampleMs;
      if (arrivals > 0) load.capacity += (capacity * ms * 1000) / sampleMs;
      load.held += (queue.length * ms) / sampleMs;
    }
  }

  function sample(caller: Caller): void {
    const counts = history.counts.get(caller) ?? [];
    const rates = Object.entries(caller.counts).map(([key, sum]) => [
      key,
      ((sum - (before.get(caller)?.[key as keyof CallCounts] ?? 0)) * 1000) / sampleMs,
    ]);
    counts[samples] = Object.fromEntries(rates);
    history.counts.set(caller, counts);
    before.set(caller, { ...caller.counts });
    const reached = history.reached.get(caller) ?? new Set();
    const targets = [...caller.spread.keys()].filter((to) => typeof to !== 'string');
    const known = reached.size;
    for (const each of flow.applications) if (targets.some((to) => each.servers.has(to))) reached.add(each);
    history.reached.set(caller, reached);
    if (reached.size > known) tracePaths();
  }

  function clientResult(client: LoadedClient, faults: readonly FaultResult[]): ClientResult {
    const { spec, caller } = client;
    const { requests, attempts, succeeded, accepted, wasted } = caller.counts;
    const timeline = (history.counts.get(caller) ?? []).map((rates, i) => ({
      ...rates,
      at: toSeconds((i + 1) * sampleMs),
    }));
    const endSeconds = toSeconds(durationMs);
    const trigger = triggerOf(client, faults, endSeconds);
    const usual = timeline.filter(({ at }) => at <= trigger.from);
    const well = Math.max(wellMin, Math.min(wellMax, (usual.length > 0 ? successOf(usual) : 1) - 0.01));
    const wellFrom = endOfShortfall(timeline, trigger.to, well);
    const recovered = endSeconds - wellFrom >= Math.min(wellSeconds, (endSeconds - trigger.to) / 2);
    const percentile = (share: number): number | null => {
      const ms = caller.latencies.quantileMs(share);
      return ms === null ? null : Number(ms.toPrecision(3));
    };
    return {
      name: spec.name,
      requests: Math.round(requests),
      success: requests > 0 ? rounded(Math.min(1, succeeded / requests), 6) : 1,
      p50Ms: percentile(0.5),
      p90Ms: percentile(0.9),
      p99Ms: percentile(0.99),
      attemptsPerRequest: requests > 0 ? rounded(attempts / requests, 3) : 0,
      wasted: accepted > 0 ? rounded(wasted / accepted, 6) : 0,
      triggerEndedAt: trigger.to,
      recoverySeconds: recovered ? rounded(wellFrom - trigger.to, 3) : null,
      staysDown: recovered
        ? null
        : explainOutage(history, caller, trigger.to * 1000, (rates) => successOf([rates]) < well),
      timeline: timeline.map((each) => ({
        at: each.at,
        requests: rounded(each.requests, 2),
        attempts: rounded(each.attempts, 2),
        succeeded: rounded(each.succeeded, 2),
      })),
    };
  }

  function loadResult(application: LoadedApplication): LoadResult | [] {
    const { workload, restarts } = application;
    const loads: readonly (Load | undefined)[] = history.loads.get(application) ?? [];
    if (restarts.length === 0 && !loads.some((load) => load?.arrivals)) return [];
    return {
      namespace: workload.metadata.namespace ?? '',
      kind: workload.kind,
      name: workload.metadata.name,
      restarts: restarts.map(({ atMs }) => toSeconds(atMs)),
      timeline: Array.from({ length: samples }, (_, i) => ({
        at: toSeconds((i + 1) * sampleMs),
        arrivals: rounded(loads[i]?.arrivals ?? 0, 2),
        capacity: rounded(loads[i]?.capacity ?? 0, 2),
        held: rounded(loads[i]?.held ?? 0, 2),
      })),
    };
  }

  return {
    checkNames: flow.checkNames,
    result(faults) {
      flow.stepTo(durationMs);
      return {
        clients: flow.clients.map((client) => clientResult(client, faults)),
        applications: flow.applications.flatMap(loadResult),
      };
    },
  };
}

/** From the first fault to the end of the last; a permanent one ends as it begins. Without faults, the peak of load. */
function triggerOf({ spec }: LoadedClient, faults: readonly FaultResult[], endSeconds: number): Interval {
  const over = ({ from, to }: Interval): number => (to < endSeconds ? to : from);
  if (faults.length > 0) return { from: faults[0]?.from ?? 0, to: Math.max(...faults.map(over)) };
  const rates = spec.rates.filter(({ atMs }) => atMs < endSeconds * 1000);
  const most = peakRate({ ...spec, rates });
  const last = rates.findLastIndex(({ perSecond }) => perSecond === most);
  const from = toSeconds(rates[last]?.atMs ?? 0);
  return { from, to: over({ from, to: toSeconds(rates[last + 1]?.atMs ?? Infinity) }) };
}

/**
 * The earliest time from which the share of successes stays at `well` on average. A brief burst long after the trigger
 * thus doesn't count as part of its outage.
 */
function endOfShortfall(
  timeline: readonly (CallCounts & { readonly at: number })[],
  from: number,
  well: number,
): number {
  let end = from;
  let surplus = 0;
  for (const sample of timeline.filter(({ at }) => at > from)) {
    surplus += successOf([sample]) - well;
    if (surplus >= 0) continue;
    end = sample.at;
    surplus = 0;
  }
  return end;
}

/** Requests that wait for a retry have not succeeded. */
function successOf(samples: readonly CallCounts[]): number {
  const sum = (key: keyof CallCounts): number => samples.reduce((total, each) => total + each[key], 0);
  const all = Math.max(sum('requests'), sum('succeeded') + sum('failed'));
  return all > 1e-6 ? sum('succeeded') / all : 1;
}

const rounded = (value: number, digits: number): number => Math.max(0, Number(value.toFixed(digits)));
