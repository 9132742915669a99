// Tests what the status reports after a pod is fenced (killed because its node's lease expired), and how soon the pod
// restarts.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { keptLogsPath } from '../../../cluster/protocol/kept-logs.ts';
import { conditionOf } from '../../../runtime/cli/compose/ps.ts';
import { startAudits } from '../../../sim/world/audits.ts';
import { claims, claimSpec, cluster, workload } from '../volumes/replicated.ts';
import { accepted, isReady } from '../world.ts';

/** Runs a fenced pod on `node`, with peer 1 leading. The pod has no controller, so it always restarts in place. */
function fencedPod(options = {}, node = 2) {
  const scene = cluster(options);
  startAudits(scene.world);
  accepted(scene.call(1, 'POST', claims, { metadata: { name: 'data' }, spec: claimSpec() }), 201);
  scene.pass(1_000);
  const { spec } = workload(node, [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }]).template;
  const labels = { 'app.kubernetes.io/managed-by': 'shoal-deploy', 'app.kubernetes.io/name': 'db' };
  accepted(scene.call(1, 'POST', '/api/v1/namespaces/default/pods', { metadata: { name: 'db', labels }, spec }), 201);
  scene.writes();
  assert.is(scene.pods()[0].spec.nodeName, `peer-${node}`);
  const status = () => scene.pods()[0].status.containerStatuses[0];
  return {
    ...scene,
    status,
    problems: () => scene.call(1, 'GET', '/shoal/v1/status').object.problems,
    /** Injects the faults, waits for the container to restart, and returns its termination reason and message. */
    suffer(...faults) {
      const before = status().restartCount;
      for (const fault of faults) scene.strike({ ...fault, forMs: 14_000 });
      scene.pass(14_000);
      scene.until('a restart', () => status().restartCount > before && isReady(scene.pods()[0]), 25_000);
      scene.pass(3_000);
      const { reason, message } = status().lastState.terminated;
      return `${reason}: ${message}`;
    },
  };
}

const cutOff = (node, others) => ({ kind: 'partition', a: [node], b: others, direction: 'both' });

test('a fenced container terminates with the reason Fenced, and a message that says why its lease expired', () => {
  const scene = fencedPod();
  const expired = 'Fenced: its lease expired because';
  assert.is(scene.suffer(cutOff(2, [1, 3])), `${expired} peer-2 could not reach a quorum`);
  assert.match(scene.suffer({ kind: 'pause', peer: 2 }), `${expired} the peer on peer-2 was paused`);
  assert.is(scene.suffer({ kind: 'crash', peers: [2] }), `${expired} the peer on peer-2 was stopped`);
  const [{ cause }] = scene.call(1, 'GET', keptLogsPath('default')).object.ends;
  assert.is(cause, 'fenced: its lease expired because the peer on peer-2 was stopped');
});

test('a fenced container on a worker also terminates with the reason Fenced', () => {
  const scene = fencedPod({ peers: 4, workers: 1, plan: { setup: { authority: 'fresh' } } }, 4);
  assert.match(scene.suffer(cutOff(4, [1, 2, 3])), 'Fenced: its lease expired because peer-4 could not reach a quorum');
});

// The back-off isn't asserted here: `startAudits` fails the test if a fenced container restarts with one.
test('repeated fencing causes no crash back-off, and is reported as a problem that names the slow disk', () => {
  const scene = fencedPod();
  const conditions = { syncMsMin: 9_000, syncMsMax: 10_000 };
  const ofPod = () => scene.problems().filter(({ subject }) => subject === 'pod/default/db');
  for (let fences = 0; fences < 3; fences += 1) {
    assert.equal(ofPod(), []);
    scene.suffer(...[1, 2, 3].map((peer) => ({ kind: 'slow-disk', peer, conditions })));
  }
  const [{ reason, message }, ...others] = ofPod();
  assert.equal([reason, others], ['RepeatedlyFenced', []]);
  assert.match(message, /the disk of peer-2 is slow \(a write took \d+ s\)/);

  scene.world.machine(2).host.exit(scene.running()[0], 137);
  scene.pass(3_000);
  assert.equal([scene.status().lastState.terminated.reason, scene.status().ready], ['Error', true]);
});

test('`shoal compose ps` shows "fenced" instead of the exit code in the status of a fenced container', () => {
  const lastState = { terminated: { reason: 'Fenced', exitCode: 137 } };
  const pod = { metadata: {}, status: { containerStatuses: [{ state: { waiting: {} }, lastState }] } };
  assert.equal(conditionOf(pod), { State: 'restarting', Status: 'Restarting (fenced)', ExitCode: 137 });
});

test.run();
