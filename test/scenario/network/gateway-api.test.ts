// HTTPRoutes: how the ingress provides their Gateway, what their hosts get, and what they may not take.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { newAuthority } from '../../../cluster/api/certificates/selfsigned.ts';
import { dnsEndpointKey, entrancesIn } from '../../../cluster/state/ingress/zone.ts';
import { get } from '../../../cluster/state/query.ts';
import { namespaceObjects } from '../../../runtime/admin/backup/namespace-objects.ts';
import { planClosing } from '../../../runtime/admin/deploy-steps/closing.ts';
import { preflight } from '../../../runtime/admin/deploy/preflight/preflight.ts';
import { askDeployFacts } from '../../../runtime/admin/deploy/surroundings.ts';
import { dnsAccess, dnsConfigMap, dnsDefinition, dnsProgram } from '../../../runtime/admin/ingress/dns-manifest.ts';
import { install, uninstall } from '../../../runtime/admin/ingress/installation.ts';
import { ingressDaemonSet } from '../../../runtime/admin/ingress/manifest.ts';
import { releaseDomain } from '../../../runtime/admin/ingress/release.ts';
import { installedIngress, updateIngress } from '../../../runtime/admin/ingress/update.ts';
import { workloadsOf } from '../../../actors/member/serving/dashboard/workloads.ts';
import { createClient } from '../../../sdk/client.ts';
import { calmPlan, createScene } from '../world.ts';

const group = 'gateway.networking.k8s.io';
const apiVersion = `${group}/v1`;
const acme = { email: 'you@example.com', directory: 'https://acme.test/dir' };
const options = { image: 'traefik:1', extraArgs: [] };
const shared = { 'shoal.dev/shares-domains': 'true' };
const own = { namespace: 'shoal-ingress', name: 'shoal' };
const plurals = {
  GatewayClass: 'gatewayclasses',
  Gateway: 'gateways',
  HTTPRoute: 'httproutes',
  GRPCRoute: 'grpcroutes',
  TLSRoute: 'tlsroutes',
  BackendTLSPolicy: 'backendtlspolicies',
  ReferenceGrant: 'referencegrants',
};

/** Without a schema. The trial `gateway-api` has the published ones. */
const definition = (kind) => ({
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: `${plurals[kind]}.${group}`, annotations: { 'api-approved.kubernetes.io': 'unapproved, a test' } },
  spec: {
    group,
    scope: kind === 'GatewayClass' ? 'Cluster' : 'Namespaced',
    names: { kind, plural: plurals[kind] },
    versions: [
      {
        name: kind === 'ReferenceGrant' ? 'v1beta1' : 'v1',
        served: true,
        storage: true,
        subresources: { status: {} },
        schema: { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } },
      },
    ],
  },
});

const ruleFor = (value = '/', backend = {}) => ({
  matches: [{ path: { type: 'PathPrefix', value } }],
  backendRefs: [{ name: 'web', port: 80, ...backend }],
});
function route(id, hostnames, spec = {}, annotations = {}) {
  const [namespace, name] = id.split('/');
  const metadata = { namespace, name, annotations };
  return {
    apiVersion,
    kind: 'HTTPRoute',
    metadata,
    spec: { parentRefs: [own], hostnames, rules: [ruleFor()], ...spec },
  };
}
function ingress(namespace, host, annotations = {}) {
  const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name: 'web', port: { number: 80 } } } }];
  const metadata = { namespace, name: host.split('.')[0] || 'all', annotations };
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'Ingress',
    metadata,
    spec: { rules: [{ host, http: { paths } }] },
  };
}
const gatewayClass = (name, controllerName = 'traefik.io/gateway-controller') => ({
  apiVersion,
  kind: 'GatewayClass',
  metadata: { name },
  spec: { controllerName },
});
const gateway = (namespace, gatewayClassName, listener = {}) => ({
  apiVersion,
  kind: 'Gateway',
  metadata: { namespace, name: 'door' },
  spec: { gatewayClassName, listeners: [{ name: 'web', protocol: 'HTTP', port: 8000, ...listener }] },
});
const core = (kind, namespace, name, rest = {}) => ({ apiVersion: 'v1', kind, metadata: { namespace, name }, ...rest });
const refuses = async (write, pattern) => assert.match(await write.then(() => 'accepted', String), pattern);

