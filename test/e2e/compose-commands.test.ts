// `shoal compose` on one real host, which also runs Docker Compose.

import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { busybox } from '../docker.ts';
import { describeTree, growTree } from '../file-trees.ts';
import { until } from './cluster.ts';
import { needingCompose, projectFolder } from './compose/desk.ts';
import type { ProjectFolder, Tool } from './compose/desk.ts';
import { patienceMs, shoalCommand, startHostCluster } from './host-cluster.ts';
import type { HostCluster } from './host-cluster.ts';

const withCompose = needingCompose(test);
let cluster: HostCluster | undefined;
test.after(() => cluster?.close());

async function project(name: string, file: object): Promise<ProjectFolder> {
  cluster ??= await startHostCluster({ lans: [0] });
  const folder = projectFolder(cluster.peer(1), cluster.peer(1).kubeconfig, name);
  folder.write({ 'compose.yaml': file });
  return folder;
}

const server = (more: object): object => ({
  image: busybox,
  command: ['sh', '-c', 'echo "started $$NAME"; trap exit TERM; sleep 9999 & wait'],
  restart: 'always',
  ...more,
});

async function refusal(tool: Tool, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await tool.run(args);
  assert.is.not(code, 0, `${args.join(' ')} succeeded: ${stdout}${stderr}`);
  return stdout + stderr;
}

