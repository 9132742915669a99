// Tests the rules of the scheduler and of the planner, which moves running pods, on a simulated leader. A "spare"
// replica is one beyond the number that its application needs. test/searches/placement-mutants.ts breaks each rule in
// turn, to check that its test fails.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { evictionPaces } from '../../../../../actors/leader/node/eviction-rules.ts';
import { observeApplication } from '../../../../../actors/leader/planner/observe.ts';
import { vouchedLabel } from '../../../../../cluster/objects/kinds/failure-domains.ts';
import { confinedLabel, enforceLabel } from '../../../../../cluster/objects/records/grants.ts';
import { app, budget, preferring, priorityClass, site, timings } from './planner-world.ts';
import { patchedSources } from '../../../../../sim/swarm/mutants/mutant.ts';
import { placementMutants, withEdit } from './mutants.ts';
import { createOp, newborn, resources, updateOp } from '../../../../../cluster/objects/objects.ts';
import { strayDatabaseCondition } from '../../../../../cluster/objects/records/projects/stray-databases.ts';
import { recordResource } from '../../../../../cluster/objects/record-kinds.ts';

/** Declares a test. A mutant's run sets PLACEMENT_TEST, to select only the test that should catch the mutant. */
function rule(title, check) {
  if (title.includes(process.env.PLACEMENT_TEST ?? '')) test(title, check);
}

const worker = 'shoal.dev/worker:true';
const kubernetes = { rules: 'kubernetes' };

/** A cluster in which all `objects` run on node 1, and an empty node 2 has just joined. */
function crowded(objects, options) {
  const cluster = site('-', options);
  cluster.deploy(...objects);
  cluster.join();
  return cluster;
}

/** A cluster in which `web` fills node 1, and node 2, which ran `single`, has just failed. */
function full({ web, single, others = [], policy } = {}) {
  const cluster = site('-', { policy });
  cluster.deploy(priorityClass('high', 10), ...others, app('web', 4, { cpu: 1, ...web }));
  cluster.join();
  cluster.deploy(
    app('single', 1, { cpu: 2, ...single }),
    app('filler', 1, { cpu: 2, nodeSelector: { 'kubernetes.io/hostname': 'peer-2' } }),
  );
  assert.equal([cluster.homes('web'), cluster.homes('single')], ['1111', '2']);
  cluster.fail(2);
  return cluster;
}

rule("a Deployment's replicas spread over zones, under both Shoal's and Kubernetes' rules", () => {
  for (const policy of [undefined, kubernetes]) {
    const cluster = site('aaaab', { policy, isNew: false });
    const names = ['one', 'two', 'three', 'four'];
    cluster.deploy(...names.map((name) => app(name, 2)));
    for (const name of names) assert.match(cluster.homes(name), /^[1-4]5$/);
  }
});

rule('pods are evicted from a zone that is completely down, even if it has most of the nodes', () => {
  const cluster = site('abbb');
  cluster.deploy(app('web', 4));
  cluster.fail(2, 3, 4);
  cluster.pass(20);
  assert.is(cluster.homes('web'), '1111');
});

rule("under Kubernetes' rules, pods are evicted from one failed node per zone every 10 s", () => {
  const cluster = site('abbbcc', { policy: kubernetes });
  const names = [2, 3, 4, 5, 6].map((n) => `web${n}`);
  cluster.deploy(...names.map((name, at) => app(name, 1, preferring(at + 2))));
  cluster.fail(2, 3, 4, 5, 6);
  for (const expected of ['11', '1111', '11111']) {
    cluster.pass(10);
    assert.is(names.map(cluster.homes).join(''), expected);
  }
});

