// Affinity, topology spread, volume topology and gates: where pods go, why they wait, and what wakes them.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { placePod, prepareChecks } from '../../../../../actors/leader/scheduler/placement.ts';
import { defaultProfile, profileOf } from '../../../../../actors/leader/scheduler/profile.ts';
import { countPod, createView, trialOf, updateView, weightOf } from '../../../../../actors/leader/scheduler/view.ts';
import { keyOf, resources } from '../../../../../cluster/objects/objects.ts';
import { candidateOf, requestOf } from '../../../../../cluster/objects/kinds/requests.ts';
import { matchesSelector } from '../../../../../cluster/objects/selector.ts';
import { createRandom } from '../../../../../cluster/random.ts';
import { endPod, kubelet, patch, remove } from '../leader-world.ts';
import { apart, asking, cluster, hard, host, near, soft, spread, term, zone } from './placement-world.ts';

const none = (count, reasons) => `0/${count} nodes are available: ${reasons}.`;
const on = (n) => ({ nodeName: `peer-${n}` });
const matching = (key, operator, ...values) => ({ matchExpressions: [{ key, operator, values }] });

test('node affinity filters, prefers, and is retried when a node is relabelled', () => {
  const { world, place, where } = cluster('abc');
  const nodeAffinity = { [hard]: { nodeSelectorTerms: [{}, matching('cores', 'Gt', '8')] } };
  assert.is(
    place('big', { affinity: { nodeAffinity } }),
    none(3, "3 node(s) didn't match Pod's node affinity/selector"),
  );
  patch(world, 'nodes', 'peer-2', 'metadata: {labels: {cores: "16"}}');
  assert.is(where('big'), 'peer-2');
  const preferred = [
    ['a', 10],
    ['b', 90],
  ].map(([name, weight]) => ({ weight, preference: matching(zone, 'In', name) }));
  assert.is(place('fan', { affinity: { nodeAffinity: { [soft]: preferred } } }), 'peer-2');
});

test('anti-affinity holds within one batch and in both directions', () => {
  const { world, add, place, where } = cluster('aab');
  const nodes = ['db-1', 'db-2', 'db-3'].map((name) => add(name, apart(term('db')))).map(where);
  assert.is(nodes.filter((node) => node === 'peer-3').length, 1);
  assert.is(nodes[2], none(3, "3 node(s) didn't match pod anti-affinity rules"));
  patch(world, 'pods', `db-${nodes.indexOf('peer-3') + 1}`, 'status: {phase: Succeeded}');
  assert.is(where('db-3'), 'peer-3');
  world.lead();
  assert.is(place('db-4'), none(3, "3 node(s) didn't satisfy existing pods anti-affinity rules"));
});

test('affinity waits for a pod or a namespace to match', () => {
  const { world, put, add, place, where } = cluster('ab-');
  const waiting = none(3, "3 node(s) didn't match pod affinity rules");
  assert.is(place('web', near(term('cache'))), waiting);
  put({ kind: 'Namespace', metadata: { name: 'other' } });
  add('cache-1', on(1), { namespace: 'other' });
  assert.is(where('web'), waiting);
  add('spare', on(2));
  patch(world, 'pods', 'spare', 'metadata: {labels: {app: cache}}');
  assert.is(where('web'), 'peer-2');
  assert.is(place('api', near(term('cache', zone, { namespaceSelector: { matchLabels: { team: 'x' } } }))), waiting);
  patch(world, 'namespaces', 'other', 'metadata: {labels: {team: x}}');
  assert.is(where('api'), 'peer-1');
});

test('preferred affinity and soft spreading outweigh free resources', () => {
  const { add, place } = cluster('ab');
  const prefer = (kind, app) => ({ affinity: { [kind]: { [soft]: [{ weight: 1, podAffinityTerm: term(app) }] } } });
  add('heavy', { ...on(1), ...asking('2') });
  add('shy', { ...on(2), ...prefer('podAntiAffinity', 'loud') });
  assert.is(place('plain'), 'peer-2');
  assert.is(place('fan', prefer('podAffinity', 'heavy')), 'peer-1');
  assert.is(place('loud'), 'peer-1');
  assert.is(place('plain-2', spread('plain', { whenUnsatisfiable: 'ScheduleAnyway' })), 'peer-1');
});

