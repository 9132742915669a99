// A node's samples, from its readings through its files to the lines of a graph.

import { once } from 'node:events';
import { appendFileSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createUsageSampler } from '../../../../actors/agents/stats/history.ts';
import { gatherHistory } from '../../../../actors/member/serving/dashboard/history.ts';
import { usageHistoryLimits } from '../../../../cluster/limits/usage-history.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import { place } from '../../../../cluster/state/indexes.ts';
import { emptyContents } from '../../../../cluster/state/state.ts';
import { endsIn, fillingsIn, fitted, graphsOf, pathOf } from '../../../../runtime/dashboard/client/data/graphs.ts';
import { createUsageHistory } from '../../../../runtime/storage/usage-history.ts';
import { createRequestCounter } from '../../../../runtime/storage/usage-history/requests.ts';
import { openSampleFiles } from '../../../../runtime/storage/usage-history/sample-files.ts';

const minuteMs = 60_000;
const dayMs = 86_400_000;
const startMs = 20_000 * dayMs;

async function inFolder(work) {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-samples-'));
  await work(dir).finally(() => rmSync(dir, { recursive: true }));
}

function openNode(dir) {
  const waiting = new Map();
  const port = createUsageHistory({
    dir,
    deliver: ({ op, event }) => waiting.get(op)(event),
    warn: assert.unreachable,
  });
  const read = (scope, period, nowMs) =>
    new Promise((resolve) => {
      const op = `${waiting.size}`;
      waiting.set(op, resolve);
      port.read(op, scope, period, nowMs);
    });
  async function record(minute, sample) {
    const scopes = new Map([['shop', { 'service/web': sample }]]);
    port.record({ atMs: startMs + minute * minuteMs, observedMs: minuteMs, scopes, proxies: [], sites: new Map() });
    // Reads take their turn after what is being written.
    for (let turn = 0; turn < 2; turn++) await read('none', 'hours', startMs);
  }
  return { record, read, close: port.close };
}

test("two nodes' samples add up across a failover and a restart, and a gap stays a gap", () =>
  inFolder(async (dir) => {
    const nodes = { a: openNode(join(dir, 'a')), b: openNode(join(dir, 'b')) };
    const busy = { cpuMs: 30_000, memoryBytes: 100, restarts: 0 };
    for (let minute = 0; minute < 7; minute++) await nodes.a.record(minute, busy);
    await nodes.a.close();
    appendFileSync(join(dir, 'a', 'day-20000', 'shop.jsonl'), '\n[17280');
    nodes.a = openNode(join(dir, 'a'));
    for (let minute = 5; minute < 10; minute++)
      await nodes.b.record(minute, minute < 7 ? {} : { ...busy, memoryBytes: 80 });
    for (const minute of [20, 25]) await nodes.a.record(minute, { ...busy, restarts: 2, cause: 'out of memory' });

    const nowWallMs = startMs + 29 * minuteMs;
    async function get(node, path, respond) {
      const [, , scope, period] = path.split('/');
      respond(
        node in nodes ? { status: 200, body: await nodes[node].read(scope, period, nowWallMs) } : { status: 503 },
      );
    }
    const gather = (query) =>
      new Promise((resolve) => {
        const usual = { scope: 'shop', period: 'hours', nodes: ['a', 'b', 'c'], marks: [], maySee: () => true };
        gatherHistory({ get }, { ...usual, nowWallMs, ...query }, resolve);
      });
    const history = await gather();
    assert.equal(history.missingNodes, ['c']);
    const [cpu, memory, restarts] = graphsOf(history, 'service/web').map(({ values }) => values.slice(-6));
    assert.equal(cpu, [500, 500, null, null, 500, 500]);
    assert.equal(memory, [100, 100, null, null, 100, 100]);
    assert.equal(restarts, [0, 0, null, null, 2, 2]);
    assert.is(pathOf([5, null, 10], 10, 'line'), 'M0 50.0V50.0h1M2 0.0V0.0h1');
    assert.equal(endsIn(history), [
      { atMs: startMs + 20 * minuteMs, text: 'web ended 4 times in a row: out of memory' },
    ]);
    assert.is((await gather({ period: 'week' })).points[0].series['service/web'].cpuMs, 12 * 30_000);
    for (const scope of ['books', '..']) assert.equal((await gather({ scope })).points, []);
    assert.equal((await gather({ maySee: () => false })).points[0].series, {});
  }));

