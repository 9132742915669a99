// Tests the images of programs: what goes into them, what is refused, and how commands run in their unpacked files.

import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { fitToContainers } from '../../../../sim/real/image/fit.ts';
import { packageEntries } from '../../../../sim/real/image/package-layer.ts';
import { inImage } from '../../../../sim/real/image/paths.ts';
import { buildProgramImages } from '../../../../sim/real/program-images.ts';
import { BadInput } from '../../../../sim/world/artefact.ts';
import { beforeAll } from '../../../before-all.ts';

const report = (name) => `
  import { lookup } from 'node:dns/promises';
  import { userInfo } from 'node:os';
  const { argv, pid, env, preloads } = process;
  const { address } = await lookup('db');
  console.log(JSON.stringify({ name: '${name}', isMain: argv[1] === import.meta.filename, args: argv.slice(2), pid, cwd: process.cwd(), preloads, address, user: userInfo().username, options: env.NODE_OPTIONS }));`;

const files = {
  'shop/package.json':
    '{"type": "module", "dependencies": {"driver": "1", "linked": "1"}, "devDependencies": {"linter": "1"}}',
  'shop/src/server.ts': `import 'web'; import '../../common/shared.mjs'; const port: number = 1; ${report('server')}`,
  'shop/src/worker.js': `#!/usr/bin/env node\n${report('worker')}`,
  'shop/src/plain.js': "import 'node:fs';",
  'shop/src/check.mjs': "import 'judge'; console.log('checked', process.argv[2]);",
  'shop/preload.cjs': "console.error('preloaded'); process.preloads = 1;",
  'shop/.env': 'A=1',
  'shop/.npmrc': 'token',
  'shop/.git/config': '',
  'common/shared.mjs': '',
  'common/unused.mjs': '',
  'node_modules/web/package.json': '{"dependencies": {"router": "1"}, "peerDependencies": {"absent": "1"}}',
  'node_modules/web/index.js': "require('router');",
  'node_modules/web/index.d.ts': '',
  'node_modules/web/node_modules/router/index.js': '',
  'node_modules/router/index.js': 'throw new Error("the wrong version");',
  'node_modules/judge/index.js': '',
  'node_modules/.store/linked/index.js': '',
  'shop/node_modules/driver/index.js': '',
  'shop/node_modules/linter/index.js': '',
};

let dir;
const at = (path) => join(dir, path);

beforeAll(test, () => {
  dir = realpathSync(mkdtempSync(join(tmpdir(), 'shoal-images-')));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(at(path)), { recursive: true });
    writeFileSync(at(path), text);
  }
  symlinkSync('.store/linked', at('node_modules/linked'));
  symlinkSync('.git/config', at('shop/settings'));
  symlinkSync('nowhere', at('shop/dangling'));
});
test.after(() => rmSync(dir, { recursive: true }));

function taken(program) {
  const { entries } = packageEntries([at(program)], []);
  const paths = [...entries].filter(([, { kind }]) => kind !== 'folder').map(([path]) => path);
  return paths.map((path) => path.slice(inImage(dir).length + 1)).sort();
}

test('an image has the package, its imports and its dependencies, and nothing else', () => {
  const own = [
    '.env',
    'package.json',
    'preload.cjs',
    'src/check.mjs',
    'src/plain.js',
    'src/server.ts',
    'src/worker.js',
  ].map((path) => `shop/${path}`);
  assert.equal(taken('shop/src/plain.js'), own);
  const others = [
    'common/shared.mjs',
    'node_modules/.store/linked/index.js',
    'node_modules/linked',
    'node_modules/web/index.js',
    'node_modules/web/node_modules/router/index.js',
    'node_modules/web/package.json',
    'shop/node_modules/driver/index.js',
  ];
  assert.equal(taken('shop/src/server.ts'), [...others, ...own].sort());
});

const fit = (...containers) =>
  fitToContainers(
    at('shop/src/server.ts'),
    {},
    containers.map((container, i) => ({ title: `container ${i}`, container })),
    [],
  );
const mounting = (mountPath) => ({ volumeMounts: [{ mountPath }] });