test('spread counts a tainted zone unless told otherwise, and matchLabelKeys starts a new count', () => {
  const { world, place, where } = cluster('ab-');
  patch(world, 'nodes', 'peer-2', 'spec: {taints: [{key: k, effect: NoSchedule}]}');
  assert.is(place('web-1', spread('web')), 'peer-1');
  const skewed = "1 node(s) didn't match pod topology spread constraints";
  assert.is(
    place('web-2', spread('web')),
    none(3, `${skewed}, ${skewed} (missing required label), 1 node(s) had untolerated taint {k: }`),
  );
  assert.is(place('web-3', spread('web', { nodeTaintsPolicy: 'Honor' })), 'peer-1');
  assert.is(place('web-4', spread('web', { matchLabelKeys: ['v'] }), { labels: { app: 'web', v: '2' } }), 'peer-1');
  remove(world, 'nodes', 'peer-2');
  assert.is(where('web-2'), 'peer-1');
});

test('preemption evicts only the conflicting pod, and never one that the preemptor needs', () => {
  const { world, add, pod, place, where } = cluster('a');
  add('noisy', on(1));
  add('quiet', { ...on(1), ...asking('3') });
  place('vip', { priority: 9, ...apart(term('noisy', host)) });
  assert.ok(pod('noisy').metadata.deletionTimestamp);
  kubelet(world, 100);
  assert.is(where('vip'), 'peer-1');
  assert.is(place('needy', { priority: 9, ...asking('3'), ...near(term('quiet')) }), none(1, '1 Insufficient cpu'));
  assert.not(pod('quiet').metadata.deletionTimestamp);
});

test('a gated pod waits for its last gate', () => {
  const { world, place, where } = cluster('a');
  assert.is(
    place('p', { schedulingGates: [{ name: 'x' }] }),
    'Scheduling is blocked due to non-empty scheduling gates',
  );
  patch(world, 'pods', 'p', 'spec: {schedulingGates: []}');
  assert.is(where('p'), 'peer-1');
});

test('a sidecar adds to the containers that start after it', () => {
  const container = (cpu, more) => ({ ...asking(cpu).containers[0], ...more });
  const sidecar = container('1', { restartPolicy: 'Always', ports: [{ containerPort: 1, hostPort: 81 }] });
  const request = (...initContainers) => requestOf({ spec: { initContainers, containers: [container('2')] } });
  assert.equal(
    [request(sidecar), request(container('4'), sidecar), request(sidecar, container('4'))].map(
      ({ cpuMilli }) => cpuMilli,
    ),
    [3_000, 4_000, 5_000],
  );
  assert.equal(request(sidecar).hostPorts, [{ protocolPort: 'TCP/81', ip: '0.0.0.0' }]);
});

const mounting = (...names) => ({
  volumes: names.map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
});
const storageClass = (provisioner, more) => ({
  apiVersion: 'storage.k8s.io/v1',
  kind: 'StorageClass',
  metadata: { name: 'disk' },
  provisioner,
  volumeBindingMode: 'WaitForFirstConsumer',
  ...more,
});
const diskSpec = { storageClassName: 'disk', accessModes: ['ReadWriteOnce'] };
const claim = (name, more) => ({
  kind: 'PersistentVolumeClaim',
  metadata: { name },
  spec: { ...diskSpec, resources: { requests: { storage: '1Gi' } }, ...more },
});
const volume = (name, inZone) => ({
  kind: 'PersistentVolume',
  metadata: { name },
  spec: {
    ...diskSpec,
    capacity: { storage: '1Gi' },
    local: { path: '/d' },
    nodeAffinity: { required: { nodeSelectorTerms: [matching(zone, 'In', inZone)] } },
  },
});

