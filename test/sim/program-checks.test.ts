// Faults that wait for what programs print, checks of their output, and the commands that find and shrink a failure.

import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { explore, rehearse, runScenario } from '../../sim/index.ts';
import { stagesOf } from '../../sim/operator/stages.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { exploreUntilFound } from './first-finding.ts';
import { workload } from './manifests.ts';

const root = mkdtempSync(join(tmpdir(), 'shoal-program-checks-'));
test.after(() => rmSync(root, { recursive: true }));

// The second replica leads, and doesn't notice that its lease of 3 s has run out.
writeFileSync(
  join(root, 'web.mjs'),
  `if (process.env.HOSTNAME === 'web-1') {
    console.log('leading');
    let renewedAt = performance.now();
    setInterval(() => {
      console.log(performance.now() - renewedAt > 3000 ? 'STALE' : 'renewed');
      renewedAt = performance.now();
    }, 1000);
  } else setInterval(() => {}, 60_000);`,
);
const base = {
  root,
  duration: '12s',
  nodes: [{}],
  manifests: [workload('web', 2, {}, { kind: 'StatefulSet', serviceName: 'web' })],
  images: [{ program: 'web.mjs' }],
  expect: [{ neverPrints: 'STALE' }],
};

function sim(...args) {
  return spawnSync(process.execPath, [join(import.meta.dirname, '../../sim/main.ts'), ...args], {
    cwd: root,
    encoding: 'utf8',
  });
}

test("the manual's check of linearizability runs outside the checkout, and points at a stale read", async () => {
  writeFileSync(join(root, 'linearizable.mjs'), readFileSync('examples/assertions/linearizable.mjs'));
  writeFileSync(
    join(root, 'register.mjs'),
    `const say = (calledMs, operation) => console.log(JSON.stringify({ who: 'a', calledMs, returnedMs: calledMs + 1, operation }));
    say(0, { op: 'write', value: 'x', answer: 'ok' });
    setTimeout(() => say(8000, { op: 'read', value: process.env.HOSTNAME === 'stale-0' ? 'initial value' : 'x' }), 8000);
    setInterval(() => {}, 60_000);`,
  );
  async function verdictOn(name) {
    const manifests = [workload(name, 1, {}, { kind: 'StatefulSet', serviceName: name })];
    const expect = [{ module: 'linearizable.mjs' }];
    const { expectations } = await runScenario({ ...base, manifests, images: [{ program: 'register.mjs' }], expect });
    return expectations.find(({ expected }) => expected.includes('linearizable'));
  }
  assert.is((await verdictOn('sound')).passed, true);
  const { actual, at } = await verdictOn('stale');
  assert.equal([actual, at > 0 && at <= 8], ['no order explains {"op":"read","value":"initial value"}', true]);
});

test('a fault hits the pod that printed a line, and a module sees the true times', async () => {
  let seen = [];
  const result = await runScenario({
    ...base,
    faults: [
      { at: '0s', degrade: 'all', by: { clockAhead: '1h' } },
      { at: '1s', when: { prints: 'leading' }, crash: 'that pod' },
      { at: '1s', when: { printed: 'leading' }, pause: 'that pod', for: '4s' },
      { at: '7s', when: { prints: 'renewed' }, after: '250ms', isolate: 'that pod', for: '1s' },
    ],
    expect: [...base.expect, { module: (lines) => void (seen = seen.length === 0 ? lines : seen) }],
  });
  const [, pause, isolate] = result.faults;
  assert.equal([pause.target, pause.from, isolate.target], ['pod web-1', 1, 'pod web-1']);
  assert.ok(Math.abs(isolate.from - 0.25 - seen.find(({ at }) => at >= 7).at) < 0.002);
  const stale = seen.find(({ text }) => text === 'STALE');
  assert.ok(stale.at >= 5 && stale.at < 5.1, `${stale.at}`);
  assert.equal([stale.pod, stale.labels.app, result.passed, result.repeats], ['web-1', 'web', false, true]);
  assert.equal(result.warnings, [
    'the fault "crash that pod" never began: no pod printed "leading" after 1 s; "printed" takes earlier lines',
  ]);
  assert.equal(result.notes, ['the check "recovery" was not judged: a fault never ends']);
});

test('two rules that wait for the same line both begin', async () => {
  const rule = { at: '1s', when: { prints: 'renewed' }, degrade: 'that pod', for: '1s' };
  const faults = [{ latency: '1s' }, { disk: 'full' }].map((by) => ({ ...rule, by }));
  assert.is((await runScenario({ ...base, duration: '4s', faults })).faults.length, 2);
});

