// The translation of global services, hooks, jobs, ranges of ports, and Swarm's templates.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { podHostname } from '../../../../../actors/agents/dns/pod-files.ts';
import { containerEnv } from '../../../../../actors/agents/pod/env.ts';
import { thisRelease } from '../../../../../cluster/release.ts';
import { withDerivedServices } from '../../../../../runtime/admin/deploy/translate/derived-services.ts';
import { notesOf } from '../../../../../runtime/admin/deploy/translate/deployed.ts';
import { objectsOf, translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';
import { servicesUsageIn } from '../../../../../runtime/admin/deploy/variables/usage.ts';

const nodePaths = ['/', '/proc', '/etc', '/etc/hostname', '/run', '/var/run/', '/run/containerd', '/var/lib/shoal/pki'];
const surroundings = {
  imageOf: (name) => `${name}:1`,
  configOf: () => ({ volumes: [], ports: [], user: '' }),
  directory: '/shop',
  read: (path) => (path.endsWith('.sock') ? `${path} would control one node's engine` : []),
  absolutePaths: new Set([...nodePaths, '/var/run/docker.sock']),
  claims: new Map(),
  headless: new Map(),
  level: thisRelease.maxLevel,
};

function translated(web, changes = {}, more = {}) {
  const project = { name: 'shop', ...more, services: { ...(web && { web }), ...more.services } };
  const { plan, refusals, warnings } = translate(project, { ...surroundings, ...changes });
  const find = (kind, name = 'web') =>
    objectsOf(plan).find((each) => each.kind === kind && each.metadata.name === name);
  return { plan, refusals: refusals.join('\n'), warnings: warnings.join('\n'), find };
}

const bind = (source, more) => ({ type: 'bind', source, target: '/host', read_only: true, ...more });
const global = (more) => ({ deploy: { mode: 'global' }, ...more });
const data = { volumes: [{ type: 'volume', source: 'data', target: '/data' }] };
const containerOf = (workload) => workload.spec.template.spec.containers[0];

test("a global service has each node's folder, and sees what is mounted there later", () => {
  const { find, refusals } = translated(global({ volumes: [bind('/proc', { bind: { propagation: 'rslave' } })] }));
  assert.is(refusals, '');
  const { template, updateStrategy } = find('DaemonSet').spec;
  assert.equal(template.spec.volumes, [{ name: 'node-0', hostPath: { path: '/proc' } }]);
  assert.is(template.spec.containers[0].volumeMounts[0].mountPropagation, 'HostToContainer');
  assert.equal(updateStrategy.rollingUpdate, { maxSurge: 0, maxUnavailable: 1 });
});

test("a global service runs as nobody if a mount holds the engine's socket or Shoal's keys", () => {
  const securityWith = (source) =>
    containerOf(translated(global({ volumes: [bind(source)] })).find('DaemonSet')).securityContext;
  for (const source of ['/', '/etc', '/run', '/var/run/'])
    assert.equal(securityWith(source), { runAsUser: 65_534, runAsGroup: 65_534, allowPrivilegeEscalation: false });
  for (const source of ['/proc', '/etc/hostname']) assert.is(securityWith(source), undefined);
  assert.match(translated(global({ volumes: [bind('/')] })).warnings, 'so the service runs as nobody');
  const configOf = () => ({ volumes: [], ports: [], user: 'nobody' });
  assert.is(translated(global({ volumes: [bind('/')] }), { configOf }).warnings, '');
});

test('a port with `mode: host` gets a warning only if a node without the service would answer', () => {
  const ports = [{ target: 9_100, published: '9100', mode: 'host' }];
  const placement = { constraints: ['node.hostname != attic'] };
  assert.not.match(translated(global({ ports })).warnings, 'ports.mode');
  for (const deploy of [{}, { mode: 'global', placement }])
    assert.match(translated({ ports, deploy }).warnings, 'ports.mode: ignored: every node publishes the port');
});

const run = (first, count, shift = 0) =>
  Array.from({ length: count }, (_, at) => ({
    target: first + at,
    published: `${first + at + shift}`,
    protocol: 'udp',
  }));
const job = (more, schedule) => ({
  jobs: { report: { triggers: { schedule: [{ cron: '0 3 * * *', ...schedule }] }, ...more } },
});

for (const [expected, ...given] of [
  [
    "web.volumes: /var/run/docker.sock would control one node's engine",
    global({ volumes: [bind('/var/run/docker.sock')] }),
  ],
  ["web.volumes: /run/containerd holds the engine's socket", global({ volumes: [bind('/run/containerd')] })],
  ["web.volumes: /var/lib/shoal/pki holds the engine's socket", global({ volumes: [bind('/var/lib/shoal/pki')] })],
  ['web.user: / holds', global({ volumes: [bind('/')], user: '1000:999' })],
  ['web.group_add: / holds', global({ volumes: [bind('/')], group_add: [999] })],
  ['web.privileged: / holds', global({ volumes: [bind('/')], privileged: true })],
  ['web.volumes: the volume at /data is on one node', global(data), {}, { volumes: { data: {} } }],
  ['web.deploy.replicas: a global service', { deploy: { mode: 'global', replicas: 2 } }],
  ['web.deploy.mode: a global service keeps running', global({ restart: 'no' })],
  ['web.deploy.mode: this needs a Shoal cluster at feature level 12', global(), { level: 11 }],
  ['web.pre_start: a hook runs on only one node', global({ pre_start: [{}] })],
  ['for a GPU, write `gpus: all`', { deploy: { resources: { reservations: { generic_resources: [{}] } } } }],
  ['web.pre_start.per_replica', { pre_start: [{ per_replica: true }] }],
  ['web.pre_start: its hooks are named', { pre_start: [{}] }, {}, { services: { 'web-pre-start-1': {} } }],
  ['web-pre-start-1.volumes_from', { pre_start: [{ volumes_from: ['db'] }] }],
  ['report.triggers.schedule.cron: expected a time', null, {}, job({}, { cron: 'daily' })],
  ['report.triggers.schedule: a queued run', null, {}, job({}, { concurrency: 'queue', missed_fires: 'skip' })],
  ['report.ports', null, {}, job({ ports: run(53, 1) })],
  ['report.depends_on.other', null, {}, { jobs: { ...job({ depends_on: { other: {} } }).jobs, other: {} } }],
  ["web.environment.A: of Swarm's templates, only", { environment: { A: '{{index .Service.Labels "a"}}' } }],
  ['web.environment.A: replicas have no numbers', { environment: { A: '{{.Task.Slot}}' }, scale: 2 }],
  ["web.hostname: to fill in Swarm's template", { hostname: '{{.Node.Hostname}}' }, { isPortable: true }],
  ["web.volumes: Swarm's templates", data, {}, { volumes: { data: { name: 'data-{{.Task.Slot}}' } } }],
  ['web.ports: at most 1000 ports are published one by one; write ranges', { ports: run(10_000, 3_001, 1) }],
  ['outside 30000-32767', { ports: run(29_000, 3_001) }],
  ['for a range of any length, this needs a Shoal cluster', { ports: run(10_000, 3_001) }, { isPortable: true }],
  ['needs port 10100/UDP', { ports: run(10_000, 200) }, {}, { services: { other: { ports: run(10_100, 1) } } }],
])
  test(`is refused: ${expected}`, () => assert.match(translated(...given).refusals, expected));

function limited(replicas, limit, more = {}, order = undefined) {
  const deploy = { replicas, placement: { max_replicas_per_node: limit }, update_config: order && { order } };
  return translated({ deploy, ...more }, {}, { volumes: { data: {} } });
}

test('max_replicas_per_node is kept to, also during an update, or refused', () => {
  const specOf = (...given) => limited(...given).find('Deployment').spec;
  const { template, strategy } = specOf(3, 1);
  assert.equal(template.spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution, [
    { topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: template.metadata.labels } },
  ]);
  assert.equal(strategy.rollingUpdate, { maxSurge: 0, maxUnavailable: 1 });
  assert.equal([specOf(1, 1).strategy.type, specOf(1, 1, data, 'start-first').strategy.type], ['Recreate', 'Recreate']);
  assert.is(specOf(2, 1, {}, 'start-first').strategy.rollingUpdate.maxSurge, 1);
  assert.is(specOf(2, 2).strategy.rollingUpdate.maxSurge, 0);
  const scaled = { workloads: [limited(3, 1).find('Deployment')] };
  delete scaled.workloads[0].metadata.annotations;
  const byHand = translated({ deploy: { placement: { max_replicas_per_node: 1 } } }, scaled).find('Deployment');
  assert.equal(byHand.spec.strategy, strategy);
  for (const limit of [0, 3]) assert.equal(specOf(2, limit), specOf(2, undefined));
  assert.equal([limited(3, 1).refusals, limited(3, 1).warnings, limited(2, 2).refusals], ['', '', '']);
  assert.match(limited(3, 2).refusals, 'only a limit of 1 can be enforced');
  assert.match(limited(2, 1, data).refusals, 'the replicas share the volume data, so they run on one node');
});

