// The traffic model against queueing formulas, and against a simulation of single requests.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../../../cluster/random.ts';
import { Caller } from '../../../../../sim/world/traffic/caller.ts';
import { availableCores } from '../../../../../sim/world/traffic/cpu.ts';
import { advanceMean } from '../../../../../sim/world/traffic/mean-queue.ts';
import { stepModel } from '../../../../../sim/world/traffic/model.ts';
import { emptyQueue } from '../../../../../sim/world/traffic/queue.ts';
import { Server } from '../../../../../sim/world/traffic/server.ts';

const noRetries = { max: 0, backoffMs: 0, backoffMsMax: 0, jitter: 0, budget: Infinity };
const newCaller = (timeoutMs = 1e7, retries = {}) => new Caller({ timeoutMs, retries: { ...noRetries, ...retries } });
const newServer = (program) =>
  new Server(
    { cpuMs: 0, queue: 1e6, baseCores: 0, warmUp: { ms: 0, slowdown: 1, cores: 0 }, ...program },
    'node',
    -Infinity,
  );

/** `rateAt` is in requests a second. `heldBy` gives a server's mean length. */
function run(caller, to, rateAt, seconds, { applications = [{ servers: new Set([to]), calls: [] }], seed = 1 } = {}) {
  const spread = new Map([[to, 1]]);
  const clients = [{ caller, spread: () => spread, rateAt: (ms) => rateAt(ms / 1000) / 1000 }];
  const model = { clients, applications, random: createRandom(seed), coresOf: () => 64 };
  const servers = applications.flatMap((each) => [...each.servers]);
  const held = new Map();
  for (let ms = 0; ms < seconds * 1000; ms += 100) {
    stepModel(model, ms, 100);
    for (const server of servers) held.set(server, (held.get(server) ?? 0) + server.queue.length / (seconds * 10));
  }
  return { ...caller.counts, heldBy: (server) => held.get(server) };
}

function near(actual, expected, what, tolerance = 0.05) {
  assert.ok(Math.abs(actual - expected) <= tolerance * expected, `${what}: ${actual}, expected ${expected}`);
}

/** The chances of 0 to `places` requests in an M/M/c/K queue. */
function stateChances(offered, servers, places) {
  const logs = [0];
  for (let n = 1; n <= places; n++) logs.push(logs[n - 1] + Math.log(offered / Math.min(n, servers)));
  const top = logs.reduce((a, b) => Math.max(a, b));
  const total = logs.reduce((sum, log) => sum + Math.exp(log - top), 0);
  return logs.map((log) => Math.exp(log - top) / total);
}

/** The share of an M/M/c queue's requests that take longer than `t` service times. */
function lateShare(offered, servers) {
  const waits = stateChances(offered, servers, servers + 5_000)
    .slice(servers)
    .reduce((a, b) => a + b);
  const spare = servers - offered;
  return (t) => (1 - waits) * Math.exp(-t) + (waits * (spare * Math.exp(-t) - Math.exp(-spare * t))) / (spare - 1);
}

/** The time that the share `quantile` of an M/M/c queue's requests stay under, in service times. */
function sojournQuantile(offered, servers, quantile) {
  const above = lateShare(offered, servers);
  let t = 0;
  while (above(t) > 1 - quantile) t += 0.001;
  return t;
}

const meanOf = (chances) => chances.reduce((sum, chance, n) => sum + chance * n, 0);
const stationOf = (servers, queue) => ({ servers, places: servers + queue, serviceMs: 20 });

function steadyMean(station, offered) {
  let queue = emptyQueue;
  for (let step = 0; step < 3_000; step++) queue = advanceMean(queue, station, offered * 50, 1_000);
  return queue;
}

