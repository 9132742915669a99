// What a compose file asks of the nodes: placement, folders, devices, signals, checks, hooks and client addresses.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { backupHooksOf } from '../../../../../cluster/api/backup-hooks.ts';
import { untilStarted } from '../../../../../runtime/admin/compose/one-off-pod.ts';
import { parseRunMount } from '../../../../../runtime/admin/compose/run-mounts.ts';
import { nfsExportOf } from '../../../../../runtime/admin/deploy/translate/nfs.ts';
import { objectsOf, translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';
import { unplaceable } from '../../../../../runtime/admin/deploy/preflight/unplaceable.ts';
import { chooser } from '../../../../e2e/compose/projects.ts';
import { seededPicker } from '../../../../file-trees.ts';

const surroundings = {
  imageOf: () => 'app:1',
  directory: '/shop',
  read: () => [],
  claims: new Map(),
  headless: new Map(),
  absolutePaths: new Set(['/mnt/media']),
};

function translated(services, changes = {}, name = 'shop') {
  const { plan, refusals, warnings } = translate({ name, services }, { ...surroundings, ...changes });
  const find = (kind, wanted) => objectsOf(plan).find((each) => each.kind === kind && each.metadata.name === wanted);
  const pod = plan.units[0].workload.spec.template;
  return { plan, find, pod, container: pod.spec.containers[0], refused: refusals.join(), warned: warnings.join() };
}
const alone = (app, changes) => translated({ app }, changes);
const placed = (...constraints) => ({ deploy: { placement: { constraints } } });
const data = { volumes: [{ type: 'volume', source: 'data', target: '/data' }] };

test('a placement that no node meets, or that leaves a local volume behind, is refused', () => {
  const nodes = ['a', 'b'].map((name) => ({
    metadata: { name, labels: { 'kubernetes.io/hostname': name, [name]: 'x' } },
  }));
  const check = (services, installed = []) => unplaceable(translated(services).plan, nodes, installed).join();
  for (const text of ['node.hostname == A', 'node.hostname!=a', 'node.labels.b == x', 'node.role == manager'])
    assert.is(check({ app: placed(text) }), '', text);
  assert.match(check({ app: placed('node.hostname == c') }), 'services.app.deploy.placement: no node meets');
  const apart = { app: { ...data, ...placed('node.hostname == a') }, db: { ...data, ...placed('node.hostname == b') } };
  assert.match(check(apart), 'no node meets');
  const claim = (provisioner, node) => ({
    metadata: {
      name: 'data',
      annotations: {
        'volume.kubernetes.io/selected-node': node,
        'volume.kubernetes.io/storage-provisioner': `${provisioner}.shoal.dev`,
      },
    },
  });
  assert.match(check({ app: apart.app }, [claim('local', 'b')]), 'the volume data is on the node b');
  for (const each of [claim('local', 'a'), claim('replicated', 'b')]) assert.is(check({ app: apart.app }, [each]), '');
  assert.match(alone(placed('node.id == 1')).refused, 'not "node.id == 1"');
});

test("only a service that is tied to one node gets that node's folders and devices", () => {
  const app = {
    volumes: [{ type: 'bind', source: '/mnt/media', target: '/media' }],
    devices: ['/dev/ttyUSB0:/dev/zigbee'],
  };
  const { pod, refused, find } = alone({ ...app, ...placed('node.hostname == a') });
  assert.equal([refused, pod.spec.volumes.map(({ hostPath }) => hostPath.path)], ['', ['/mnt/media', '/dev']]);
  assert.is(pod.metadata.annotations['shoal.dev/devices'], '/dev/ttyUSB0:/dev/zigbee:rwm');
  assert.is(find('Deployment', 'app').spec.strategy.type, 'Recreate');
  const untied = alone({ ...app, ...placed('node.hostname != a') });
  assert.match(untied.refused, /devices belong.*tie the/);
  assert.not.match(untied.warned, 'empty volume', 'a deployment asks instead');
  assert.match(alone(app, { isPortable: true }).warned, /media.*empty volume.*tie the service/);
  assert.is(untied.pod.spec.volumes[0].persistentVolumeClaim.claimName, 'folder-media');
  for (const device of ['/etc/passwd', '/dev/../etc', '/dev/a:/dev/a:x', '/dev/a,b'])
    assert.match(alone({ devices: [device], ...placed('node.hostname == a') }).refused, 'expected a device', device);
});

test('a file accepts that backups lack its folders on a node only by marking each written one', () => {
  const mount = (source, more) => ({ type: 'bind', source, target: source, ...more });
  const excluded = mount('/mnt/media', { 'x-shoal': { backup: false } });
  const absolutePaths = new Set(['/mnt/media', '/srv/uploads', '/var/log']);
  const annotationWith = (...volumes) =>
    alone({ volumes, ...placed('node.hostname == a') }, { absolutePaths }).pod.metadata.annotations?.[
      'shoal.dev/backup'
    ];
  assert.is(annotationWith(excluded, mount('/var/log'), mount('/srv/uploads', { read_only: true })), 'false');
  assert.is(annotationWith(excluded, mount('/srv/uploads')), undefined);
  assert.is(annotationWith(mount('/var/log')), undefined);
});

test('on plain Kubernetes, private ports get a Service of their own with source ranges', () => {
  const ports = [
    { target: 25, published: '25', host_ip: '0.0.0.0' },
    { target: 143, published: '143' },
  ];
  const { find } = alone({ ports }, { isPortable: true });
  const summaryOf = ({ spec }) => [spec.ports.map(({ port }) => port), spec.loadBalancerSourceRanges];
  assert.equal(summaryOf(find('Service', 'app-published')), [[25], undefined]);
  assert.equal(summaryOf(find('Service', 'app-private')), [
    [143],
    ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '100.64.0.0/10'],
  ]);
});

