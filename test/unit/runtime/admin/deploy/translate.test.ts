// The translation of Compose's output into objects.

import { readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { expand } from '../../../../../actors/agents/pod/env.ts';
import { matchesSelector } from '../../../../../cluster/objects/selector.ts';
import { nameError } from '../../../../../cluster/objects/values/names.ts';
import { lossesOf } from '../../../../../runtime/admin/deploy/changes/losses.ts';
import { unitsOfCopy } from '../../../../../runtime/admin/deploy/live/history.ts';
import { objectName, selectorOf } from '../../../../../runtime/admin/deploy/translate/context.ts';
import { secondsOf, unescaped } from '../../../../../runtime/admin/deploy/translate/project.ts';
import { objectsOf, translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';

const file = (path, text, isExecutable = false) => ({ path, data: Buffer.from(text), isExecutable });
const disk = {
  '/shop/conf': [file('a.conf', 'a'), file('bin/run', 'b', true)],
  '/shop/big': [file('', 'x'.repeat(600_000))],
};
const surroundings = {
  imageOf: (service) => `${service}:1`,
  directory: '/shop',
  read: (path) => disk[path] ?? [],
  variable: (name) => ({ PASSWORD: 'secret' })[name],
  claims: new Map(),
  headless: new Map(),
  isPortable: false,
  className: 'replicated',
};
const shop = parse(unescaped(readFileSync(new URL('shop/config.yaml', import.meta.url), 'utf8')));

function translated(project, changes = {}) {
  const { plan, refusals, warnings } = translate(project, { ...surroundings, ...changes });
  const find = (kind, name) => objectsOf(plan).find((each) => each.kind === kind && each.metadata.name === name);
  const unit = (name) => plan.units.find((each) => each.name === name);
  const pod = (name) => unit(name).workload.spec.template.spec;
  return { plan, refusals, warnings, find, unit, pod, container: (name) => pod(name).containers[0] };
}
const alone = (app, rest = {}, changes = {}) => translated({ name: 'p', services: { app }, ...rest }, changes);
const named = (source, target = `/${source}`) => ({ type: 'volume', source, target });
const bind = (source, more = {}) => ({ type: 'bind', source, target: '/target', ...more });

test('a stateless service updates without a gap, behind its domains and ports', () => {
  const { refusals, plan, find, container } = translated(shop);
  assert.equal(refusals, []);
  assert.is(plan.namespace, 'my-shop');
  assert.equal(find('Deployment', 'web').spec.strategy.rollingUpdate, { maxSurge: 1, maxUnavailable: 0 });
  const { readinessProbe, lifecycle, resources, ports } = container('web');
  assert.equal([readinessProbe.tcpSocket, lifecycle], [{ port: 8080 }, { preStop: { sleep: { seconds: 5 } } }]);
  assert.equal(resources, { limits: { cpu: '500m', memory: '134217728' }, requests: { cpu: '0m', memory: '0' } });
  assert.equal(
    [ports, find('Service', 'web-ingress').spec.ports],
    [
      [
        { name: 'web', containerPort: 8080, protocol: 'TCP' },
        { name: 'udp-9090', containerPort: 9090, protocol: 'UDP' },
      ],
      [{ name: 'web-0e9ecaf82ex', port: 80, targetPort: 'web' }],
    ],
  );
  const { metadata, spec } = find('Ingress', 'web');
  assert.equal(metadata.annotations, { 'shoal.dev/tls-acme': 'true' });
  assert.equal(spec.tls[1], { hosts: ['www.example.com'], secretName: 'www.example.com-tls' });
  assert.equal(find('Service', 'web-published').spec.ports, [
    { name: 'udp-9090', port: 9090, targetPort: 'udp-9090', protocol: 'UDP' },
  ]);
  assert.equal(
    container('proxy').lifecycle.postStart,
    { sleep: { seconds: 5 } },
    'with nothing to probe, a new pod gets time',
  );
});

test('a volume can turn data journaling off, except on plain Kubernetes', () => {
  function outcome(value, isPortable = false) {
    const volumes = { db: { 'x-shoal': { data_journal: value } } };
    const { find, refusals, warnings } = alone({ volumes: [named('db')] }, { volumes }, { isPortable });
    const { annotations } = find('PersistentVolumeClaim', 'db').metadata;
    return [
      annotations?.['shoal.dev/data-journal'],
      [...refusals, ...warnings].filter((text) => /data_journal/.test(text)),
    ];
  }
  for (const off of [false, 'false']) assert.equal(outcome(off), ['false', []]);
  for (const on of [true, 'true']) assert.equal(outcome(on), ['true', []]);
  assert.equal(outcome(undefined), [undefined, []]);
  assert.match(outcome('no')[1][0], 'expected true or false');
  assert.is(outcome(false, true)[0], undefined);
  assert.match(outcome(false, true)[1][0], 'ignored');
});

test('port 80 goes through the Ingress controller if that has it', () => {
  const { find, container } = alone({ ports: [{ target: 8080, published: '80' }] }, {}, { ingressHasPort80: true });
  assert.equal(
    [Object.keys(find('Ingress', 'app').spec.rules[0]), find('Service', 'app-published')],
    [['http'], undefined],
  );
  assert.equal(container('app').ports, [{ name: 'web', containerPort: 8080, protocol: 'TCP' }]);
});

test('a volume with a name of one letter, which Compose takes for a drive, gets a warning', () => {
  const { warnings } = alone({ volumes: [{ type: 'volume', target: 'a:/data' }] });
  assert.match(warnings.join(), 'services.app.volumes: Compose reads "a:/data" as a Windows path');
});

test('whatever differs from Compose is said', () => {
  assert.equal(
    translated(shop).warnings.map((line) => line.split(/[,;]/)[0]),
    ['services.web.ports: 80 is not published', 'services.web.ports: 127.0.0.1:9229 is not published'],
  );
});

const findingsOf = (...args) => {
  const { refusals, warnings } = alone(...args);
  return [...refusals.map((text) => `refused ${text}`), ...warnings].join('\n');
};

test('logging is refused if the output must not be stored, and gets a warning if it asks for more than rotation', () => {
  const outcome = (logging, changes) => findingsOf({ logging }, {}, changes);
  for (const driver of [undefined, 'json-file', 'local'])
    assert.is(outcome({ driver, options: { 'max-size': '1m', 'max-file': '3', compress: 'true' } }), '');
  assert.is(outcome({ options: { 'max-size': '1m', tag: 'a' } }), 'services.app.logging.options: ignored: tag');
  assert.match(outcome({ driver: 'loki' }), /^services.app.logging.driver: ignored: .* none to loki/);
  for (const changes of [{}, { isPortable: true }])
    assert.match(outcome({ driver: 'none' }, changes), /^refused services.app.logging.driver: none can't work/);
  for (const changes of [{ isSimulated: true }, { isAsUnderDocker: true }])
    assert.match(outcome({ driver: 'none' }, changes), /^services.app.logging.driver: ignored/);
});

test('a service that asks for a proxy gets no warning about it, or about the network on which it meets it', () => {
  const labels = { 'traefik.enable': 'true', 'traefik.http.routers.app.rule': 'Host(`a.example.com`)' };
  const rest = { networks: { proxy: { external: true }, bus: { external: true } } };
  const outcome = (app) => findingsOf({ expose: ['80'], ...app }, rest, { level: 12 });
  assert.is(outcome({ 'x-shoal': { domain: 'a.example.com' } }), '');
  assert.is(outcome({ labels, networks: { proxy: null } }), '');
  assert.match(outcome({ labels, networks: { proxy: null, bus: null } }), 'SERVICE.PROJECT');
  assert.match(outcome({ networks: { bus: null } }), 'SERVICE.PROJECT');
});

const onNetworks = (...names) => ({ networks: Object.fromEntries(names.map((name) => [name, null])) });
const besideDb = (app) =>
  translated({ name: 'p', services: { app, db: onNetworks('back') }, networks: { bus: { external: true }, back: {} } });

test("a service on an external network admits other projects there, but not its own project's strangers", () => {
  const { find, warnings } = besideDb(onNetworks('bus'));
  const [{ from }] = find('NetworkPolicy', 'app').spec.ingress;
  const admits = (namespace, labels, service) =>
    from.some(
      ({ namespaceSelector = { matchLabels: { 'kubernetes.io/metadata.name': 'p' } }, podSelector = {} }) =>
        matchesSelector(namespaceSelector, { 'kubernetes.io/metadata.name': namespace, ...labels }) &&
        matchesSelector(podSelector, selectorOf(service)),
    );
  const closed = { 'shoal.dev/closed': 'incoming' };
  const onBus = (role) => ({ ...closed, 'network.shoal.dev/bus': role });
  for (const own of [onBus('external'), {}])
    assert.equal([admits('p', own, 'app'), admits('p', own, 'db')], [true, false]);
  const others = [onBus('external'), onBus('defined'), {}, closed].map((labels) => admits('q', labels, 'db'));
  assert.equal(others, [true, true, true, false]);
  const labelled = ['false', 'true'].map((value) => admits('q', { 'shoal.dev/closed': value }, 'db'));
  assert.equal(labelled, [true, false], 'a project that is kept open may not have recorded its networks');
  assert.not.match(warnings.join(), 'also open');
  assert.is(besideDb(onNetworks('bus', 'back')).find('NetworkPolicy', 'app'), undefined);
});

test("in a copy's releases, a policy tells the copy from other projects, as it did the original", () => {
  const units = unitsOfCopy(besideDb(onNetworks('bus')).plan.units, 'copy', { namespace: 'p', addresses: [] });
  const { spec } = units[0].network.find(({ kind }) => kind === 'NetworkPolicy');
  const own = { 'kubernetes.io/metadata.name': 'copy', 'network.shoal.dev/bus': 'external' };
  const selectors = spec.ingress[0].from.flatMap(({ namespaceSelector }) => namespaceSelector ?? []);
  assert.equal(
    selectors.map((selector) => matchesSelector(selector, own)),
    [false, false],
  );
});

test('it takes consent to isolate a service that an older release left open on an external network', () => {
  const { plan } = besideDb(onNetworks('bus'));
  const all = objectsOf(plan);
  const open = all.filter(({ kind, metadata }) => kind !== 'NetworkPolicy' || metadata.name !== 'app');
  const older = plan.units.map((unit) => ({ ...unit, sharedNetworks: undefined }));
  const losses = (installed, before) => lossesOf({ plan, installed, before, inFile: ['app', 'db'], prune: false });
  assert.match(losses(open, older).join(), /^only services that share a network with app would still reach it/);
  assert.equal([losses([], []), losses(all, older), losses(open, plan.units)], [[], [], []]);
});

test("a copy's service stays off the host's network while the original exists, and is reached at its ports", () => {
  const app = { network_mode: 'host', expose: ['9000'], 'x-shoal': { domain: 'copy.example.com' } };
  const original = { namespace: 'shop', addresses: [], isGone: false };
  const { refusals, pod, container, find } = alone(app, {}, { original });
  assert.equal([refusals, pod('app').hostNetwork], [[], undefined]);
  const [{ targetPort }] = find('Service', 'app-ingress').spec.ports;
  assert.equal(container('app').ports, [{ name: targetPort, containerPort: 9000, protocol: 'TCP' }]);
  const [released] = unitsOfCopy(alone(app).plan.units, 'copy', original);
  assert.is(released.workload.spec.template.spec.hostNetwork, undefined);
  assert.is(alone(app, {}, { original: { ...original, isGone: true } }).pod('app').hostNetwork, true);
});

test("it takes consent to take a service of an older release's copy off the host's network", () => {
  const original = { namespace: 'shop', addresses: [], isGone: false };
  const [older, plan] = [{}, { original }].map((changes) => alone({ network_mode: 'host' }, {}, changes).plan);
  const losses = (live, more) => lossesOf({ plan, installed: objectsOf(live), before: [], inFile: ['app'], ...more });
  assert.match(losses(older, { original }).join(), /^app would leave the host's network/);
  assert.equal([losses(plan, { original }), losses(older)], [[], []]);
});

test('a volume needs no SELinux label', () => {
  assert.is(findingsOf({ volumes: [bind('/shop/missing', { bind: { selinux: 'z' } })] }), '');
});

test('every name leads to every port, and headless Services do that outside Shoal', () => {
  const { find } = translated(shop);
  assert.equal(find('Service', 'shop-db').metadata.annotations, {
    'shoal.dev/all-ports': 'true',
    'shoal.dev/dns-alias': 'shop_db',
    'shoal.dev/unready-fallback': 'true',
  });
  assert.equal(find('Service', 'database').spec.selector, find('Deployment', 'shop-db').spec.template.metadata.labels);
  const portable = translated(shop, { isPortable: true, headless: new Map([['web', false]]) });
  assert.equal(
    ['proxy', 'web'].map((name) => portable.find('Service', name).spec.clusterIP),
    ['None', undefined],
    'an existing Service keeps its kind',
  );
});

test('networks keep services apart', () => {
  const { find } = translated(shop),
    { ingress, egress } = find('NetworkPolicy', 'shop-db').spec;
  assert.equal(ingress[0].from[0].podSelector.matchExpressions[0].values, ['migrate', 'shop-db', 'web']);
  assert.equal(ingress[0].from[1].podSelector.matchExpressions, [
    { key: 'shoal.dev/run-of', operator: 'In', values: ['migrate', 'shop-db', 'web'] },
  ]);
  assert.equal(egress, [{ to: ingress[0].from }], 'an internal network has no way out');
  assert.is(find('NetworkPolicy', 'web'), undefined, 'web shares a network with every service');
});

test('dependencies, health checks and one-off services', () => {
  const { unit, container, pod } = translated(shop);
  assert.equal(unit('web').after, [{ name: 'migrate', needsHealth: true }]);
  assert.equal([unit('migrate').workload.kind, unit('migrate').workload.spec.backoffLimit], ['Job', 2]);
  assert.equal(container('shop-db').readinessProbe, {
    exec: { command: ['/bin/sh', '-c', 'pg_isready'] },
    periodSeconds: 5,
    timeoutSeconds: 2,
    failureThreshold: 4,
  });
  assert.equal([unit('shop-db').unhealthyAfterSeconds, pod('shop-db').terminationGracePeriodSeconds], [82, 90]);
  const kindOf = (app) => alone(app).unit('app').workload.kind;
  assert.equal([{}, { restart: 'no' }, { restart: 'no', expose: ['80'] }].map(kindOf), [
    'Deployment',
    'Job',
    'Deployment',
  ]);
  assert.equal(
    ['1h2m3s', '1.5s', '500ms', '0s'].map((text) => secondsOf(text, 9)),
    [3723, 2, 1, 0],
  );
});

test('variables and files are in Secrets that are named after their content', () => {
  const { unit, pod, container } = translated(shop),
    [env, files] = unit('web').secrets;
  assert.equal(env.stringData, { DATABASE: 'postgres://shop_db/shop', PRICE: '5$' });
  const mounted = pod('web').volumes[0].secret.items.map(({ key, path, mode }) => [path, atob(files.data[key]), mode]);
  assert.equal(mounted, [
    ['0', 'costs $5', 0o444],
    ['1/a.conf', 'a', 0o444],
    ['1/bin/run', 'b', 0o555],
  ]);
  assert.equal(
    container('web').volumeMounts.map(({ mountPath, subPath }) => [mountPath, subPath]),
    [
      ['/etc/motd', '0'],
      ['/etc/shop', '1'],
    ],
  );
  const changed = translated(shop, { variable: () => 'another' });
  assert.equal(
    ['web', 'shop-db'].map((name) => JSON.stringify(changed.pod(name)) === JSON.stringify(pod(name))),
    [true, false],
    'only the user of a changed secret restarts',
  );
});

test('any command reaches the container as it was, and any name becomes a valid one', () => {
  let seed = 1;
  const random = (bound) => (seed = (seed * 48_271) % 2_147_483_647) % bound;
  const textOf = (letters, lengthMax) =>
    Array.from({ length: 1 + random(lengthMax) }, () => letters[random(letters.length)]).join('');
  for (let round = 0; round < 300; round++) {
    const word = textOf('$$()A ', 10),
      name = textOf('aZ9_.-', 80);
    assert.is(
      expand(alone({ command: [word] }).container('app').args[0], () => 'expanded'),
      word,
    );
    assert.is(nameError(`${objectName(name)}-published`, 'label'), null, `the name ${name}`);
    assert.match(objectName(name), /^[a-z](.*[a-z0-9])?$/);
  }
});

test('two pods never write to a volume, and a claim that exists keeps its class and size', () => {
  const { find, unit } = translated(shop);
  assert.equal(find('PersistentVolumeClaim', 'db-data').spec, {
    storageClassName: 'replicated',
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '10Gi' } },
  });
  assert.equal(unit('shop-db').seed.claims, ['db-data']);
  const local = alone(
    { volumes: [named('data')] },
    {},
    { claims: new Map([['data', { className: 'local', size: '7Gi' }]]) },
  );
  const { storageClassName, resources } = local.plan.claims[0].spec;
  assert.equal(
    [storageClassName, resources.requests.storage, local.unit('app').workload.spec.strategy],
    ['local', '7Gi', { type: 'Recreate' }],
  );
});

test('an update is left to the cluster only if it makes the pods take turns on all that they write to', () => {
  function typeOf(service, changes) {
    const { unit } = alone({ volumes: [named('data')], ...service }, {}, { level: 12, ...changes });
    return unit('app').workload.spec.strategy.type;
  }
  assert.is(typeOf({}, { className: 'local' }), 'RollingUpdate');
  assert.is(typeOf({}, { className: 'replicated' }), 'RollingUpdate');
  assert.is(typeOf({}, { className: 'longhorn' }), 'Recreate');
  assert.is(typeOf({ volumes: [named('data'), { type: 'node', source: '/srv', target: '/srv' }] }), 'Recreate');
  assert.is(typeOf({ deploy: { update_config: { order: 'start-first' } } }, { level: 11 }), 'Recreate');
});

test('services that are connected by volumes all name the same claims', () => {
  const services = {
    a: { volumes: [named('x')] },
    b: { volumes: [named('x'), named('y')] },
    c: { volumes: [named('y')] },
    d: { volumes: [named('z')] },
  };
  const { pod } = translated({ name: 'p', services });
  assert.equal(
    [...'abcd'].map((name) =>
      pod(name)
        .volumes.map((each) => each.persistentVolumeClaim.claimName)
        .join(),
    ),
    ['x,y', 'x,y', 'x,y', 'z'],
  );
});

test('an empty folder of the project becomes a volume, and stays one once it has files', () => {
  const claimsOf = (source, changes) =>
    alone({ volumes: [bind(source)] }, {}, changes).plan.claims.map(({ metadata }) => metadata.name);
  assert.equal([claimsOf('/shop/var/data'), claimsOf('/shop/conf')], [['folder-var-data'], []]);
  assert.equal(claimsOf('/shop/conf', { claims: new Map([['folder-conf', { className: 'local', size: '1Gi' }]]) }), [
    'folder-conf',
  ]);
});

test("what can't work is refused by its service and key", () => {
  const cases = [
    ['devices', { devices: [{ source: '/dev/kvm' }] }],
    ['a_future_key', { a_future_key: 1 }],
    ['deploy.placement', { deploy: { placement: { constraints: ['engine.labels.os==debian'] } } }],
    ['deploy.mode', { deploy: { mode: 'global-job' } }],
    ['networks.x-net.ipv4_address', { networks: { 'x-net': { ipv4_address: '10.0.0.2' } } }],
    ['network_mode', { network_mode: 'service:vpn' }],
    ['post_start.user', { post_start: [{ command: ['a'], user: 'root' }] }],
    ['user', { user: 'constructor' }],
    ['platform', { platform: 'wasi/wasm' }],
    ['extra_hosts', { extra_hosts: ['no such name=host-gateway'] }],
    ['security_opt', { security_opt: ['seccomp=profile.json'] }],
    ['ports', { ports: [{ target: 80, published: '80', host_ip: '203.0.113.2' }] }],
    ['x-shoal.public', { 'x-shoal': { public: true } }],
    ['volumes', { volumes: [bind('/etc/timezone')] }],
    ['volumes', { volumes: [bind('/shop/forgotten.conf', { read_only: true })] }],
    ['volumes', { volumes: [bind('/shop/big'), bind('/shop/big', { target: '/again' })] }],
    ['volumes', { volumes: [bind('/shop/conf'), { type: 'volume', target: '/target/node_modules' }] }],
    ['volumes.bind.propagation', { volumes: [bind('/shop/conf', { bind: { propagation: 'rshared' } })] }],
    ['secrets', { secrets: [{ source: 'unset' }] }],
    ['x-shoal', { 'x-shoal': 'app.example.com' }],
    ['x-shoal.domian', { 'x-shoal': { domian: 'app.example.com' } }],
    ['x-shoal.domain', { 'x-shoal': { domain: 'https://app.example.com', port: 80 } }],
    ['x-shoal.port', { 'x-shoal': { domain: 'app.example.com' }, expose: ['80', '81'] }],
    ['deploy.x-shoal', { deploy: { 'x-shoal': { domain: 'app.example.com' } } }],
  ];
  for (const [key, app] of cases) {
    const { refusals } = alone(app, { secrets: { unset: { environment: 'UNSET' } } });
    assert.equal(
      refusals.map((line) => line.split(': ')[0]),
      [`services.app.${key}`],
      JSON.stringify(app),
    );
  }
  const refusedKey = (data) =>
    alone({ volumes: [named('data')] }, { volumes: { data } })
      .refusals.join()
      .split(': ')[0];
  assert.equal(
    [{ external: true }, { driver_opts: { type: 'nfs' } }, { 'x-shoal': { size: 10 } }, { driver: 'local' }].map(
      refusedKey,
    ),
    ['volumes.data.external', 'volumes.data.driver_opts', 'volumes.data.x-shoal.size', ''],
  );
  const web = { 'x-shoal': { domain: 'a.example.com', port: 80 } };
  assert.match(
    translated({ name: 'p', services: { a: web, b: web } }).refusals.join(),
    'services.b: needs the domain a.example.com',
  );
  assert.match(
    translated({ name: 'p', services: { a_b: {}, 'a-b': {} } }).refusals.join(),
    'services.a-b: its name in the cluster',
  );
});

test('a user without a name is root, except in a service that release 0.5.0 started as the image says', () => {
  const idsOf = (user, changes) => {
    const { container, warnings } = alone({ user }, {}, changes),
      { runAsUser, runAsGroup } = container('app').securityContext ?? {};
    return [runAsUser, runAsGroup, warnings.length];
  };
  const deployed = (app) => ({
    workloads: [alone(app).unit('app').workload],
    configOf: () => ({ user: 'node', volumes: [], ports: [] }),
  });
  assert.equal(idsOf(':'), [0, undefined, 0]);
  assert.equal(idsOf(':100'), [0, 100, 0]);
  assert.equal(idsOf('1000:'), [1000, undefined, 0]);
  assert.equal(idsOf(':', deployed({ user: ':' })), [0, undefined, 0]);
  assert.equal(idsOf(':', deployed({})), [undefined, undefined, 1]);
  assert.equal(idsOf(':', { ...deployed({}), renews: true }), [0, undefined, 0]);
});

test('each finding has the key that it is about', () => {
  const services = { web: { image: 'web', entrypoint: [] } };
  const { refusals, keyOf } = translate({ name: 'p', services }, surroundings);
  assert.equal(refusals.map(keyOf), ['services.web.entrypoint']);
});

test.run();