test('pods go where static volumes are, one volume per claim, and stay with them', () => {
  const { put, add, place, where } = cluster('abc');
  assert.is(place('two', mounting('x', 'y')), none(3, 'persistentvolumeclaim "x" not found'));
  ['x', 'y', 'u', 'v'].forEach((name) => put(claim(name)));
  assert.is(where('two'), none(3, 'pod has unbound immediate PersistentVolumeClaims'));
  [storageClass('kubernetes.io/no-provisioner'), volume('a1', 'a'), volume('b1', 'b')].forEach(put);
  const noVolume = none(3, "3 node(s) didn't find available persistent volumes to bind");
  assert.is(where('two'), noVolume);
  put(volume('b2', 'b'));
  assert.is(where('two'), 'peer-2');
  assert.equal([add('p', mounting('u')), add('q', mounting('v'))].map(where), ['peer-1', noVolume]);
  assert.is(
    place('big', { ...mounting('x'), ...asking('4') }),
    none(3, "1 node(s) didn't match PersistentVolume's node affinity, 2 Insufficient cpu"),
  );
});

test('a pod keeps its room while an external provisioner works, also under a new leader', () => {
  const { world, put, place, where } = cluster('ab');
  put(
    storageClass('example.com/slow', {
      allowedTopologies: [{ matchLabelExpressions: [{ key: zone, values: ['b'] }] }],
    }),
  );
  put(claim('x'));
  world.run(500);
  world.refusals.push({ ok: false, refusal: { reason: 'Conflict', message: 'test' } });
  assert.is(
    place('db', { ...mounting('x'), ...asking('3') }),
    'waiting for persistentvolumeclaim "x" to be bound on node peer-2',
  );
  assert.match(place('another', { ...asking('3'), nodeSelector: { [zone]: 'b' } }), 'Insufficient cpu');
  world.lead();
  assert.match(where('another'), 'Insufficient cpu');
  remove(world, 'pods', 'db');
  assert.is(where('another'), 'peer-2');
});

test('a ReadWriteOncePod claim serves one pod at a time', () => {
  const { world, put, add, where } = cluster('ab');
  [storageClass('local.shoal.dev'), claim('x', { accessModes: ['ReadWriteOncePod'] })].forEach(put);
  const [first, second] = [add('p', mounting('x')), add('q', mounting('x'))].map(where);
  assert.match(first, /^peer-/);
  assert.match(second, 'ReadWriteOncePod access mode');
  endPod(world, 'p', 'Succeeded');
  assert.is(where('q'), first);
});

const see = (view, resource, object, type = 'MODIFIED') =>
  updateView(view, { type, key: keyOf(resource, object), object });
const nodeOf = (name, labels) => ({
  metadata: { name, labels: { [host]: name, ...labels } },
  status: { allocatable: { cpu: '64' }, conditions: [{ type: 'Ready', status: 'True' }] },
});

/** The rules as the Kubernetes manual states them, with no index. */
function allowed(pod, node, nodes, pods) {
  const domain = (name, key) => nodes.get(name)?.metadata.labels[key];
  const beside = (other, { topologyKey: key }) =>
    domain(node, key) && domain(other.spec.nodeName, key) === domain(node, key);
  const selects = (owner, { labelSelector }, { metadata }) =>
    owner.metadata.namespace === metadata.namespace && matchesSelector(labelSelector, metadata.labels);
  const terms = ({ spec }, kind) => spec.affinity?.[kind]?.[hard] ?? [];
  const repels = (a, b, placed) =>
    terms(a, 'podAntiAffinity').some((each) => selects(a, each, b) && beside(placed, each));
  if (pods.some((other) => repels(pod, other, other) || repels(other, pod, other))) return false;
  for (const each of terms(pod, 'podAffinity')) {
    const found = pods.filter((other) => selects(pod, each, other) && domain(other.spec.nodeName, each.topologyKey));
    const isFirst = found.length === 0 && selects(pod, each, pod) && domain(node, each.topologyKey);
    if (!isFirst && !found.some((other) => beside(other, each))) return false;
  }
  return (pod.spec.topologySpreadConstraints ?? []).every((each) => {
    const { topologyKey: key } = each,
      domains = new Set([...nodes.keys()].flatMap((name) => domain(name, key) ?? []));
    const count = (value) =>
      pods.filter(
        (other) =>
          selects(pod, each, other) && !other.metadata.deletionTimestamp && domain(other.spec.nodeName, key) === value,
      ).length;
    const least = domains.size < each.minDomains ? 0 : Math.min(...[...domains].map(count));
    return domain(node, key) && count(domain(node, key)) + Number(selects(pod, each, pod)) - least <= each.maxSkew;
  });
}

