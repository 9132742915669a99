// The bound on a route's open requests: how it is installed, and how a node and the status report it.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createIngressReport } from '../../../../actors/agents/stats/ingress-report.ts';
import { createMemoryTracker } from '../../../../actors/agents/pressure/memory-tracker.ts';
import { nodeRecordOp } from '../../../../actors/leader/controllers/memory/nodes.ts';
import { ingressLoadAnnotation } from '../../../../cluster/objects/network/ingress-load.ts';
import { nodeMemories, nodeMemoryKey } from '../../../../cluster/objects/records/memory/memory-estimates.ts';
import { get } from '../../../../cluster/state/query.ts';
import { ingressLoadProblems } from '../../../../actors/member/status/ingress/load-problems.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import { place } from '../../../../cluster/state/indexes.ts';
import { emptyContents } from '../../../../cluster/state/state.ts';
import { ingressManifest } from '../../../../runtime/admin/ingress/manifest.ts';
import { installedIngress } from '../../../../runtime/admin/ingress/update.ts';

const manifest = (options) => ingressManifest({ image: 'traefik:v3.7', isDefault: true, extraArgs: [], ...options });
const proxyOf = (options) => manifest(options).find(({ kind }) => kind === 'DaemonSet');
const argsOf = (options) => proxyOf(options).spec.template.spec.containers[0].args;

test("an update keeps the administrator's bound and flags, also a flag for metrics that Shoal sets too", async () => {
  const ownMetrics = ['--metrics.prometheus=true', '--metrics.prometheus.addrouterslabels=true'];
  for (const chosen of [
    { openRequests: undefined, extraArgs: [] },
    { openRequests: 50_000, extraArgs: ownMetrics },
    { openRequests: 7, extraArgs: ['--entryPoints.web.http.middlewares=mine@file'] },
  ]) {
    const client = {
      get: async ({ kind }) => (kind === 'DaemonSet' ? proxyOf(chosen) : null),
      list: async () => ({ items: [] }),
    };
    const { openRequests, extraArgs } = await installedIngress(client);
    assert.equal({ openRequests, extraArgs }, chosen);
  }
});

test("no route names the middleware if the owner's flags hide the file that defines it", () => {
  const namesIt = (extraArgs) => argsOf({ extraArgs }).some((arg) => arg.includes('open-requests@file'));
  assert.equal([namesIt([]), namesIt(['--providers.file.directory=/own'])], [true, false]);
});

test("the bound's flag is spelled like the owner's, so that Traefik joins the two", () => {
  const args = argsOf({ extraArgs: ['--entryPoints.web.http.middlewares=mine@file'] });
  assert.equal(
    args.filter((arg) => arg.includes('http.middlewares')),
    [
      '--entryPoints.web.http.middlewares=open-requests@file',
      '--entrypoints.websecure.http.middlewares=open-requests@file',
      '--entryPoints.web.http.middlewares=mine@file',
    ],
  );
});

test('a full site and a restart are problems for ten minutes, and cost one write of the Node each', () => {
  const state = emptyContents('10.96.0.0/12');
  const put = (resource, object) => place(state, keyOf(resource, object), object);
  const ready = { conditions: [{ type: 'Ready', status: 'True' }] };
  put(resources.nodes, { metadata: { name: 'a', uid: 'a', resourceVersion: '1' }, spec: {}, status: ready });
  put(
    'networking.k8s.io/ingressclasses',
    manifest().find(({ kind }) => kind === 'IngressClass'),
  );
  const rateLimit = { 'traefik.ingress.kubernetes.io/router.middlewares': 'api-rate@kubernetescrd' };
  for (const [namespace, annotations] of [['api', rateLimit], ['blog'], ['shop']]) {
    const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name: 'web', port: { number: 80 } } } }];
    const spec = { rules: ['', '*.'].map((start) => ({ host: `${start}${namespace}.example.com`, http: { paths } })) };
    put('networking.k8s.io/ingresses', { metadata: { namespace, name: 'web', annotations }, spec });
  }
  let minute = 0;
  let writes = 0;
  const report = createIngressReport({
    self: { name: 'a' },
    state: () => state,
    nowMs: () => minute * 60_000,
    submit([{ object }], _, done) {
      writes += 1;
      put(resources.nodes, object);
      done({ ok: true });
    },
  });
  const problems = () => ingressLoadProblems(state).map(({ reason, subject }) => `${reason} ${subject}`);

  for (; minute < 3; minute++) report.event({ fullBackends: ['api-web-80', 'blog-web-80'] });
  assert.match(ingressLoadProblems(state)[0].message, /of blog.example.com or \*.blog.* web in blog .* --open-req/);
  report.restarted();
  assert.equal([problems(), writes], [['TooManyOpenRequests service/blog/web', 'IngressRestarted node/a'], 2]);
  minute = 12;
  report.publish();
  assert.equal(problems(), ['IngressRestarted node/a']);
  minute = 13;
  report.publish();
  assert.equal([problems(), writes], [[], 4]);
});

test("Traefik's peak is remembered after a rush, but not after a hung site", () => {
  const state = emptyContents('10.96.0.0/12');
  const put = (resource, object) => place(state, keyOf(resource, object), object);
  const labels = { 'app.kubernetes.io/name': 'traefik' };
  const metadata = { namespace: 'shoal-ingress', name: 'traefik', uid: 'uid', labels };
  const pod = { metadata, spec: { nodeName: 'a', containers: [{ name: 'traefik' }] } };
  put(resources.pods, pod);
  const services = { self: { name: 'a' }, state: () => state, nowMs: () => 0, wallMs: () => 0 };
  const fact = { id: 'id', state: 'running', startedAtMs: 0 };
  const tracker = createMemoryTracker(services, () => [{ pod, containers: [{ fact }] }]);
  function storedPeak(mib, annotations = {}) {
    const node = { metadata: { name: 'a', annotations } };
    put(resources.nodes, node);
    const signals = { 'memory.available': { capacity: 2 ** 30, available: 0, threshold: 0 } };
    tracker.observe({ signals, heldBytes: { id: mib * 2 ** 20 } });
    const context = { newUid: () => 'record', nowWallMs: 0 };
    const op = nodeRecordOp(state, node, { memory: tracker.figures() }, { readings: [] }, context);
    if (op !== null) put(nodeMemories, op.object);
    return get(state, nodeMemoryKey('a')).pods.uid.bytes / 2 ** 20;
  }
  const hung = { [ingressLoadAnnotation]: '{"wasRestarted":true}' };
  assert.equal([storedPeak(128), storedPeak(64)], [128, 128]);
  assert.equal([storedPeak(512), storedPeak(512, hung), storedPeak(64, hung), storedPeak(64)], [512, 512, 64, 64]);
});

test.run();
