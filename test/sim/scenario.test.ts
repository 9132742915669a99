// Scenarios from the file to the report: measures, faults, expectations, mistakes and outputs.

import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse as parseCsv } from 'csv-parse/sync';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse, stringify } from 'yaml';
import { z } from 'zod';
import { createRandom } from '../../cluster/random.ts';
import { BadInput, runScenario, scenarioCsv, scenarioJsonSchema, scenarioPage, scenarioText } from '../../sim/index.ts';
import { createTally } from '../../sim/scenario/runner/judging/tally.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { budget, on, workload } from './manifests.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-scenario-'));
test.after(() => rmSync(dir, { recursive: true }));

function write(name, content) {
  writeFileSync(join(dir, name), content);
  return join(dir, name);
}

const base = { duration: '30s', nodes: [{ count: 3 }], manifests: [workload('web', 3)] };
const run = (changes, options) => runScenario({ ...base, ...changes }, options);
const kill = [{ at: '1s', kill: 'node node-2' }];
const between = (value, low, high) => assert.ok(value >= low && value <= high, `${value} is not in ${low}..${high}`);

test('measures are the integrals and intervals of the replica counts', () => {
  const tally = createTally(0, { desired: 2, ready: 2, reported: 2 });
  tally.blame(1000);
  tally.count(1000, { desired: 2, ready: 0, reported: 2 }, true);
  tally.count(4000, { desired: 2, ready: 0, reported: 0 }, true);
  tally.bound(9000);
  tally.bound(9500);
  tally.count(11_000, { desired: 2, ready: 1, reported: 1 }, false);
  tally.count(13_000, { desired: 2, ready: 2, reported: 2 }, false);
  const { timeline, ...measures } = tally.measures(20_000);
  assert.equal(measures, {
    replicas: 2,
    minReady: 0,
    downtimeSeconds: 10,
    replicaSecondsMissing: 22,
    detectSeconds: 3,
    bindSeconds: 8.5,
    readySeconds: 12,
    recovered: true,
    podsMoved: 2,
    budgetViolations: 1,
  });
});

test('a replica is lost when its node dies, and returns after detection, eviction and start-up', async () => {
  const changes = { faults: kill, images: [{ startup: '7s' }], expect: [{ app: 'web', minReady: 2, maxPodsMoved: 0 }] };
  const result = await run(changes);
  const [web] = result.applications;
  assert.equal(web.timeline[1], { at: 1, ready: 2, desired: 3 });
  between(web.bindSeconds - web.detectSeconds, 4, 6);
  between(web.readySeconds - web.bindSeconds, 7, 7.5);
  assert.equal([result.passed, ...result.expectations.map(({ passed }) => passed)], [false, true, false]);
  assert.equal(await run(changes), result);
});

test('timings delay detection and eviction', async () => {
  const {
    applications: [web],
  } = await run({ duration: '1m', faults: kill, timings: { nodeGrace: '20s', toleration: '15s' } });
  between(web.detectSeconds, 20, 26);
  between(web.bindSeconds - web.detectSeconds, 14, 16);
});

test('a reboot too short to be detected still counts, and a short crash or pause does not', async () => {
  const {
    applications: [web],
  } = await run({
    manifests: [workload('web', 1, on('node-2'))],
    timings: 'kubernetes',
    faults: ['crash', 'pause', 'isolate', 'kill'].map((action, i) => ({
      at: `${i * 4}s`,
      for: '1s',
      [action]: 'node node-2',
    })),
  });
  assert.equal(
    web.timeline.slice(0, 4).map(({ at, ready }) => [at, ready]),
    [
      [0, 1],
      [8, 0],
      [9, 1],
      [12, 0],
    ],
  );
  assert.ok(web.recovered && web.downtimeSeconds >= 4 && web.podsMoved === 0);
});