test('a rehearsal loads no check, and an operator test refuses those that it would not judge', async () => {
  writeFileSync(join(root, 'throws.mjs'), "throw new Error('loaded');");
  const scenario = { ...base, expect: [{ module: 'throws.mjs' }] };
  assert.is((await rehearse(scenario, { workers: 1, fixes: false })).applications.length, 1);
  assert.match(await runScenario(scenario).catch(({ message }) => message), /cannot load .*throws.mjs: loaded/);
  for (const expect of [{ prints: 'a' }, { neverPrints: 'a' }, ...scenario.expect]) {
    const loaded = await loadScenario({ ...base, expect: [expect] });
    assert.throws(() => stagesOf(loaded), /expect\[0\]: an operator test doesn't judge/);
  }
});

test('a search pauses the leader by itself', async () => {
  const { findings } = await exploreUntilFound(base);
  assert.equal(
    findings[0].scenario.faults.map(({ pause }) => pause),
    ['pod default/web-1'],
  );
  assert.is(findings[0].result.repeats, true);
});

test('a program that a fault makes spin is a finding', async () => {
  const spins =
    'let last = Date.now(); setInterval(() => { if (Date.now() - last > 3000) for (;;); last = Date.now(); }, 1000);';
  writeFileSync(join(root, 'spins.mjs'), `if (process.env.HOSTNAME === 'web-1') console.log('leading');\n${spins}`);
  process.env.SHOAL_SIM_COMPUTE_SECONDS = '3';
  try {
    const { findings, runs } = await explore(
      { ...base, images: [{ program: 'spins.mjs' }] },
      { runs: 3, workers: 1, faults: 6 },
    );
    assert.equal([runs, findings.length], [3, 1]);
    assert.match(findings[0].failures[0].message, /^the run ends early: .*web-\d/);
  } finally {
    delete process.env.SHOAL_SIM_COMPUTE_SECONDS;
  }
});

test('seeds stay in order, and the lowest that fails is saved with its one fault', () => {
  writeFileSync(join(root, 'check.mjs'), "export default (lines) => !lines.some(({ text }) => text === 'STALE');");
  const faults = [
    { at: '1s', pause: 'pod web-0', for: '1s' },
    { every: '4s', until: '5s', pause: 'pod app=web', for: '4s..6s' },
  ];
  writeFileSync(
    join(root, 'web.yaml'),
    JSON.stringify({ ...base, root: '.', faults, expect: [{ module: 'check.mjs' }] }),
  );
  const found = sim('run', 'web.yaml', '--seeds', '20', '--jobs', '2', '-o', 'json', '--save', 'out/bug.yaml');
  const results = found.stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  assert.is(found.status, 1, found.stderr);
  assert.equal(
    results.map(({ seed, passed }) => [seed, passed]),
    results.map((_, i) => [i + 1, i < results.length - 1]),
  );
  assert.equal(results.at(-1).verdict, { outcome: 'failed', exitCode: 1, problems: [] });
  const saved = parse(readFileSync(join(root, 'out/bug.yaml'), 'utf8'));
  assert.ok(results.at(-1).faults.length > 1);
  assert.equal([saved.seed, saved.faults.length], [results.length, 1]);
  const again = sim('run', 'out/bug.yaml', '--trace');
  // This seed freezes the program at work, so the line of that turn appears only after the pause.
  assert.match(again.stdout, /FAULT +end of pause pod web-1 \(node\)\n.* web-1 +renewed\n.* web-1 +STALE/);
  assert.is(again.status, 1);
});

test("saving a run that can't shrink prints its output once", () => {
  const faults = [{ at: '2s', pause: 'pod web-1', for: '4s' }];
  writeFileSync(join(root, 'one.yaml'), JSON.stringify({ ...base, root: '.', faults }));
  const { stdout, stderr } = sim('run', 'one.yaml', '--jobs', '1', '--save', 'out/one.yaml');
  assert.match(stderr, 'Saved out/one.yaml');
  assert.is((stdout + stderr).match(/^Output.*:$/gm).length, 1, stdout + stderr);
});

test('a scenario from a pipe runs for several seeds', () => {
  const script = `echo '{nodes: [{}], duration: 1s}' | "$0" sim/main.ts run /dev/stdin --seeds 2 --jobs 2`;
  assert.match(
    spawnSync('sh', ['-c', script, process.execPath], { encoding: 'utf8' }).stderr,
    '2 seeds run; all passed',
  );
});

test('Ctrl-C prints the tally of the seeds so far, and writes a page that says so', async () => {
  const file = join(root, 'many.yaml');
  writeFileSync(file, '{nodes: [{}], duration: 1s}');
  const flags = ['--seeds', '10000', '--jobs', '1', '-o', 'csv', '--page', join(root, 'many.html')];
  const child = spawn(process.execPath, ['sim/main.ts', 'run', file, ...flags]);
  child.stdout.once('data', () => child.kill('SIGINT'));
  assert.match((await child.stderr.toArray()).join(''), /Interrupted after \d+ of 10000 seeds; none failed so far/);
  assert.match(readFileSync(join(root, 'many.html'), 'utf8'), 'Interrupted');
});

test('a scenario is never saved over itself', () => {
  writeFileSync(join(root, 'own.yaml'), 'nodes: [{}]');
  const { status, stderr } = sim('shrink', 'own.yaml', '--out', './own.yaml');
  assert.equal([status, stderr], [2, 'sim: ./own.yaml is the scenario itself; save under another name\n']);
});

test.run();
