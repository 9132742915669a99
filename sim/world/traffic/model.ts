// Moves requests from clients through programs and the Services that those call, a step at a time.

import type { Random } from '../../../cluster/random.ts';
import { sum } from '../../../cluster/sum.ts';
import type { Caller, Destination, Spread } from './caller.ts';
import { availableCores } from './cpu.ts';
import { plus } from './latency.ts';
import { noCalls } from './server.ts';
import type { Calls, Server } from './server.ts';

export interface Source {
  readonly caller: Caller;
  /** Where the rules of that node send an attempt. Equal spreads should be the same object. */
  spreadFrom(node: string): Spread;
}

export interface Client {
  readonly caller: Caller;
  /** Requests a millisecond. */
  rateAt(nowMs: number): number;
  /** Where its attempts go, over all the nodes that it sends to. */
  spread(): Spread;
}

export interface Application {
  readonly servers: ReadonlySet<Server>;
  /** Each request makes these calls, one after the other. */
  readonly calls: readonly Source[];
}

export interface Model {
  readonly clients: readonly Client[];
  readonly applications: readonly Application[];
  /** Draws the queues' arrivals and completions. */
  readonly random: Random;
  coresOf(node: string): number;
}

/** The kernel lets no program starve altogether. */
const coresMin = 0.001;

/** In a steady state, one step can stand for several equal ones: it is counted `times` over. */
export function stepModel(
  { clients, applications, random, coresOf }: Model,
  nowMs: number,
  ms: number,
  times = 1,
): void {
  const programs = applications.flatMap(({ servers, calls }) => {
    const outlook = calls.map(({ caller }) => caller.outlook).reduce(inSequence, noCalls);
    return [...servers].map((server) => ({ server, outlook }));
  });
  for (const { server } of programs) {
    server.arrivals = 0;
    server.pacedArrivals = 0;
  }

  for (const client of clients) client.caller.send(nowMs, ms, client.rateAt(nowMs) * ms, client.spread(), times);
  for (const { servers, calls } of applications) {
    // A call is made only if those before it succeeded.
    let requests = [...servers].reduce((sum, { throughput }) => sum + throughput * ms, 0);
    const pacedShare = saturatedShare([...servers]);
    for (const { caller, spreadFrom } of calls) {
      // Idle programs count a little, so that their calls' outlook stays current.
      const spread = blend([...servers].map(({ node, throughput }) => [spreadFrom(node), throughput + 1e-12]));
      caller.send(nowMs, ms, requests, spread, times);
      for (const [to, share] of spread) if (typeof to !== 'string') to.pacedArrivals += requests * pacedShare * share;
      requests *= caller.outlook.success;
    }
  }
  for (const [node, onNode] of Map.groupBy(programs, ({ server }) => server.node)) {
    const claims = onNode.map(({ server, outlook }) => server.claim(nowMs, ms, outlook));
    const cores = availableCores(coresOf(node), claims);
    onNode.forEach(({ server, outlook }, i) =>
      server.step(nowMs, ms, outlook, Math.max(coresMin, cores[i] ?? 0), random, times),
    );
  }
  for (const { caller } of [...clients, ...applications.flatMap(({ calls }) => calls)]) caller.receive(nowMs);
}

/** The share of their throughput that comes from programs at their limit. */
function saturatedShare(servers: readonly Server[]): number {
  const saturated = servers.filter(({ throughput, capacity }) => throughput >= 0.99 * capacity);
  return sum(saturated.map(({ throughput }) => throughput)) / sum(servers.map(({ throughput }) => throughput)) || 0;
}

const inSequence = (first: Calls, then: Calls): Calls => ({
  success: first.success * then.success,
  whenSuccessful: plus(first.whenSuccessful, then.whenSuccessful),
  meanMs: first.meanMs + first.success * then.meanMs,
});

/** The weighted mean of spreads. Without any, attempts are lost. */
export function blend(weighted: readonly (readonly [Spread, number])[]): Spread {
  const weights = new Map<Spread, number>();
  for (const [spread, weight] of weighted) weights.set(spread, (weights.get(spread) ?? 0) + weight);
  const [first = new Map([['lost', 1] as const])] = weights.keys();
  if (weights.size <= 1) return first;
  const total = weighted.reduce((sum, [, weight]) => sum + weight, 0);
  const shares = new Map<Destination, number>();
  for (const [spread, weight] of weights) {
    for (const [to, share] of spread) shares.set(to, (shares.get(to) ?? 0) + (share * weight) / total);
  }
  return shares;
}
