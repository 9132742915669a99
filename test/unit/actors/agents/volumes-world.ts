// One node's volume manager and reclaimer, on a real state, the simulated volumes port and a simulated clock.

import { SimulatedClock } from 'xstate';
import { createClaimMeter } from '../../../../actors/agents/pod/volumes/claim-meter.ts';
import { createReclaimer } from '../../../../actors/agents/pod/volumes/reclaimer.ts';
import { createVolumeManager } from '../../../../actors/agents/pod/volumes/volume-manager.ts';
import { index, peerId, term } from '../../../../cluster/ids.ts';
import { createOp, deleteOp, keyOf, newborn, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { applyEntry } from '../../../../cluster/state/apply.ts';
import { get } from '../../../../cluster/state/query.ts';
import { createState } from '../../../../cluster/state/state.ts';
import { encodeCommand } from '../../../../cluster/wire.ts';
import { createSimStorage } from '../../../../sim/world/ports/volumes.ts';

export function createVolumesWorld(ports = {}, kubelet = {}) {
  const clock = new SimulatedClock();
  const state = createState();
  const random = createRandom(1);
  const faults = { failure: 0, delayMs: 0, quorum: true, wallSkewMs: 0 };
  const calls = [];
  const events = [];
  const storage = createSimStorage({
    schedule: (ms, work) => clock.setTimeout(work, ms),
    random,
    faults: () => faults,
    observe: (call) => calls.push(call),
  });
  const replies = [];
  let entries = 0;
  let uids = 0;
  let agents = [];

  const recorder = { event: (_object, _type, reason, message) => events.push(`${reason}: ${message}`) };
  const services = {
    self: { name: 'node-1', capacity: { cpuMilli: 2_000, memoryBytes: 2 ** 30 }, kubelet },
    clock,
    random,
    state: () => state,
    trace() {},
    nowMs: () => clock.now(),
    wallMs: () => Date.UTC(2026, 0, 1) + clock.now() + faults.wallSkewMs,
    newUid: () => `00000000-0000-4000-8000-${String((uids += 1)).padStart(12, '0')}`,
    submit: (ops, _fence, done) =>
      clock.setTimeout(() => done(faults.quorum ? apply(ops) : { ok: false, refusal: { reason: 'Unavailable' } }), 1),
    runtime: (call, done) => done({ ok: true, mounts: call.container.mounts }),
    host: {
      ports: { volumes: { call: storage.open(({ op, event }) => replies[op](event)).call }, ...ports },
      expect: (_port, _timeoutMs, done) => replies.push(done) - 1,
    },
  };

  function apply(ops) {
    entries += 1;
    const data = encodeCommand({ id: { origin: peerId('test'), incarnation: 1, sequence: entries }, ops });
    const { concerns, outcome } = applyEntry(state, { index: index(entries), term: term(1), kind: 'command', data });
    for (const agent of agents) agent?.changes(concerns);
    return outcome;
  }

  function run(seconds = 0) {
    for (let i = 0; i < seconds; i += 1) clock.increment(1_000);
    for (let i = 0; i < 20; i += 1) clock.increment(1);
  }

  const stored = (resource, object) => get(state, keyOf(resource, object));

  /** Creates the object, or replaces the given fields of it. */
  function put(resource, name, fields = {}, namespace = 'default') {
    const metadata = { name, ...(namespace === '' ? {} : { namespace }), ...fields.metadata };
    const old = stored(resource, { metadata });
    const birth = { uid: services.newUid(), nowWallMs: services.wallMs() };
    const outcome = apply([
      old === null
        ? createOp(resource, newborn({ apiVersion: 'v1', kind: 'Test', ...fields, metadata }, birth))
        : updateOp(resource, old, { ...old, ...fields, metadata: { ...old.metadata, ...metadata } }),
    ]);
    if (!outcome.ok) throw new Error(JSON.stringify(outcome));
    run();
    return stored(resource, { metadata });
  }

  function restart() {
    for (const agent of agents) agent?.stop();
    agents = [createVolumeManager(services, recorder), createReclaimer(services), createClaimMeter(services)];
    for (const agent of agents.slice(1)) agent?.start();
  }

  /** Starts a pod whose one container mounts each volume at /NAME. */
  function startPod(volumes, { container, ...spec } = {}, name = 'web') {
    const volumeMounts = volumes.map((volume) => ({ name: volume.name, mountPath: `/${volume.name}` }));
    const containers = [{ name: 'app', volumeMounts, ...container }];
    const pod = put(resources.pods, name, { spec: { nodeName: 'node-1', volumes, containers, ...spec } });
    const started = {
      pod,
      ready: 0,
      create(env = [], podIP = '10.244.0.2') {
        let result;
        agents[0].createContainer(pod, podIP, { name: 'app', env }, (given) => {
          result = given;
        });
        run();
        return result.ok ? result.mounts : result.failure.message;
      },
      read: (path) => [...storage.files].find(([key]) => key.endsWith(`${pod.metadata.uid}/${path}`))?.[1],
    };
    agents[0].setUp(pod, () => {
      started.ready += 1;
    });
    run();
    return started;
  }

  put(resources.namespaces, 'default', {}, '');
  restart();
  return {
    services,
    recorder,
    storage,
    faults,
    calls,
    events,
    run,
    put,
    stored,
    restart,
    startPod,
    manager: () => agents[0],
    remove: (resource, object) => apply([deleteOp(resource, stored(resource, object))]),
  };
}