test('a published port takes no outsider for a private client, or the plan says that it does', () => {
  function outcome(changes, asked) {
    const { find, warned } = alone(
      { ports: [{ target: 80, published: '81' }], 'x-shoal': { client_address: asked } },
      changes,
    );
    const { metadata, spec } = find('Service', 'app-published');
    return [
      spec.externalTrafficPolicy,
      'shoal.dev/local-fallback' in metadata.annotations,
      warned.includes('private address'),
    ];
  }
  assert.equal(outcome({ hasOneNode: true }), ['Local', true, false]);
  assert.equal(outcome({}), ['Local', true, false]);
  assert.equal(outcome({}, true), ['Local', false, false]);
  assert.equal(outcome({ hasOneNode: true }, false), ['Cluster', false, false]);
  assert.equal(outcome({ hasOneNode: true, isPortable: true }), ['Cluster', false, true]);
  assert.equal(outcome({ hasOneNode: true, isRelayed: true }, true), ['Local', false, true]);
  const on80 = { ports: [{ target: 80, published: '80' }] };
  assert.match(alone(on80, { ingressHasPort80: true }).warned, 'X-Forwarded-For');
});

test("two projects' backends differ in Traefik, which joins their names with dashes", () => {
  const joined = (project, service) => {
    const { find } = translated({ [service]: { expose: ['80'], 'x-shoal': { domain: 'a.example.com' } } }, {}, project);
    const { name, port } = find('Ingress', service).spec.rules[0].http.paths[0].backend.service;
    assert.is(find('Service', name).spec.ports[0].name, port.name);
    return `${project}-${name}-${port.name}`;
  };
  assert.is.not(joined('shop', 'api-web'), joined('shop-api', 'web'));
});

test('a stop signal may be spelled as Docker takes it', () => {
  for (const signal of ['SIGINT', 'int', '2'])
    assert.is(alone({ stop_signal: signal }).container.lifecycle.stopSignal, 'SIGINT');
  assert.match(alone({ stop_signal: 'SIGNONE' }).warned, 'there is no signal');
  assert.match(alone({ stop_signal: 'SIGINT' }, { isPortable: true }).warned, 'needs a Shoal cluster');
});

test("the image's health check is used, unless the file replaces it or runs a worker from the image", () => {
  const healthcheck = { test: ['CMD', 'check'], interval: '2000ms' };
  const probe = (app, others) =>
    translated({ app, ...others }, { configOf: () => ({ volumes: [], ports: [], healthcheck }) }).container
      .readinessProbe;
  assert.equal([probe({}).exec.command, probe({}).periodSeconds], [['check'], 2]);
  assert.is(probe({ healthcheck: { interval: '5s' } }).periodSeconds, 5);
  assert.equal(probe({ healthcheck: { test: ['CMD', 'own'] } }).exec.command, ['own']);
  assert.equal([probe({ healthcheck: { disable: true } }), probe({ command: ['work'] })], [undefined, undefined]);
  assert.ok(probe({ command: ['serve'], expose: ['80'] }).exec);
  assert.ok(probe({ command: ['serve'] }, { web: { depends_on: { app: { condition: 'service_healthy' } } } }).exec);
});