test('a scheduled command may share a node with a replica', () => {
  const { plan, refusals } = limited(2, 1, {
    'x-shoal': { schedule: { tidy: { cron: '0 3 * * *', command: 'tidy' } } },
  });
  assert.is(refusals, '');
  const cronJob = objectsOf(plan).find(({ kind }) => kind === 'CronJob');
  assert.is(cronJob.spec.jobTemplate.spec.template.spec.affinity, undefined);
});

test("a hook has its service's variables and volumes, but not its names or ports", () => {
  const web = {
    ...data,
    environment: { A: 'a' },
    ports: run(53, 1),
    networks: { default: { aliases: ['www'] } },
    pre_start: [{ command: ['migrate'], environment: { B: 'b' }, networks: { default: { aliases: ['www'] } } }],
  };
  const configOf = (name) => ({ volumes: [name === 'web' ? '/cache' : '/other'], ports: [], user: '' });
  const { plan, find, refusals } = translated(web, { configOf }, { volumes: { data: {} } });
  assert.is(refusals, '');
  const [hook] = plan.units;
  assert.equal(containerOf(hook.workload).volumeMounts, containerOf(find('Deployment')).volumeMounts);
  assert.equal([containerOf(hook.workload).args, hook.secrets[0].stringData], [['migrate'], { A: 'a', B: 'b' }]);
  assert.equal(
    hook.network.map(({ metadata }) => metadata.name),
    ['web-pre-start-1'],
  );
  assert.is(containerOf(hook.seed.job).image, 'web:1');
});

