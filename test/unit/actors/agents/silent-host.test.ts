// What agents do when the host's storage engine or container runtime doesn't answer.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createLeaseHolder } from '../../../../actors/agents/fencing/holder.ts';
import { createKubeletMachine } from '../../../../actors/agents/kubelet/machine.ts';
import { superviseVolume } from '../../../../actors/agents/replicated/volume.ts';
import { startRoot } from '../../../../actors/core/root.ts';
import { limits } from '../../../../cluster/limits.ts';
import { replicatedLimits } from '../../../../cluster/limits/replicated-volumes.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { list } from '../../../../cluster/state/query.ts';
import { barePod } from '../leader/controllers/workload-world.ts';
import { create, createWorld } from '../leader/leader-world.ts';

/** The `op` of a call to this host is its callback. */
const hostWith = (ports) => ({ ports, expect: (_port, _timeoutMs, done) => done });

/** The actor of a replicated volume whose record is gone. It has asked the engine what is left of the volume. */
function deletedVolume() {
  const world = createWorld();
  const questions = [];
  const host = hostWith({ replicatedStorage: { call: (answer) => questions.push(answer) } });
  const volume = { world, questions, isFinished: false };
  const listener = { finished: () => (volume.isFinished = true), spaceChanged() {} };
  volume.actor = superviseVolume({ ...world.services, host }, 'pv', true, listener);
  return volume;
}

const timedOut = null;
const nothingRuns = { ok: true, status: { store: null, writer: null, front: null } };

test('an engine that does not answer is asked again after a second, and its silence does not count as an empty volume', () => {
  const volume = deletedVolume();
  volume.questions.pop()(timedOut);
  volume.world.run(replicatedLimits.activePollMs - 1);
  assert.equal([volume.questions, volume.isFinished], [[], false]);
  volume.world.run(1);
  volume.questions.pop()(nothingRuns);
  assert.ok(volume.isFinished);
});

test('an engine that does not answer is asked again at once if the volume has changed meanwhile', () => {
  const volume = deletedVolume();
  volume.actor.call((actor) => actor.send({ type: 'changed' }));
  assert.is(volume.questions.length, 1, 'one question at a time');
  volume.questions.pop()(timedOut);
  assert.is(volume.questions.length, 1);
});

test('a restarted lease holder renews the lease without waiting for the container runtime', () => {
  const world = createWorld();
  for (const name of ['default', 'kube-node-lease'])
    create(world, `{apiVersion: v1, kind: Namespace, metadata: {name: ${name}}}`);
  create(world, JSON.stringify(barePod('db', { nodeName: 'peer-1' })));
  const [pod] = list(world.state, resources.pods);
  const orders = [];
  const host = hostWith({ watchdog: { guard: (_answer, order) => orders.push(order) } });
  const services = { ...world.services, host, runtime() {} };
  const terms = { seconds: 15, volumes: [] };
  const guarding = { isAdopted: true, restartSeconds: null };
  createLeaseHolder(services, { event() {} }, pod, terms, guarding).renew();
  world.run(10);
  assert.equal(
    orders.map(({ renewed, deadlineMs }) => [renewed, deadlineMs]),
    [[true, 15_000]],
  );
});

test('a kubelet lists again when the runtime comes back, without waiting for a list that it asked for before', () => {
  const { services, run } = createWorld();
  let lists = 0;
  const actor = startRoot(
    createKubeletMachine(() => (lists += 1)),
    { id: 'kubelet', clock: services.clock },
  );
  actor.send({ type: 'start' });
  actor.send({ type: 'listed' });
  run(3 * limits.relistIntervalMs);
  assert.is(lists, 2, 'the second list is still unanswered');
  actor.send({ type: 'runtime-up' });
  assert.is(lists, 3);
});

test.run();
