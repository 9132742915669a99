// The two invariants of `shoal check`. Each case has a namespace of its own, so that one search judges a whole table.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { checkManifests } from '../../sim/index.ts';
import { workload } from './manifests.ts';

const folder = mkdtempSync(join(tmpdir(), 'shoal-invariants-'));
test.after(() => rmSync(folder, { recursive: true }));

/** A case is its title, the released objects, the new ones, and the new errors and warnings that it must get. */
function table(name, cases) {
  let report;
  async function search() {
    const [from, files] = [1, 2].map((column) => {
      const items = cases.flatMap((each, i) =>
        each[column].map((one) => ({ ...one, metadata: { ...one.metadata, namespace: `case-${i}` } })),
      );
      const file = join(folder, `${name}-${column}.json`);
      writeFileSync(file, JSON.stringify({ kind: 'List', items }));
      return [file];
    });
    return checkManifests(
      { files, from, nodes: '1', patches: false },
      ({ title }) => title === 'the rollback' || title === 'the upgrade',
    );
  }
  for (const [i, [title, , , ...expected]] of cases.entries()) {
    test(title, async () => {
      const { findings } = await (report ??= search());
      const own = findings.filter(
        ({ object, severity, isKnown }) => object.startsWith(`case-${i}/`) && severity !== 'note' && !isKnown,
      );
      const told = own.map(
        ({ severity, rule, object, cause }) => `${severity} ${rule} ${object.replace(/^.*?\//, '')} ${cause.kind}`,
      );
      assert.equal(told.sort(), expected);
    });
  }
}

const object = (apiVersion, kind, name, rest) => ({ apiVersion, kind, metadata: { name }, ...rest });
const env = (values) => Object.entries(values).map(([name, value]) => ({ name, value }));

function server(port = 8080, container = {}, spec = {}, name = 'web') {
  const listening = {
    ports: [{ name: 'http', containerPort: port }],
    readinessProbe: { tcpSocket: { port: 'http' }, periodSeconds: 1 },
  };
  return workload(name, 1, {}, { container: { ...listening, ...container }, ...spec });
}
const unprobed = (port) => server(port, { readinessProbe: undefined });
const client = (values) => workload('api', 1, {}, { container: { env: env(values) } });
const service = (port = 80, targetPort = 'http', spec = {}, name = 'web') =>
  object('v1', 'Service', name, { spec: { selector: { app: 'web' }, ports: [{ port, targetPort }], ...spec } });
const ingress = (name = 'web', number = 80) =>
  object('networking.k8s.io/v1', 'Ingress', 'door', {
    spec: { defaultBackend: { service: { name, port: { number } } } },
  });
const route = (port) =>
  object('gateway.networking.k8s.io/v1', 'HTTPRoute', 'door', {
    spec: { rules: [{ backendRefs: [{ name: 'web', port }] }] },
  });
const policy = (spec, app = 'web') =>
  object('networking.k8s.io/v1', 'NetworkPolicy', 'wall', { spec: { podSelector: { matchLabels: { app } }, ...spec } });
const from = (app) => ({ ingress: [{ from: [{ podSelector: { matchLabels: { app } } }] }] });
const site = [server(), service()];
const caller = client({ WEB_URL: 'http://web' });
const advertising = server(8080, { env: env({ PUBLIC_URL: 'http://web' }) });
const balanced = (port) => service(port, 'http', { type: 'LoadBalancer' });
const settings = (address) => [
  object('v1', 'ConfigMap', 'settings', { data: { 'app.conf': `upstream = ${address}` } }),
  workload('api', 1, { volumes: [{ name: 'settings', configMap: { name: 'settings' } }] }),
];
const blocked = 'network NetworkPolicy/wall ingress-policy';

const denyAll = object('networking.k8s.io/v1', 'NetworkPolicy', 'deny-all', { spec: { podSelector: {} } });
const foreignRoute = {
  ...route(80),
  spec: { ...route(80).spec, parentRefs: [{ name: 'public', namespace: 'gateways' }] },
};