test('a day of 100 services with their volumes fits, and the files stay bounded whatever the clock says', () =>
  inFolder(async (dir) => {
    const files = openSampleFiles(dir);
    const service = {
      cpuMs: 123_456,
      requests: 12_345,
      errors: 12,
      restarts: 0,
      memoryBytes: 2e9,
      memoryLimitBytes: 4e9,
    };
    const series = Object.fromEntries(
      Array.from({ length: 100 }, (_, at) => [
        [`service/background-worker-${at}`, service],
        [`volume/uploads-${at}`, { diskBytes: 1e10, diskLimitBytes: 2e10 }],
      ]).flat(),
    );
    const append = (atMs) => files.append(new Map([['shop', { atMs, observedMs: 300_000, series }]]));
    const bytes = () => statSync(join(dir, 'day-20000', 'shop.jsonl')).size;
    await append(startMs);
    assert.ok(288 * bytes() < usageHistoryLimits.dayBytesMax, `${bytes()} bytes a sample`);
    for (let count = 0; count < 450; count++) await append(startMs);
    assert.ok(bytes() <= usageHistoryLimits.dayBytesMax && bytes() > 0.99 * usageHistoryLimits.dayBytesMax);
    for (const day of [1, 2, 9_000, 3, 4, 5, 6, 7, 8]) await append(startMs + day * dayMs);
    assert.equal(
      readdirSync(dir).sort(),
      [1, 2, 3, 4, 5, 6, 7, 8].map((day) => `day-${20_000 + day}`),
    );
  }));

