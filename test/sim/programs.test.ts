// Users' programs in the simulator: Node's bindings, and what the kernel makes of manifests and faults.

import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { BadInput, runScenario } from '../../sim/index.ts';
import { startThread } from '../../sim/programs/bindings/thread.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { applyManifests } from '../../sim/scenario/runner/manifests/apply.ts';
import { withCluster } from '../../sim/scenario/runner/simulated/cluster.ts';
import { checkBindings } from '../../sim/scenario/runner/simulated/node-check.ts';
import { prepareNodes } from '../../sim/scenario/runner/setup.ts';
import { hasNpmRegistry } from '../e2e/npm-registry.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-programs-'));
test.after(() => rmSync(dir, { recursive: true }));

const roles = 'test/sim/programs/roles.mjs';
const selfTest = 'sim/programs/bindings/self-test.ts';
const base = { duration: '5s', nodes: [{ count: 1 }], images: [{ program: roles }] };

const object = (apiVersion, kind, name, rest) => ({ apiVersion, kind, metadata: { name }, ...rest });
const pod = (name, args, container = {}, spec = {}) => ({
  ...object('v1', 'Pod', name),
  metadata: { name, labels: { app: name } },
  spec: { restartPolicy: 'Never', containers: [{ name: 'main', image: 'roles', args, ...container }], ...spec },
});

/** Applies the manifests, runs the script, and returns what each pod has printed. */
async function play(given, script) {
  const scenario = await loadScenario({ ...base, ...given });
  return withCluster(scenario, async (cluster) => {
    const lines = {};
    cluster.world.pods.events.on('line', (line) => (lines[line.pod.name] ??= []).push(line.text));
    await prepareNodes(cluster);
    await applyManifests(cluster, scenario.manifests);
    await script(cluster);
    return { lines, trace: cluster.world.hash(), notes: [...cluster.notes], warnings: [...cluster.kernel.warnings] };
  });
}

async function rejection(promise) {
  const error = await promise.then(
    () => assert.unreachable(),
    (thrown) => thrown,
  );
  assert.instance(error, BadInput);
  return error.message;
}

test('every binding passes its check, and a seed gives the same bytes again', async () => {
  const run = (seed) =>
    play({ seed, outcomes: 'calm', images: [{ program: selfTest }], manifests: [pod('p', [])] }, (cluster) =>
      cluster.sleep(5_000),
    );
  const first = await run(1);
  assert.equal(
    first.lines.p.filter((line) => !/^(ok: |drew )/.test(line)),
    ['checked'],
  );
  assert.equal(first.notes, [
    'self-test.ts uses TLS, which the simulator connects without encryption or certificate checks',
  ]);
  assert.match(first.warnings.join('\n'), /^self-test.ts tried to use child processes, which .* --run-images/m);
  assert.equal(await run(1), first);
  assert.not.equal((await run(2)).lines, first.lines);
});

test('a Node.js is refused only if its bindings fail the self-test', async () => {
  await checkBindings(selfTest);
  writeFileSync(join(dir, 'fails.cjs'), "console.log('failed: TCP: no such method'); console.log('checked')");
  assert.match(
    await rejection(checkBindings(join(dir, 'fails.cjs'))),
    /use Node.js 26. The self-test failed: TCP: no such/,
  );
});

