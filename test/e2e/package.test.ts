// Installs the package outside the checkout, from a git URL and from a tarball, and runs it. Needs npm's registry.

import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { installedDescriptions } from '../../runtime/api/descriptions.ts';
import { thisRelease } from '../../cluster/release.ts';
import { buildRelease } from '../trials/hosts/release.ts';
import { until } from './cluster.ts';
import { hasNpmRegistry } from './npm-registry.ts';
import { beforeAll } from '../before-all.ts';

const root = join(import.meta.dirname, '..', '..');
const dir = mkdtempSync(join(tmpdir(), 'shoal-package-')), source = join(dir, 'source');
const env = {
  ...process.env, PATH: [dirname(process.execPath), process.env['PATH']].join(delimiter),
  npm_config_prefer_offline: 'true', npm_config_audit: 'false', npm_config_fund: 'false',
};
const run = async (cwd, program, ...args) => (await promisify(execFile)(program, args, { cwd, env })).stdout;

// `shoal dev --hello` uses fixed ports, so it gets a network namespace of its own.
const unshare = ['--net', ...process.getuid() === 0 ? [] : ['--map-root-user', '--mount']];
// In a user namespace the peer takes itself for root, so it needs a /run that it may write.
const setUp = `${process.getuid() === 0 ? '' : 'mount -t tmpfs tmpfs /run && '}ip link set lo up`;
const canIsolate = spawnSync('unshare', [...unshare, 'sh', '-c', setUp]).status === 0;

async function assertServesHello(shoal, cwd) {
  if (!canIsolate) return console.log('SKIP `shoal dev --hello`: this user can\'t create a network namespace');
  const script = `${setUp} && exec "$0" dev --hello --peers 2 --runtime process`;
  const dev = spawn('unshare', [...unshare, 'sh', '-c', script, shoal], { cwd, env }), exited = once(dev, 'exit');
  let output = '';
  for (const stream of [dev.stdout, dev.stderr]) stream.on('data', (data) => { output += data; });
  try {
    await until('shoal dev is up', () => output.includes('Ctrl-C') || dev.exitCode !== null, 180_000);
    assert.match(output, 'Hello from hello-');
    assert.match(output, /Dashboard:.* http:\/\/127\.0\.0\.1:6480\/#code=/);
  } finally {
    dev.kill();
    await exited;
  }
  assert.is(dev.exitCode, 0, output);
}

const hasRegistry = hasNpmRegistry();
if (!hasRegistry) console.log('SKIP installing the package: no npm registry is in reach');
const online = hasRegistry ? test : test.skip;

beforeAll(test, async () => {
  // A repository with the working tree as it is, committed or not.
  const generated = ['.git', 'node_modules', 'lib', '.shoal', '.sim', 'site/node_modules', 'site/pages', 'site/dist']
    .map((name) => join(root, name));
  cpSync(root, source, { recursive: true, filter: (path) => !generated.includes(path) });
  await run(source, 'git', 'init');
  for (const setting of ['core.compression', 'pack.window', 'gc.auto']) await run(source, 'git', 'config', setting, '0');
  await run(source, 'git', 'add', '--all');
  await run(source, 'git', '-c', 'user.name=test', '-c', 'user.email=test@example.test', 'commit', '-qm', 'Snapshot');
  symlinkSync(join(root, 'node_modules'), join(source, 'node_modules'));
});

test.after(() => rmSync(dir, { recursive: true }));

test('npx in a checkout runs the sources', async () => {
  assert.match(await run(source, 'npx', '--cache', join(dir, 'npx'), '--offline', 'shoal', '--version'), /^v\d+\.\d+\.\d+$/m);
  assert.not(existsSync(join(source, 'lib')));
});

const project = join(dir, 'project'), installed = join(project, 'node_modules', '.bin', 'shoal');

online('an install from the tarball serves the example, and simulates', async () => {
  await buildRelease(join(dir, 'release'), { npm: true });
  const tarball = `shoal-${thisRelease.version}.tgz`;
  assert.match(readFileSync(join(dir, 'release', 'SHA256SUMS'), 'utf8'), tarball);
  mkdirSync(project);
  writeFileSync(join(project, 'package.json'), '{}');
  await run(project, 'npm', 'install', join(dir, 'release', tarball));
  await assertServesHello(installed, project);
  // Node takes no TypeScript from node_modules, so the bindings come from lib/ here.
  const scenario = { nodes: [{ count: 1 }], duration: '5s', expect: [{ prints: 'checked' }, { neverPrints: 'failed' }],
    images: [{ program: 'node_modules/shoal/lib/sim/programs/bindings/self-test.js' }],
    manifests: [{ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'p' }, spec: { restartPolicy: 'Never', containers: [{ name: 'p', image: 'p' }] } }] };
  writeFileSync(join(project, 'programs.json'), JSON.stringify(scenario));
  assert.match(await run(project, installed, 'sim', 'run', 'programs.json'), /\nPASS +a pod prints "checked"/);
  assert.match(await run(project, 'npm', 'ls', '--all', '--omit=dev'), /dockerode@[^]*libp2p@/);
});

online('an ordinary user checks piped manifests against the released ones', () => {
  const example = join(project, 'node_modules/shoal/examples/check/job-changed'), home = join(dir, 'home');
  mkdirSync(home);
  chmodSync(dir, 0o755);
  chmodSync(home, 0o777);
  const args = ['check', '-f', '-', '--from', join(example, 'released.yaml'), '--sarif', 'check.sarif'];
  const input = `---\n# Source: app/templates/job.yaml\n${readFileSync(join(example, 'flawed.yaml'))}`;
  // The checkout's Node may lie where only its owner can reach it.
  cpSync(process.execPath, join(home, 'node'));
  const { status, stdout, stderr } = spawnSync(installed, args, {
    cwd: home, env: { HOME: home, PATH: home + delimiter + env.PATH }, input, encoding: 'utf8',
    ...process.getuid() === 0 && { uid: 65_534, gid: 65_534 },
  });
  assert.is(status, 1, stderr);
  assert.match(stdout, /At app\/templates\/job.yaml: spec.template[^]*helm.sh\/hook/, stdout + stderr);
  assert.is(JSON.parse(readFileSync(join(home, 'check.sarif'))).runs[0].results[0].ruleId, 'refused');
});

