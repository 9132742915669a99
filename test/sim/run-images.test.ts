// `--run-images`: where images come from, what the kernel gives Linux programs, and saved failures.

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { text as textOf } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { layerArchive } from '../../runtime/engines/images/archive.ts';
import { digestOf } from '../../runtime/engines/images/store/streams.ts';
import { hostArchitecture } from '../../runtime/host/architecture.ts';
import { BadInput, explore, runScenario, scenarioText } from '../../sim/index.ts';
import { imageOfExecutable } from '../../sim/programs/images/executable.ts';
import { imageAtPath } from '../../sim/programs/images/sources.ts';
import { requireSupervisor } from '../../sim/programs/linux/computer.ts';
import { cacheFolder } from '../../sim/programs/images/cache.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-images-'));
process.env.XDG_CACHE_HOME = join(dir, 'cache');
test.after(() => rmSync(dir, { recursive: true }));

const needed = ['/bin/busybox', '/usr/bin/python3', '/usr/bin/curl', '/usr/bin/redis-check-rdb'];
const missing = needed.find((path) => !existsSync(path));
const obstacle = missing ? `${missing} is missing` : await requireSupervisor().then(() => '', String);
if (obstacle) console.log(`SKIP Linux programs: ${obstacle}`);
const onLinux = obstacle ? test.skip : test;

const base = { duration: '4s', nodes: [{ count: 1 }], images: [{ executable: '/bin/sh' }] };
const object = (kind, name, rest, apiVersion = 'v1') => ({
  apiVersion,
  kind,
  metadata: { name, labels: { app: name } },
  ...rest,
});
const shell = (name, script, rest) => ({ name, image: 'tools:1', command: ['sh', '-c', script], ...rest });
const python = (name, script) => ({ name, image: 'tools:1', command: ['/usr/bin/python3', '-Sc', script] });
const pod = (name, containers, spec) => object('Pod', name, { spec: { containers, ...spec } });
const run = (scenario, options) => runScenario({ ...base, ...scenario }, { runImages: true, ...options });
const linesOf = ({ output }, name) =>
  output.lines.filter(({ container }) => container === name).map(({ text }) => text);

function write(name, content) {
  const path = join(dir, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content, { mode: 0o755 });
  return path;
}

async function rejection(promise) {
  const error = await promise.then(
    () => assert.unreachable(),
    (thrown) => thrown,
  );
  assert.instance(error, BadInput, error.stack);
  return error.message;
}

async function withVariable(name, value, work) {
  const before = process.env[name];
  process.env[name] = value;
  try {
    return await work();
  } finally {
    if (before === undefined) delete process.env[name];
    else process.env[name] = before;
  }
}

test('Linux programs run only with the flag, and only on Linux', async () => {
  assert.match(await rejection(runScenario(base)), /images\[0\]: .* --run-images/);
  assert.match(await rejection(explore(base)), '--run-images');
  assert.match(await rejection(run({ images: [{ image: 'a', executable: 'b' }] })), 'give only one');
  assert.match(
    await rejection(requireSupervisor({ platform: 'darwin', arch: 'arm64' })),
    'needs Linux on x86-64 or arm64',
  );
});

onLinux('programs, failures and emulators of another architecture are explained', async () => {
  const own = hostArchitecture();
  const [other, machine] = own === 'amd64' ? ['arm64', 183] : ['amd64', 62];
  const manifests = [pod('p', [shell('c', 'sleep 99')])];
  const failureWith = (rule) => rejection(run({ manifests, images: [rule] }));
  const { archive } = await layerArchive('tools:1', Buffer.alloc(1024), other, {});
  assert.match(
    await failureWith({ image: write('foreign.tar', archive) }),
    `built for linux/${other}, not for this computer's linux/${own}; run \`docker pull --platform linux/${own} tools:1\``,
  );
  const program = readFileSync('/bin/busybox');
  program.writeUInt16LE(machine, 18);
  const executable = write('foreign/sh', program);
  for (const rule of [{ executable }, { image: dirname(executable) }])
    assert.match(
      await failureWith(rule),
      `is built for linux/${other}; build it for this computer, which is linux/${own}`,
    );

  const { warnings } = await run({ manifests, recorded: { architecture: other, images: {} } });
  assert.match(warnings.join(), `it was found on ${other}, and this computer is ${own}`);
  const emulated = write('emulated', '#!/bin/sh\necho emulator: could not use ptrace; exit 2');
  const message = await withVariable('SHOAL_SUPERVISOR', emulated, () => rejection(run({})));
  assert.match(message, /emulator of another processor.*--platform linux\/arm64/);
});