rule('Shoal slows or suspends evictions only if both the zone and the whole cluster are mostly down', () => {
  const pace = (down, up, elsewhere, rules) => {
    const nodes = (length, zone, isDown) =>
      Array.from({ length }, () => ({ name: zone, labels: { 'topology.kubernetes.io/zone': zone }, isDown }));
    return evictionPaces(
      [...nodes(down, 'a', true), ...nodes(up, 'a', false), ...nodes(elsewhere, 'b', false)],
      rules,
    ).get('a');
  };
  assert.equal([pace(3, 1, 1), pace(3, 1, 9), pace(3, 1, 9, 'kubernetes')], ['stopped', 'normal', 'stopped']);
  assert.equal([pace(9, 0, 1), pace(2, 0, 0), pace(40, 11, 0)], ['normal', 'stopped', 'slow']);
});

rule('in a mass outage, an application with no replica left gets one replacement, and no pod is deleted', () => {
  for (const [policy, expected] of [
    [undefined, '4'],
    [kubernetes, ''],
  ]) {
    const cluster = site('---', { policy });
    cluster.deploy(app('web', 3), app('single', 1));
    cluster.join();
    cluster.fail(1, 2, 3);
    cluster.pass(40);
    assert.equal([cluster.homes('web'), cluster.homes('single'), cluster.terminating()], [expected, expected, []]);
  }
});

rule("in a large zone that is mostly down, one node's pods are evicted every 100 s", () => {
  const cluster = site('---');
  cluster.deploy(app('web', 3));
  for (let n = 4; n <= 51; n++) cluster.join();
  cluster.fail(...Array.from({ length: 30 }, (_, at) => at + 2));
  const ready = () => cluster.get('deployments', 'web').status.readyReplicas;
  cluster.pass(90);
  assert.is(ready(), 2);
  cluster.pass(30);
  assert.is(ready(), 3);
});

rule("failover starts with the failed nodes that ran high-priority pods or an application's only replica", () => {
  const cluster = site('--------');
  const urgent = app('urgent', 2, { priorityClassName: 'high', ...preferring(4, 8) });
  cluster.deploy(priorityClass('high', 10), app('batch', 8));
  cluster.deploy(app('single', 1, preferring(3)), urgent);
  assert.equal([cluster.homes('single'), cluster.homes('urgent')], ['3', '48']);
  cluster.fail(1, 2, 3, 4);
  cluster.pass(9);
  assert.equal(
    ['single', 'urgent', 'batch'].map((name) => cluster.homes(name).length),
    [1, 2, 6],
  );
});

rule("an application's only replica is scheduled before another's spare replica that has waited longer", () => {
  const cluster = site('--', { isNew: false });
  cluster.deploy(app('single', 1, { cpu: 4, ...preferring(2) }));
  cluster.deploy(app('web', 2, { cpu: 4 }));
  cluster.fail(2);
  cluster.pass(30);
  cluster.join();
  cluster.pass(3);
  assert.equal([cluster.homes('single'), cluster.homes('web')], ['3', '1']);
});

rule("preemption evicts an older spare replica rather than another application's newer, only replica", () => {
  for (const [policy, cpu, left] of [
    [undefined, 1, 1],
    [undefined, 4, 1],
    [kubernetes, 1, 0],
  ]) {
    const cluster = site(cpu === 1 ? '-' : '----', { policy, isNew: false });
    cluster.deploy(priorityClass('high', 10), app('web', 3, { cpu }));
    cluster.deploy(app('single', 1, { cpu }));
    cluster.deploy(app('urgent', 1, { cpu, priorityClassName: 'high' }));
    cluster.pass(5);
    assert.equal([cluster.homes('urgent').length, cluster.homes('single').length], [1, left]);
  }
});

rule("a replica moves back to a zone that failed once the zone's node has been stable for a minute", () => {
  const cluster = site('aab');
  cluster.deploy(app('web', 2));
  cluster.fail(3);
  cluster.pass(10);
  cluster.revive(3);
  cluster.pass(55);
  assert.is(cluster.homes('web'), '12');
  cluster.pass(20);
  assert.match(cluster.homes('web'), /^[12]3$/);
  assert.match(cluster.events('Rebalanced').join(), /^Moving from peer-. to peer-3 to spread replicas over zones$/);
  cluster.assertQuiet();
});