online('an ordinary user without Docker finds the crash of the example, and none in its twin', () => {
  const home = join(dir, 'home');
  function explore(name) {
    const example = join(project, 'node_modules/shoal/examples/crashes', name);
    return spawnSync(installed, ['sim', 'explore', '--run-images', example], {
      cwd: home, env: { HOME: home, PATH: `${home}:/usr/bin:/bin` }, encoding: 'utf8',
      ...process.getuid() === 0 && { uid: 65_534, gid: 65_534 },
    });
  }
  if (!existsSync('/usr/bin/python3')) return console.log('SKIP crash states: Python is missing');
  const flawed = explore('notes.yaml');
  if (flawed.stderr.includes("doesn't work on this computer") && !process.env.CI) return console.log(`SKIP ${flawed.stderr}`);
  assert.is(flawed.status, 1, flawed.stderr);
  assert.match(flawed.stdout, 'a kill after the truncation of /data/notes.json to 0 bytes, in a restart');
  const twin = explore('fixed.yaml');
  assert.is(twin.status, 0, twin.stdout + twin.stderr);
});

online('only the entry points can be imported', async () => {
  const output = await run(project, 'node', '--input-type=module', '--eval', `
    for (const path of ['shoal', 'shoal/sim', 'shoal/lib/runtime/peer/main.js']) {
      console.log(await import(path).then(() => 'imported', ({ code }) => code));
    }`);
  assert.is(output, 'imported\nimported\nERR_PACKAGE_PATH_NOT_EXPORTED\n');
});

online('the package has the API descriptions', async () => {
  const definition = 'io.k8s.api.core.v1.Pod';
  const output = await run(project, 'node', '--input-type=module', '--eval', `
    import { installedDescriptions } from './node_modules/shoal/lib/runtime/api/descriptions.js';
    console.log(JSON.stringify(installedDescriptions().of('${definition}')));`);
  assert.equal(JSON.parse(output), installedDescriptions().of(definition));
});

online('the package has the dashboard, already bundled', async () => {
  const script = `import { findAsset } from './node_modules/shoal/lib/runtime/dashboard/assets.js';
    process.stdout.write((await findAsset('main.js')).body);`;
  assert.match(await run(project, 'node', '--input-type=module', '--eval', script), 'Replicated log');
});

online('the examples and the code in docs/simulating/library.md type-check and run against the installed package', async () => {
  cpSync(join(project, 'node_modules', 'shoal', 'examples'), join(project, 'examples'), { recursive: true });
  const [scenarioTest, controller] = readFileSync(join(root, 'docs', 'simulating', 'library.md'), 'utf8').match(/(?<=```ts\n)[^`]+/g);
  writeFileSync(join(project, 'scenario.mts'), scenarioTest);
  writeFileSync(join(project, 'controller.mts'), controller);
  const compilerOptions = {
    strict: true, noEmit: true, module: 'nodenext', allowImportingTsExtensions: true, skipLibCheck: true,
    types: ['node'], typeRoots: [join(root, 'node_modules', '@types')],
  };
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  await run(project, join(root, 'node_modules', '.bin', 'tsc')).catch(({ stdout }) => assert.unreachable(stdout));
  assert.match(await run(project, 'node', '--import', './controller.mts', 'scenario.mts'), 'pass 1');
  const script = 'require("shoal/scenario.schema.json").title';
  assert.is(await run(project, 'node', '--print', script), 'Shoal scenario\n');
});

online('an old Node gets one sentence', () => {
  writeFileSync(join(dir, 'node'), '#!/bin/sh\necho v18.19.0\n', { mode: 0o755 });
  const { status, stderr } = spawnSync(installed, ['status'], { env: { PATH: dir + delimiter + env.PATH } });
  assert.is(status, 1);
  assert.is(String(stderr), 'shoal: needs Node 26.10 or newer, but found v18.19.0; get it from https://nodejs.org\n');
});

online('bash completes commands, flags and their values', async () => {
  const script = 'source <("$0" completion bash); COMP_WORDS=("$0" "$@"); COMP_CWORD=$#; _shoal "$0"; echo "${COMPREPLY[@]}"';
  const cases = { 'certs r': 'renew rotate', 'start --tls': '--tls-san', 'dev --runtime p': 'process', 'sim shr': 'shrink' };
  for (const [line, expected] of Object.entries(cases)) {
    assert.is(await run(project, 'bash', '-c', script, installed, ...line.split(' ')), `${expected}\n`);
  }
});

// This comes last and replaces the tarball's copy, so that the same libraries aren't resolved and unpacked twice.
online('an install from a git URL serves the example', async () => {
  for (const path of [installed, join(project, 'node_modules', 'shoal'), join(project, '.shoal')]) {
    rmSync(path, { recursive: true, force: true });
  }
  await run(project, 'npm', 'install', `git+file://${source}`);
  const { packages } = JSON.parse(readFileSync(join(project, 'package-lock.json'), 'utf8'));
  assert.match(packages['node_modules/shoal'].resolved, `git+file://${source}#`);
  assert.match(await run(project, installed, '--version'), /^v\d+\.\d+\.\d+\n$/);
  await assertServesHello(installed, project);
});

test.run();