async function stage() {
  const scene = createScene(calmPlan(1, 1));
  scene.form();
  const clientWith = (headers) => {
    async function request({ method, path, body, contentType = 'application/json' }) {
      const [target, query = ''] = path.split('?');
      const bytes = body === undefined ? null : new TextEncoder().encode(body);
      let answer = null;
      scene.world.request(
        1,
        { method, path: target, query, body: bytes, headers: { 'content-type': contentType, ...headers } },
        { answer: (given) => void (answer = given), broken: () => assert.unreachable('the connection broke') },
      );
      scene.until('an answer', () => answer !== null, 10_000);
      return answer;
    }
    return createClient({ request }, 'test');
  };
  const admin = clientWith({});
  for (const namespace of ['prod', 'dev']) {
    await admin.create(core('Namespace', undefined, namespace));
    await admin.create(core('Service', namespace, 'web', { spec: { ports: [{ port: 80 }] } }));
    await admin.create({
      apiVersion: 'discovery.k8s.io/v1',
      kind: 'EndpointSlice',
      metadata: { namespace, name: 'web', labels: { 'kubernetes.io/service-name': 'web' } },
      addressType: 'IPv4',
      ports: [{ name: '', port: 80 }],
      endpoints: [{ addresses: ['192.0.2.7'] }],
    });
  }
  await admin.create({
    ...core('RoleBinding', 'dev', 'colleague'),
    apiVersion: 'rbac.authorization.k8s.io/v1',
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [{ kind: 'User', name: 'colleague' }],
  });
  const peer = () => scene.world.machine(1).life.peer;
  async function define(kinds = Object.keys(plurals)) {
    for (const kind of kinds) await admin.create(definition(kind));
    scene.pass(2_000);
  }
  /** Resolves to what the command prints, or false if it finds nothing to do. */
  async function update() {
    const lines = [];
    const isUpdated = await updateIngress(
      admin,
      async () => {},
      (line) => lines.push(line),
    );
    scene.pass(20_000);
    return lines.join('\n') || isUpdated;
  }
  return {
    scene,
    admin,
    peer,
    define,
    update,
    colleague: clientWith({ 'impersonate-user': 'colleague' }),
    domain: (host) =>
      peer()
        .status()
        .domains?.find((each) => each.host === host),
    problems: (reason) =>
      peer()
        .status()
        .problems.filter((each) => each.reason === reason)
        .map(({ message }) => message),
    async gatewayArgs() {
      const [{ args }] = (await admin.get(ingressDaemonSet)).spec.template.spec.containers;
      return args.filter((arg) => /kubernetesgateway/i.test(arg)).join(' ');
    },
  };
}

async function servingStage(settings = {}) {
  const staged = await stage();
  await staged.define();
  assert.match((await install(staged.admin, { ...options, ...settings })).gatewayNote, 'Gateway shoal-ingress/shoal');
  staged.scene.pass(15_000);
  return staged;
}