test('without a quorum nothing is replaced or applied', async () => {
  const result = await run({
    faults: [{ at: '10s', kill: ['node node-1', 'node node-2'] }],
    changes: [{ at: '20s', apply: [workload('web', 4)] }],
    expect: [{ app: '*', recoversWithin: '1h' }],
  });
  between(result.secondsWithoutQuorum, 19.9, 20);
  assert.is(result.applications[0].replicaSecondsMissing, 40);
  assert.is(result.expectations[0].actual, 'never');
  assert.match(result.warnings[0], 'the change at 20 s was not applied');
});

test('a budget blocks a drain, but not a power cut', async () => {
  const {
    applications: [web],
    warnings,
  } = await run({
    manifests: [workload('web', 3), budget('web', { maxUnavailable: 0 })],
    faults: [
      { at: '1s', for: '7s', drain: 'node node-1' },
      { at: '10s', kill: 'node node-2' },
    ],
  });
  assert.equal([web.timeline[1].at, web.budgetViolations], [10, 1]);
  assert.match(warnings[0], 'the drain of node-1 did not finish');
});

test('taints and extended resources decide placement, and a pod that cannot start is explained', async () => {
  const gpu = { container: { resources: { limits: { 'example.com/gpu': 1 } } } };
  const { placements, warnings, unready } = await run({
    duration: '1s',
    nodes: [
      { name: 'plain' },
      { name: 'gpu', resources: { 'example.com/gpu': 1 }, taints: [{ key: 'gpu', effect: 'NoSchedule' }] },
    ],
    manifests: [workload('web', 2), workload('train', 2, { tolerations: [{ key: 'gpu', operator: 'Exists' }] }, gpu)],
  });
  assert.equal(Object.values(placements), ['gpu', 'plain', 'plain']);
  assert.equal(unready, [{ application: 'train', warning: warnings[0] }]);
  assert.match(warnings[0], /train had 1 of 2 replicas ready.*Insufficient example.com\/gpu/);
});

test('a run says if its time ends before the cluster has settled', async () => {
  const faults = [{ at: '1s', kill: 'node node-2', for: '1m' }];
  assert.is((await run({ duration: '3s', untilSettled: true, faults })).isUnsettled, true);
  assert.is((await run({ untilSettled: true })).isUnsettled, undefined);
});

test('the examples match the JSON Schema, and maintenance stays within its budget', async () => {
  const schema = z.fromJSONSchema(scenarioJsonSchema());
  assert.not(schema.safeParse({ nodes: [{ cpus: 1 }] }).success);
  for (const name of ['zone-outage', 'maintenance', 'flaky-nodes', 'python-policy']) {
    const file = `examples/scenarios/${name}.yaml`;
    schema.parse(parse(readFileSync(file, 'utf8')));
    await loadScenario(file);
  }
  const result = await runScenario('examples/scenarios/maintenance.yaml');
  assert.ok(result.passed && result.warnings.length === 0, scenarioText(result));
});

test("a manifest's version may have hyphens", async () => {
  const apiVersion = 'db.example.com/v1-7-0';
  const { manifests } = await loadScenario({
    nodes: [{ count: 1 }],
    manifests: [{ apiVersion, kind: 'Db', metadata: { name: 'a' } }],
  });
  assert.is(manifests[0].object.apiVersion, apiVersion);
});

const withField = (from, to) => stringify(workload('web', 1), { aliasDuplicateObjects: false }).replace(from, to);