test('a service stops before a hook that shares its GPU, unless it may run twice', () => {
  const stops = (web) => notesOf(translated({ pre_start: [{}], ...web }).plan.units[0].workload).stopsService;
  const gpus = [{ count: -1 }];
  assert.is(stops({ gpus }), true);
  assert.is(stops({ gpus, deploy: { update_config: { order: 'start-first' } } }), undefined);
  assert.is(stops({}), undefined);
});

test("a hook uses its service's variables in a file whose variables aren't filled in", () => {
  const web = {
    environment: ['PASSWORD=${DB}'],
    pre_start: [{ command: 'migrate ${KEY}', environment: { B: '${B}' } }],
  };
  const usage = servicesUsageIn(withDerivedServices({ name: 'shop', services: { web } })).get('web-pre-start-1');
  assert.equal([usage.environment, usage.command], [{ PASSWORD: '${DB}', B: '${B}' }, ['migrate ${KEY}']]);
});

test('the hook of a service that is built uses that build, which is never pulled', () => {
  const { services } = withDerivedServices({ name: 'shop', services: { web: { build: {}, pre_start: [{}] } } });
  const { image, build, pull_policy: policy } = services['web-pre-start-1'];
  assert.equal([image, build, policy], ['shop-web', undefined, 'build']);
});