test('the package appears where a container expects it, unless a volume would hide it', () => {
  const homes = (...containers) =>
    [...fit(...containers).entries].filter(([, { target }]) => target === inImage(at('shop'))).map(([path]) => path);
  assert.equal(homes(mounting('/data')), []);
  assert.equal(homes(mounting('/usr/src/app/data'), mounting('/app/data')), ['/usr/src/app', '/app']);
  assert.equal(homes({ workingDir: '/srv/shop/' }), ['/srv/shop']);
  assert.equal(homes({ workingDir: '/app', ...mounting('/app') }), []);
  assert.equal(homes({ workingDir: '/tmp' }), []);
});

test('what an image cannot honour is refused with the reason', async () => {
  const refusals = [
    [[{ command: ['sh', '-c', 'migrate && node server.js'] }], /container 0 can't run .* a script of its own/],
    [[{ command: ['$(PROGRAM)'] }], /only known once it runs/],
    [[{ command: ['/scripts/start'], ...mounting('/scripts') }], /lies in a volume/],
    [[{ command: ['/app/src/server.ts'] }], /whose first line is not/],
    [[mounting('/app/data'), mounting('/app')], /container 0 expects its package at \/app, but container 1 mounts/],
    [[{ workingDir: '/srv' }, { workingDir: '/srv/shop' }], /another container expects one at \/srv;/],
  ];
  for (const [containers, pattern] of refusals)
    assert.throws(
      () => fit(...containers),
      (error) => error instanceof BadInput && pattern.test(error.message),
      String(pattern),
    );
  const rules = [{ match: 'shop', program: at('shop/src/server.ts') }];
  const error = await buildProgramImages(rules, [`shop@sha256:${'0'.repeat(64)}`], dir).catch((thrown) => thrown);
  assert.match(error.message, 'name it by a tag');
});

test('only a probe that needs a missing program passes without running', () => {
  const passes = (...command) => fit({ readinessProbe: { exec: { command } } }).notes.length === 1;
  assert.ok(passes('curl', 'localhost'));
  assert.ok(passes('/bin/sh', '-c', 'cat /tmp/state | grep ready'));
  assert.not(passes('cat', '/tmp/ready'));
  assert.not(passes('/bin/sh', '-c', `node -e "a(); b()" 2>&1 || exit 1`));
  assert.not(passes('./src/worker.js'));
});

test('a last command may not be a probe that passes without running', () => {
  const container = { readinessProbe: { exec: { command: ['curl', '$(URL)'] } } };
  const fitWith = (last) => fitToContainers(at('shop/src/server.ts'), {}, [{ title: 'web', container }], [last]);
  assert.throws(() => fitWith(['curl', 'localhost']), /can't be a last command/);
  assert.not.throws(() => fitWith(['node', 'check.mjs']));
});

test('images without a program are not built', async () => {
  const built = await buildProgramImages([{ match: '*', startup: 1 }], ['postgres:18'], dir);
  assert.equal(built, { archives: [], built: [], notes: [] });
});

const isolation = ['--map-root-user', '--pid', '--net', '--fork'];
const canIsolate = spawnSync('unshare', [...isolation, 'true']).status === 0;

(canIsolate ? test : test.skip)('commands run in the image as they do in the simulator', async () => {
  const rules = [
    {
      match: 'shop',
      program: at('shop/src/server.ts'),
      commands: {
        '/check': at('shop/src/check.mjs'),
        'run work': at('shop/src/worker.js'),
        'worker.js': at('shop/src/worker.js'),
      },
    },
    { match: '*/plain', program: at('shop/src/plain.js') },
  ];
  const containers = [
    { command: ['npm', 'run', 'work'], workingDir: '/srv', livenessProbe: { exec: { command: ['curl', '$(URL)'] } } },
    { command: ['/bin/sh', '-c', 'exec node dist/main.js'] },
    { command: ['./src/worker.js'] },
    { command: ['node', 'shares-processes.js'] },
  ].map((container, i) => ({ name: `c${i}`, image: 'shop:1', ...container }));
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'shop' }, spec: { containers } };
  const images = ['shop:1', 'postgres:18', 'example.com:5000/plain', 'shop:1'];
  for (const folder of ['out', 'archive', 'root']) mkdirSync(at(folder));
  const { archives, built, notes } = await buildProgramImages(
    rules,
    images,
    at('out'),
    [pod],
    [
      ['node', 'check.mjs'],
      ['/check', 'some'],
    ],
  );
  assert.equal(built, ['shop:1', 'example.com:5000/plain']);
  assert.equal(notes, ['the container c0 of Pod shop has a probe or hook that passes without running: curl $(URL)']);
  assert.equal(readdirSync(at('out')), ['programs.tar']);

  execFileSync('tar', ['-xf', archives[0], '-C', at('archive')]);
  const read = (path) => readFileSync(at(`archive/${path}`));
  const [shop, plain] = JSON.parse(read('manifest.json'));
  assert.equal([shop.RepoTags, plain.RepoTags], [['shop:1'], ['example.com:5000/plain:latest']]);
  assert.is(shop.Layers[0], plain.Layers[0]);
  const { config, rootfs } = JSON.parse(read(shop.Config));
  assert.is(rootfs.diff_ids[1], `sha256:${createHash('sha256').update(read(shop.Layers[1])).digest('hex')}`);
  for (const layer of shop.Layers) execFileSync('tar', ['-xf', at(`archive/${layer}`), '-C', at('root')]);
  writeFileSync(at('root/etc/hosts'), '10.0.0.7 db\n');
  assert.is(readlinkSync(at('root/srv')), config.WorkingDir);

  function run(command, { env = {}, isFirst = true } = {}) {
    const flags = [
      ...isolation.filter((flag) => isFirst || flag !== '--pid'),
      `--root=${at('root')}`,
      `--wd=${config.WorkingDir}`,
    ];
    const variables = { ...Object.fromEntries(config.Env.map((each) => each.split('='))), ...env };
    return spawnSync('unshare', [...flags, ...command], { env: variables, encoding: 'utf8' });
  }
  function started(command, options) {
    const { stdout, stderr } = run(command, options);
    assert.ok(stdout, stderr);
    return JSON.parse(stdout);
  }
  const usual = {
    name: 'server',
    isMain: true,
    args: [],
    pid: 1,
    cwd: config.WorkingDir,
    address: '10.0.0.7',
    user: 'root',
  };
  assert.equal(started([...config.Entrypoint, '--port', '80']), { ...usual, args: ['--port', '80'] });
  assert.equal(started(['npm', 'run', 'work', '--', 'a b']), { ...usual, name: 'worker', args: ['a b'] });
  assert.equal(started(['/bin/sh', '-c', 'exec node dist/main.js']), usual);
  assert.equal(started(['./src/worker.js', 'x']), { ...usual, name: 'worker', args: ['x'] });
  assert.equal(started(['node', '-r', '/srv/preload.cjs', 'src/plain.js']), { ...usual, preloads: 1 });
  assert.is(started(['node', 'shares-processes.js'], { isFirst: false }).name, 'server');
  const NODE_OPTIONS = '--import tsx --require ./preload.cjs --experimental-transform-types';
  const preloaded = run(config.Entrypoint, { env: { NODE_OPTIONS } });
  assert.is(JSON.parse(preloaded.stdout).options, '--require ./preload.cjs');
  assert.is(preloaded.stderr, 'preloaded\n');

  const exec = (...command) => run(command, { isFirst: false });
  assert.is(exec('node', 'check.mjs', 'all').stdout, 'checked all\n');
  assert.is(exec('node', '--experimental-transform-types', 'check.mjs', 'all').stdout, 'checked all\n');
  assert.is(exec('/bin/sh', '-c', 'test -f .env && cat /srv/.env').stdout, 'A=1');
  assert.is(exec('node', '/app/dist/check.mjs', 'all').stdout, 'checked all\n');
  assert.is(exec('/check', 'some').stdout, 'checked some\n');
  assert.is(exec('cat', '/tmp/ready').status, 1);
  assert.is(exec('curl', 'localhost').status, 0);
  assert.is(exec('curl', '--fail', 'localhost').status, 127);
  assert.is(exec('npm', 'test').status, 127);
});

test.run();