// The last one draws in batches.
for (const [servers, utilization, timeMs] of [
  [1, 0.5, 10],
  [1, 0.9, 1],
  [2, 0.7, 20],
  [4, 0.8, 10],
  [16, 0.95, 10],
  [500, 0.99, 5],
]) {
  test(`one pod is an M/M/${servers} queue at a utilization of ${utilization}`, () => {
    const caller = newCaller();
    const server = newServer({ timeMs, concurrency: servers });
    const offered = servers * utilization;
    const { heldBy } = run(caller, server, () => (offered * 1000) / timeMs, 3_000);
    const length = meanOf(stateChances(offered, servers, servers + 5_000));
    near(steadyMean(stationOf(servers, 1e6), offered).length, length, 'the mean length', 0.001);
    near(heldBy(server), length, 'requests held');
    for (const quantile of [0.5, 0.9, 0.99]) {
      near(
        caller.latencies.quantileMs(quantile),
        sojournQuantile(offered, servers, quantile) * timeMs,
        `quantile ${quantile}`,
      );
    }
  });
}

for (const [servers, queue, utilization] of [
  [1, 0, 1],
  [1, 5, 0.9],
  [4, 4, 1],
  [8, 0, 0.7],
  [8, 20, 1.5],
  [100, 1000, 3],
  [100, 100, 1],
]) {
  test(`one pod is an M/M/${servers}/${servers + queue} queue at a utilization of ${utilization}`, () => {
    const server = newServer({ timeMs: 20, concurrency: servers, queue });
    const offered = servers * utilization;
    const { failed, requests, heldBy } = run(newCaller(), server, () => offered * 50, 2_000);
    const chances = stateChances(offered, servers, servers + queue);
    const mean = steadyMean(stationOf(servers, queue), offered);
    near(mean.refused, chances.at(-1), 'the mean share refused', 0.001);
    near(mean.length, meanOf(chances), 'the mean length', 0.001);
    near(failed / requests, chances.at(-1), 'share refused');
    near(heldBy(server), meanOf(chances), 'requests held');
  });
}

test('as many requests are late as in an M/M/c queue', () => {
  for (const [servers, utilization, serviceTimes] of [
    [1, 0.6, 10],
    [1, 0.8, 15],
    [4, 0.8, 5],
    [16, 0.95, 5],
  ]) {
    const offered = servers * utilization;
    const server = newServer({ timeMs: 20, concurrency: servers });
    const { failed, requests } = run(newCaller(20 * serviceTimes), server, () => offered * 50, 6_000);
    near(failed / requests, lateShare(offered, servers)(serviceTimes), `M/M/${servers} at ${utilization}`, 0.15);
  }
});

// Request by request, 2, 20 and 40 of 40 such runs end in a storm.
test('a burst starts a retry storm rarely at 60% load, often at 70% and always at 80%', () => {
  const storms = (rate, seeds) =>
    Array.from({ length: seeds }, (_, seed) => {
      const server = newServer({ timeMs: 20, concurrency: 1, queue: 1_000 });
      return run(newCaller(500, { max: 3 }), server, () => rate, 900, { seed });
    }).filter(({ succeeded, requests }) => succeeded < 0.9 * requests).length;
  const [low, middle, high] = [storms(30, 10), storms(35, 30), storms(40, 10)];
  assert.ok(low <= 1 && middle >= 6 && middle <= 24 && high === 10, `${low} of 10, ${middle} of 30 and ${high} of 10`);
});

test("a queue's bursts don't add to those of the queue that it calls", () => {
  const web = newServer({ timeMs: 100, concurrency: 12 });
  const db = newServer({ timeMs: 10, concurrency: 1 });
  const toDb = new Map([[db, 1]]);
  const applications = [
    { servers: new Set([web]), calls: [{ caller: newCaller(), spreadFrom: () => toDb }] },
    { servers: new Set([db]), calls: [] },
  ];
  near(run(newCaller(), web, () => 70, 3_000, { applications }).heldBy(db), 0.7 / 0.3, 'requests at the database');
});