test('the indexed filters agree with brute force as pods and nodes change, also in preemption trials', () => {
  const random = createRandom(1),
    pick = (items) => items[random.below(items.length)];
  const view = createView(),
    nodes = new Map(),
    pods = new Map(),
    verdicts = [];
  // Trials add pods only while some pod is nominated.
  see(view, resources.pods, { ...draw('waiting'), status: { nominatedNodeName: '1' } });
  function draw(name, more) {
    const labelSelector = pick([
      { matchLabels: { app: pick('xyz') } },
      matching('app', pick(['In', 'NotIn']), pick('xy'), 'z'),
      matching('app', 'Exists'),
    ]);
    const one = { labelSelector, topologyKey: pick([zone, host]) };
    const rule = pick([
      {},
      near(one),
      apart(one),
      spread('', { ...one, maxSkew: pick([1, 2]), minDomains: pick([1, 3]) }),
    ]);
    const metadata = { name, uid: `${random.u32()}`, namespace: pick('mmn'), labels: pick([{}, { app: pick('xyz') }]) };
    return { metadata, spec: { ...asking('1m'), ...rule, ...more } };
  }
  function change(map, resource, object) {
    const gone = random.chance(1, 5);
    if (gone) map.delete(object.metadata.name);
    else map.set(object.metadata.name, object);
    see(view, resource, object, gone ? 'DELETED' : 'MODIFIED');
  }
  for (let step = 0; step < 3_000; step++) {
    if (step % 5 === 0)
      change(nodes, resources.nodes, nodeOf(pick('12345'), pick([{}, ...[...'abc'].map((z) => ({ [zone]: z }))])));
    const fresh = draw(`p${random.below(14)}`, { nodeName: pick('12345') }),
      old = pods.get(fresh.metadata.name);
    if (old) fresh.metadata.namespace = old.metadata.namespace;
    const edit = pick([{ labels: fresh.metadata.labels }, { deletionTimestamp: 'now' }]);
    change(
      pods,
      resources.pods,
      old && random.chance(1, 3) ? { ...old, metadata: { ...old.metadata, ...edit } } : fresh,
    );
    const pod = draw('new'),
      checks = prepareChecks(candidateOf(pod), view, defaultProfile);
    for (const node of view.ordered) {
      const trial = trialOf(node),
        present = new Set(pods.values());
      if (!pod.spec.affinity?.podAffinity && random.chance(1, 2)) {
        const victim = [...present].find(({ spec }) => spec.nodeName === node.name);
        if (present.delete(victim)) countPod(trial, weightOf(victim), -1);
        const nominee = draw('nominee', { nodeName: node.name });
        present.add(nominee);
        countPod(trial, weightOf(nominee), 1);
      }
      verdicts.push(checks.every(({ check }) => check(trial).length === 0));
      assert.is(verdicts.at(-1), allowed(pod, node.name, nodes, [...present]), `step ${step}, node ${node.name}`);
    }
  }
  for (const verdict of [true, false]) assert.ok(verdicts.filter((each) => each === verdict).length > 2_000);
});

test('a search that scores only some nodes still finds the only one that will do', () => {
  const view = createView(),
    pod = { metadata: { name: 'p', uid: 'u' }, spec: asking('1') };
  for (let n = 0; n < 300; n++) see(view, resources.nodes, nodeOf(`n${n}`));
  for (const { name } of view.ordered) {
    const evaluate = (_, nodes) => nodes.map((node) => (node.name === name && nodes.length === 100 ? 1 : 'no'));
    assert.is(placePod(candidateOf(pod), view, profileOf({ evaluate, percentageOfNodesToScore: 1 })).node, name);
  }
});

test.run();
