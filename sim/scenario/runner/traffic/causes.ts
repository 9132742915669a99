// Says what keeps a client's requests failing at the end of a run, and names the loop if there is one.

import type { CallCounts, Caller } from '../../../world/traffic/caller.ts';
import { displayName } from '../result.ts';
import type { Outage } from '../result.ts';
import type { LoadedApplication } from './applications.ts';

/** Means over a sample. The first two are requests a second. */
export interface Load {
  arrivals: number;
  /** Of the pods that get requests. */
  capacity: number;
  held: number;
}

/** The lists have one item for each sample, and holes from before their subject existed. */
export interface History {
  readonly sampleMs: number;
  /** Per second. */
  readonly counts: Map<Caller, CallCounts[]>;
  readonly loads: Map<LoadedApplication, Load[]>;
  readonly reached: Map<Caller, Set<LoadedApplication>>;
}

/** The last bad samples that the explanation rests on. */
const samplesMax = 30;
/** Above this utilization, queues grow long. */
const saturated = 0.9;
/** Fewer attempts for each request than this make no storm. */
const stormy = 1.2;

export function explainOutage(
  history: History,
  client: Caller,
  triggerEndMs: number,
  isBad: (rates: CallCounts) => boolean,
): Outage {
  const { sampleMs, counts, loads, reached } = history;
  const bad = (counts.get(client) ?? [])
    .flatMap((rates, i) => (isBad(rates) && (i + 1) * sampleMs > triggerEndMs ? i : []))
    .slice(-samplesMax);
  const mean = <Key extends string>(list: readonly Record<Key, number>[] | undefined, key: Key): number =>
    bad.reduce((sum, i) => sum + (list?.[i]?.[key] ?? 0), 0) / bad.length;
  const visited = new Set<LoadedApplication>();

  const owners = new Map([...loads.keys()].flatMap((each) => each.calls.map(({ caller }) => [caller, each] as const)));
  const demands = new Map<LoadedApplication, number>();

  /** What it would get if every request succeeded at once. A full caller lets less through, so arrivals can't tell. */
  function demandOn(application: LoadedApplication): number {
    const known = demands.get(application);
    if (known !== undefined) return known;
    // Ends a cycle of calls.
    demands.set(application, 0);
    const arrivals = (each: LoadedApplication): number => mean(loads.get(each), 'arrivals');
    let sum = 0;
    for (const [caller, targets] of reached) {
      if (!targets.has(application)) continue;
      const owner = owners.get(caller);
      const share = arrivals(application) / [...targets].reduce((total, each) => total + arrivals(each), 0) || 0;
      sum += share * (owner === undefined ? mean(counts.get(caller), 'requests') : demandOn(owner));
    }
    demands.set(application, sum);
    return sum;
  }

  /** `factor` is the attempts for each request, multiplied over the callers so far. */
  function ofCaller(caller: Caller, factor: number): Outage[] {
    const own = mean(counts.get(caller), 'attempts') / mean(counts.get(caller), 'requests') || 1;
    const next = [...(reached.get(caller) ?? [])].filter((application) => !visited.has(application));
    for (const application of next) visited.add(application);
    // A slow Service holds up its callers, so the deepest cause comes first.
    return next.flatMap((application) => [
      ...application.calls.flatMap((call) => ofCaller(call.caller, factor * own)),
      ...ofApplication(application, factor * own),
    ]);
  }

  function ofApplication(application: LoadedApplication, factor: number): Outage[] {
    const name = displayName(application.workload.metadata);
    const [arrivals = 0, capacity = 0, held = 0] = (['arrivals', 'capacity', 'held'] as const).map((key) =>
      mean(loads.get(application), key),
    );
    const rate = (perSecond: number): string => Math.round(perSecond).toLocaleString('en-US');
    const restarts = application.restarts.filter(({ atMs, forLoad }) => forLoad && atMs >= triggerEndMs);
    const found: Outage[] = [];
    if (restarts.length > 0) {
      found.push({
        loop: 'restarts',
        message: `overloaded pods of ${name} fail their liveness probe and are restarted, which overloads the others (restarts since then: ${restarts.length})`,
      });
    } else if (application.failedProbeMs >= (bad[0] ?? 0) * sampleMs) {
      found.push({
        loop: 'readiness',
        message: `overloaded pods of ${name} fail their probes and leave the Service, which overloads the others`,
      });
    }
    const servers = [...application.servers];
    if (servers.some(({ success }) => success < 1))
      found.push({ loop: null, message: `a fault makes pods of ${name} answer with errors` });
    if (servers.some(({ slowdown }) => slowdown > 1))
      found.push({ loop: null, message: `a fault slows down pods of ${name}` });
    const gets = `${name} gets ${rate(arrivals)} attempts a second and can serve ${rate(capacity)}`;
    if (capacity === 0) return [...found, { loop: null, message: `no pod of ${name} gets any request` }];
    if (arrivals >= capacity * saturated && factor >= stormy && demandOn(application) < capacity) {
      const message = `failures cause retries, and retries cause failures: ${gets}; without retries it would get ${rate(demandOn(application))}`;
      return found[0]?.loop === 'restarts'
        ? [...found, { loop: 'retries', message }]
        : [{ loop: 'retries', message }, ...found];
    }
    if (arrivals >= capacity * saturated) return [...found, { loop: null, message: `too little capacity: ${gets}` }];
    const queueSeconds = held / capacity;
    if (queueSeconds < 1) return found;
    return [...found, { loop: null, message: `${name} is still working off a queue of ${Math.round(queueSeconds)} s` }];
  }

  const causes = ofCaller(client, 1);
  const otherwise =
    visited.size === 0
      ? 'the Service has no pod that serves'
      : 'requests are too slow for their timeout, or go to pods that are down';
  return causes.find(({ loop }) => loop !== null) ?? causes[0] ?? { loop: null, message: otherwise };
}