test("programs get their manifests' arguments, volumes, token, Services, policies, probes and signals", async () => {
  process.env.SHOAL_TEST_SECRET = 'mine';
  const before = readFileSync(roles, 'utf8');
  const rbac = 'rbac.authorization.k8s.io';
  const manifests = [
    object('v1', 'ConfigMap', 'config', { binaryData: { binary: '/wA=' } }),
    object(`${rbac}/v1`, 'Role', 'reader', {
      rules: [{ apiGroups: [''], resources: ['configmaps'], verbs: ['list', 'watch'] }],
    }),
    object(`${rbac}/v1`, 'RoleBinding', 'reader', {
      roleRef: { apiGroup: rbac, kind: 'Role', name: 'reader' },
      subjects: [{ kind: 'ServiceAccount', name: 'default', namespace: 'default' }],
    }),
    object('v1', 'Service', 'server', {
      spec: {
        selector: { app: 'server' },
        ports: [80, 81].map((port) => ({ name: `p${port}`, port, targetPort: 8000 + port })),
      },
    }),
    object('networking.k8s.io/v1', 'NetworkPolicy', 'server', {
      spec: {
        podSelector: { matchLabels: { app: 'server' } },
        ingress: [{ from: [{ podSelector: { matchLabels: { app: 'friend' } } }] }],
      },
    }),
    pod('server', ['server'], { readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1 } }),
    pod('unready', ['server'], { readinessProbe: { httpGet: { port: 8080 }, periodSeconds: 1 } }),
    pod('friend', ['client']),
    pod('stranger', ['client']),
    pod('throws', ['throws']),
    pod(
      'manifest',
      ['b'],
      {
        command: ['node', 'x.js', 'manifest', 'a'],
        env: [{ name: 'GREETING', value: 'hi' }],
        volumeMounts: [{ name: 'config', mountPath: '/config' }],
      },
      { volumes: [{ name: 'config', configMap: { name: 'config' } }] },
    ),
  ];
  const { lines } = await play({ nodes: [{ count: 3 }], manifests }, async ({ client, sleep, world }) => {
    await sleep(15_000);
    const statusOf = async (name) => (await client.get(object('v1', 'Pod', name))).status.containerStatuses[0];
    for (const [name, code] of Object.entries({ friend: 0, throws: 1, manifest: 3 })) {
      assert.is((await statusOf(name)).state.terminated.exitCode, code, name);
    }
    assert.equal([(await statusOf('server')).ready, (await statusOf('unready')).ready], [true, false]);
    let log = '';
    const request = {
      method: 'GET',
      path: '/api/v1/namespaces/default/pods/friend/log',
      query: '',
      headers: {},
      body: null,
    };
    world.request(1, request, { chunk: (part) => (log += part), answer() {}, broken() {} });
    await client.delete(object('v1', 'Pod', 'server'));
    await sleep(2_000);
    assert.is(log, 'service: hello\nbound to loopback: ECONNREFUSED\n');
  });
  assert.equal(lines.stranger, ['service: ABORT_ERR', 'bound to loopback: ABORT_ERR']);
  assert.equal(lines.server, ['terminated']);
  assert.is(lines.throws[0], 'Uncaught Error: at once');
  assert.match(lines.throws[1], /\(test\/sim\/programs\/roles.mjs:/);
  assert.equal(lines.manifest, [
    'arguments: a,b',
    'variables: hi undefined',
    'config: ff00 EROFS',
    'own file: true',
    'API: 200 403 401',
    'watch: ADDED',
  ]);
  assert.is(readFileSync(roles, 'utf8'), before);
});

test('a disk can be slow or full, and a replicated claim takes every synced write to the next node', async () => {
  const { metadata, spec } = pod('writer', ['writer'], { volumeMounts: [{ name: 'data', mountPath: '/data' }] });
  const claim = {
    accessModes: ['ReadWriteOnce'],
    storageClassName: 'replicated',
    resources: { requests: { storage: '100Mi' } },
  };
  const set = object('apps/v1', 'StatefulSet', 'writer', {
    spec: {
      selector: { matchLabels: metadata.labels },
      template: { metadata: { labels: metadata.labels }, spec: { containers: spec.containers } },
      volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }],
    },
  });
  const faults = [
    { at: '1s', degrade: 'pod writer-0', by: { diskLatency: '700ms' }, for: '1s' },
    { at: '4s', degrade: 'pod writer-0', by: { disk: 'full' }, for: '1s' },
    { at: '7s', when: { prints: 'wrote' }, isolate: 'that node' },
  ];
  const { output } = await runScenario({ ...base, duration: '35s', nodes: [{ count: 3 }], manifests: [set], faults });
  const lines = output.lines.map(({ text }) => text.split(' '));
  assert.ok(lines.some(([word, , ms]) => word === 'wrote' && Number(ms) >= 700));
  assert.ok(lines.some(([word]) => word === 'ENOSPC'));
  const restart = lines.findLastIndex(([word]) => word === 'found');
  const [, synced, unsynced] = lines[restart];
  const [, acknowledged, tookMs] = lines.slice(0, restart).findLast(([word]) => word === 'wrote');
  assert.is.not(output.lines[restart].node, output.lines[0].node);
  // The next write may have got through, but the cut-off pod must not have heard so.
  const nextMs = Number(acknowledged) + Number(tookMs) + 250;
  assert.ok(synced === acknowledged || Math.abs(synced - nextMs) < 10, `${synced} after ${acknowledged}`);
  assert.ok(acknowledged - unsynced < 2_000);
});