rule("the planner doesn't balance zones by putting two replicas on one node", () => {
  const cluster = site('aaab');
  cluster.deploy(app('web', 4));
  cluster.pass(20);
  assert.is(cluster.homes('web'), '1234');
});

rule('a pod that is being moved keeps running until its replacement is ready, even across a leader change', () => {
  const cluster = crowded([app('web', 2)]);
  cluster.world.run(30_000);
  assert.equal([cluster.homes('web'), cluster.podsOf('web').length], ['11', 3]);
  cluster.world.lead();
  cluster.pass(10);
  assert.equal([cluster.homes('web'), cluster.podsOf('web').length], ['12', 2]);
});

rule("a pod's move is cancelled if its target node is cordoned", () => {
  const cluster = crowded([app('web', 2)]);
  cluster.world.run(10_000);
  cluster.patch('nodes', 'peer-2', { spec: { unschedulable: true } });
  cluster.pass(10);
  assert.equal(
    [cluster.homes('web'), cluster.events('FailedRebalance')],
    ['11', ['Gave up the move: peer-2 is cordoned']],
  );
});

/** Does what a node does when it finds a database outside a pod's volumes. */
function findDatabase({ world }, pod) {
  const found = { type: strayDatabaseCondition, status: 'True', message: '/app/wiki.db' };
  const status = { ...pod.status, conditions: [...pod.status.conditions, found] };
  world.write([updateOp(resources.pods, pod, { ...pod, status })]);
}

rule("the planner doesn't move a pod with a database outside its volumes", () => {
  const cluster = crowded([app('wiki', 2), app('web', 2)]);
  for (const pod of cluster.podsOf('wiki')) findDatabase(cluster, pod);
  cluster.pass(30);
  assert.equal([cluster.homes('wiki'), cluster.homes('web'), cluster.events('FailedRebalance')], ['11', '12', []]);
});

rule("a pod's move is cancelled if a database is found in it meanwhile", () => {
  const cluster = crowded([app('wiki', 2)]);
  cluster.world.run(10_000);
  for (const pod of cluster.podsOf('wiki')) if (pod.spec.nodeName === 'peer-1') findDatabase(cluster, pod);
  cluster.pass(30);
  assert.equal(
    [cluster.homes('wiki'), cluster.events('FailedRebalance')],
    ['11', ['Gave up the move: the pod keeps a database outside its volumes']],
  );
});

rule('a ReplicaSet that shrinks keeps the pod with a database outside its volumes', () => {
  for (const index of [0, 1]) {
    const cluster = site('-');
    cluster.deploy(app('wiki', 2));
    const pod = cluster.podsOf('wiki')[index];
    findDatabase(cluster, pod);
    cluster.patch('deployments', 'wiki', { spec: { replicas: 1 } });
    cluster.pass(5);
    assert.equal(
      cluster.podsOf('wiki').map(({ metadata }) => metadata.name),
      [pod.metadata.name],
    );
  }
});

rule("a pod's move is cancelled if the new pod never becomes ready", () => {
  const cluster = crowded([app('web', 2)]);
  for (let replica = 0; replica < 2; replica++) {
    cluster.world.run(620_000);
    cluster.pass(1);
  }
  cluster.pass(20);
  assert.equal([cluster.homes('web'), cluster.podsOf('web').length], ['11', 2]);
  assert.match(cluster.events('FailedRebalance').join(), 'took more than 10 minutes');
});

rule("the planner keeps a preferred spread over a label of the user's own", () => {
  const constraint = { topologyKey: 'feed', maxSkew: 1, whenUnsatisfiable: 'ScheduleAnyway' };
  const topologySpreadConstraints = [{ ...constraint, labelSelector: { matchLabels: { app: 'web' } } }];
  const cluster = site('');
  cluster.join('a', 'feed:left');
  cluster.join('a', 'feed:right');
  cluster.deploy(app('web', 2, { topologySpreadConstraints }));
  assert.is(cluster.homes('web'), '12');
  cluster.join('b');
  cluster.pass(90);
  assert.is(cluster.homes('web'), '12', 'a node without the label');
  cluster.join('b', 'feed:right');
  cluster.pass(90);
  assert.is(cluster.homes('web'), '14', 'the replica on the same feed moves');
});