table('policies', [
  [
    'the policy that no longer applies is at fault, and not the one that stays',
    [...site, denyAll, policy({ ingress: [{}] })],
    [...site, denyAll, policy({ ingress: [{}] }, 'www')],
    `error ${blocked}`,
  ],
  [
    "a rule for the namespace's pods admits no gateway of another",
    [...site, foreignRoute],
    [...site, foreignRoute, policy(from('proxy'))],
    `error ${blocked}`,
  ],
  ['a policy that admits nobody cuts off the unknown client', site, [...site, policy({})], `error ${blocked}`],
  [
    "a policy names the pod's port, and not the Service's",
    site,
    [...site, policy({ ingress: [{ ports: [{ port: 80 }] }] })],
    `error ${blocked}`,
  ],
  [
    'a pod that advertises its own address is no client',
    [advertising, service()],
    [advertising, service(), policy(from('other'))],
  ],
  ['a policy may name the port', site, [...site, policy({ ingress: [{ ports: [{ port: 'http' }] }] })]],
  ['a rule for some pods could admit the unknown client', site, [...site, policy(from('other'))]],
  [
    'a rule for other pods cuts off a known client',
    [...site, caller],
    [...site, caller, policy(from('other'))],
    `error ${blocked}`,
  ],
  ['a rule for its pods admits a known client', [...site, caller], [...site, caller, policy(from('api'))]],
  [
    'a rule for pods admits nobody from a load balancer',
    [server(), balanced(80)],
    [server(), balanced(80), policy(from('api'))],
    `error ${blocked}`,
  ],
  [
    'an ingress controller may run in any namespace',
    [...site, ingress()],
    [...site, ingress(), policy(from('proxy'))],
    `warning ${blocked}`,
  ],
  ['a path that is blocked from the start is a warning', [], [...site, policy({})], `warning ${blocked}`],
  [
    'an egress policy must allow DNS',
    [],
    [...site, caller, policy({ egress: [{ to: [{ podSelector: {} }] }] }, 'api')],
    'error network NetworkPolicy/wall dns-policy',
  ],
  [
    'an egress rule for the internet reaches no pod',
    [...site, caller],
    [
      ...site,
      caller,
      policy(
        { egress: [{ ports: [{ port: 53, protocol: 'UDP' }] }, { to: [{ ipBlock: { cidr: '203.0.113.0/24' } }] }] },
        'api',
      ),
    ],
    'error network NetworkPolicy/wall egress-policy',
  ],
]);

table('addresses', [
  [
    'a route loses its port',
    [...site, route(80)],
    [server(), service(81), route(80)],
    'error reference HTTPRoute/door missing-port',
  ],
  ['a port that moves at both ends is sound', [...site, route(80)], [server(), service(81), route(81)]],
  [
    'an Ingress is pointed at no Service',
    [...site, ingress()],
    [...site, ingress('wbe')],
    'error reference Ingress/door missing-service',
  ],
  [
    'a new Ingress may name the Service of another release',
    [],
    [ingress()],
    'warning reference Ingress/door missing-service',
  ],
  [
    'a new Ingress must name a port of its Service',
    [],
    [...site, ingress('web', 81)],
    'error reference Ingress/door missing-port',
  ],
  [
    'a ConfigMap still names a port that is gone',
    [...site, ...settings('web:80')],
    [server(), service(81), ...settings('web:80')],
    'error reference Service/web missing-port',
  ],
  [
    'a client still names a Service that was renamed',
    [...site, caller],
    [server(), service(80, 'http', {}, 'www'), caller],
    'error reference Service/web missing-service',
  ],
  [
    'a Service that is renamed with its clients is sound',
    [...site, caller],
    [server(), service(80, 'http', {}, 'www'), client({ WEB_URL: 'http://www' })],
  ],
  [
    'a client is given a wrong port',
    [...site, caller],
    [...site, client({ WEB_URL: 'http://web:81' })],
    'error reference Deployment/api missing-port',
  ],
  [
    'a client that knows only the host loses the only port',
    [...site, client({ WEB_HOST: 'web' })],
    [server(), service(81), client({ WEB_HOST: 'web' })],
    'error reference Service/web address-withdrawn',
  ],
  [
    'a port without known clients may still have some',
    site,
    [server(), service(81)],
    'warning reference Service/web address-withdrawn',
  ],
  [
    'a load balancer loses its port',
    [server(), balanced(80)],
    [server(), balanced(81)],
    'error reference Service/web address-withdrawn',
  ],
  ['a Service may go with its pods', site, []],
]);