test("an HTTPRoute's hosts get an owner, a certificate, a redirect and checks", async () => {
  const { scene, admin, peer, domain } = await servingStage({ acme });
  const redirect = { filters: [{ type: 'RequestRedirect', requestRedirect: { hostname: 'shop.example.com' } }] };
  await admin.create(route('prod/shop', ['shop.example.com']));
  await admin.create(route('prod/api', ['shop.example.com'], { rules: [ruleFor('/api')] }));
  await admin.create(route('prod/www', ['www.example.com'], { rules: [redirect] }));
  await admin.create(route('prod/plain', ['plain.example.com'], { parentRefs: [{ ...own, sectionName: 'http' }] }));
  await admin.create(route('prod/none', ['none.example.com'], {}, { 'shoal.dev/tls-acme': 'false' }));
  scene.pass(60_000);
  const shown = ['shop', 'www', 'plain', 'none'].map((name) => domain(`${name}.example.com`));
  assert.equal(
    shown.map(({ state, isSecure }) => `${state} ${isSecure}`),
    ['Serving true', 'Serving true', 'Serving false', 'Serving false'],
  );
  assert.equal(
    peer()
      .status()
      .problems.filter(({ namespace }) => namespace === 'prod'),
    [],
  );
  assert.is(scene.world.acme.orders.length, 2, 'two routes of one host share an order');
  const { data } = await admin.get(core('ConfigMap', 'shoal-ingress', 'acme-routes'));
  const { rule } = JSON.parse(data['routes.yaml']).http.routers['acme-redirect'];
  assert.equal(rule.match(/\w+(?=\.example)/g).sort(), ['shop', 'www']);
  const { items } = await admin.list({ apiVersion: 'v1', kind: 'Secret' }, { namespace: 'shoal-ingress' });
  assert.equal(items.flatMap(({ metadata }) => metadata.annotations?.['shoal.dev/copy-of'] ?? []).sort(), [
    'prod/shop.example.com-tls',
    'prod/www.example.com-tls',
  ]);
  const rows = workloadsOf(peer().state(), 'prod', () => true).ingresses;
  assert.equal(rows.map(({ kind, name, cause }) => `${kind} ${name}${cause}`).slice(0, 2), [
    'HTTPRoute api',
    'HTTPRoute none',
  ]);

  await refuses(releaseDomain(admin, 'www.example.com'), 'HTTPRoute prod/www still uses');
  await admin.delete(route('prod/www'));
  await refuses(admin.create(route('dev/www', ['www.example.com'])), 'belongs to another namespace');
  assert.is(await releaseDomain(admin, 'www.example.com'), 'prod');
  await admin.create(route('dev/www', ['www.example.com']));
});

test("with --dns, an HTTPRoute's host gets its records", async () => {
  const { scene, admin, peer } = await servingStage({ acme });
  const settings = { provider: 'rfc2136', zone: 'example.com', owner: 'us', legoImage: 'lego:4', server: 'ns:53' };
  const objects = [
    dnsDefinition,
    { ...dnsConfigMap, data: settings },
    ...dnsAccess,
    dnsProgram(settings, 'dns:1', '1'),
  ];
  for (const object of objects) await admin.create(object);
  await admin.create(route('prod/shop', ['shop.example.com']));
  scene.pass(20_000);
  const { endpoints } = get(peer().state(), dnsEndpointKey).spec;
  const { recordType, targets } = endpoints.find(({ dnsName }) => dnsName === 'shop.example.com');
  assert.equal([recordType, targets], ['A', [entrancesIn(peer().state())[0].address]]);
});

test('what keeps a route from working is named', async () => {
  const { scene, admin, domain, problems } = await servingStage();
  await admin.create(route('prod/fine', ['fine.example.com']));
  await admin.create(route('prod/typo', ['typo.example.com'], { rules: [ruleFor('/', { name: 'wep' })] }));
  await admin.create(
    route('prod/cors', ['cors.example.com'], { rules: [{ ...ruleFor(), filters: [{ type: 'CORS' }] }] }),
  );
  await admin.create(route('prod/own', ['own.example.com'], {}, { 'shoal.dev/tls-secret': 'mine' }));
  await admin.create(route('prod/port', ['port.example.com'], { parentRefs: [{ ...own, port: 443 }] }));
  await admin.create(route('prod/chart', ['chart.example.com'], { parentRefs: [{ name: 'gateway' }] }));
  const far = await admin.create(
    route('prod/far', ['far.example.com'], { rules: [ruleFor('/', { namespace: 'dev' })] }),
  );
  scene.pass(120_000);
  assert.equal([domain('fine.example.com').state, domain('fine.example.com').isSecure], ['Serving', false]);
  assert.is(domain('far.example.com').state, 'Serving');
  const conditions = [{ type: 'ResolvedRefs', status: 'False', reason: 'RefNotPermitted', observedGeneration: 1 }];
  await admin.patchStatus(far, {
    parents: [{ parentRef: own, controllerName: 'traefik.io/gateway-controller', conditions }],
  });
  assert.match(domain('far.example.com').message, 'Traefik reports RefNotPermitted');
  assert.match(domain('cors.example.com').message, 'lacks its filter CORS');
  assert.match(domain('own.example.com').message, 'Its Secret mine does not exist');
  assert.match(problems('RouteWithoutBackend').join(), /^HTTPRoute prod\/typo .* the Service wep does not exist/);
  assert.match(
    problems('RouteNotServed').join(),
    /prod\/chart .*prod\/gateway does not exist.*prod\/port .*names no listener/,
  );

  await admin.create(route('prod/empty', ['empty.example.com'], { rules: [{}] }));
  await admin.create(
    route('prod/hidden', ['hidden.example.com'], { rules: [{ ...ruleFor('/a'), backendRefs: [] }, ruleFor()] }),
  );
  await admin.create(core('Service', 'prod', 'out', { spec: { type: 'ExternalName', externalName: 'example.org' } }));
  await admin.create(route('prod/out', ['out.example.com'], { rules: [ruleFor('/', { name: 'out' })] }));
  await admin.create(route('prod/short', ['example.com']));
  await admin.create(route('prod/pair', ['example.net', 'www.example.net']));
  await admin.create(ingress('dev', ''));
  scene.pass(30_000);
  assert.match(domain('empty.example.com').message, 'no rule has a backend');
  assert.match(domain('out.example.com').message, 'of type ExternalName');
  assert.match(domain('example.com').message, /prefers an Ingress without a host .*priority=13 /);
  assert.equal([domain('hidden.example.com').state, domain('example.net').state], ['Serving', 'Serving']);

  const wildcard = { ...ingress('prod', '*.example.com'), metadata: { namespace: 'prod', name: 'wide' } };
  await admin.create(wildcard);
  assert.match(domain('fine.example.com').message, 'prefers an Ingress for *.example.com');
  const lowered = { metadata: { annotations: { 'traefik.ingress.kubernetes.io/router.priority': '13' } } };
  for (const each of [wildcard, ingress('dev', '')]) await admin.patch(each, lowered);
  assert.equal([domain('fine.example.com').state, domain('example.com').state], ['Serving', 'Serving']);
});

