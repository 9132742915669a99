// Workers in scenarios, rehearsals and random simulations.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createWorkersOracle } from '../../sim/world/check/workers.ts';
import { checkPlan } from '../../sim/world/faults/check.ts';
import { drawPlan } from '../../sim/world/faults/plan.ts';
import { rehearse, runScenario } from '../../sim/index.ts';
import { runPlan } from '../../sim/swarm/run.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { workload } from './manifests.ts';

test("a scenario's last nodes are workers, and may have labels that only an administrator can set", async () => {
  const nodes = [{ count: 3 }, { name: 'gpu', count: 2, labels: { 'node-role.kubernetes.io/gpu': '' } }];
  const manifests = [
    workload('web', 2, { nodeSelector: { 'node-role.kubernetes.io/gpu': '', 'shoal.dev/worker': 'true' } }),
  ];
  const {
    applications: [web],
  } = await runScenario({ duration: '20s', nodes, workers: 2, manifests, faults: [{ at: '1s', kill: 'leader' }] });
  assert.equal([web.minReady, web.podsMoved], [2, 0]);
});

test('workers are never voters', async () => {
  const problem = (more) =>
    loadScenario({ nodes: [{ count: 3 }], ...more }).then(
      () => '',
      ({ message }) => message,
    );
  assert.equal((await loadScenario({ nodes: [{ count: 5 }], workers: 2 })).voters, ['node-1', 'node-2', 'node-3']);
  assert.match(await problem({ workers: 3 }), 'at least one of the 3 nodes must be a member');
  assert.match(await problem({ workers: 2, voters: ['node-3'] }), "node-3 is a worker, and workers don't vote");
});

test('a rehearsal asks for more members, however many workers there are', async () => {
  const { voters, fixes, afterFixes } = await rehearse({
    nodes: [{ count: 4 }],
    workers: 3,
    manifests: [workload('web', 3)],
  });
  assert.equal([voters, afterFixes.survives], [['node-1'], true]);
  assert.match(fixes[0].description, 'Add 2 nodes like node-1');
});

test('some drawn plans have workers, and one of them passes', () => {
  const counts = Array.from(
    { length: 40 },
    (_, seed) => checkPlan(drawPlan(seed, { peers: 5, minutes: 1, workers: 'some' })).workers,
  );
  assert.equal([...new Set(counts)].sort(), [1, 2, undefined]);
  assert.equal(runPlan(drawPlan(6, { peers: 5, minutes: 1, workers: 2 })).violation, null);
});

test('a worker that was away needs --peer only if every member has moved meanwhile', () => {
  function afterMoving(members) {
    const plan = drawPlan(6, { peers: 4, minutes: 1, workers: 1, classes: [], users: [] });
    const moves = members.map((peer) => ({ kind: 'move', peer, atMs: 10_000 + 4_000 * peer, forMs: 500 }));
    const faults = [{ kind: 'crash', peers: [4], atMs: 12_000, forMs: 18_000 }, ...moves];
    const { violation, excuses } = runPlan(checkPlan({ ...plan, faults }));
    return [violation, excuses['all-members-moved']];
  }
  assert.equal(afterMoving([1, 2]), [null, undefined]);
  assert.equal(afterMoving([1, 2, 3]), [null, 1]);
});

test("the check notices a signing key and another pod's Secret", () => {
  const found = [],
    oracle = createWorkersOracle((_, message) => found.push(message), false);
  oracle.committed([
    { key: 'core/secrets/default/db', object: { data: { password: 'bm90IGZvciBldmVyeW9uZQ==' } } },
    { key: 'core/pods/default/db', object: { spec: { nodeName: 'a', volumes: [{ secret: { secretName: 'db' } }] } } },
    { key: '_shoal/tokenkeys//service-accounts', object: { keys: [{ secret: 'the-private-half' }] } },
  ]);
  for (const node of ['a', 'b'])
    oracle.reaches(node, Buffer.from('{"password":"bm90IGZvciBldmVyeW9uZQ=="}'), 'connection');
  oracle.reaches('a', Buffer.from('["the-private-half"]'), 'disk');
  assert.equal(found, [
    'a secret of core/secrets/default/db reached the connection of b',
    'a secret of _shoal/tokenkeys//service-accounts reached the disk of a',
  ]);
});

test.run();