test('a volume above the program hides nothing of it, and its last words and its exit code count', async () => {
  const file = join(dir, 'edges.mjs');
  writeFileSync(
    file,
    `import { writeFileSync } from 'node:fs';
    if (process.argv[2] === 'stuck') await new Promise(() => {});
    writeFileSync('/ready', '');
    writeFileSync('own', '');
    setInterval(() => {}, 60_000);
    process.stdout.write('no line break');`,
  );
  const container = {
    volumeMounts: [{ name: 'tmp', mountPath: realpathSync(tmpdir()) }],
    readinessProbe: { exec: { command: ['cat', '/ready'] }, periodSeconds: 1, failureThreshold: 1 },
  };
  const seen = {};
  const { expectations, faults } = await runScenario(
    {
      ...base,
      images: [{ program: file }],
      manifests: [pod('p', [], container, { volumes: [{ name: 'tmp', emptyDir: {} }] }), pod('stuck', ['stuck'])],
      faults: [{ at: '1s', pause: 'pod p' }],
      expect: [{ prints: 'no line break' }],
    },
    {
      finally: {
        statuses(cluster) {
          for (const { metadata, status } of cluster.list({ apiVersion: 'v1', kind: 'Pod' }))
            seen[metadata.name] = status.containerStatuses[0];
        },
      },
    },
  );
  assert.equal(
    [expectations.at(-1).passed, faults.length, seen.p.ready, seen.stuck.state.terminated.exitCode],
    [true, 1, false, 13],
  );
});

const textsOf = ({ output }, name) => output.lines.filter((line) => line.pod === name).map(({ text }) => text);

test('a pause freezes a program either asleep or in the middle of an action', async () => {
  const names = ['a', 'b', 'c', 'd', 'e', 'f'];
  const { output } = await runScenario({
    ...base,
    duration: '7s',
    manifests: names.map((name) => pod(name, ['ticks'])),
    faults: [{ at: '1s', pause: names.map((name) => `pod ${name}`), for: '5s' }],
  });
  assert.equal(
    output.lines.filter(({ at }) => at > 1 && at < 6),
    [],
  );
  const gaps = names.map((name) => {
    const own = output.lines.filter((line) => line.pod === name);
    const [before, after] = [own.findLast(({ at }) => at <= 1), own.find(({ at }) => at >= 6)];
    return after.text.split(' ')[1] - before.text.split(' ')[1];
  });
  assert.equal([...new Set(gaps.map((ms) => (ms < 1_000 ? 'stale' : 'fresh')))].sort(), ['fresh', 'stale']);
});

test("Node's flags, an image's other commands and installed packages work at every start", async () => {
  const root = join(dir, 'package');
  const files = {
    'package.json': '{}',
    '.env': 'FROM_FILE=file',
    'first.cjs': 'console.log("required", process.env.FROM_FILE)',
    'second.mjs': 'await new Promise((done) => setTimeout(done, 10)); console.log("imported")',
    'server.mjs': 'import { words } from "lib"; console.log("server", words)',
    'worker.mjs': 'console.log("worker")',
    'node_modules/lib/package.json': '{"type": "module", "main": "index.js"}',
    'node_modules/lib/index.js': 'export { words } from "./plain.js"',
    'node_modules/lib/plain.js':
      'import { own } from "./meta.js"; import a from "./a.cjs"; export const words = `é ${own} ${a}`',
    'node_modules/lib/meta.js': 'export const own = import.meta.url.slice(-7)',
    'node_modules/lib/a.cjs': 'module.exports = require("./b.cjs")',
    'node_modules/lib/b.cjs': 'module.exports = "b"',
  };
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text);
  }
  const worker = join(root, 'worker.mjs');
  const running = (name, line) => pod(name, [], { command: line.split(' '), workingDir: '/srv' });
  const run = () =>
    runScenario({
      ...base,
      duration: '1s',
      images: [{ program: join(root, 'server.mjs'), commands: { 'worker.js': worker, 'jobs.js': worker } }],
      manifests: [
        running('server', 'node --import /srv/second.mjs -r ./first.cjs --env-file .env --expose-gc server.js'),
        running('worker', 'node dist/worker.js'),
        running('unset', 'node --env-file none.env jobs.js'),
        running('migrate', 'npm run migrate'),
      ],
    });
  const result = await run();
  assert.equal(textsOf(result, 'server'), ['required file', 'imported', 'server é meta.js b']);
  assert.equal(textsOf(result, 'worker'), ['worker']);
  assert.equal(textsOf(result, 'unset'), ['node: none.env: not found']);
  assert.not.match(result.warnings.join(), 'worker.mjs');
  assert.match(result.warnings.join(), "server.mjs ran without Node's flag --expose-gc");
  assert.match(result.warnings.join(), /server.mjs ran in place of both .*"npm run migrate"/);
  assert.equal(await run(), result);
});