test('Traefik picks the pods only of the Services whose cluster address would not do', async () => {
  const { scene, admin } = await servingStage();
  const specs = {
    headless: { clusterIP: 'None', ports: [{ port: 80 }] },
    grpc: { ports: [{ port: 80, appProtocol: 'kubernetes.io/h2c' }] },
    usual: { ports: [{ port: 80 }] },
  };
  const rules = Object.keys(specs).map((name) => ruleFor(`/${name}`, { name }));
  for (const [name, spec] of Object.entries(specs)) await admin.create(core('Service', 'prod', name, { spec }));
  async function choices() {
    scene.pass(3_000);
    const services = await Promise.all(Object.keys(specs).map((name) => admin.get(core('Service', 'prod', name))));
    return services.map(({ metadata }) => metadata.annotations?.['traefik.io/service.nativelb']);
  }
  await admin.create(route('prod/shop', ['shop.example.com'], { rules }));
  assert.equal(await choices(), ['false', 'false', undefined]);
  await admin.delete(route('prod/shop'));
  assert.equal(await choices(), [undefined, undefined, undefined]);
});

test("nothing of the Gateway API leads to another namespace's domain, or around a guard", async () => {
  const { admin, colleague } = await servingStage();
  const password = { 'shoal.dev/password-secret': 'login' };
  await admin.create(ingress('prod', 'shop.example.com'));
  await admin.create(route('prod/blog', ['blog.example.com']));
  await admin.create(ingress('dev', 'staging.example.com', password));
  await admin.patch(core('Namespace', undefined, 'prod'), { metadata: { labels: { 'shoal.dev/closed': 'true' } } });
  const mine = ['dev.example.com'];
  const internal = { group: 'traefik.io', kind: 'TraefikService', name: 'prod-web-80@kubernetes' };
  const trespasses = [
    [route('dev/a', ['shop.example.com']), 'shop.example.com belongs to another namespace'],
    [route('dev/a', [...mine, 'blog.example.com']), 'blog.example.com belongs to another namespace'],
    [route('dev/a', ['blog.example.com'], { rules: [] }), 'belongs to another namespace'],
    [route('dev/a', undefined), 'without hostnames'],
    [route('dev/a', ['*.com']), 'the wildcard *.com'],
    [route('dev/a', ['staging.example.com']), 'without the password of Ingress staging'],
    [route('dev/a', mine, { rules: [ruleFor('/', internal)] }), 'is no Service'],
    [route('dev/a', mine, { rules: [ruleFor('/', { namespace: 'prod' })] }), 'namespace prod is closed'],
  ];
  for (const [object, reason] of trespasses) {
    const marked = { ...object, metadata: { ...object.metadata, annotations: shared } };
    await refuses(colleague.create(marked), reason);
    await refuses(admin.create(object), reason);
    await admin.delete(await admin.create(marked));
  }
  await refuses(admin.create(route('dev/a', mine, {}, password)), 'would ignore the annotation');
  await refuses(admin.create({ ...route('dev/a', mine), kind: 'GRPCRoute' }), 'serves only HTTPRoutes');
  await refuses(colleague.create(gateway('dev', 'shoal')), 'only an administrator may have a Gateway');
  await refuses(colleague.create(ingress('dev', 'blog.example.com')), 'belongs to another namespace');
  await refuses(admin.create(ingress('prod', 'blog.example.com', password)), 'HTTPRoute blog would serve');

  await colleague.create(route('dev/a', mine));
  await refuses(colleague.patch(route('dev/a'), { spec: { hostnames: null } }), 'without hostnames');
  const { cert, key } = newAuthority('shop.example.com', () => 'seed', Date.UTC(2026, 0));
  const secret = (name) => core('Secret', 'dev', name, { stringData: { 'tls.crt': cert, 'tls.key': key } });
  await refuses(colleague.create(secret('dev.example.com-tls')), "a certificate for another's host");
  await colleague.create(secret('b.example.com-tls'));
  await refuses(colleague.create(route('dev/b', ['b.example.com'])), "a certificate for another's host");

  await admin.create(gateway('dev', 'shoal', { protocol: 'TLS', port: 8443 }));
  const passthrough = route('dev/a', ['shop.example.com'], { parentRefs: [{ name: 'door' }] });
  await refuses(colleague.create({ ...passthrough, kind: 'TLSRoute' }), 'belongs to another namespace');
});