test("requests are counted from Traefik's page, also across its restart, and not at all while it doesn't answer", async () => {
  const line = (code, count, backend = 'shop-web') =>
    `traefik_service_requests_total{code="${code}",method="GET",protocol="http",service="${backend}@kubernetes"} ${count}\n`;
  let page;
  const server = createServer((request, response) => (page === null ? request.destroy() : response.end(page)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const count = createRequestCounter(() => connect(server.address().port, '127.0.0.1'));
  const sites = new Map([['shop-web', { scope: 'shop', series: 'service/web' }]]);
  const seen = [];
  const grown = `# HELP\n${line(200, '1.00001e+06')}${line(404, 1)}${line(502, 4)}${line(500, 9, 'books-web')}`;
  for (page of [line(200, '1e+06'), grown, grown, line(503, 2), null, line(503, 900)])
    seen.push((await count({ proxies: ['sandbox'], sites })).scopes.get('shop')?.['service/web']);
  server.close();
  const counted = (requests, errors) => ({ requests, errors });
  assert.equal(seen, [undefined, counted(15, 4), counted(0, 0), counted(2, 2), undefined, undefined]);
});

test("a backend counts as full if Traefik answers 429, but not for the application's own 429", async () => {
  const line = (place, count) =>
    `traefik_${place}_requests_total{code="429",method="GET",protocol="http",` +
    `${place === 'router' ? 'router="websecure-shop@kubernetes",' : ''}service="shop-web-80@kubernetes"} ${count}\n`;
  let page;
  const server = createServer((_, response) => response.end(page));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const count = createRequestCounter(() => connect(server.address().port, '127.0.0.1'));
  const seen = [];
  // The counts of the route and of the backend. In the third reading, three answers are in only one of them.
  for (const [route, backend] of [
    [7, 0],
    [107, 100],
    [204, 200],
    [207, 200],
    [207, 200],
    [208, 200],
  ]) {
    page = line('router', route) + line('service', backend);
    seen.push((await count({ proxies: ['sandbox'], sites: new Map() })).fullBackends.join());
  }
  server.close();
  assert.equal(seen, ['', '', '', '', '', 'shop-web-80']);
});

test('visitors that a new Traefik turns away count, and so do those while it is too busy to answer', async () => {
  const line = (count) => `traefik_router_requests_total{code="429",method="GET",service="web@kubernetes"} ${count}\n`;
  let page;
  const server = createServer((request, response) => (page === null ? request.destroy() : response.end(page)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const count = createRequestCounter(() => connect(server.address().port, '127.0.0.1'));
  const seen = [];
  const readings = ['old', 'old 5', 'old 5', 'old', 'old 9', 'new 2', 'new 2', 'newer', 'newer 1'];
  for (const [sandbox, total] of readings.map((text) => text.split(' '))) {
    page = total === undefined ? null : line(total);
    seen.push((await count({ proxies: [sandbox], sites: new Map() })).fullBackends.length);
  }
  server.close();
  assert.equal(seen, [0, 0, 0, 0, 1, 1, 0, 0, 1]);
});

test("a reading has each service's CPU time, its largest replica without page cache, and why its containers ended", () => {
  const state = emptyContents('10.96.0.0/12');
  const put = (resource, object) => place(state, keyOf(resource, object), object);
  put(resources.namespaces, { metadata: { name: 'shop', uid: 'shop-uid' } });
  const labels = { 'app.kubernetes.io/managed-by': 'shoal-deploy', 'app.kubernetes.io/name': 'web' };
  const podOf = (name, restartCount) => ({
    metadata: { name, namespace: 'shop', uid: name, labels },
    spec: { nodeName: 'a', containers: [{ name: 'web' }] },
    status: { containerStatuses: [{ name: 'web', restartCount, lastState: { terminated: { reason: 'OOMKilled' } } }] },
  });
  const readings = [];
  let nowMs = 0;
  let running = [];
  let tick;
  const containers = () =>
    running.map(([id, cpuMs, heldBytes]) => ({ id, cpuUs: cpuMs * 1000, heldBytes, memoryBytes: heldBytes + 200 }));
  const services = {
    self: { name: 'a' },
    state: () => state,
    nowMs: () => nowMs,
    wallMs: () => nowMs,
    clock: { setTimeout: (work) => (tick = work) },
    host: { ports: { usageHistory: { record: (reading) => readings.push(reading) } } },
    runtime: (_, done) =>
      done({ ok: true, usage: { machine: { cpuUs: 0, memoryBytes: 1 }, containers: containers() } }),
  };
  const pods = () =>
    running.map(([id, , , startedAtMs = -1]) => ({
      pod: podOf(id, 0),
      containers: [{ fact: { id, name: 'web', state: 'running', startedAtMs } }],
    }));
  createUsageSampler(services, { pods, claimUses: () => [] }).start();
  function read(afterMs, restarts, ...now) {
    nowMs += afterMs;
    running = now;
    put(resources.pods, podOf('one', restarts));
    tick();
  }
  read(0, 7, ['one', 9_000, 10]);
  read(minuteMs, 8, ['one', 9_500, 30], ['two', 200, 20, 1]);
  read(3_600_000, 9, ['one', 99_000, 30]);
  assert.is(readings.length, 1);
  assert.equal(JSON.parse(JSON.stringify(readings[0].scopes.get('shop-uid'))), {
    'service/web': { cpuMs: 700, memoryBytes: 30, restarts: 1, cause: 'out of memory' },
  });
});

test('a volume that fills up is one event, also across a gap', () => {
  const points = [10, 99, undefined, 100, 50, 120].map((diskBytes, atMs) => ({
    atMs,
    series: { 'volume/data': { diskBytes, diskLimitBytes: 100 } },
  }));
  assert.equal(
    fillingsIn({ points }),
    [1, 5].map((atMs) => ({ atMs, text: 'The volume data reached its size' })),
  );
});

test('graphs begin just before the first sample or mark, unless a node has not answered', () => {
  const history = { fromMs: 0, toMs: 1_000, stepMs: 10, points: [{ atMs: 500 }], marks: [], missingNodes: [] };
  const variants = [{}, { marks: [{ atMs: 305 }] }, { points: [] }, { points: [{ atMs: 0 }] }, { missingNodes: ['a'] }];
  assert.equal(
    variants.map((each) => fitted({ ...history, ...each }).fromMs),
    [490, 290, 880, 0, 0],
  );
});

test.run();