test('every kind of volume keeps synced files in a power cut, and all files in a clean shutdown', async () => {
  const claim = {
    accessModes: ['ReadWriteOnce'],
    storageClassName: 'disks',
    resources: { requests: { storage: '1Gi' } },
  };
  const volumes = [
    { name: 'host', hostPath: { path: '/srv/data', type: 'DirectoryOrCreate' } },
    { name: 'nfs', nfs: { server: '10.9.9.9', path: '/export' } },
    { name: 'csi', persistentVolumeClaim: { claimName: 'csi' } },
  ];
  const volumeMounts = volumes.map(({ name }) => ({ name, mountPath: `/app/${name}` }));
  const result = await runScenario({
    ...base,
    duration: '75s',
    standIns: true,
    manifests: [
      object('storage.k8s.io/v1', 'StorageClass', 'disks', { provisioner: 'disks.example.com' }),
      object('v1', 'PersistentVolumeClaim', 'csi', { spec: claim }),
      pod('p', ['keeper', '/app/host', 'nfs', './csi'], { volumeMounts }, { volumes, restartPolicy: 'Always' }),
    ],
    faults: [
      { at: '1s', kill: 'all', for: '1s' },
      { at: '30s', degrade: 'all', by: { diskLatency: '100ms' }, for: '5s' },
      { at: '30s', shutdown: 'all', for: '8s' },
    ],
  });
  assert.equal(textsOf(result, 'p'), [
    'found ENOENT ENOENT ENOENT',
    'unsynced ENOENT ENOENT ENOENT',
    'found synced synced synced',
    'unsynced ENOENT ENOENT ENOENT',
    'slow true',
    'found synced synced synced',
    'unsynced unsynced unsynced unsynced',
  ]);
});

test('colours, an uncaught exception and a fault that cuts nothing do not pass unnoticed', async () => {
  const pointAtError = join(dir, 'check.mjs');
  writeFileSync(pointAtError, 'export default (lines) => ({ at: lines[0].at, message: "here" })');
  const { expectations, symptoms, warnings } = await runScenario({
    ...base,
    duration: '9s',
    manifests: [pod('p', ['late'])],
    faults: [{ at: '1s', isolate: 'pod p', from: 'pod app=typo', for: '1s' }],
    expect: [{ neverPrints: 'ERROR: Größe'.normalize('NFD') }, { neverPrints: '/ERROR/' }, { module: pointAtError }],
  });
  assert.equal(
    expectations.map(({ passed }) => passed),
    [false, true, false],
  );
  assert.equal([expectations[2].actual, expectations[2].at], ['here', expectations[0].at]);
  assert.is(symptoms.find(({ kind }) => kind === 'exception').message, 'p dies of an uncaught exception: Error: late');
  assert.match(warnings.join(), 'there was no running pod app=typo to isolate from at 1 s');
  assert.match(warnings.join(), 'neverPrints looks for the text "/ERROR/" with its slashes');
});

test('an exception in the set-up is a symptom, and both names of a volume are one file system', async () => {
  const program = join(dir, 'early.mjs');
  writeFileSync(
    program,
    `import fs from 'node:fs';
    fs.mkdirSync('./data/a');
    fs.renameSync('./data/a', '/app/data/b');
    fs.renameSync('./data/b', '/app/data/b/inside');`,
  );
  const volumeMounts = [{ name: 'data', mountPath: '/app/data' }];
  const { symptoms } = await runScenario({
    ...base,
    images: [{ program }],
    manifests: [pod('p', [], { volumeMounts }, { volumes: [{ name: 'data', emptyDir: {} }] })],
  });
  const { message, isFromSetUp } = symptoms.find(({ kind }) => kind === 'exception');
  assert.match(message, /^p dies of an uncaught exception: Error: EINVAL/);
  assert.is(isFromSetUp, true);
});

function script(name, text) {
  mkdirSync(dirname(join(dir, name)), { recursive: true });
  writeFileSync(join(dir, name), text);
  return { ...base, images: [{ program: join(dir, name) }], manifests: [pod('p', [])] };
}

test('the programs of a node share its monotonic clock', async () => {
  const given = script('clock.cjs', 'console.log(Date.now() - Number(process.hrtime.bigint()) / 1e6)');
  const { lines } = await play(given, async ({ client, sleep }) => {
    await sleep(2_000);
    await client.apply(pod('later', []));
    await sleep(2_000);
  });
  assert.ok(Math.abs(lines.p[0] - lines.later[0]) <= 1);
});

test('a program that cannot do without a refused feature ends the run, and one that can only warns', async () => {
  const spawn = "require('child_process').execSync('true')";
  for (const text of [spawn, `try { ${spawn} } catch { process.exit(1) }`]) {
    assert.match(await rejection(runScenario(script('needs.cjs', text))), /pod p .* child processes.* --run-images/);
  }
  const { warnings } = await runScenario(script('tries.cjs', `try { ${spawn} } catch {}`));
  assert.match(warnings.join(), 'tries.cjs tried to use child processes');
});