test('a route is checked again when a listener or a class begins to serve it', async () => {
  const { admin, colleague } = await servingStage({ extraArgs: ['--providers.kubernetesgateway'] });
  await admin.create(ingress('prod', 'shop.example.com'));
  const door = gateway('dev', 'shoal', { hostname: 'dev.example.com' });
  const [listener] = door.spec.listeners;
  const listen = (...listeners) => admin.patch(door, { spec: { listeners } });
  await admin.create(door);
  const parentRefs = [{ name: 'door' }, { ...own, sectionName: 'none' }];
  await colleague.create(route('dev/a', ['dev.example.com', 'shop.example.com'], { parentRefs }));
  await refuses(listen({ ...listener, hostname: '*.example.com' }), /HTTPRoute dev\/a, but the domain shop/);
  await listen(listener, { ...listener, name: 'other', hostname: 'other.example.com' });
  await listen({ ...listener, hostname: 'other.example.com' });
  await refuses(colleague.patch(route('dev/a'), { spec: { parentRefs: [own] } }), 'belongs to another namespace');

  await admin.delete(door);
  await admin.create(gateway('dev', 'traefik'));
  await refuses(admin.create(gatewayClass('traefik')), 'it would serve HTTPRoute dev/a');
  await admin.delete(route('dev/a'));
  await admin.create(gatewayClass('traefik'));
});

test("a user can't turn an allowed backend to another port", async () => {
  const { admin, colleague } = await servingStage();
  await admin.patch(core('Namespace', undefined, 'prod'), { metadata: { labels: { 'shoal.dev/closed': 'true' } } });
  const rulesFor = (port) => ({ rules: [ruleFor('/', { namespace: 'prod', port })] });
  await admin.create(route('dev/a', ['dev.example.com'], rulesFor(80), shared));
  await refuses(colleague.patch(route('dev/a'), { spec: rulesFor(8080) }), 'namespace prod is closed');
});