for (const [lines, expected, manifest = ''] of [
  ['fault: []', 's.yaml:3: fault: unknown field'],
  ['duration: 5s', 's.yaml:3: duration: this key appears twice'],
  ['faults:\n- kill: leader\n  at: 30', 's.yaml:5: faults[0].at: expected a duration with a unit'],
  ['faults:\n- at: 0s\n  kill: zone b', 's.yaml:5: faults[0].kill: there is no zone "b"; choose from a'],
  ['faults: [{at: 1m, kill: all}]', 's.yaml:3: faults[0].at: the run ends at 1s'],
  ['expect: [{minReady: 1}]', 's.yaml:3: expect[0]: "minReady" needs "app"'],
  ['expect: [{app: wbe, minReady: 1}]', 's.yaml:3: expect[0].app: there is no application "wbe"'],
  ['manifests: [gone.yaml]', 's.yaml:3: manifests[0]: cannot read'],
  ['controllers: [{program: ls}]', 's.yaml:3: controllers[0].program: expected array'],
  ['controllers: [{modul: a.ts}]', 's.yaml:3: controllers[0]: give "module" or "program"'],
  ['controllers: [{module: gone.ts}]', 's.yaml:3: controllers[0].module: cannot load'],
  ['manifests: [m.yaml]', 'm.yaml:6: spec.replicas: ', withField('replicas: 1', 'replicas: -1')],
  ['manifests: [m.yaml]', 'm.yaml:6: spec.replica: ', withField('replicas', 'replica')],
  ['manifests: [m.yaml]', 'm.yaml:6: spec.replicas: ', withField('replicas: 1', 'replicas: two')],
  ['manifests: [m.yaml]', 'm.yaml:17: spec.template.spec.containers[0].imag: ', withField('image', 'imag')],
  ['manifests: [m.yaml]', 'm.yaml:2: kind: no matches', withField('Deployment', 'Deploy')],
  [
    'manifests: [m.yaml]',
    'm.yaml:4: data.tolerationSeconds: ',
    'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: shoal-timings, namespace: kube-system}\ndata: {tolerationSeconds: 5m}',
  ],
]) {
  test(`a mistake is reported as ${expected}`, async () => {
    write('m.yaml', manifest);
    const error = await runScenario(write('s.yaml', `nodes: [{zones: [a]}]\nduration: 1s\n${lines}\n`)).catch((e) => e);
    assert.instance(error, BadInput, error.message);
    assert.match(error.message, expected, error.message);
  });
}

test('a damaged file loads or is reported with a line, and never crashes the reader', async () => {
  const words = readFileSync('examples/scenarios/zone-outage.yaml', 'utf8').replace('shop.yaml', '').split(/\b/);
  const junk = ['', 'null', '-1', '1e99', '[]', '{}', 'no', '*x', '\t', '\n', 'constructor', '"'];
  const random = createRandom(1);
  for (let round = 0; round < 300; round += 1) {
    const file = write('s.yaml', words.with(random.below(words.length), junk[random.below(junk.length)]).join(''));
    await loadScenario(file).catch((error) => assert.match(error.message, /s\.yaml:\d+: /, error.stack));
  }
});

test('names stay text in the page, the CSV and the terminal', async () => {
  const name = '=1+1,"<script>\u001b[2J';
  const result = await run({ name, duration: '1s' });
  assert.not.match(scenarioPage(result), '<script>');
  assert.not.match(scenarioText(result), '\u001b');
  assert.is(parseCsv(scenarioCsv([result]), { columns: true })[0].scenario, `'${name}`);
});

test('the command prints a row for each seed, writes the page, and exits with 1 on a failed expectation', () => {
  const file = write(
    'cli.json',
    JSON.stringify({ ...base, duration: '5s', faults: kill, expect: [{ app: 'web', minReady: 3 }] }),
  );
  const flags = ['--seeds', '4..5', '--keep-going', '-o', 'csv', '--page', join(dir, 'page.html')];
  const { status, stdout } = spawnSync(process.execPath, ['sim/main.ts', 'run', file, ...flags]);
  assert.is(status, 1);
  assert.equal(
    parseCsv(stdout, { columns: true }).map(({ seed, minReady }) => [seed, minReady]),
    [
      ['4', '2'],
      ['5', '2'],
    ],
  );
  assert.match(readFileSync(join(dir, 'page.html'), 'utf8'), /Ready replicas of web[^]*kill node node-2/);
});

test.run();