rule("the planner doesn't move pods with data, pods that must not run twice, or pods that opt out", () => {
  const mounted = [{ name: 'app', image: 'app:1', volumeMounts: [{ name: 'v', mountPath: '/tmp' }] }];
  const beside = { topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: { app: 'host' } } };
  const staying = [
    app('database', 2, { image: 'postgres:17' }),
    app('folder', 2, { containers: mounted, volumes: [{ name: 'v', hostPath: { path: '/tmp' } }] }),
    app('recreated', 2, { strategy: { type: 'Recreate' } }),
    app('unsurged', 2, { strategy: { rollingUpdate: { maxSurge: '0%', maxUnavailable: 1 } } }),
    app('unwilling', 2, { annotations: { 'shoal.dev/rebalance': 'false' } }),
    app('fenced', 2, { annotations: { 'shoal.dev/fenced-failover-seconds': '30' } }),
    app('content', 2, preferring(1)),
    app('host', 2),
  ];
  const guest = app('guest', 1, {
    affinity: { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [beside] } },
  });
  const cluster = crowded([...staying, guest, app('web', 2)]);
  cluster.pass(30);
  for (const { metadata } of staying) assert.is(cluster.homes(metadata.name), '11', metadata.name);
  assert.is(cluster.homes('web'), '12');
});

rule("the planner doesn't move pods with a ReadWriteMany claim or an ephemeral claim", () => {
  const shared = { accessModes: ['ReadWriteMany'], storageClassName: '' };
  const spec = { ...shared, resources: { requests: { storage: '1Gi' } } };
  const volumes = ['a', 'b', 'c', 'd'].map((name) => ({
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name },
    spec: { ...shared, capacity: { storage: '1Gi' }, nfs: { server: 'files', path: `/${name}` } },
  }));
  const cluster = crowded([
    ...volumes,
    { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'files' }, spec },
    app('shared', 2, { volumes: [{ name: 'v', persistentVolumeClaim: { claimName: 'files' } }] }),
    app('ephemeral', 2, { volumes: [{ name: 'v', ephemeral: { volumeClaimTemplate: { spec } } }] }),
  ]);
  cluster.pass(30);
  assert.equal([cluster.homes('shared'), cluster.homes('ephemeral')], ['11', '11']);
  const owner = cluster.podsOf('ephemeral')[0].metadata.ownerReferences[0].uid;
  assert.equal(observeApplication(cluster.world.state, owner, 0).stoppable, []);
});

rule("the planner doesn't move a Deployment's pods during a rollout", () => {
  const cluster = crowded([app('web', 2)]);
  cluster.patch('deployments', 'web', { spec: { template: { spec: { nodeSelector: { missing: 'label' } } } } });
  cluster.pass(20);
  assert.equal(cluster.events('Rebalanced'), []);
});

rule('pod moves respect disruption budgets and quotas, and a refused move blocks no other application', () => {
  const quota = {
    apiVersion: 'v1',
    kind: 'ResourceQuota',
    metadata: { name: 'cpu' },
    spec: { hard: { cpu: '2600m' } },
  };
  const cluster = crowded([
    app('large', 2, { cpu: 1 }),
    app('guarded', 2),
    app('web', 2),
    budget('guarded', { maxUnavailable: 0 }),
    quota,
  ]);
  cluster.pass(30);
  assert.equal(['large', 'guarded', 'web'].map(cluster.homes), ['11', '11', '12']);
  assert.match(cluster.events('FailedRebalance').join(), 'exceeded quota');
});