const claims = async (namespace: string): Promise<string> =>
  (await cluster?.peer(1).kubectl('-n', namespace, 'get', 'pvc', '-o', 'name'))?.replaceAll(/\S+\//g, '') ?? '';

withCompose('the everyday commands work by the names of services', async () => {
  const { shoal, dir, write } = await project('shop', {
    services: {
      web_app: server({ environment: { NAME: 'web' }, depends_on: ['db'], volumes: ['./uploads:/uploads'] }),
      db: server({ environment: { NAME: 'db' }, volumes: ['data:/data'] }),
      migrate: { image: busybox, command: 'sh -c "echo run >> /data/runs"', restart: 'no', volumes: ['data:/data'] },
    },
    volumes: { data: {} },
  });
  await shoal.ok('up', '-d', '--wait', '--remove-orphans');
  assert.is(await shoal.ok('ps', '--services'), 'db\nweb_app');
  assert.match(await shoal.ok('-p', 'shop', 'ps', '-a'), /migrate +Exited \(0\)/);
  assert.match(await shoal.ok('stats', '--no-stream'), /^SERVICE .* PEAK .*\ndb +1 .*\nweb_app +1 /);
  assert.match(await shoal.ok('logs', '--tail', '1'), /^db-1 +\| started db\nweb_app-1 +\| started web$/);
  assert.match(await refusal(shoal, 'logs', 'nothing'), 'no such service: nothing');

  const script = 'cat; echo "$A $NAME $PWD"; echo complaint >&2; exit 7';
  const options = ['-T', '-w', '/tmp', 'web_app'];
  assert.equal(await shoal.run(['exec', ...options, 'sh', '-c', script], 'in\n'), {
    code: 7,
    stdout: 'in\n web /tmp\n',
    stderr: 'complaint\n',
  });

  const oneOff = ['run', '--rm', '-e', 'A=$(NAME)', '-u', '1000', '-w', '/tmp', 'web_app', 'sh', '-c', script];
  assert.equal(await shoal.run(oneOff, 'in\n'), { code: 7, stdout: 'in\n$(NAME) web /tmp\n', stderr: 'complaint\n' });
  assert.not.match(await shoal.ok('ps', '-aq'), '-run-');

  write({ 'notes/a': 'one', 'notes/deep/b': 'two' });
  await shoal.ok('cp', 'notes', 'db:/data/kept');
  await shoal.ok('cp', 'db:/data/kept/deep/b', 'b.txt');
  assert.is(readFileSync(join(dir, 'b.txt'), 'utf8'), 'two');
  assert.match(await refusal(shoal, 'cp', 'db:/missing', '.'), 'No such file');

  const follower = shoal.spawn('logs', '-f', 'db');
  let followed = '';
  follower.stdout?.on('data', (chunk) => (followed += chunk));
  await until('the first line', async () => followed !== '', patienceMs);
  assert.match(await shoal.ok('stop', '-t', '2'), /web_app: stopped[^]*db: stopped/);
  assert.is(await shoal.ok('ps', '-q'), '');
  assert.match(await refusal(shoal, 'exec', 'db', 'sh'), 'is not running');
  write({ 'uploads/logo.svg': 'new' });
  const started = await shoal.run(['start', 'web_app']);
  assert.is(started.code, 0, started.stderr);
  assert.match(started.stderr, './uploads/logo.svg has changed here');
  assert.is(await shoal.ok('ps', '--services'), 'db\nweb_app');
  await until('the line of the new pod', async () => followed.match(/started db/g)?.length === 2, patienceMs);
  follower.kill();
  assert.is(await shoal.ok('logs', '--no-log-prefix', 'db'), 'started db\nstarted db');
  assert.match(
    await shoal.ok('ps', '--filter', 'status=running', '--format', '{{.Service}} {{.LastEnded}}'),
    /^db .* ago: stopped$/m,
  );
  await shoal.ok('restart', 'migrate');
  const runs = (): Promise<string> => shoal.ok('exec', 'db', 'cat', '/data/runs', '/data/kept/a');
  await until('the second run', async () => (await runs()) === 'run\nrun\none', patienceMs);

  assert.match(await refusal(shoal, 'down', '--yes'), /the service db would be removed[^]*--confirm shop/);
  await shoal.ok('down', '-t', '600', '--confirm', 'shop');
  assert.is(await shoal.ok('ps', '-aq'), '');
  assert.is(await claims('shop'), 'data\nfolder-uploads');
  await shoal.ok('down', '-v', '--confirm', 'shop');
  assert.is(await claims('shop'), 'folder-uploads');
});

withCompose('a mount that an unnamed volume has taken over is not given to `run`, and an export names it', async () => {
  const fileWith = (...volumes) => ({ services: { app: server({ volumes }) }, volumes: { rows: {} } });
  const { shoal, compose, write } = await project('moved', fileWith('rows:/data'));
  await shoal.ok('up', '-d');
  await shoal.ok('exec', '-T', 'app', 'sh', '-c', 'echo >/data/row');
  write({ 'compose.yaml': fileWith('rows:/srv', '/data') });
  await shoal.ok('up', '-d', '--yes', '--confirm', 'moved');
  const list = ['-T', 'app', 'sh', '-c', 'for row in /data/row /srv/row; do [ ! -e $row ] || echo $row; done'];
  assert.equal(
    [await shoal.ok('exec', ...list), await shoal.ok('run', '--rm', ...list)],
    ['/data/row\n/srv/row', '/srv/row'],
  );
  assert.match((await shoal.run(['data', 'export', '-y'])).stderr, 'app has rows at /data only because');
  await Promise.all([shoal.ok('down', '-v', '--confirm', 'moved'), compose.ok('down', '-v')]);
});

withCompose('data moves in from Compose and out again, and an interrupted import changes nothing', async () => {
  const { shoal, compose, dir } = await project('moving', {
    services: { db: server({ volumes: ['data:/data', './files:/files'] }) },
    volumes: { data: {} },
  });
  const [files, copy] = [join(dir, 'files'), join(dir, 'copy')];
  mkdirSync(files);
  growTree(files, 1);
  const tree = describeTree(files);
  await compose.ok('up', '-d');
  await compose.ok('exec', '-T', 'db', 'sh', '-c', 'echo compose > /data/rows');
  assert.match(await refusal(shoal, 'data', 'import', 'data'), 'docker compose stop');
  await compose.ok('exec', '-T', 'db', 'sh', '-c', 'echo rows > /app.sqlite3');
  assert.match(await refusal(shoal, 'data', 'import'), /db keeps a database in \/app.sqlite3[^]*Nothing was imported/);
  await compose.ok('stop');
  await shoal.ok('data', 'import', './files');
  await shoal.ok('data', 'export', './files', 'files.tar');
  const archive = readFileSync(join(dir, 'files.tar'));
  async function interruptedImport(signal: NodeJS.Signals): Promise<number | null> {
    const child = shoal.spawn('data', 'import', '-y', '--confirm', 'moving', 'data', '-');
    // More than a pipe holds, so the copy is under way when the write returns.
    const start = Buffer.concat([archive.subarray(0, -1024), Buffer.alloc(2 ** 22)]);
    await new Promise((sent) => child.stdin?.write(start, sent));
    child.kill(signal);
    return (await once(child, 'exit'))[0];
  }
  await interruptedImport('SIGKILL');
  assert.match(await refusal(shoal, 'data', 'export', 'data', 'empty.tar'), 'did not finish');
  assert.match(await refusal(shoal, 'up', '-d'), /an import into the volume data did not finish[^]*--yes/);
  await shoal.ok('data', 'import', 'data');
  await shoal.ok('up', '-d');
  await shoal.ok('exec', 'db', 'sh', '-c', 'echo shoal >> /data/rows');

  assert.match(await refusal(shoal, 'data', 'import', 'data'), /will be replaced[^]*pass --confirm moving --yes/);
  assert.match(await refusal(shoal, 'data', 'export', '-y', 'data', '.'), 'is not empty');
  assert.is(await interruptedImport('SIGINT'), 1);
  assert.is(await shoal.ok('exec', 'db', 'sh', '-c', 'cd /data; echo .s* *; cat rows'), '.s* rows\ncompose\nshoal');

  await shoal.ok('stop');
  await shoal.ok('data', 'export', './files', copy);
  assert.equal(describeTree(copy), tree);
  await shoal.ok('data', 'export', '-y');
  assert.equal(describeTree(files), tree);
  assert.not(existsSync(join(files, '.shoal-import')));
  await compose.ok('start');
  assert.is(await compose.ok('exec', '-T', 'db', 'cat', '/data/rows'), 'compose\nshoal');
});

withCompose(
  'an external volume is imported and outlives `down -v`, and an image without a shell fills its volume',
  async () => {
    const { shoal, write } = await project('bare', {
      services: { app: { image: 'bare:1', stop_signal: 'SIGKILL', volumes: ['old:/old', 'data:/data'] } },
      volumes: { old: { external: true, name: 'old_data' }, data: {} },
    });
    const dockerfile = `FROM ${busybox} AS full
    RUN busybox mkdir /data && echo image > /data/file
    FROM scratch
    COPY --from=full /bin/busybox /busybox
    COPY --from=full --chown=7:7 /data /data
    CMD ["/busybox", "sleep", "9999"]`;
    await cluster?.peer(1).ok(['env', 'DOCKER_BUILDKIT=0', 'docker', 'build', '-t', 'bare:1', '-'], dockerfile);
    write({ 'saved/file': 'imported' });
    assert.match(await refusal(shoal, 'up', '-d'), 'shoal compose data import old');
    await shoal.ok('data', 'import', 'old', './saved');
    await shoal.ok('up', '-d');
    assert.is(await shoal.ok('exec', 'app', '/busybox', 'cat', '/data/file', '/old/file'), 'image\nimported');
    assert.is(await shoal.ok('exec', 'app', '/busybox', 'stat', '-c%u', '/data/file'), '7');
    write({ 'compose.override.yaml': { volumes: { data: { external: true, name: 'bare_data' } } } });
    await shoal.ok('up', '-d');
    await shoal.ok('-p', 'bare', 'down', '-v', '--confirm', 'bare');
    assert.is(await claims('bare'), 'data\nold');
  },
);

withCompose(
  'an update script builds, runs with folders and users of its own, and restarts on an edited file',
  async () => {
    const { shoal, dir, write } = await project('script', {
      services: {
        app: server({
          image: 'script:1',
          build: '.',
          user: 'www',
          group_add: ['media'],
          volumes: ['data:/data', './app.conf:/app.conf:ro'],
        }),
      },
      volumes: { data: {} },
    });
    write({
      Dockerfile: `FROM ${busybox}\nCOPY passwd group /etc/\nCOPY --chown=33 app.conf /data/seeded\n`,
      passwd: 'root:x:0:0::/:/bin/sh\nwww:x:33:34::/:/bin/sh\ngit:x:50:51::/:/bin/sh\n',
      group: 'media:x:44:\n',
      'app.conf': 'old\n',
      'dumps/monday': 'monday\n',
    });
    assert.is(await shoal.ok('config', '--services'), 'app');
    await shoal.ok('build', '--no-cache');
    const script = 'busybox id -u; cat /data/seeded /dumps/monday /one > /dumps/tuesday';
    assert.is(
      await shoal.ok(
        'run',
        '--rm',
        '-u',
        'git',
        '-v',
        './dumps:/dumps',
        '-v',
        './group:/one:ro',
        'app',
        'sh',
        '-c',
        script,
      ),
      '50',
    );
    assert.equal(readdirSync(join(dir, 'dumps')), ['monday', 'tuesday']);
    assert.is(readFileSync(join(dir, 'dumps/tuesday'), 'utf8'), 'old\nmonday\nmedia:x:44:\n');
    await shoal.ok('up', '--no-build', '--wait', '--wait-timeout', '200');
    assert.match(
      await cluster?.peer(1).kubectl('-n', 'script', 'get', 'deploy', '-o', 'jsonpath={..nodeSelector}'),
      'kubernetes.io/arch',
    );
    write({ 'app.conf': 'new\n' });
    // As an import leaves it when it loses its node.
    await shoal.ok(
      '-p',
      'script',
      'run',
      '--rm',
      '-u',
      'root',
      '-v',
      'script_data:/v',
      'app',
      'busybox',
      'mkdir',
      '-p',
      '/v/.shoal-import/new',
    );
    await cluster?.peer(1).kubectl('-n', 'script', 'annotate', 'pvc', 'data', 'shoal.dev/partial-copy=true');
    await shoal.ok('restart');
    assert.is(
      await shoal.ok('exec', 'app', 'sh', '-c', 'cat /app.conf; busybox id -G; busybox ls -A /data'),
      'new\n34 44\nseeded',
    );
    assert.match(await shoal.ok('up', '--dry-run'), 'app is unchanged');
    await shoal.ok('down', '-t', '1', '--confirm', 'script');
  },
);

withCompose('services share a network, check each other, reach their node, and are ready by any port', async () => {
  const site = (port: number, more: object): object =>
    server({
      command: [
        'sh',
        '-c',
        `echo ${port} | busybox tee /tmp/index.html; trap exit TERM; httpd -f -h /tmp -p ${port} & wait`,
      ],
      ...more,
    });
  const fetching = (host: string): object => ({
    test: `wget -qO- http://${host}/`,
    interval: '2s',
    timeout: '5s',
    start_period: '100s',
  });
  const services = {
    vpn: site(80, {
      healthcheck: fetching('other'),
      extra_hosts: ['node:host-gateway'],
      networks: { default: { aliases: ['vpn.home.lan'] } },
    }),
    guest: site(81, {
      network_mode: 'service:vpn',
      depends_on: { vpn: { condition: 'service_started' } },
      volumes: ['./downloads:/downloads'],
    }),
    other: site(80, { healthcheck: fetching('vpn.home.lan:81') }),
    proxy: site(82, { ports: ['8443:443', '8082:82'] }),
  };
  const { shoal, write } = await project('joined', { services });
  await shoal.ok('up');
  assert.is(await shoal.ok('ps', '--services'), 'guest\nother\nproxy\nvpn');
  const script = 'cat /tmp/index.html; wget -qO- http://127.0.0.1/ http://node:8082/';
  assert.is(await shoal.ok('exec', 'guest', 'sh', '-c', script), '81\n80\n82');
  assert.match(await shoal.ok('logs', 'guest'), /^guest-1 +\| 81$/);
  assert.match(await shoal.ok('up', '--dry-run', 'guest'), /vpn is unchanged[^]*guest uses its network/);
  write({ 'compose.yaml': { services: { ...services, proxy: site(82, { ports: ['22:22', '8082:82'] }) } } });
  assert.match(await refusal(shoal, 'up'), /nothing was changed[^]*port 22\/TCP on the nodes is used by SSH/);
  await shoal.ok('down', '-t', '1', '--confirm', 'joined');
});

withCompose('colleagues build, deploy and push images, each in one namespace', async () => {
  cluster ??= await startHostCluster({ lans: [0] });
  const host = cluster.peer(1);
  async function colleague(name: string) {
    const kubeconfig = `${host.kubeconfig}-${name}`;
    await host.kubectl('create', 'namespace', name);
    await host.ok([
      ...shoalCommand,
      'access',
      'grant',
      name,
      '-n',
      name,
      '--out',
      kubeconfig,
      '--kubeconfig',
      host.kubeconfig,
    ]);
    return {
      ...projectFolder(host, kubeconfig, name),
      image: (...args: string[]) => host.ok([...shoalCommand, 'image', ...args, '--kubeconfig', kubeconfig]),
      kubectl: (...args: string[]) => host.ok(['kubectl', '--kubeconfig', kubeconfig, ...args]),
    };
  }
  const ada = await colleague('ada'),
    bob = await colleague('bob');
  const web = server({ image: 'built:1', build: '.', volumes: ['data:/data'] });
  ada.write({
    'compose.yaml': { services: { web }, volumes: { data: {} } },
    Dockerfile: `FROM ${busybox}\nCOPY mark /data/mark\n`,
    mark: 'by ada',
  });
  await ada.shoal.ok('up', '-d');
  assert.is(await ada.shoal.ok('exec', '-T', 'web', 'cat', '/data/mark'), 'by ada');
  assert.match(await refusal(ada.shoal, '-p', 'bob', 'ps'), '--project-name');
  ada.write({ 'compose.yaml': { services: { web: { ...web, privileged: true } }, volumes: { data: {} } } });
  assert.match(await refusal(ada.shoal, 'up', '-d'), 'namespace ada is confined');
  const nas = { driver_opts: { type: 'nfs', o: 'addr=127.0.0.1,vers=4', device: ':/media' } };
  bob.write({
    'compose.yaml': { services: { player: server({ scale: 0, volumes: ['nas:/media'] }) }, volumes: { nas } },
  });
  assert.match(await refusal(bob.shoal, 'up'), 'only an administrator can give a namespace an NFS export');
  await bob.shoal.ok('up', '--kubeconfig', host.kubeconfig);
  await bob.shoal.ok('up');
  assert.match(await refusal(bob.shoal, 'data', 'import', '-y', 'nas', '.'), 'stay on their server');
  await bob.shoal.ok('down', '-v', '--confirm', 'bob');
  assert.match(await bob.kubectl('get', 'pvc'), /nas +Bound/);

  const run = [
    '--image=site:1',
    '--image-pull-policy=Never',
    '--restart=Never',
    '--',
    'sh',
    '-c',
    'cat /data/mark 2>/dev/null || echo plain',
  ];
  await ada.kubectl('run', 'early', ...run);
  const [pinned = ''] = /site:1@\S+/.exec(await ada.image('push', 'built:1', '--as', 'site:1')) ?? [];
  await bob.image('push', busybox, '--as', 'site:1');
  await bob.kubectl('run', 'late', ...run);
  await until("Ada's image", async () => (await ada.kubectl('logs', 'early')).includes('by ada'), patienceMs);
  await until("Bob's image", async () => (await bob.kubectl('logs', 'late')).includes('plain'), patienceMs);
  assert.match(await bob.kubectl('run', 'hers', `--image=${pinned}`).catch(String), "another namespace's image");
  assert.not.match(await bob.image('list'), /\bada$/m);
  assert.match(await bob.image('remove', 'site:1', '--force'), 'untagged site:1');
  assert.match(await ada.image('list'), /^site:1 .* ada$/m);
  await ada.shoal.ok('down', '--confirm', 'ada');
});

test.run();