table('ports', [
  [
    'old pods refuse a port that moves by number',
    [server(), service(80, 8080)],
    [server(9090), service(80, 9090)],
    'error endpoints Service/web port-closed',
  ],
  ['a port may move by name', site, [server(9090, { image: 'web:2' }), service()]],
  [
    'a workload that stops first has its gap anyway',
    [server(), service(80, 8080)],
    [server(9090, { image: 'web:2' }, { strategy: { type: 'Recreate' } }), service(80, 9090)],
  ],
  [
    'new pods leave the port behind',
    [server(), service(80, 8080)],
    [server(9090), service(80, 8080)],
    'error endpoints Service/web port-closed',
  ],
  [
    'an unchanged program listens where it did, whatever it declares',
    [unprobed(8080), service(80, 8080)],
    [unprobed(9090), service(80, 8080)],
    'warning endpoints Service/web port-closed',
  ],
  [
    'a setting moves the port that the Service still uses',
    [server(8080, { args: ['--listen=:8080'] }), service()],
    [server(8080, { args: ['--listen=:9090'] }), service()],
    'warning endpoints Service/web port-unconfirmed',
  ],
  [
    'an unchanged program is unlikely to follow its port',
    site,
    [server(9090), service()],
    'warning endpoints Service/web port-unconfirmed',
  ],
  ['a pod without ports listens on any', [], [workload('web', 1), service(80, 1234)]],
  ['a port name must be declared', [], [server(), service(80, 'https')], 'error endpoints Service/web port-name'],
  [
    'a selector misses the only workload',
    [],
    [server(), service(80, 80, { selector: { app: 'www' } })],
    'error endpoints Service/web selector',
  ],
  [
    'a selector also matches pods with another port',
    [],
    [server(), { ...server(9090), metadata: { name: 'admin' } }, service(80, 8080)],
    'warning endpoints Service/web stray-pods',
  ],
  [
    'scaling to 0 is a warning',
    site,
    [server(8080, {}, { replicas: 0 }), service()],
    'warning endpoints Service/web scaled-to-zero',
  ],
]);

const storage = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
function database(mount = {}, container = {}, name = 'db') {
  const volumeMounts = [{ name: 'data', mountPath: '/var/data', ...mount }];
  const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: storage }];
  return workload(
    name,
    1,
    {},
    { kind: 'StatefulSet', volumeClaimTemplates, container: { image: 'postgres', volumeMounts, ...container } },
  );
}
const claim = (name, spec = {}) => object('v1', 'PersistentVolumeClaim', name, { spec: { ...storage, ...spec } });
function gallery(source, name = 'gallery') {
  const container = { image: 'gallery', volumeMounts: [{ name: 'files', mountPath: '/files' }] };
  return workload(name, 1, { volumes: [{ name: 'files', ...source }] }, { container, strategy: { type: 'Recreate' } });
}
const on = (claimName) => ({ persistentVolumeClaim: { claimName } });
const told = (path) => ({ env: env({ PGDATA: path }) });
const withPassword = (password) => [
  object('v1', 'Secret', 'db', { stringData: { password } }),
  database({}, { env: [{ name: 'POSTGRES_PASSWORD', valueFrom: { secretKeyRef: { name: 'db', key: 'password' } } }] }),
];
const lost = 'data StatefulSet/db';

table('data', [
  ['a new subPath hides the files', [database()], [database({ subPath: 'db' })], `error ${lost} folder-changed`],
  ['a mount moves away from its program', [database()], [database({ mountPath: '/srv' })], `error ${lost} mount-moved`],
  [
    'a mount may move with the variable that names it',
    [database({}, told('/var/data/pg'))],
    [database({ mountPath: '/srv' }, told('/srv/pg'))],
  ],
  [
    'a subPath may come from a variable',
    [database({ subPath: 'a' })],
    [database({ subPathExpr: '$(PART)' }, { env: env({ PART: 'a' }) })],
  ],
  ['a subPath may become part of the path', [database({ subPath: 'data' })], [database({ mountPath: '/var' })]],
  [
    'a variable moves away from the files',
    [database({}, told('/var/data/a'))],
    [database({}, told('/var/data/b'))],
    `error ${lost} path-setting`,
  ],
  [
    'a new variable leads into an empty folder',
    [database()],
    [database({}, told('/var/data/pg'))],
    `error ${lost} path-setting`,
  ],
  [
    'a renamed StatefulSet gets new claims',
    [database()],
    [database({}, {}, 'pg')],
    'error data StatefulSet/pg workload-renamed',
  ],
  ['another program is no successor', [database()], [database({}, { image: 'opensearch' }, 'search')]],
  [
    'a database keeps its first password',
    withPassword('one'),
    withPassword('two'),
    `warning ${lost} credential-changed`,
  ],
  [
    'an emptyDir replaces a claim',
    [claim('a'), gallery(on('a'))],
    [claim('a'), gallery({ emptyDir: {} })],
    'error data Deployment/gallery volume-replaced',
  ],
  ['a renamed Deployment may keep its claim', [claim('a'), gallery(on('a'))], [claim('a'), gallery(on('a'), 'photos')]],
  [
    'a claim from outside may have been filled',
    [gallery(on('a'))],
    [gallery(on('restored'))],
    'warning data Deployment/gallery volume-replaced',
  ],
  [
    'a hostPath moves',
    [gallery({ hostPath: { path: '/srv/a' } })],
    [gallery({ hostPath: { path: '/srv/b' } })],
    'error data Deployment/gallery folder-changed',
  ],
]);

test.run();
