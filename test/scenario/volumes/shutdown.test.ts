// A pod that stops for its host's shutdown needs its replicated volume until the end.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accepted } from '../world.ts';
import { claims, claimSpec, cluster, database, sets, workload } from './replicated.ts';

for (const [peers, needed] of [
  [1, 1],
  [3, 2],
  [3, 3],
]) {
  test(`a volume that needs ${needed} of ${peers} copies gets over the loss of its writer while its host shuts down`, () => {
    const scene = cluster({ peers });
    const spec = workload(1, [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }]);
    spec.template.spec.terminationGracePeriodSeconds = 60;
    spec.template.spec.containers[0].lifecycle = { preStop: { sleep: { seconds: 40 } } };
    accepted(scene.call(1, 'POST', claims, { metadata: { name: 'data' }, spec: claimSpec() }), 201);
    scene.pass(1_000);
    accepted(scene.call(1, 'POST', sets, { metadata: { name: 'db' }, spec }), 201);
    scene.writes();
    const metadata = { annotations: { 'shoal.dev/min-copies': String(needed) } };
    accepted(scene.call(1, 'PATCH', `/api/v1/persistentvolumes/${scene.record().metadata.name}`, { metadata }), 200);
    scene.until('the minimum', () => scene.record().requiredCopies === needed, 10_000);
    function expectWrites(when) {
      const goal = scene.acknowledged() + 8;
      scene.until(`writes ${when}`, () => scene.acknowledged() >= goal, 10_000);
    }

    const host = scene.world.machines.find(({ name }) => name === scene.record().attachment.node);
    host.life.peer.shutDown({ ordinaryMs: 60_000, criticalMs: 1_000 });
    scene.pass(15_000);
    expectWrites('during the shutdown');
    host.engine.kill('writer');
    expectWrites('through a new writer');
    scene.until('the release', () => scene.record().attachment?.node !== host.name, 40_000);
  });
}

for (const peers of [1, 3]) {
  test(`on ${peers} peers, a shutdown leaves a slow volume the time to unmount`, () => {
    const scene = database({ peers });
    const { attachment, metadata } = scene.record();
    const host = scene.world.machines.find(({ name }) => name === attachment.node);
    const fileSystem = host.engine.mountedAt(host.engine.statusOf(metadata.name).front.path);
    const { peer } = host.life;
    host.engine.unmountMs = 14_000;
    peer.shutDown({ ordinaryMs: 60_000, criticalMs: 1_000 });
    scene.until('the end of the peer', () => peer.phase() === 'stopped', 30_000);
    assert.ok(fileSystem.wasUnmounted);
  });
}

test.run();
