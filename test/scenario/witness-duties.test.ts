// A witness only votes: nothing counts on it as a server, and two servers go on when they lose sight of each other.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { limits } from '../../cluster/limits.ts';
import { addLimits } from '../../cluster/limits/add.ts';
import { listeningPortsAnnotation } from '../../cluster/objects/network/node-ports.ts';
import { resources } from '../../cluster/objects/objects.ts';
import { deployFactsOf } from '../../cluster/state/projects/deploy-facts.ts';
import { list } from '../../cluster/state/query.ts';
import { wantedOf } from '../../runtime/admin/ssh/roles.ts';
import { cluster, database } from './volumes/replicated.ts';
import { accepted } from './world.ts';

const plan = { witnessPeer: 3 };

test('pods reach the API through the servers, whichever members those are', () => {
  const scene = cluster({ plan });
  const listed = () =>
    list(scene.state(), resources.endpointSlices, 'default')
      .flatMap(({ endpoints }) => endpoints.flatMap(({ addresses }) => addresses))
      .sort();
  const addressesOf = (...peers) => peers.map((peer) => scene.world.machine(peer).hostIP).sort();
  scene.pass(1_000);
  assert.equal(listed(), addressesOf(1, 2));
  accepted(scene.call(1, 'POST', '/shoal/v1/role', { name: 'peer-3', role: 'server' }), 202);
  scene.pass(1_000);
  assert.equal(listed(), addressesOf(1, 2, 3));
});

test('a port that both servers use is taken, although it is free on the witness', () => {
  const scene = cluster({ plan });
  const metadata = { annotations: { [listeningPortsAnnotation]: '8080/TCP' } };
  for (const name of ['peer-1', 'peer-2']) accepted(scene.call(1, 'PATCH', `/api/v1/nodes/${name}`, { metadata }), 200);
  assert.is(deployFactsOf(scene.state(), 'shop').takenPorts['8080/TCP'], 'a program on the host');
});

test('a volume moves off a server that has lost the leader, although the witness still hears it', () => {
  const scene = database({ plan, node: 2 });
  scene.healthy();
  scene.strike({ kind: 'partition', a: [1], b: [2], direction: 'both', forMs: 25_000 });
  scene.until('the other server', () => scene.record().attachment?.node === 'peer-1', 20_000);
  scene.writes();
  scene.healthy(60_000);
});

for (const [peers, direction] of [
  [3, 'both'],
  [3, 'a-to-b'],
  [3, 'b-to-a'],
  [5, 'both'],
]) {
  test(`a witness among ${peers} members says that it can't reach a follower, with the link cut ${direction}`, () => {
    const scene = cluster({ peers, plan });
    const statusOf = () => scene.call(1, 'GET', '/shoal/v1/status').object;
    scene.until('every vote', () => statusOf().survives === (peers - 1) / 2, 30_000);
    assert.is(scene.leader().number, 1);
    scene.strike({ kind: 'partition', a: [2], b: [3], direction, forMs: 20_000 });
    // `shoal add --witness` watches the status for this long.
    scene.pass(addLimits.settleMs + limits.beatIntervalMs);
    const { problems, survives } = statusOf();
    assert.is(problems.find(({ reason }) => reason === 'VotersRelayed')?.subject, 'path/peer-2/peer-3');
    // Of five voters, any three still have one that reaches the other two.
    assert.is(survives, peers === 3 ? 0 : 2);
    scene.until('the end of the problem', () => statusOf().problems.length === 0, 30_000, 500);
  });
}

test("`shoal add` keeps the servers' runtime and backup flags from a witness", () => {
  const wanted = { peerArguments: ['--runtime=docker', '--backup-dir=/backups', '--log-level=debug'] };
  const argumentsOf = (node) => wantedOf(wanted, { node }, { witnesses: ['pi'], newServer: null }).peerArguments;
  assert.equal([argumentsOf('pi'), argumentsOf('a')], [['--log-level=debug'], wanted.peerArguments]);
});

test.run();
