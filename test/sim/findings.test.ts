// What the commands do with a user's failure: they save, explain, replay and report it.

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { thisRelease } from '../../cluster/release.ts';
import { explore, runScenario } from '../../sim/index.ts';

const root = mkdtempSync(join(tmpdir(), 'shoal-findings-'));
test.after(() => rmSync(root, { recursive: true }));

const main = resolve('sim/main.ts');
const sim = (...args) => spawnSync(process.execPath, [main, ...args], { cwd: root, encoding: 'utf8' });
const read = (name) => readFileSync(join(root, name), 'utf8');

function scenarioOf(name, code, rest) {
  writeFileSync(join(root, `${name}.cjs`), `const fs = require('node:fs');\n${code}\nsetInterval(() => {}, 1000);`);
  const containers = [{ name, image: name, volumeMounts: [{ name: 'data', mountPath: '/data' }] }];
  const spec = { containers, volumes: [{ name: 'data', hostPath: { path: '/srv' } }] };
  const manifests = [{ apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec }];
  const faults = [{ at: '1s', kill: 'node server', for: '1s' }];
  const images = [{ program: `${name}.cjs` }];
  const scenario = { duration: '10s', nodes: [{ name: 'server' }], images, manifests, faults, ...rest };
  writeFileSync(join(root, `${name}.yaml`), JSON.stringify(scenario));
  return { ...scenario, root };
}

const forgets = scenarioOf(
  'forgets',
  `const files = ['a', 'b', 'c', 'd'].map((name) => '/data/' + name);
  if (!fs.existsSync(files[0])) {
    for (const file of files) fs.writeFileSync(file, 'old', { flush: true });
    for (const file of files) fs.writeFileSync(file, 'new', { flag: 'r+' });
  } else if (files.some((file) => fs.readFileSync(file, 'utf8') !== 'new')) console.log('LOST');`,
  { expect: [{ neverPrints: 'LOST' }] },
);

test("a search names a finding's cause, and the saved file replays and has a page", () => {
  const found = sim('explore', 'forgets.yaml', '--runs=1', '--jobs=1', '--page=search.html');
  assert.is(found.status, 1, found.stderr);
  assert.match(found.stdout, /^Cause, in forgets at .*power cut/m);
  assert.match(read('search.html'), /id="cause".*findings\/1.yaml/s);
  const { recorded } = parse(read('findings/1.yaml'));
  assert.equal(recorded, { release: thisRelease.version, node: process.version, violation: 'no pod prints "LOST"' });
  const replayed = sim('replay', 'findings/1.yaml');
  assert.equal([replayed.status, /^Cause, in forgets/m.test(replayed.stdout)], [1, true], replayed.stderr);
  assert.is(sim('replay', 'findings/1.yaml', '--page=one.html').status, 1);
  assert.match(read('one.html'), 'id="cause"');
});

test('a search stops looking for a cause when that budget is spent', async () => {
  const { findings, verdict } = await explore(forgets, { runs: 1, explainMs: 0 });
  assert.equal([verdict.outcome, findings[0].result.diagnosis], ['failed', undefined]);
  assert.match(findings[0].result.warnings.join(), 'the search for the cause was cut short');
});

test('a run that ends early has printed its trace by then, and fails in JUnit', async () => {
  scenarioOf(
    'spins',
    `if (fs.existsSync('/data/up')) for (;;);
    fs.writeFileSync('/data/up', '', { flush: true });
    console.log('serving');`,
  );
  const env = { ...process.env, SHOAL_SIM_COMPUTE_SECONDS: '2' };
  const child = spawn(process.execPath, [main, 'run', 'spins.yaml', '--trace', '--junit=r.xml'], { cwd: root, env });
  const [lines, [status]] = await Promise.all([child.stdout.toArray(), once(child, 'exit')]);
  assert.match(
    lines.join(''),
    /set-up +spins +serving\n +1\.\d+ s +FAULT +kill node server\n.* end of kill node server\n$/,
  );
  assert.is(status, 2);
  assert.match(read('r.xml'), /errors="1".*has computed for 2 s/s);
});

test('Ctrl-C in a single run is an error in JUnit', async () => {
  scenarioOf('long', "console.log('serving'); setInterval(() => {}, 10);", { duration: '24h', faults: [] });
  const child = spawn(process.execPath, [main, 'run', 'long.yaml', '--trace', '--junit=long.xml'], { cwd: root });
  child.stdout.once('data', () => child.kill('SIGINT'));
  assert.equal(await once(child, 'exit'), [null, 'SIGINT']);
  assert.match(read('long.xml'), /errors="1".*it was interrupted/s);
});

test("a failure that can't be written is not said to be saved", () => {
  const scenario = { duration: '1s', nodes: [{}], expect: [{ module: 'fails.mjs' }] };
  writeFileSync(join(root, 'fails.mjs'), 'export default () => false;');
  writeFileSync(join(root, 'fails.yaml'), JSON.stringify(scenario));
  const { status, stderr } = sim('run', 'fails.yaml', '--save=fails.mjs/bug.yaml');
  assert.match(stderr, 'cannot write fails.mjs/bug.yaml');
  assert.equal([status, /saved/i.test(stderr)], [2, false]);
});

test('a compose file stands for its project', async () => {
  const file = join(root, 'compose.yaml');
  writeFileSync(file, 'services: {web: {image: web}}');
  for (const play of [runScenario, explore])
    assert.match(await play(file).catch(String), 'to run it as a compose project, pass --run-images');
});

test.run();
