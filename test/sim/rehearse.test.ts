// Rehearsals: each planted weakness is found and explained, and the suggested fix removes it.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { readInventory } from '../../sdk/inventory.ts';
import { rehearsalCsv, rehearsalPage, rehearsalText, rehearse } from '../../sim/index.ts';
import { withRestored } from '../../sim/rehearse/restore.ts';
import { fromScenario } from '../../sim/rehearse/sources.ts';
import { measureStartup } from '../../sim/rehearse/startup.ts';
import { failuresOf, runTrial } from '../../sim/rehearse/trial.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { budget, on, workload } from './manifests.ts';

const withClaim = {
  kind: 'StatefulSet',
  container: { volumeMounts: [{ name: 'data', mountPath: '/data' }] },
  volumeClaimTemplates: [
    {
      metadata: { name: 'data' },
      spec: { storageClassName: 'local', accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
    },
  ],
};
const snapshotOf = async (manifests) =>
  (await fromScenario(await loadScenario({ nodes: [{ count: 3 }], manifests }))).snapshot;

for (const [name, why, fix] of [
  ['stacked', 'all 3 replicas are on node-1', 'Spread web over nodes'],
  ['full', 'no room for 2 × 4 GiB', 'Add 1 node like'],
  ['two-zones', 'quorum lost', 'Move node-3 to an additional zone'],
]) {
  test(`${name}.yaml: ${why}`, async () => {
    const rehearsal = await rehearse(`examples/rehearse/${name}.yaml`);
    for (const format of [rehearsalText, rehearsalCsv, rehearsalPage]) assert.match(format(rehearsal), why);
    assert.equal([rehearsal.survives, rehearsal.afterFixes?.survives, rehearsal.fixes.length], [false, true, 1]);
    assert.match(rehearsal.fixes[0].description, fix);
  });
}

test('a pinned single replica and a strict budget are fixed together', async () => {
  const manifests = [workload('solo', 1, on('node-2')), workload('web', 2), budget('web', { maxUnavailable: 0 })];
  const { fixes, afterFixes } = await rehearse({ nodes: [{ count: 3 }], manifests });
  const commands = fixes.map(({ command }) => command).join('\n');
  assert.match(commands, `kubectl -n default patch deployment/solo -p '{"spec":{"replicas":2}}'`);
  assert.match(commands, '"nodeSelector":{"kubernetes.io/hostname":null}');
  assert.match(commands, 'poddisruptionbudget/web');
  assert.ok(afterFixes.survives);
});

test('each obstacle to recovery is named, and a long toleration is waited out', async () => {
  const prefer = { key: 'kubernetes.io/hostname', operator: 'In', values: ['node-2'] };
  const near = {
    affinity: {
      nodeAffinity: {
        preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference: { matchExpressions: [prefer] } }],
      },
    },
  };
  const tolerations = [
    { key: 'node.kubernetes.io/unreachable', operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 90 },
  ];
  const snapshot = await snapshotOf([
    workload('db', 1, near, withClaim),
    workload('queue', 1, near, { kind: 'StatefulSet' }),
    workload('patient', 1, { ...near, tolerations }),
    workload('agent', undefined, {}, { kind: 'DaemonSet' }),
    { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'bare' }, spec: workload('bare', 1, near).spec.template.spec },
  ]);
  const { outcomes } = await runTrial(snapshot, { kind: 'node', title: '', nodes: ['node-2'] });
  const found = Object.fromEntries(Object.entries(outcomes).map(([id, outcome]) => [id.split('/')[2], outcome]));
  assert.equal(
    Object.entries(found).map(([name, { obstacle }]) => `${name} ${obstacle}`),
    ['patient null', 'db claim', 'queue identity', 'bare bare-pod'],
  );
  assert.is(found.db.why, 'its only replica is on node-2; its claim data-db-0 is on the dead node');
  assert.ok(found.patient.downSeconds > 90 && found.patient.downSeconds < 110);
  assert.is(failuresOf(snapshot, true).length, 3 + 3 + 3);
});

test('a fenced pod moves after its lease, and stops when the quorum is lost', async () => {
  const queue = workload('queue', 1, {}, { kind: 'StatefulSet' });
  queue.spec.template.metadata.annotations = { 'shoal.dev/fenced-failover-seconds': '90' };
  const snapshot = await snapshotOf([queue]);
  const home = /"nodeName":"(.*?)"/.exec(JSON.stringify(snapshot))[1];
  const outcomeOf = async (kind, nodes) =>
    Object.values((await runTrial(snapshot, { kind, title: '', nodes })).outcomes)[0];
  const { downSeconds } = await outcomeOf('node', [home]);
  assert.ok(downSeconds > 110 && downSeconds < 130, `${downSeconds}`);
  const stopped = await outcomeOf(
    'pair',
    snapshot.nodes.map(({ name }) => name).filter((name) => name !== home),
  );
  assert.is(stopped.downSeconds, null);
  assert.match(stopped.why, 'its fenced pods stop when their leases expire');
});

test('a lone worker from a manifest stops when the quorum is lost', async () => {
  const clock = workload('clock', 1);
  clock.metadata.annotations = { 'shoal.dev/lone': 'true' };
  const snapshot = await snapshotOf([clock]);
  const home = /"nodeName":"(.*?)"/.exec(JSON.stringify(snapshot))[1];
  const others = snapshot.nodes.map(({ name }) => name).filter((name) => name !== home);
  const { outcomes } = await runTrial(snapshot, { kind: 'pair', title: '', nodes: others });
  assert.match(Object.values(outcomes)[0]?.why, 'its fenced pods stop when their leases expire');
});

test('a snapshot keeps every pod on its node, and holds no environment values', async () => {
  const container = { env: [{ name: 'PASSWORD', value: 'hunter2' }] };
  const snapshot = await snapshotOf([
    workload('web', 4, {}, { container }),
    workload('db', 2, {}, withClaim),
    workload('agent', undefined, {}, { kind: 'DaemonSet' }),
  ]);
  assert.not.match(JSON.stringify(snapshot), 'hunter2');
  const { objects } = await withRestored(snapshot, async (cluster) => {
    await cluster.sleep(10_000);
    return readInventory(cluster.client);
  });
  const pods = objects.filter(({ kind }) => kind === 'Pod');
  const placed = ({ metadata, spec }) => `${metadata.name} ${spec.nodeName}`;
  assert.equal(pods.map(placed), snapshot.objects.pods.map(placed));
  assert.is(pods.filter(({ metadata }) => metadata.ownerReferences).length, 9);
});

test('start-up time is the median of pods that never restarted, or an assumption', () => {
  const pod = (seconds, restartCount = 0) => ({
    status: {
      startTime: '2025-01-01T00:00:00Z',
      containerStatuses: [{ restartCount }],
      conditions: [{ type: 'ContainersReady', status: 'True', lastTransitionTime: `2025-01-01T00:00:${seconds}Z` }],
    },
  });
  assert.equal(measureStartup([pod(40), pod(11), pod(12), pod(50, 1), pod(55, 1)]), {
    seconds: 12,
    source: 'measured',
  });
  assert.is(measureStartup([pod(50, 1), {}]).source, 'assumed');
});

test.run();