test('backup hooks become annotations that a backup accepts', () => {
  const hooked = (backup) => alone({ 'x-shoal': { backup } });
  const { hooks } = backupHooksOf(
    hooked({ before: 'dump >/data/a', after: ['rm', 1], timeout: '5m' }).pod,
    null,
    () => true,
  );
  assert.equal(
    hooks.map(({ when, command, timeoutMs }) => [when, command, timeoutMs]),
    [
      ['pre', ['/bin/sh', '-c', 'dump >/data/a'], 300_000],
      ['post', ['rm', '1'], 300_000],
    ],
  );
  for (const bad of [
    { before: [] },
    { before: null },
    { after: [{}] },
    { timeout: '2h' },
    { timeout: 5 },
    { pre: 'a' },
    'a',
  ])
    assert.match(hooked(bad).refused, 'services.app.x-shoal.backup', JSON.stringify(bad));
});

test('a port on [::] gets a warning, and a built image keeps its volume on nodes that can run it', () => {
  assert.match(alone({ ports: [{ target: 80, published: '8080', host_ip: '::' }] }).warned, 'not over IPv6');
  const configOf = (name) => ({ volumes: [], architecture: name === 'app' ? 'arm64' : undefined });
  assert.equal(translated({ db: data, app: data }, { configOf }).pod.spec.nodeSelector, {
    'kubernetes.io/arch': 'arm64',
  });
});

test("a service in another's network joins its pod, after that one is healthy", () => {
  const vpn = { healthcheck: { test: ['CMD', 'check'] }, devices: ['/dev/net/tun'] },
    app = { ...data, network_mode: 'service:vpn', depends_on: { vpn: { condition: 'service_healthy' } } };
  const web = { depends_on: { app: { condition: 'service_started' } } };
  const { refused, plan, pod, container } = translated({ vpn, app, web });
  assert.equal([refused, pod.spec.containers.map(({ name }) => name)], ['', ['vpn', 'app']]);
  assert.is(container.lifecycle.postStart.exec.command.at(-1), 'check');
  assert.equal(
    plan.units.map(({ after }) => after.map(({ name }) => name)),
    [[], ['vpn']],
  );
  assert.match(translated({ vpn, app: { ...app, scale: 2 } }).refused, 'one replica');
  const between = { vpn, db: { depends_on: app.depends_on }, app: { ...app, depends_on: { db: {} } } };
  assert.match(translated(between).refused, "db can't start between the two");
});

test('NFS exports and the mounts of `run` are read in every spelling', () => {
  for (let seed = 0; seed < 100; seed++) {
    const { oneOf } = chooser(seededPicker(seed));
    const [server, path] = [oneOf('nas', '10.0.0.2', 'fd00::2'), oneOf('/', '/a b', '/a:/b')],
      options = oneOf([], ['ro'], ['nfsvers=4.1', 'soft']);
    const spelling = oneOf(
      { o: [...options, `addr=${server}`].join(), device: `${oneOf(':', 'other:', '')}${path}` },
      { o: options.join(', '), device: `${server.includes(':') ? `[${server}]` : server}:${path}` },
    );
    assert.equal(nfsExportOf({ driver_opts: { type: 'nfs', ...spelling } }), {
      source: `nfs:${server}:${path}`,
      server,
      path,
      options,
    });
    const wrong = oneOf({ type: 'cifs' }, { type: 'none' }, { device: 'relative' }, { o: 'addr=-o' }, { size: 1 });
    assert.is(nfsExportOf({ driver_opts: { type: 'nfs', ...spelling, ...wrong } }), null);

    const [source, target, flags] = [
      oneOf('v', '/a b', 'shop_data'),
      oneOf('/t', '/t u'),
      oneOf('', ':ro', ':z,ro', ':rw'),
    ];
    assert.equal(parseRunMount(`${source}:${target}${oneOf('', '/')}${flags}`), {
      source,
      target,
      readOnly: flags.endsWith('ro'),
    });
    assert.is(parseRunMount(oneOf('', `${source}:t`, `${source}:/`, `${source}:${target}:shared`)), null);
  }
});

test("every spelling of a service's name resolves, except a domain of the project", () => {
  const services = {
    'my-app': { container_name: 'My_App', hostname: 'a.example.com', networks: { n: { aliases: ['my.app', '2fa'] } } },
    web: { expose: ['80'], 'x-shoal': { domain: 'a.example.com' } },
  };
  const aliases = (isPortable) =>
    translated(services, { isPortable }).plan.units[0].network.map(
      ({ metadata }) => metadata.annotations?.['shoal.dev/dns-alias'],
    );
  assert.equal(aliases(false), ['my_app,my.app', undefined, '2fa']);
  assert.equal(aliases(true), ['my_app', undefined, undefined]);
  assert.match(translated(services, { isPortable: true }).warned, 'reach "my.app" only as my-app');
});