onLinux('a restricted computer, a missing image and a missing command are explained', async () => {
  const restricted = write('restricted', '#!/bin/sh\necho namespaces: Operation not permitted; exit 2');
  const message = await withVariable('SHOAL_SUPERVISOR', restricted, () => rejection(run({})));
  assert.match(message, /Operation not permitted.*apparmor_restrict_unprivileged_userns=0/);
  const manifests = [pod('p', [shell('c', 'sleep 3; no-such-tool')]), pod('healthy', [shell('c', 'sleep 99')])];
  const failureWith = (rule) => rejection(run({ manifests, images: [rule] }));
  assert.match(await failureWith({ image: 'none.tar' }), /images\[0\]: .* there is no archive or folder/);
  assert.match(await failureWith({ image: 'README.md' }), 'not a tar archive');
  assert.match(await failureWith({ executable: 'README.md' }), 'is no Linux program');
  assert.match(await withVariable('PATH', dir, () => failureWith({})), 'tools:1: Docker is not installed');
  const misnamed = await withVariable('PATH', dir, () => failureWith({ match: 'tool', executable: 'sh' }));
  assert.match(misnamed, '"tool" matches none of the images tools:1');
  assert.match(await failureWith({ executable: 'sh' }), /failed at every start.*no-such-tool: .*not found/);
});

onLinux("the simulator's own limit on a volume ends the run", async () => {
  const container = shell('c', 'echo begun; truncate -s 600M /data/file; echo >>/data/file', {
    volumeMounts: [{ name: 'data', mountPath: '/data' }],
  });
  const manifests = [pod('p', [container], { volumes: [{ name: 'data', emptyDir: {} }] })];
  assert.match(
    await rejection(run({ manifests })),
    /in pod p has outgrown a simulated volume.* \/data\/file.*last lines:\n  p  begun/s,
  );
});

onLinux('a denied system call is named, and a failure after it is not blamed on the program', async () => {
  const manifests = [
    pod('p', [python('c', 'import ctypes, time; ctypes.CDLL(None).syscall(136, 0, 0); time.sleep(99)')]),
  ];
  assert.match((await run({ manifests })).warnings.join(), 'made the system call ustat');
  assert.match(
    await rejection(run({ manifests, expect: [{ prints: 'done' }] })),
    /perhaps only because .* ustat.*\n.*done/,
  );
});

onLinux('an exit is blamed on a denied call only if it follows soon', async () => {
  const probes = "\ntry: os.setxattr('/tmp', 'user.a', b'')\nexcept OSError as error: print(error.errno)\n";
  function exitsOnceAfter(steps) {
    const script = `import os, time\nif os.listdir('/data'): time.sleep(99)\nos.mkdir('/data/ran')${steps}\nos._exit(1)`;
    const container = { ...python('c', script), volumeMounts: [{ name: 'data', mountPath: '/data' }] };
    return run({ duration: '25s', manifests: [pod('p', [container], { volumes: [{ name: 'data', emptyDir: {} }] })] });
  }
  assert.equal(linesOf(await exitsOnceAfter(`${probes}time.sleep(4)`), 'c'), ['95']);
  assert.match(
    await rejection(exitsOnceAfter(`${probes}time.sleep(4)${probes}`)),
    /code 1 after .* setxattr.* was: 95/,
  );
});

onLinux("a script in bin/ gets its project and the PATH's interpreter, and its digest covers its modules", async () => {
  const executable = 'project/bin/main.sh';
  write(executable, '#!/usr/bin/env -S ash -e\n. lib/part.sh; sleep 99');
  const interpreter = write('environment/bin/ash', readFileSync('/bin/busybox'));
  write('project/lib/part.sh', 'echo old');
  const recorded = { computer: 'another', images: { c: imageOfExecutable(executable, dir).digest } };
  write('project/lib/part.sh', 'echo new');
  const scenario = {
    root: dir,
    images: [{ executable }],
    manifests: [pod('p', [{ name: 'c', image: 'c' }])],
    recorded,
  };
  const result = await withVariable('PATH', dirname(interpreter), () => run(scenario));
  assert.equal(linesOf(result, 'c'), ['new']);
  assert.match(result.warnings.join(), /the image c was sha256.* it was found with another/);
});

