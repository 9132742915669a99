// Some controllers remember what they have read, and then follow the changes. They must leave nothing undone that a
// controller without that memory would do.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createDaemonSetController } from '../../../../actors/leader/controllers/daemonset/controller.ts';
import { createQuotaController } from '../../../../actors/leader/controllers/quota.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { list } from '../../../../cluster/state/query.ts';
import { addNode, create, createWorld, endPod, kubelet, patch, remove, setReady } from './leader-world.ts';

const objects = `
apiVersion: v1
kind: ResourceQuota
metadata: {name: all}
spec: {hard: {pods: "100", requests.cpu: "100", configmaps: "100"}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent}
spec:
  selector: {matchLabels: {app: agent}}
  template:
    metadata: {labels: {app: agent}}
    spec: {containers: [{name: main, image: agent, resources: {requests: {cpu: 100m}}}]}
`;

function drawChange(world, random, step) {
  const pick = (items) => items[random.below(items.length)];
  const node = 1 + random.below(6);
  const pod = pick(list(world.state, resources.pods));
  const name = pod?.metadata.name ?? '';
  const change = (plural, target, fields) => () => patch(world, plural, target, JSON.stringify(fields));
  const taints = pick([[], [{ key: 'reserved', effect: pick(['NoSchedule', 'NoExecute']) }]]);
  const rollingUpdate = pick([
    { maxSurge: 1, maxUnavailable: 0 },
    { maxSurge: 0, maxUnavailable: '30%' },
  ]);
  return pick([
    () => addNode(world, node),
    () => remove(world, 'nodes', `peer-${node}`),
    () => world.setLiveness(`id-${node}`, pick(['alive', 'alive', 'dead'])),
    change('nodes', `peer-${node}`, { spec: { taints } }),
    change('pods', name, { metadata: { labels: { app: pick(['agent', 'other']) } } }),
    change('pods', name, { metadata: { ownerReferences: null } }),
    change('daemonsets', 'agent', {
      spec: { updateStrategy: { rollingUpdate }, template: { metadata: { annotations: { step: String(step % 3) } } } },
    }),
    () => pod?.spec.nodeName && setReady(world, pod, random.chance(1, 2)),
    () => endPod(world, name, 'Failed'),
    () => remove(world, 'pods', name),
    () => create(world, `{apiVersion: v1, kind: ConfigMap, metadata: {name: c${step}}}`),
    () => kubelet(world, 1),
    () => kubelet(world, 10),
    () => kubelet(world, 10),
  ]);
}

test('after any change, a new DaemonSet or quota controller finds nothing to do', () => {
  for (let seed = 1; seed <= 5; seed++) {
    const world = createWorld();
    const random = createRandom(seed);
    world.lead();
    world.run(100);
    for (let node = 1; node <= 5; node++) addNode(world, node);
    assert.is(create(world, objects), '');
    for (let step = 0; step < 80; step++) {
      drawChange(world, random, step)();
      world.run(333);
      const context = { nowWallMs: world.services.wallMs(), newUid: () => 'uid', suffix: () => 'abcde', refusal: null };
      for (const { name, allKeys, reconcile } of [createDaemonSetController(), createQuotaController()]) {
        const ops = allKeys(world.state).flatMap((key) =>
          reconcile(world.state, key, context).steps.flatMap((each) => each.ops),
        );
        assert.equal(
          ops.map(({ op, key }) => `${op} ${key}`),
          [],
          `${name}, seed ${seed}, step ${step}`,
        );
      }
    }
  }
});

test.run();
