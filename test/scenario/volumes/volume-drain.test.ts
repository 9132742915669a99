// A drain waits until the replicated volumes can spare its node.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { database } from './replicated.ts';
import { accepted } from '../world.ts';

/** The requests of `kubectl drain`. */
function drainOf(scene, node) {
  const cordon = (unschedulable) => scene.call(1, 'PATCH', `/api/v1/nodes/${node}`, { spec: { unschedulable } });
  const pods = () =>
    scene.call(1, 'GET', '/api/v1/pods', undefined, `fieldSelector=spec.nodeName%3D${node}`).object.items;
  const evict = ({ metadata: { namespace, name } }) =>
    scene.call(1, 'POST', `/api/v1/namespaces/${namespace}/pods/${name}/eviction`, { metadata: { name } });
  return { cordon, pods, evict };
}

test('the drain of a node without pods waits for the copy on a node that is away', () => {
  const scene = database({ node: 1 }),
    { cordon, pods, evict } = drainOf(scene, 'peer-2');
  assert.is(cordon(true).warning, '', 'a healthy volume can spare any node');
  assert.equal(pods(), []);
  cordon(false);

  scene.strike({ kind: 'power', peers: [3], forMs: 25_000 });
  scene.until('a degraded volume', () => scene.health() === 'Degraded', 20_000);
  assert.match(cordon(true).warning, 'needs 2 good copies, and has 1 without node peer-2');
  const [guard] = pods(),
    refusal = evict(guard);
  accepted(refusal, 429);
  assert.match(refusal.object.message, /Waiting for the copy on peer-3 \((Offline|Failed)\)/);
  scene.until('the guard to go', () => !scene.pods().some(({ spec }) => spec.nodeName === 'peer-2'), 90_000);
  assert.equal(scene.inSync(), ['peer-1', 'peer-2', 'peer-3']);

  const second = drainOf(scene, 'peer-3');
  second.cordon(true);
  assert.match(second.evict(second.pods()[0]).object.message, 'Waiting for the copy on peer-2 (cordoned)');
  scene.until('a guard on the first node too', () => pods().length === 1, 5_000);
  cordon(false);
  scene.until('both guards to go', () => scene.pods().length === 1, 5_000);
});

test('a drain that can never finish says so, and its advice works', () => {
  const scene = database({ peers: 2, node: 1 }),
    { cordon, pods, evict } = drainOf(scene, 'peer-1');
  // On two servers a new volume needs only one copy.
  const needsBoth = { metadata: { annotations: { 'shoal.dev/min-copies': '2' } } };
  accepted(scene.call(1, 'PATCH', `/api/v1/persistentvolumes/${scene.record().metadata.name}`, needsBoth), 200);
  scene.until('the higher minimum', () => scene.record().requiredCopies === 2, 30_000);
  cordon(true);
  const [pod] = pods(),
    { message, details } = evict(pod).object;
  assert.is(details.causes[0].reason, 'NoNodeForCopy');
  assert.is(details.causes[1].reason, 'NodeIsNeeded');
  assert.match(message, details.causes[1].message);
  assert.match(message, 'This drain can never finish, because no other node can take a copy');
  assert.match(message, '--disable-eviction');
  const [, volume, key, value] = /kubectl annotate --overwrite pv (\S+) (\S+)=(\d)/.exec(message);
  const metadata = { annotations: { [key]: value } };
  accepted(scene.call(1, 'PATCH', `/api/v1/persistentvolumes/${volume}`, { metadata }), 200);
  scene.until('the lower minimum', () => scene.record().requiredCopies === 1, 5_000);
  accepted(evict(pod), 201);
});

test.run();