test("a job's runs have its own entrypoint and command", () => {
  const { find, refusals } = translated(
    null,
    {},
    job({ command: ['daily'] }, { timezone: 'Europe/Paris', missed_fires: 'skip' }),
  );
  assert.is(refusals, '');
  assert.is(find('Deployment', 'report').spec.replicas, 0);
  const { timeZone, startingDeadlineSeconds, jobTemplate } = find('CronJob', 'report-1').spec;
  const { command, args } = containerOf(jobTemplate);
  assert.equal([timeZone, startingDeadlineSeconds, command, args], ['Europe/Paris', 50, undefined, ['daily']]);
});

test("the node fills in Swarm's templates, and leaves a program's own alone", () => {
  const environment = {
    NODE: 'node-{{ .Node.Hostname }}',
    TASK: '{{.Service.Name}}.{{.Task.Slot}} {{.Task.Name}} {{.Task.ID}}',
    OWN: '{{range .Entries}}{{.Message}}{{end}}',
    ESCAPED: '{{"{{"}}.Node.ID}}',
  };
  const { plan, find } = translated({ environment, hostname: '{{.Node.Hostname}}-web' });
  const { metadata, spec } = find('Deployment').spec.template;
  const pod = { metadata: { ...metadata, name: 'web-1', uid: 'u1' }, spec: { ...spec, nodeName: 'attic' } };
  const secret = () => ({
    data: Object.fromEntries(
      Object.entries(plan.units[0].secrets[0].stringData).map(([name, text]) => [name, btoa(text)]),
    ),
  });
  const { env } = containerEnv(spec.containers[0], { pod, lookup: { secret, services: () => [] } }).environment;
  assert.equal(Object.fromEntries(env.map(({ name, value }) => [name, value])), {
    ESCAPED: '{{.Node.ID}}',
    NODE: 'node-attic',
    OWN: environment.OWN,
    TASK: 'shop_web.1 web-1 u1',
  });
  assert.is(podHostname(pod), 'attic-web');
  assert.equal(
    plan.units[0].network.map(({ metadata: { name } }) => name),
    ['web'],
  );
});

test("a template in a command, and a name of Swarm's that won't resolve, get a warning", () => {
  assert.match(translated({ command: ['--name={{.Node.ID}}'] }).warnings, 'web.command: as in Swarm');
  const web = { environment: { PEERS: 'dns:tasks.web:80,shop_web' } };
  assert.is(translated(web).warnings, '');
  assert.match(translated(web, { isPortable: true }).warnings, /tasks.web won't resolve[^]*shop_web won't resolve/);
  assert.match(
    translated(web, { projectName: 'shop' }, { name: 'shop-2' }).warnings,
    "shop_web won't resolve; write web",
  );
});

test('a range is one port of its Service, without a node port', () => {
  const networks = { inner: { internal: true } };
  const web = { ports: [...run(3_478, 2), ...run(10_000, 3_001)], networks: { inner: null } };
  const { plan, find, refusals } = translated(web, {}, { networks });
  assert.is(refusals, '');
  const { metadata, spec } = find('Service', 'web-published');
  assert.is(metadata.annotations['shoal.dev/port-ranges'], '10000-13000/UDP');
  assert.equal(
    [spec.ports.map(({ port }) => port), spec.allocateLoadBalancerNodePorts],
    [[3_478, 3_479, 10_000], false],
  );
  assert.equal(find('NetworkPolicy').spec.ingress[1].ports.at(-1), { port: 10_000, endPort: 13_000, protocol: 'UDP' });
  assert.ok(JSON.stringify(plan).length < 4_000);
});

test('a port of a range that admits everyone splits the range', () => {
  const ports = [...run(10_000, 100), { ...run(10_050, 1)[0], host_ip: '0.0.0.0' }];
  const { annotations } = translated({ ports }).find('Service', 'web-published').metadata;
  assert.is(annotations['shoal.dev/port-ranges'], '10000-10049/UDP,10051-10099/UDP');
  assert.is(annotations['shoal.dev/public-ports'], '10050/UDP');
});

test.run();