test('PGlite gets a warning at its second client', async () => {
  script('node_modules/@electric-sql/pglite-socket/index.js', "require('net').createServer().listen(5432)");
  const connect = "require('net').connect(5432).write(Buffer.from([0, 0, 0, 8, 0, 3, 0, 0]));";
  for (const clients of [1, 2]) {
    const given = script('pg.cjs', `require('@electric-sql/pglite-socket'); ${connect.repeat(clients)}`);
    const { warnings } = await play(given, (cluster) => cluster.sleep(2_000));
    assert.is(/PGlite's single session.*--run-images/.test(warnings.join()), clients === 2);
  }
});

test('a thread that dies before anyone has looked at it is known to be dead', async () => {
  const thread = startThread({ file: 'none', mountTargets: [] }, 2 ** 26);
  // Its set-up is incomplete, so the bindings throw. Only the event loop would tell of that.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_000);
  for (let tries = 0; !thread.hasDied() && tries < 100; tries += 1) await sleep(100);
  assert.ok(thread.hasDied());
  assert.instance(await thread.stop(), Error);
});

test('a program that spins or outgrows its memory ends the run', async () => {
  const limited = { resources: { limits: { memory: '64Mi' } } };
  const leaked = await rejection(runScenario({ ...base, manifests: [pod('p', ['leaks'], limited)] }));
  assert.match(leaked, 'seed 1: roles.mjs in pod p has outgrown its 64 MiB of memory');
  process.env.SHOAL_SIM_MEMORY_MIB = '50';
  const crowded = await rejection(runScenario({ ...base, manifests: [pod('p', ['server'])] }));
  delete process.env.SHOAL_SIM_MEMORY_MIB;
  assert.match(crowded, 'seed 1: the simulator and its programs have outgrown 50 MiB of memory');
  process.env.SHOAL_SIM_COMPUTE_SECONDS = '0.5';
  const spun = await rejection(runScenario({ ...base, manifests: [pod('p', ['spins'])] }));
  delete process.env.SHOAL_SIM_COMPUTE_SECONDS;
  assert.match(spun, 'seed 1: roles.mjs in pod p has computed for 0.5 s within one simulated second');
});

test('chance that escapes the seed changes the trace, and is named', async () => {
  const run = () => play({ manifests: [pod('p', ['key'])] }, (cluster) => cluster.sleep(2_000));
  const [first, second] = [await run(), await run()];
  assert.is.not(first.trace, second.trace);
  assert.match(first.warnings.join(), "roles.mjs generates keys or primes with OpenSSL's own randomness");
});

test('a program that is missing or in another language is refused', async () => {
  assert.match(
    await rejection(loadScenario({ ...base, images: [{ program: 'none.js' }] })),
    /images\[0\].program: there is no file/,
  );
  assert.match(
    await rejection(loadScenario({ ...base, images: [{ program: 'README.md' }] })),
    'only JavaScript and TypeScript',
  );
});

test("the example's bug is found, and the fix that it describes passes that seed", async () => {
  const copy = join(dir, 'example');
  cpSync('examples/programs', copy, { recursive: true });
  const run = (seed) => runScenario(join(copy, 'tickets.yaml'), { seed });
  let found = await run(1);
  while (found.passed && found.seed < 20) found = await run(found.seed + 1);
  assert.match(found.expectations[0].actual, /VIOLATION: ticket \d+ was handed out twice/);
  const fixed = readFileSync(join(copy, 'tickets.mjs'), 'utf8')
    .replace('existsSync,', 'existsSync, fsyncSync, openSync,')
    .replace("'/data/last');", "$& fsyncSync(openSync('/data'));");
  writeFileSync(join(copy, 'tickets.mjs'), fixed);
  assert.ok((await run(found.seed)).passed);
});

const hasRegistry = hasNpmRegistry();
if (!hasRegistry) console.log('SKIP the database example: no npm registry is in reach');

(hasRegistry ? test : test.skip)('the database example passes', () => {
  const copy = join(dir, 'online');
  cpSync('examples/programs', copy, { recursive: true });
  const flags = ['--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'];
  execFileSync('npm', ['install', ...flags], { cwd: join(copy, 'database'), stdio: 'pipe' });
  const args = ['sim/main.ts', 'run', join(copy, 'database/tickets.yaml')];
  const env = { ...process.env, TZ: 'Asia/Tokyo' };
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8', env });
  assert.is(status, 0, stdout + stderr);
});

test.run();