test('an npm dependency sees the package that installed it, unless the scenario lies in that dependency', () => {
  const folder = dirname(write('site/package.json', '{}'));
  const tool = dirname(write('site/node_modules/tool/package.json', '{}'));
  write('site/node_modules/tool/main.js', '');
  write('site/node_modules/.bin/tool', '#!/bin/sh');
  const shown = (given, baseDir) => imageOfExecutable(given, baseDir).hostFiles;
  for (const name of ['node_modules/.bin/tool', 'node_modules/tool/main.js']) {
    const { project, executable } = shown(`site/${name}`, dir);
    assert.equal([project, executable], [[join(folder, 'node_modules'), join(folder, 'package.json')], name]);
  }
  assert.equal(shown('main.js', tool).project, [join(tool, 'main.js'), join(tool, 'package.json')]);
});

onLinux('a program at an absolute path in bin/ keeps its place, its prefix and its neighbours', async () => {
  const executable = write('kit/bin/server', '#!/bin/sh\necho $0; neighbour; ls /app; sleep 99');
  write('kit/bin/neighbour', `#!/bin/sh\ncat ${write('kit/lib/data', 'found\n')}`);
  const result = await run({ images: [{ executable }], manifests: [pod('p', [{ name: 'c', image: 'c' }])] });
  assert.equal(linesOf(result, 'c'), [executable, 'found']);
});

onLinux("an executable that never starts for lack of the user's files doesn't pass", async () => {
  const manifests = [pod('p', [{ name: 'c', image: 'c' }])];
  const failureOf = (script) => rejection(run({ manifests, images: [{ executable: write('lacks/main', script) }] }));
  assert.match(await failureOf('#!/usr/bin/python3 -S\nimport absent'), 'lacked a module under /usr/bin/python3');
  assert.match(await failureOf('#!/bin/sh\necho >>main'), /failed at every start.*are read-only/);
});

onLinux('a project can live in /usr/src/app with a volume, and its args can name another script', async () => {
  const executable = write('pair/web.sh', '#!/bin/sh\necho web');
  write('pair/worker.sh', 'echo $PWD >data/file; cat /usr/src/app/data/file; sleep 99');
  const volumeMounts = [{ name: 'data', mountPath: '/usr/src/app/data' }];
  const container = { name: 'c', image: 'c', args: ['sh', 'worker.sh'], workingDir: '/usr/src/app', volumeMounts };
  const manifests = [pod('p', [container], { volumes: [{ name: 'data', emptyDir: {} }] })];
  assert.equal(linesOf(await run({ images: [{ executable }], manifests }), 'c'), ['/usr/src/app']);
});

onLinux('a script gets its subcommand, and a write to a read-only volume is its own fault', async () => {
  const executable = write('manage/main', '#!/bin/sh\necho $1; echo >/data/file');
  const volumeMounts = [{ name: 'data', mountPath: '/data', readOnly: true }];
  const spec = { restartPolicy: 'Never', volumes: [{ name: 'data', emptyDir: {} }] };
  const manifests = [pod('p', [{ name: 'c', image: 'c', args: ['test'], volumeMounts }], spec)];
  assert.match(linesOf(await run({ images: [{ executable }], manifests }), 'c').join(), /^test,.*Read-only/);
});

onLinux('two tags that run one image draw a warning', async () => {
  const image = dirname(write('sleeper/sleep', readFileSync('/bin/busybox')));
  const containers = ['web:1', 'web:2', 'db:1'].map((tag, i) => ({
    name: `c${i}`,
    image: tag,
    command: ['/sleep', '99'],
  }));
  const { warnings } = await run({ images: [{ image }], manifests: [pod('p', containers)] });
  assert.match(warnings.join(), ': web:1 and web:2 ran the same image');
});

onLinux('the simulator ends when `shoal` is killed', async () => {
  const file = write('endless.json', JSON.stringify({ ...base, manifests: [pod('p', [shell('c', 'sleep 99')])] }));
  const flags = ['--run-images', '--seeds', '1000', '--jobs', '1', '-o', 'json'];
  const command = spawn(process.execPath, ['runtime/cli/shoal.ts', 'sim', 'run', file, ...flags]);
  command.stdout.once('data', () => command.kill('SIGKILL'));
  // The simulator and its supervisors hold this pipe open.
  assert.not.match(await textOf(command.stderr), 'all passed');
  assert.ok(command.killed);
});

