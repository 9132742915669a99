// An update of a single replica whose new pod can't be placed beside the old one, but fits without it.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { conditionOf } from '../../../cluster/objects/conditions.ts';
import { spareImages } from '../../../cluster/objects/records/images/spare-images.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { claims, claimSpec, cluster, workload } from './replicated.ts';
import { accepted, deploymentsPath, isReady } from '../world.ts';

const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
const pullMs = 6_000;
const config = { nodeInfo: { containerRuntimeVersion: 'docker://28' } };
const nodesWith = (host) => [1, 2, 3].map((number) => ({ name: `peer-${number}`, voter: true, config, host }));

function version(tag, { cpu = '100m', ...more } = {}, withVolumes = volumes) {
  const spec = workload(2, withVolumes);
  Object.assign(spec.template.spec.containers[0], { image: `shoal/${tag}`, resources: { requests: { cpu } } });
  Object.assign(spec.template.spec, more);
  return spec;
}

function deployed(spec, className = 'replicated', host = { pullMs: () => pullMs }) {
  const scene = cluster({ nodes: nodesWith(host) });
  accepted(scene.call(1, 'POST', claims, { metadata: { name: 'data' }, spec: claimSpec(className) }), 201);
  scene.pass(1_000);
  accepted(scene.call(1, 'POST', deploymentsPath, { metadata: { name: 'db' }, spec }), 201);
  scene.until('the first pod', () => scene.pods().some(isReady), 40_000);
  const containers = () => scene.world.checker.containers.live().filter(({ container }) => container.name === 'db');
  const begin = (next) => accepted(scene.call(1, 'PATCH', `${deploymentsPath}/db`, { spec: next }), 200);
  return {
    ...scene,
    begin,
    imageWait: () =>
      conditionOf(get(scene.state(), 'apps/deployments/default/db').status.conditions, 'shoal.dev/AwaitingImages'),
    cordon: (name) => accepted(scene.call(1, 'PATCH', `/api/v1/nodes/${name}`, { spec: { unschedulable: true } }), 200),
    /** Returns the new pod's node. */
    update(next) {
      const [{ metadata: old }] = scene.pods();
      begin(next);
      scene.pass(pullMs - 1_000);
      assert.is(scene.pods().find(isReady)?.metadata.deletionTimestamp, undefined);
      assert.equal([containers().length, this.imageWait()?.reason], [1, 'Fetching']);
      scene.until('the old pod to stop', () => containers().length === 0, 15_000);
      scene.until('the new container, which needs no pull', () => containers().length === 1, pullMs - 1_000);
      const isNew = (pod) => isReady(pod) && pod.metadata.uid !== old.uid;
      scene.until('the new pod', () => scene.pods().some(isNew), 10_000);
      scene.pass(2_000);
      assert.is(this.imageWait(), null);
      assert.not.ok(list(scene.state(), spareImages).some(({ isAwaited }) => isAwaited));
      return scene.pods().find(isNew).spec.nodeName;
    },
    staysDuring(ms) {
      const before = containers();
      scene.pass(ms);
      assert.equal(containers(), before);
    },
  };
}

test('the old pod stops first for a move, a cordon and a lack of room, once the target has the image', () => {
  const scene = deployed(version('db:1'));
  assert.is(scene.update(version('db:2', { nodeSelector: { 'kubernetes.io/hostname': 'peer-3' } })), 'peer-3');
  scene.cordon('peer-3');
  assert.is.not(scene.update(version('db:3', { cpu: '1200m', nodeSelector: null })), 'peer-3');
  scene.update(version('db:4', { cpu: '1200m' }));
});

test('it keeps running while the image is missing, or the new pod fits nowhere', () => {
  const scene = deployed(version('db:1', { cpu: '1200m' }), 'local', {});
  scene.begin(version('missing:2', { cpu: '1200m' }));
  scene.staysDuring(20_000);
  assert.match(scene.imageWait().message, "peer-2 can't pull shoal/missing:2");
  scene.cordon('peer-2');
  scene.begin(version('db:3', { cpu: '1200m' }));
  scene.staysDuring(20_000);
  assert.is(scene.imageWait(), null);
  accepted(scene.call(1, 'PATCH', '/api/v1/nodes/peer-2', { spec: { unschedulable: false } }), 200);
  const isUpdated = (pod) => isReady(pod) && pod.spec.containers[0].image === 'shoal/db:3';
  scene.until('the update to go on', () => scene.pods().some(isUpdated), 30_000);
});

test("a Deployment without a claim keeps Kubernetes' rules", () => {
  const large = (tag) => {
    const spec = version(tag, { cpu: '1200m', nodeSelector: { 'kubernetes.io/hostname': 'peer-2' } }, []);
    spec.template.spec.containers[0].volumeMounts = [];
    return spec;
  };
  const scene = deployed(large('db:1'));
  scene.begin(large('db:2'));
  scene.staysDuring(20_000);
});

test.run();