test("a port on 127.0.0.1 is published for a service on the host's network, but restarts nothing unasked", () => {
  const app = { ports: [{ host_ip: '127.0.0.1', published: '81', target: 80 }] },
    proxy = { network_mode: 'host' };
  const ports = [{ hostIP: '127.0.0.1', hostPort: 81, containerPort: 80, protocol: 'TCP' }];
  const { container, find, warned } = translated({ app, proxy });
  assert.equal([container.ports, find('Deployment', 'app').spec.strategy.type], [ports, 'Recreate']);
  assert.match(warned, 'if proxy needs it, give both');
  const tie = placed('node.hostname == a');
  assert.is(translated({ app: { ...app, ...tie }, proxy: { ...proxy, ...tie } }).warned, '');
  const after = (live, renews) => translated({ app, proxy }, { workloads: [live], renews }).container.ports;
  const unpublished = alone(app).find('Deployment', 'app');
  assert.equal(
    [after(unpublished), after(unpublished, true), after(find('Deployment', 'app'))],
    [undefined, ports, ports],
  );
});

test('a service without a network gets a policy that allows nothing, and publishes no port', () => {
  const app = { network_mode: 'none', ports: [{ published: '81', target: 80 }] },
    { find, refused } = alone(app);
  const { podSelector: _pods, ...rules } = find('NetworkPolicy', 'app').spec;
  assert.equal(
    [refused, rules, find('Service', 'app-published')],
    ['', { policyTypes: ['Ingress', 'Egress'] }, undefined],
  );
  assert.match(alone(app, { isRelayed: true }).refused, "can't isolate");
});

const nodeWith = (runtime) => ({
  metadata: { name: runtime },
  status: { nodeInfo: { containerRuntimeVersion: `${runtime}://1` } },
});

test('without Docker, a service with a volume needs no Job, and one with a real image is refused', () => {
  const nodes = [nodeWith('process')];
  for (const image of ['shoal.dev/host:1', 'shoal.dev/hello:1']) {
    const { plan } = alone(data, { imageOf: () => image });
    assert.equal([plan.claims.length, plan.units[0].seed, unplaceable(plan, nodes, [])], [1, undefined, []]);
  }
  const { plan } = alone(data);
  assert.ok(plan.units[0].seed);
  assert.equal(unplaceable(plan, nodes, []), [
    "services.app: no node can run it, because the process runtime can't run container images (start Docker on the node)",
  ]);
  assert.equal(unplaceable(plan, [...nodes, nodeWith('docker')], []), []);
});

test("a command doesn't wait for a helper pod that no node's runtime can run", async () => {
  const pod = {
    metadata: { name: 'helper' },
    spec: { containers: [{ name: 'mover', image: 'shoal.dev/mover:1' }] },
    status: { phase: 'Pending', conditions: [{ type: 'PodScheduled', status: 'False', message: 'no room' }] },
  };
  async function outcomeOn(runtime) {
    const client = { get: async () => pod, list: async () => ({ items: [nodeWith(runtime)] }) };
    const stop = new AbortController();
    return untilStarted(client, pod, stop.signal, () => stop.abort(new Error('it waits'))).catch(String);
  }
  assert.match(await outcomeOn('process'), /helper did not start: no node can run it.*start Docker/);
  assert.match(await outcomeOn('docker'), 'it waits');
});

test('a server with a check is restarted when it hangs, and a worker or a database is not', () => {
  const healthcheck = { test: ['CMD', 'check'] };
  const server = { image: 'shop/web', healthcheck, expose: ['80'] };
  const restarts = (app, changes) =>
    JSON.parse(alone(app, changes).plan.units[0].workload.metadata.annotations['shoal.dev/compose']).restartsUnhealthy;
  const exposing = { configOf: () => ({ ports: ['80/tcp'], volumes: [] }) };
  const asked = (value) => ({ 'x-shoal': { restart_unhealthy: value } });
  assert.ok(restarts(server));
  assert.ok(restarts({ healthcheck }, exposing));
  assert.ok(restarts({ ...server, image: 'postgrest/postgrest' }));
  assert.ok(restarts({ ...server, image: 'redis:8', ...asked(true) }));
  assert.not(restarts({ healthcheck, command: ['work'] }, exposing));
  assert.not(restarts({ expose: ['80'] }));
  assert.not(restarts({ ...server, ...asked(false) }));
  assert.not(restarts(server, { isPortable: true }));
  for (const image of ['postgres:18', 'ghcr.io/immich-app/postgres:14', 'bitnami/mariadb-galera', 'valkey/valkey'])
    assert.not(restarts({ ...server, image }), image);
  assert.not(restarts({ ...server, healthcheck: { test: ['CMD-SHELL', '/usr/bin/mysqladmin ping'] } }));
  assert.match(alone({ healthcheck, ...asked(true) }).warned, "ignored: a worker's check may fail");
  assert.match(alone({ ...server, ...asked('never') }).refused, 'restart_unhealthy: expected true or false');
});

test.run();