onLinux('an OCI folder gives each image by its name, also if its blobs are links', async () => {
  function blob(content) {
    const bytes = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content));
    const digest = digestOf(bytes);
    symlinkSync(write(`store/${digest}`, bytes), join(dir, 'oci/blobs', ...digest.split(':')));
    return { digest, size: bytes.length };
  }
  mkdirSync(join(dir, 'oci/blobs/sha256'), { recursive: true });
  const manifests = ['web:1', 'db:1'].map((name) => {
    const layer = execFileSync('tar', ['-c', '-C', dirname(write('layer/name', name)), '.']);
    const config = {
      os: 'linux',
      architecture: hostArchitecture(),
      config: { Cmd: [name] },
      rootfs: { diff_ids: [digestOf(layer)] },
    };
    const manifest = blob({ config: blob(config), layers: [blob(gzipSync(layer))] });
    return { ...manifest, annotations: { 'org.opencontainers.image.ref.name': name } };
  });
  write('oci/index.json', JSON.stringify({ manifests }));
  const folder = dirname(write('oci/oci-layout', '{"imageLayoutVersion": "1.0.0"}'));
  for (const name of ['web:1', 'db:1']) {
    const { root, settings } = await imageAtPath(folder, name);
    assert.equal([readFileSync(join(root, 'name'), 'utf8'), ...settings.command], [name, name]);
  }
  assert.match(await imageAtPath(folder, 'other').catch(String), 'has only web:1, db:1');
});

onLinux('root has only the capabilities that its securityContext leaves it', async () => {
  const script = 'touch /tmp/f; chown 5 /tmp/f 2>/dev/null; echo $?; sleep 99';
  const settings = { usual: {}, dropped: { drop: ['ALL'] }, added: { drop: ['ALL'], add: ['CHOWN'] } };
  const containers = Object.entries(settings).map(([name, capabilities]) =>
    shell(name, script, { securityContext: { capabilities } }),
  );
  const result = await run({ manifests: [pod('p', containers)] });
  assert.equal(
    containers.flatMap(({ name }) => linesOf(result, name)),
    ['0', '1', '0'],
  );
});

onLinux('the cache follows changes, and evicts only images that no command uses', async () => {
  const add = (name, fill) => imageAtPath(dirname(write(`${name}/file`, Buffer.alloc(700_000, fill))), name);
  await withVariable('SHOAL_SIM_CACHE_MIB', '1', async () => {
    const used = await add('one', 1);
    const unused = await add('one', 2);
    assert.is.not(used.digest, unused.digest);
    assert.is((await imageAtPath(join(dir, 'one'), 'one')).root, unused.root);
    for (const mark of globSync(join(unused.root, '..', `${process.pid}{,-*}`))) rmSync(mark);
    await add('two', 3);
    assert.equal(
      [used, unused].map(({ root }) => existsSync(root)),
      [true, false],
    );
    write('two/more', Buffer.alloc(700_000));
    assert.match(await add('two', 3).catch(String), 'larger than the cache');
  });
});

onLinux('what a killed command had unpacked is removed by the next one', async () => {
  const script =
    "import('./sim/programs/images/cache.ts').then((m) => m.cachedImage('x', [], () => process.kill(process.pid, 9)))";
  spawnSync(process.execPath, ['-e', script]);
  const drafts = () => globSync('draft-*', { cwd: cacheFolder() });
  assert.is(drafts().length, 1);
  await requireSupervisor();
  assert.equal(drafts(), []);
});

