// `shoal compose logs` costs what it prints, however often the services have been deployed.

import { EventEmitter } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../../cluster/random.ts';
import { lastLines } from '../../../../runtime/admin/compose/log-tail.ts';
import { managedByLabel, manager, serviceLabel } from '../../../../runtime/admin/deploy/translate/context.ts';
import { logs } from '../../../../runtime/cli/compose/logs.ts';
import { computer, runOn } from '../../../../runtime/client/computer.ts';
import { countRoundTrips, handshakes } from '../../../round-trips.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-logs-'));
const kubeconfig = join(dir, 'config');
writeFileSync(
  kubeconfig,
  JSON.stringify({
    clusters: [{ name: 'a', cluster: { server: 'https://api.invalid' } }],
    contexts: [{ name: 'a', context: { cluster: 'a' } }],
    'current-context': 'a',
  }),
);

const timeOf = (ms) => new Date(ms).toISOString().replace('Z', '000000Z');
const range = (length) => Array.from({ length }, (_, index) => index);

/** Each container logs one line, and overlaps with its successor. A node of 0.11.0 tells no sizes. */
async function logsOf({ services, updates, tellsSizes = true }, flags) {
  const runs = services.flatMap((service) =>
    range(updates).map((count) => ({
      id: `${service}${count}`,
      service,
      pod: `${service}-${count}`,
      startedAtMs: count * 60_000,
      ...(count < updates - 1 && { endedAtMs: count * 60_000 + 64_000, ...(tellsSizes && { lines: 1, bytes: 40 }) }),
    })),
  );
  function bodyOf({ pathname, searchParams }) {
    const run = runs.find(({ id }) => id === searchParams.get('run'));
    if (run !== undefined) return `${timeOf(run.startedAtMs)} ${run.pod}\n`;
    if (pathname.endsWith('/log')) return JSON.stringify(searchParams.has('node') ? runs : { nodes: ['a'], ends: [] });
    const deployments = services.map((name) => ({
      metadata: { name, labels: { [managedByLabel]: manager, [serviceLabel]: name } },
    }));
    return JSON.stringify({ metadata: {}, items: pathname.endsWith('/deployments') ? deployments : [] });
  }
  const { counts, exchange } = countRoundTrips(async (_endpoint, server, { path }, { isShared }) => {
    assert.ok(isShared, `${path} would need a connection of its own`);
    await tick();
    return Object.assign(new PassThrough(), { statusCode: 200, headers: {} }).end(bodyOf(new URL(path, server)));
  });
  let output = '';
  const stdout = Object.assign(new EventEmitter(), { write: (text) => Boolean((output += text)) || true });
  const all = { kubeconfig, anyCluster: true, projectName: 'shop', logPrefix: false, color: false, ...flags };
  await runOn({ ...computer(), exchange, process: { stdout } }, () => logs([], all));
  return { lines: output.trim().split('\n'), requests: counts.requests, roundTrips: counts.roundTrips + handshakes };
}

/** Answers the requests of a round together, once the command has sent all that it can. */
let round;
function tick() {
  round ??= (async () => {
    for (let turn = 0; turn < 10; turn++) await setImmediate();
    round = undefined;
  })();
  return round;
}

const podsOf = (services, counts) => services.flatMap((service) => counts.map((count) => `${service}-${count}`));

test('the last lines take the same requests after 30 deployments as after 300, in at most 15 round trips', async () => {
  const services = ['db', 'web', 'worker'];
  const few = await logsOf({ services, updates: 30 }, { tail: 20 });
  const many = await logsOf({ services, updates: 300 }, { tail: 20 });
  assert.equal(few.lines, podsOf(services, range(30).slice(-20)));
  assert.equal(many.lines, podsOf(services, range(300).slice(-20)));
  assert.equal([few.requests, few.roundTrips], [many.requests, many.roundTrips]);
  assert.equal([few.requests, few.roundTrips], [71, 8]);
});

test('a node that tells no sizes, and a whole log, cost no round trip for each deployment', async () => {
  const old = await logsOf({ services: ['web'], updates: 60, tellsSizes: false }, { tail: 20 });
  assert.equal(old.lines, podsOf(['web'], range(60).slice(-20)));
  const whole = await logsOf({ services: ['web'], updates: 60 }, {});
  assert.equal(whole.lines, podsOf(['web'], range(60)));
  assert.ok(Math.max(old.roundTrips, whole.roundTrips) <= 15, `${old.roundTrips} and ${whole.roundTrips}`);
});

test('the last lines are those of reading every log', async () => {
  const random = createRandom(1);
  for (let trial = 0; trial < 300; trial++) {
    const runs = range(random.below(100)).map((count) => {
      const ages = [...new Set(range(random.below(5)).map(() => random.below(4)))].sort();
      const log = ages.map((age) => ({ time: timeOf((count + age) * 1000 + count) }));
      const endedAtMs = random.below(10) === 0 ? undefined : (count + 4) * 1000;
      return { log, endedAtMs, lines: endedAtMs === undefined || random.below(4) === 0 ? undefined : log.length };
    });
    const count = random.below(30);
    const last = (list) => list.slice(Math.max(0, list.length - count));
    const found = await lastLines(runs, count, async ({ log }) => last(log));
    const times = (lines) => lines.map(({ time }) => time);
    assert.equal(times(found), last(times(runs.flatMap(({ log }) => log)).sort()), `trial ${trial}`);
  }
});

test.after(() => rmSync(dir, { recursive: true }));
test.run();