test('during and after a peak, as many requests time out as when each is simulated', () => {
  const rateAt = (seconds) => (seconds >= 10 && seconds < 20 ? 150 : 70);
  const random = createRandom(1);
  const exponential = (mean) => -mean * Math.log((random.u32() + 0.5) / 2 ** 32);
  const rounds = 40;
  let late = 0;
  let failed = 0;
  for (let round = 0; round < rounds; round++) {
    const freeAt = [0, 0, 0, 0];
    for (let now = 0; now < 60; now += exponential(1 / rateAt(now))) {
      const next = freeAt.indexOf(Math.min(...freeAt));
      freeAt[next] = Math.max(now, freeAt[next]) + exponential(0.04);
      if (freeAt[next] - now > 1) late += 1;
    }
    failed += run(newCaller(1000), newServer({ timeMs: 40, concurrency: 4 }), rateAt, 60, { seed: round }).failed;
  }
  near(failed, late, 'timeouts');
});

test('retries multiply attempts, within their budget', () => {
  const attempts = (retries) => {
    const counts = run(newCaller(100, retries), 'lost', () => 100, 300, { applications: [] });
    near(counts.failed, counts.requests, 'failures', 0.02);
    return counts.attempts / counts.requests;
  };
  near(attempts({ max: 3 }), 4, 'without a pause', 0.01);
  near(attempts({ max: 3, backoffMs: 500, backoffMsMax: 1000, jitter: 1 }), 4, 'with jitter', 0.01);
  near(attempts({ max: 3, budget: 0.2 }), 1.2, 'with a budget', 0.01);
});

test('a slow Service holds the threads of its callers, which then serve only as much as it does', () => {
  const web = newServer({ timeMs: 2, concurrency: 20, queue: 50 });
  const db = newServer({ timeMs: 10, concurrency: 2 });
  const toDb = new Map([[db, 1]]);
  const applications = [
    { servers: new Set([web]), calls: [{ caller: newCaller(), spreadFrom: () => toDb }] },
    { servers: new Set([db]), calls: [] },
  ];
  const { succeeded, heldBy } = run(newCaller(), web, () => 1000, 60, { applications });
  near(succeeded / 60, 200, 'requests served a second', 0.1);
  near(heldBy(db), 20, 'requests at the database', 0.2);
});

test('no request is lost or invented, whatever the sizes', () => {
  const random = createRandom(7);
  const anySize = (low, high) => low * (high / low) ** (random.u32() / 2 ** 32);
  for (let round = 0; round < 150; round++) {
    const timeMs = anySize(0.001, 1e5);
    const program = {
      timeMs,
      cpuMs: timeMs * random.below(2),
      concurrency: Math.round(anySize(1, 1e7)),
      queue: Math.floor(anySize(0.5, 1e7)),
    };
    const server = newServer(program);
    server.cpu = { weight: 1, limit: anySize(0.001, 100) };
    const caller = newCaller(anySize(1, 1e5));
    const rates = [anySize(0.001, 1e8), 0, anySize(0.001, 1e8)];
    const { requests, succeeded, failed, wasted, accepted } = run(
      caller,
      server,
      (seconds) => rates[Math.floor(seconds)],
      3,
    );
    const what = JSON.stringify({ program, rates });
    near(succeeded + failed, requests, what, 1e-6);
    assert.ok(wasted >= -1e-6 * accepted && wasted <= accepted * (1 + 1e-6), `wasted work of ${what}`);
    assert.ok(server.queue.length <= (program.concurrency + program.queue) * 1.001, `requests held by ${what}`);
  }
});

test('CPU goes by weight, and what one claim leaves goes to the others', () => {
  const claim = (weight, demand, limit = Infinity) => ({ weight, demand, limit });
  assert.equal(availableCores(4, [claim(1, 9), claim(3, 9)]), [1, 3]);
  assert.equal(availableCores(4, [claim(1, 9), claim(3, 1)]), [3, 3]);
  assert.equal(availableCores(4, [claim(1, 9), claim(3, 9, 0.5)]), [3.5, 0.5]);
});

test.run();