onLinux("an archive's entrypoint, user and stop signal apply, and probes, hooks and last commands run", async () => {
  write('image/bin/busybox', readFileSync('/bin/busybox'));
  for (const name of ['sh', 'sleep', 'id', 'touch', 'cat']) symlinkSync('busybox', join(dir, 'image/bin', name));
  write('image/etc/passwd', 'db:x:70:70::/home:/bin/sh\n');
  write(
    'image/home/start',
    `#!/bin/sh\ntrap 'cat hooks; exit' QUIT; echo $$ $(id -u) $PWD $1; sleep 3; touch ready; echo ready; sleep 99 & wait`,
  );
  const layer = execFileSync('tar', ['-c', '--owner=70', '-C', join(dir, 'image'), '.'], { maxBuffer: 2 ** 26 });
  const settings = { Entrypoint: ['./start'], Cmd: ['cmd'], User: 'db', WorkingDir: '/home', StopSignal: 'SIGQUIT' };
  const { archive } = await layerArchive('db:1', layer, hostArchitecture(), settings);
  const hook = (word) => ({ exec: { command: ['sh', '-c', `echo ${word} >>hooks`] } });
  const container = {
    image: 'db:1',
    readinessProbe: { exec: { command: ['cat', 'ready'] }, periodSeconds: 1 },
    lifecycle: { postStart: hook('started'), preStop: hook('stopping') },
  };
  const result = await run({
    images: [{ image: write('db.tar.gz', gzipSync(archive)) }],
    manifests: ['stays', 'goes'].map((name) => pod(name, [{ name, ...container }])),
    changes: [{ at: '1s', delete: [object('Pod', 'goes')] }],
    expect: [
      { pod: 'stays', command: ['sh', '-c', 'cat hooks; exit 3'] },
      { pod: 'stays', command: ['sleep', '9'], timeout: '1s' },
    ],
  });
  assert.equal(linesOf(result, 'goes'), ['1 70 /home cmd', 'ready', 'started', 'stopping']);
  assert.ok(result.output.lines.find(({ text }) => text === 'ready').at < 0);
  assert.equal(
    result.expectations.map(({ actual }) => actual),
    ['exit code 3: started', 'it had not ended after 1 s'],
  );
});

onLinux("an image's set-user-ID program runs as its owner, unless the container forbids that", async () => {
  const libraries = execFileSync('ldd', ['/usr/bin/id'], { encoding: 'utf8' }).match(/\/\S+/g);
  const layer = execFileSync('tar', ['-chP', '--owner=5', '--mode=4755', '/usr/bin/id', ...libraries], {
    maxBuffer: 2 ** 26,
  });
  const { archive } = await layerArchive('id:1', layer, hostArchitecture(), { Entrypoint: ['id', '-u'], User: '7' });
  const initContainers = [
    { name: 'may', image: 'id:1' },
    { name: 'may-not', image: 'id:1', securityContext: { allowPrivilegeEscalation: false } },
  ];
  const result = await run({
    images: [{ match: 'id', image: write('id.tar', archive) }, ...base.images],
    manifests: [pod('p', [shell('c', 'sleep 99')], { initContainers })],
  });
  assert.equal([linesOf(result, 'may'), linesOf(result, 'may-not')], [['5'], ['7']]);
});

onLinux('containers share volumes and locks, also with JavaScript, and a ConfigMap updates', async () => {
  const volumeMounts = ['data', 'config'].map((name) => ({ name, mountPath: `/${name}` }));
  const config = (word) => object('ConfigMap', 'config', { data: { say: `#!/bin/sh\necho ${word}` } });
  const program = write(
    'js/append.cjs',
    "setTimeout(() => require('fs').appendFileSync('/data/file', 'js\\n'), 2000); setInterval(() => {}, 1e5)",
  );
  const reads =
    'stat -c %u:%g /data; /config/say; sleep 3; cat /data/file; flock -n /data/file true || echo locked; flock /data/file /config/say; readlink /config/say';
  const containers = [
    shell('writer', 'sleep 1; echo sh >/data/new; mv /data/new /data/file; flock /data/file sleep 6; sleep 99'),
    shell('reader', `${reads}; sleep 99`),
    { name: 'js', image: 'js' },
  ].map((each) => ({ ...each, volumeMounts }));
  const volumes = [
    { name: 'data', emptyDir: {} },
    { name: 'config', configMap: { name: 'config', defaultMode: 0o550 } },
  ];
  const result = await run({
    duration: '9s',
    images: [{ match: 'js', program }, ...base.images],
    manifests: [config('old'), pod('p', containers, { volumes, securityContext: { runAsUser: 5, fsGroup: 6 } })],
    changes: [{ at: '1s', apply: [config('new')] }],
  });
  assert.equal(linesOf(result, 'reader'), ['0:6', 'old', 'sh', 'js', 'locked', 'new', '..data/say']);
});