rule("a pod's move goes through admission webhooks, and is undone if a webhook refuses the eviction", () => {
  const cluster = crowded([app('web', 2)]);
  const before = cluster.names('pods');
  const asked = new Set();
  cluster.world.outbound = ({ request: { body } }) => {
    const { request, ...review } = JSON.parse(Buffer.from(body));
    asked.add(request.kind.kind);
    const response = { uid: request.uid, allowed: request.kind.kind === 'Pod' };
    return {
      ok: true,
      status: 200,
      headers: { 'content-type': 'application/json' },
      body: Buffer.from(JSON.stringify({ ...review, response })),
    };
  };
  const rules = [
    { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods', 'pods/eviction'] },
  ];
  cluster.create({
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'ValidatingWebhookConfiguration',
    metadata: { name: 'guard' },
    webhooks: [
      {
        name: 'guard.example.com',
        clientConfig: { url: 'https://localhost/' },
        rules,
        sideEffects: 'None',
        admissionReviewVersions: ['v1'],
      },
    ],
  });
  cluster.pass(40);
  assert.equal([[...asked], cluster.names('pods')], [['Pod', 'Eviction'], before]);
});

rule('the planner moves a pod to make room for a pending pod, and no other pod can take that room', () => {
  const cluster = site('--');
  cluster.deploy(app('small', 4, { cpu: 1 }));
  cluster.create(app('large', 1, { cpu: 3 }));
  cluster.world.run(10_000);
  cluster.world.lead();
  cluster.world.run(1_000);
  cluster.deploy(app('rival', 1, { cpu: 2 }));
  cluster.pass(20);
  assert.equal(
    ['small', 'large', 'rival'].map((name) => cluster.homes(name).length),
    [4, 1, 0],
  );
  assert.match(cluster.events('Rebalanced').join(), /^[^,]* to make room for default\/large-[^,]*$/);
});

rule("redundant replicas are stopped to fit another application's only replica, even across a leader change", () => {
  const cluster = full({ others: [budget('web', { minAvailable: 2 })] });
  cluster.pass(2);
  cluster.world.lead();
  cluster.pass(30);
  assert.equal([cluster.homes('web'), cluster.homes('single'), cluster.events('GaveWay').length], ['11', '1', 2]);
  cluster.assertQuiet();
});

const confined = {
  apiVersion: 'v1',
  kind: 'Namespace',
  metadata: { name: 'guest', labels: { [confinedLabel]: 'true', [enforceLabel]: 'baseline' } },
};
for (const [title, options] of Object.entries({
  'for a pod of lower priority': { web: { priorityClassName: 'high' } },
  'that its own application needs': { web: { annotations: { 'shoal.dev/needs-replicas': '3' } } },
  'for a pod from a confined namespace': { others: [confined], single: { namespace: 'guest' } },
})) {
  rule(`when making room, the planner stops no replica ${title}`, () => {
    const cluster = full(options);
    cluster.pass(30);
    assert.equal([cluster.homes('web'), cluster.events('GaveWay')], ['1111', []]);
  });
}

rule("no replica is stopped to make room for a new application, or for another application's spare replica", () => {
  const cluster = site('--');
  cluster.deploy(app('pair', 2, { cpu: 1 }));
  cluster.deploy(app('web', 6, { cpu: 1 }));
  cluster.deploy(app('new', 1, { cpu: 1 }));
  cluster.fail(2);
  cluster.pass(30);
  assert.equal([cluster.homes('web'), cluster.events('GaveWay')], ['111', []]);
});

rule('the planner moves a pod off a node that is low on memory, unless that would fill another node', () => {
  const cluster = crowded([
    app('large', 1, { memory: '6Gi' }),
    app('medium', 1, { memory: '1Gi' }),
    app('small', 1, { memory: '256Mi' }),
  ]);
  cluster.pass(30);
  assert.equal(['large', 'medium', 'small'].map(cluster.homes), ['1', '2', '1']);
  cluster.assertQuiet();
});

rule('no pod moves to a worker node to balance zones or memory until an administrator vouches for the node', () => {
  const cluster = site('aa');
  const heavy = ['one', 'two', 'three', 'four'];
  cluster.deploy(app('web', 2), ...heavy.map((name) => app(name, 1, { memory: '3600Mi' })));
  cluster.deploy(app('waiting', 1, { memory: '2Gi', nodeSelector: { 'topology.kubernetes.io/zone': 'a' } }));
  cluster.join('b', worker);
  cluster.pass(20);
  assert.equal(cluster.events('Rebalanced'), []);
  cluster.patch('nodes', 'peer-3', { metadata: { labels: { [vouchedLabel]: 'true' } } });
  cluster.pass(30);
  assert.match(`${cluster.homes('web')} ${cluster.homes('waiting')}`, /^[12]3 [12]$/);
});

rule('unless rebalanceIntervalSeconds is set, the planner is on only in a new cluster with the default policy', () => {
  const packing = { score: () => 0 };
  for (const [options, data, expected] of [
    [{}, { tolerationSeconds: '9' }, '12'],
    [{}, { rebalanceIntervalSeconds: '0' }, '11'],
    [{ isNew: false }, {}, '11'],
    [{ policy: kubernetes }, {}, '11'],
    [{ policy: packing }, {}, '11'],
    [{ policy: packing, isNew: false }, { rebalanceIntervalSeconds: '5' }, '12'],
  ]) {
    const cluster = crowded([timings(data), app('web', 2)], options);
    cluster.pass(15);
    assert.is(cluster.homes('web'), expected, JSON.stringify([options, data]));
  }
});

rule('a restored cluster spreads its pods to each node that joins, although the planner is off', () => {
  const cluster = site('-', { isNew: false });
  const birth = { uid: 'restore', nowWallMs: cluster.world.services.wallMs() };
  const mark = newborn({ apiVersion: 'v1', kind: 'Setting', metadata: { name: 'restore' } }, birth);
  cluster.world.write([createOp(recordResource('settings'), mark)]);
  cluster.deploy(app('web', 6));
  for (const expected of ['111222', '112233']) {
    cluster.join();
    cluster.pass(50);
    assert.is(cluster.homes('web'), expected);
  }
});

rule("a custom policy's moves obey the planner's safety rules, and no pod moves twice within an hour", () => {
  const plan = ({ applications }) =>
    applications
      .flatMap(({ ready }) => ready)
      .flatMap(({ pod, node }) => [
        { pod, to: null },
        { pod, to: node === 'peer-1' ? 'peer-2' : 'peer-1' },
      ]);
  const cluster = crowded([app('web', 2), app('database', 1, { image: 'postgres:17' })], { policy: { plan } });
  cluster.pass(20);
  cluster.world.run(3_500_000);
  assert.equal([cluster.homes('web'), cluster.homes('database'), cluster.events('Rebalanced').length], ['22', '1', 2]);
  cluster.pass(120);
  assert.is(cluster.homes('web'), '11');
});

rule("a policy can't stop more redundant replicas than it takes to fit another application's only replica", () => {
  const plan = ({ applications }) =>
    applications
      .flatMap(({ waiting }) => waiting)
      .flatMap((waiting) =>
        applications.flatMap(({ ready }) => ready).map(({ pod }) => ({ pod, to: null, for: waiting.pod })),
      );
  const cluster = full({ policy: { plan } });
  cluster.pass(30);
  assert.equal([cluster.homes('web'), cluster.homes('single')], ['11', '1']);
});

rule('a policy that returns malformed moves is reported, and moves nothing', () => {
  const cluster = crowded([app('web', 2)], { policy: { plan: () => [{ pod: 1 }] } });
  cluster.pass(10);
  assert.is(cluster.homes('web'), '11');
  assert.match(cluster.events('FailedRebalance').join(), 'plan must return a list of moves');
});

rule("every placement mutant's patch still applies to the sources", () => {
  for (const mutant of placementMutants) assert.is(patchedSources(withEdit(mutant)).size, 1);
});

test.run();