test("a namespace doesn't close unnoticed to a route that leads into it", async () => {
  const { admin } = await servingStage();
  const change = (name, metadata) => admin.patch(core('Namespace', undefined, name), { metadata });
  const close = (value) => change('prod', { labels: { 'shoal.dev/closed': value } });
  const openTo = (value) => change('prod', { annotations: { 'shoal.dev/open-to': value } });
  const reachAll = (value) => change('dev', { labels: { 'shoal.dev/reaches-all': value } });
  const stillLeads = /HTTPRoute dev\/a would still lead into prod; .* ReferenceGrant for-dev/;
  await admin.create(route('dev/a', ['dev.example.com'], { rules: [ruleFor('/', { namespace: 'prod' })] }));
  await close('true');
  await close(null);

  const spec = { from: [{ group, kind: 'HTTPRoute', namespace: 'dev' }], to: [{ group: '', kind: 'Service' }] };
  await admin.create({ ...core('ReferenceGrant', 'prod', 'for-dev', { spec }), apiVersion: `${group}/v1beta1` });
  const facts = { ...(await askDeployFacts(admin, 'prod')), installed: [] };
  const next = { facts, plan: { namespace: 'prod' }, whole: { units: [] } };
  assert.match((await planClosing(admin, next, {})).losses.join(), /still lead into prod; .* ReferenceGrant for-dev/);
  assert.equal(await planClosing(admin, { ...next, isForRun: true }, {}), { closes: false, losses: [] });
  await refuses(close('incoming'), stillLeads);
  await openTo('dev');
  await close('incoming');
  await refuses(openTo(null), stillLeads);
  await reachAll('true');
  await openTo(null);
  await refuses(reachAll(null), stillLeads);
  await admin.patch(route('dev/a'), { metadata: { annotations: shared } });
  await reachAll(null);
});

test("a deployment is refused the domain of another namespace's route", async () => {
  const { admin, colleague } = await servingStage();
  await admin.create(route('prod/shop', ['shop.example.com']));
  async function refusalsIn(namespace) {
    const site = ingress(namespace, 'shop.example.com');
    const labels = { app: 'web' };
    const template = { metadata: { labels }, spec: { containers: [{ name: 'web', image: 'web:1' }] } };
    const spec = { replicas: 1, selector: { matchLabels: labels }, template };
    const workload = { ...core('Deployment', namespace, 'web', { spec }), apiVersion: 'apps/v1' };
    const plan = { namespace, claims: [], units: [{ secrets: [], network: [site], workload }] };
    const facts = { ...(await askDeployFacts(admin, namespace)), installed: [], trialNamespace: namespace };
    return (await preflight(admin, plan, { facts, cronJobs: [] })).join();
  }
  assert.match(await refusalsIn('dev'), 'the domain shop.example.com is taken by HTTPRoute prod/shop');
  assert.is(await refusalsIn('prod'), '');
  assert.is((await askDeployFacts(colleague, 'dev')).routedDomains, undefined);
});

test("a preview's routes keep to its domains, and a deleted namespace frees its routes' hosts", async () => {
  const { scene, admin, peer, domain } = await servingStage({ acme });
  const terms = { domains: ['*.pr.example.com'], storage: '1Gi', lifetimeMs: 3_600_000, holder: 'ci', ageMs: 0 };
  const annotations = { 'shoal.dev/preview': JSON.stringify({ ...terms, name: 'pr-1' }) };
  const preview = await admin.create({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'pr-1', annotations } });
  const hosts = ['one.pr.example.com'];
  await refuses(admin.create(route('pr-1/a', ['shop.example.com'])), "it can't serve shop.example.com");
  await admin.create(route('pr-1/a', hosts));
  scene.pass(60_000);
  const copies = async () =>
    (await admin.list({ apiVersion: 'v1', kind: 'Secret' }, { namespace: 'shoal-ingress' })).items.flatMap(
      ({ metadata }) => metadata.annotations?.['shoal.dev/copy-of'] ?? [],
    );
  assert.equal(await copies(), ['pr-1/one.pr.example.com-tls']);
  const restoresRoute = (target) =>
    namespaceObjects(peer().state(), 'pr-1', target).objects.some(({ object }) => object.kind === 'HTTPRoute');
  assert.equal([restoresRoute('pr-1'), restoresRoute('copy')], [true, false]);

  await refuses(admin.create(route('dev/a', hosts)), 'belongs to another namespace');
  await admin.delete(preview);
  scene.pass(60_000);
  assert.equal([await admin.get(preview), domain(hosts[0]), await copies()], [null, undefined, []]);
  await admin.create(route('dev/a', hosts));
});