onLinux("a subPath, a ConfigMap's single file and a node's files mount as on a real node", async () => {
  const volumes = [
    { name: 'data', emptyDir: {} },
    { name: 'config', configMap: { name: 'config' } },
    { name: 'file', hostPath: { path: '/srv/file', type: 'FileOrCreate' } },
    { name: 'users', hostPath: { path: '/etc/passwd' } },
  ];
  const volumeMounts = [
    { name: 'data', mountPath: '/sub', subPath: 'sub' },
    { name: 'config', mountPath: '/key', subPath: 'key' },
    { name: 'file', mountPath: '/file' },
    { name: 'users', mountPath: '/etc/passwd' },
  ];
  const container = shell('c', 'stat -c %A /sub /file; find /key -mmin -1; id -un; sleep 99', { volumeMounts });
  const manifests = [object('ConfigMap', 'config', { data: { key: '' } }), pod('p', [container], { volumes })];
  assert.equal(linesOf(await run({ manifests }), 'c'), ['drwxrwxrwx', '-rw-r--r--', '/key', 'root']);
});

onLinux("a volume's files are on a device of their own, not on that of /dev/shm", async () => {
  const script = 'touch /data/log; stat -c %d /data/log /data /dev/shm /; sleep 99';
  const container = shell('c', script, { volumeMounts: [{ name: 'data', mountPath: '/data' }] });
  const manifests = [pod('p', [container], { volumes: [{ name: 'data', emptyDir: {} }] })];
  const [ofLog, ...ofFolders] = linesOf(await run({ manifests }), 'c');
  assert.equal([ofLog, new Set(ofFolders).size], [ofFolders[0], 3]);
});

onLinux('UDP passes Services, policies and partitions, and the API speaks TLS', async () => {
  const start = 'import socket, time\ns = socket.socket(type=socket.SOCK_DGRAM)\n';
  const asks = `${start}time.sleep(2); s.connect(('echo', 7)); s.settimeout(1)
while True:
  try: s.send(b'echo'); print(s.recv(9).decode()); time.sleep(1)
  except TimeoutError: print('silence')`;
  const account = '/var/run/secrets/kubernetes.io/serviceaccount';
  const curl = `curl -sS --cacert ${account}/ca.crt -H "Authorization: Bearer $(cat ${account}/token)" https://kubernetes.default.svc/api`;
  const ingress = [
    { from: [{ podSelector: { matchLabels: { app: 'friend' } } }], ports: [{ protocol: 'UDP', port: 7000 }] },
  ];
  const result = await run({
    duration: '9s',
    nodes: [{ count: 2 }],
    manifests: [
      object('Service', 'echo', {
        spec: { selector: { app: 'echo' }, ports: [{ protocol: 'UDP', port: 7, targetPort: 7000 }] },
      }),
      object('NetworkPolicy', 'all', { spec: { podSelector: {}, ingress } }, 'networking.k8s.io/v1'),
      pod('echo', [python('echo', `${start}s.bind(('', 7000))\nwhile True: s.sendto(*s.recvfrom(9))`)]),
      ...['friend', 'stranger'].map((name) => pod(name, [python(name, asks)])),
    ],
    faults: [{ at: '3s', isolate: 'pod echo', for: '2s' }],
    expect: [{ pod: 'friend', command: ['sh', '-c', `${curl} | grep -o APIVersions >/dev/null`] }],
  });
  assert.ok(result.passed, scenarioText(result));
  assert.match(linesOf(result, 'friend').join(''), /^(echo)+(silence)+(echo)+$/);
  assert.match(linesOf(result, 'stranger').join(''), /^(silence)+$/);
});

