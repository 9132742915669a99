// What changes at feature level 2, and what the API refuses before it.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { rotateCertificates } from '../../../../actors/member/serving/routes/cluster/certificates.ts';
import {
  releaseOfNode,
  isFromEarlyBuild,
  upgradeAnnotations,
} from '../../../../cluster/objects/records/nodes/node-release.ts';
import { createOp, newborn, updateOp } from '../../../../cluster/objects/objects.ts';
import { firstRelease, levelsInNonce, thisRelease } from '../../../../cluster/release.ts';
import { applyEntry } from '../../../../cluster/state/apply.ts';
import { levelOf } from '../../../../cluster/state/level.ts';
import { decodeState, encodeState } from '../../../../cluster/state/snapshot.ts';
import { encodeMembers } from '../../../../cluster/wire.ts';
import { version } from '../../../../runtime/host/version.ts';
import { createApiWorld } from './api-world.ts';

const runtimeLabel = { 'shoal.dev/runtime': 'docker' };
const oldNode = (metadata) => ({
  metadata: { name: 'old', ...metadata },
  status: { nodeInfo: { kubeProxyVersion: 'v1.36.0+shoal' } },
});

function cluster(level, node = oldNode({ labels: runtimeLabel })) {
  const world = createApiWorld(),
    state = world.state();
  const put = (resource, object) =>
    world.write([
      createOp(resource, newborn({ apiVersion: 'v1', kind: 'Any', ...object }, { uid: resource, nowWallMs: 0 })),
    ]).outcome.objects[0];
  if (level > 1) applyEntry(state, { index: 1, term: 0, kind: 'config', data: encodeMembers([], level) });
  put('core/namespaces', { metadata: { name: 'default' } });
  put('core/nodes', node);
  function createPod(container, volumes, annotations) {
    const spec = { os: { name: 'linux' }, containers: [{ name: 'c', image: 'i', ...container }], volumes };
    const body = Buffer.from(
      JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata: { generateName: 'p', annotations }, spec }),
    );
    const headers = { 'content-type': 'application/json' };
    const { response } = world.ask({ method: 'POST', path: '/api/v1/namespaces/default/pods', headers, body });
    return JSON.parse(response.body).message ?? 'created';
  }
  return { world, state, put, createPod };
}

test('releases are told apart, also after a rollback', () => {
  assert.is(`v${thisRelease.version}`, version);
  assert.is(levelsInNonce('0'.repeat(32)), firstRelease);
  assert.is(releaseOfNode(oldNode()), firstRelease);
  const rolledBack = (node) => oldNode({ labels: runtimeLabel, annotations: upgradeAnnotations(node) });
  assert.ok(isFromEarlyBuild(rolledBack(oldNode())));
  assert.not.ok(isFromEarlyBuild(rolledBack(oldNode({ labels: runtimeLabel }))));
});

test('a snapshot keeps the format of 0.1.0 until the level changes, and one of a later level is refused', () => {
  assert.match(Buffer.from(encodeState(cluster(1).state)).toString(), /^{"format":1,"revision"/);
  assert.is(levelOf(decodeState(encodeState(cluster(2).state))), 2);
  assert.match(decodeState(encodeState(cluster(thisRelease.maxLevel + 1).state)).refusal, 'too old');
});

test('probes and CA rotation are refused only while a node would ignore them', () => {
  const probed = { readinessProbe: { tcpSocket: { port: 80 } } },
    early = cluster(1, oldNode());
  assert.is(cluster(1).createPod(probed), 'created');
  assert.is(early.createPod({}), 'created');
  assert.match(early.createPod(probed), 'release 0.1.0 on old would ignore readinessProbe');
  const answers = [];
  rotateCertificates({ state: early.state }, null, { graceSeconds: 0 }, ({ status }) => answers.push(status));
  assert.equal(answers, [409]);
});

test('the fields of 0.2.0 wait for level 2', () => {
  const container = { resizePolicy: [{ resourceName: 'cpu', restartPolicy: 'RestartContainer' }] };
  assert.match(cluster(1).createPod(container), 'feature level 2 is required for resizePolicy');
  assert.is(cluster(2).createPod(container), 'created');
  const volumes = [{ name: 'model', image: { reference: 'model:1' } }];
  assert.match(cluster(1).createPod({}, volumes), 'feature level 2 is required for volumes');
  assert.is(cluster(2).createPod({}, volumes), 'created');
});

test('a stop signal waits for level 5', () => {
  const container = { lifecycle: { stopSignal: 'SIGINT' } };
  assert.match(cluster(4).createPod(container), 'feature level 5 is required for');
  assert.is(cluster(5).createPod(container), 'created');
});

test("Docker's resolver address waits for level 5", () => {
  const annotations = { 'shoal.dev/docker-resolver': 'true' };
  assert.match(cluster(4).createPod({}, undefined, annotations), 'feature level 5 is required for');
  assert.is(cluster(5).createPod({}, undefined, annotations), 'created');
});

test('from level 2, a quota counts what a pod still holds', () => {
  const containers = (cpu) => [{ name: 'c', resources: { requests: { cpu } } }];
  const sized = (asked, held) => ({
    spec: { containers: containers(asked) },
    status: { containerStatuses: containers(held) },
  });
  function usedAfterEachStep(level) {
    const { world, state, put } = cluster(level),
      metadata = { namespace: 'default', name: 'x' };
    put('core/resourcequotas', { metadata, status: { hard: { cpu: '2' }, used: { cpu: '0' } } });
    put('core/pods', { metadata, ...sized('2', '2') });
    return [sized('1', '2'), sized('1', '1'), sized('3', '1'), sized('1', '3')].map((change) => {
      const pod = state.objects.get('core/pods/default/x');
      const { ok } = world.write([updateOp('core/pods', pod, { ...pod, ...change })]).outcome;
      return ok ? state.objects.get('core/resourcequotas/default/x').status.used.cpu : 'refused';
    });
  }
  assert.equal(usedAfterEachStep(1), ['1', '1', 'refused', '1']);
  assert.equal(usedAfterEachStep(2), ['2', '1', 'refused', '3']);
});

test("a Service's local fallback waits for level 5", () => {
  const metadata = { name: 'web', annotations: { 'shoal.dev/local-fallback': 'true' } };
  const body = Buffer.from(
    JSON.stringify({ apiVersion: 'v1', kind: 'Service', metadata, spec: { ports: [{ port: 80 }] } }),
  );
  const request = {
    method: 'POST',
    path: '/api/v1/namespaces/default/services',
    headers: { 'content-type': 'application/json' },
    body,
  };
  const create = (level) => JSON.parse(cluster(level).world.ask(request).response.body);
  assert.match(create(4).message, 'feature level 5 is required for shoal.dev/local-fallback');
  assert.is(create(5).kind, 'Service');
});

test.run();