test("another controller's routes are left alone", async () => {
  const { scene, admin, colleague, peer } = await servingStage();
  await admin.create(ingress('prod', 'shop.example.com'));
  await admin.create(gatewayClass('other'));
  await colleague.create(gateway('dev', 'other'));
  await colleague.create(route('dev/a', ['shop.example.com', 'a.example.com'], { parentRefs: [{ name: 'door' }] }));
  await colleague.create(route('dev/mesh', undefined, { parentRefs: [{ group: '', kind: 'Service', name: 'web' }] }));
  scene.pass(120_000);
  const { domains, problems } = peer().status();
  assert.equal(
    domains.map(({ host, namespaces }) => `${host} ${namespaces}`),
    ['shop.example.com prod'],
  );
  assert.equal(
    problems.filter(({ namespace }) => namespace === 'dev'),
    [],
  );
  await refuses(admin.patch(gateway('dev'), { spec: { gatewayClassName: 'shoal' } }), 'it would serve HTTPRoute dev/a');
});

test('an update follows the CRDs as they come and go', async () => {
  const { scene, admin, define, update, gatewayArgs, domain, problems } = await stage();
  assert.is((await install(admin, options)).gatewayNote, null);
  await define(Object.keys(plurals).filter((kind) => kind !== 'TLSRoute'));
  assert.match(await update(), 'the cluster lacks tlsroutes');
  assert.is(await gatewayArgs(), '');
  await define(['TLSRoute']);
  await admin.create(route('prod/shop', ['shop.example.com']));
  await admin.create(gateway('dev', 'shoal'));
  scene.pass(120_000);
  assert.match(problems('RouteNotServed').join(), 'Run `shoal ingress update`');
  assert.match(await update(), 'it would serve the Gateway dev/door');
  await admin.delete(gateway('dev'));
  assert.match(await update(), 'HTTPRoutes are served');
  assert.equal([await update(), domain('shop.example.com').state, problems('RouteNotServed')], [false, 'Serving', []]);
  assert.match(await gatewayArgs(), /nativelbbydefault=true.*labelselector/);
  assert.equal((await installedIngress(admin)).extraArgs, []);

  for (const kind of Object.keys(plurals)) await admin.delete(definition(kind));
  scene.pass(10_000);
  assert.equal([await update(), await gatewayArgs(), domain('shop.example.com')], [true, '', undefined]);
  assert.is(await uninstall(admin), true);
});

test('a Gateway that was put together by hand stays served', async () => {
  const { admin, define, update, gatewayArgs, domain } = await stage();
  const flag = '--providers.kubernetesGateway=true';
  await install(admin, options);
  await define();
  const { spec } = await admin.get(ingressDaemonSet);
  const containers = spec.template.spec.containers.map((each) => ({ ...each, args: [...each.args, flag] }));
  await admin.create(gatewayClass('traefik'));
  await admin.create(gateway('prod', 'traefik', { hostname: 'shop.example.com' }));
  const parentRefs = [{ name: 'door' }];
  await admin.create(route('prod/shop', undefined, { parentRefs }));
  await admin.create(route('prod/any', undefined, { parentRefs: [{ name: 'door', sectionName: 'web' }] }));
  const annotations = { 'shoal.dev/ingress-revision': '5' };
  await admin.patch(ingressDaemonSet, { metadata: { annotations }, spec: { template: { spec: { containers } } } });

  assert.match(await update(), 'HTTPRoutes are served');
  assert.equal((await installedIngress(admin)).extraArgs, [flag]);
  // Even without the flag, and with certificates that its Gateway has no listener for.
  await install(admin, { ...options, acme });
  assert.is(await update(), false);
  assert.match(await gatewayArgs(), 'nativelbbydefault');
  assert.not.match(await gatewayArgs(), 'labelselector');
  assert.equal([domain('shop.example.com').state, domain('shop.example.com').isSecure], ['Serving', false]);
  await admin.patch(route('prod/shop'), { spec: { rules: [ruleFor(), ruleFor('/new')] } });

  await uninstall(admin);
  assert.ok(await admin.get(gatewayClass('traefik')));
  assert.is(await admin.get(gatewayClass('shoal')), null);
});

test.run();