onLinux('Redis keeps its writes through a power cut only if it syncs them, and a seed repeats', async () => {
  const counts =
    'n=0; while sleep 0.5; do m=$(timeout 1 redis-cli -h redis incr n) || continue; [ $m -gt $n ] && echo counted || echo LOST; n=$m; done';
  // The program that checks Redis's files is the server under another name.
  const serves = (sync) =>
    `ln -s /usr/bin/redis-check-rdb redis; exec ./redis --protected-mode no --dir /data --appendonly yes --appendfsync ${sync}`;
  const scenario = (sync) => ({
    duration: '7s',
    nodes: [{ name: 'office' }, { name: 'server' }],
    manifests: [
      object('Service', 'redis', { spec: { selector: { app: 'redis' }, ports: [{ port: 6379 }] } }),
      pod('redis', [shell('redis', serves(sync), { volumeMounts: [{ name: 'data', mountPath: '/data' }] })], {
        nodeName: 'server',
        volumes: [{ name: 'data', hostPath: { path: join(dir, 'never-made') } }],
      }),
      pod('client', [shell('client', counts)], { nodeName: 'office' }),
    ],
    // An aimed cut may tear an append, and Redis then refuses to start, however it syncs.
    faults: [{ at: '2s', kill: 'node server', for: '1s', aim: 'none' }],
    expect: [{ neverPrints: 'LOST' }, { prints: 'counted', after: '3s' }],
  });
  let result;
  for (let seed = 1; seed <= 10 && result?.expectations[0].passed !== false; seed += 1)
    result = await run(scenario('no'), { seed });
  assert.equal([result.expectations[0].passed, result.repeats], [false, true], scenarioText(result));
  const sound = await run(scenario('always'), { seed: result.seed });
  assert.ok(sound.passed, scenarioText(sound));
  assert.not.ok(existsSync(join(dir, 'never-made')));
});

onLinux('a failure that does not repeat names the first system call that differed', async () => {
  const executable = write('varies/run.sh', '#!/bin/sh\r\nread line <input; echo $line; sleep 99');
  let text = '';
  function changeInput() {
    text += 'x';
    write('varies/input', text);
    return 'it fails';
  }
  changeInput();
  const manifests = [pod('p', [{ name: 'c', image: 'c' }])];
  const { repeats, warnings } = await run({ images: [{ executable }], manifests, expect: [{ module: changeInput }] });
  assert.is(repeats, false);
  assert.match(warnings.at(-1), /the first run had the call ".* (read|write)\(.*" of pod p/, warnings.join());
});

onLinux("the Python example's bug is found and saved, and replays only with its images", async () => {
  cpSync('examples/programs', join(dir, 'example'), { recursive: true });
  const [scenario, saved, script] = ['tickets.yaml', 'bug.yaml', 'tickets.py'].map((name) =>
    join(dir, 'example/python', name),
  );
  const args = ['sim/main.ts', 'run', '--run-images', scenario, '--seeds', '10', '--jobs', '1', '--save', saved];
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  assert.is(status, 1, stderr);
  assert.match(stderr, `shoal sim run ${saved} --run-images`);
  assert.match(await rejection(runScenario(saved)), 'this failure needs its images');
  const replay = await runScenario(saved, { runImages: true });
  assert.equal([replay.expectations[0].passed, replay.repeats], [false, true]);
  assert.match(scenarioText(replay), /^Cause, in tickets-0 .*: The power cut .* \/data\/tickets.db-wal/m);
  assert.not.match(replay.warnings.join(), 'the saved failure');
  writeFileSync(script, readFileSync(script, 'utf8').replaceAll('=normal', '=full'));
  const fixed = await runScenario(saved, { runImages: true });
  assert.ok(fixed.expectations[0].passed);
  assert.match(fixed.warnings.join(), 'the saved failure may not repeat: the image tickets:1 was sha256:');
});

onLinux('a run stops for a command, and then copies the volumes out', () => {
  const volumeMounts = [{ name: 'data', mountPath: '/data' }];
  const writer = shell('c', 'echo early >/data/f; sleep 10; echo late >/data/f; sleep 99', { volumeMounts });
  const manifests = [pod('p', [writer], { volumes: [{ name: 'data', emptyDir: {} }] })];
  const file = write('stop.yaml', JSON.stringify({ ...base, duration: '20s', manifests }));
  const flags = ['--run-images', '--stop-at', '1s', '--pod', 'p', '--copy-to', join(dir, 'copy')];
  const args = ['sim/main.ts', 'run', file, ...flags, '--', 'sh', '-c', 'tee /data/g </data/f; exit 5'];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  assert.equal([status, stdout], [5, 'early\n'], stderr);
  assert.is(readFileSync(join(dir, 'copy/data/g'), 'utf8'), 'early\n');
});

onLinux('a search runs images on other threads', async () => {
  const manifests = [pod('p', [shell('c', 'echo WRONG; sleep 99')])];
  const { findings } = await explore(
    { ...base, manifests, expect: [{ neverPrints: 'WRONG' }] },
    { runImages: true, runs: 1 },
  );
  assert.equal([Object.keys(findings[0].scenario.recorded.images), findings[0].result.repeats], [['tools:1'], true]);
});

test.run();
