// Checks that a database never has two primaries, even though its operator assumes that an unready pod has stopped. The
// database works like CloudNativePG: a partitioned primary keeps serving clients on its own node until its failing
// liveness probe kills it.

import { resources } from '../../cluster/objects/objects.ts';
import type { Pod } from '../../cluster/objects/types.ts';
import { createRandom, hash32 } from '../../cluster/random.ts';
import { list } from '../../cluster/state/query.ts';
import { begin } from '../world/injection/inject.ts';
import type { Machine, NodeSetup } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import { judgeAside, wait } from './side-world.ts';
import type { UserClient } from './users/client.ts';
import { startDatabaseOperator } from './users/database-operator.ts';
import { pick } from './users/pick.ts';

const oracle = 'safe-promotion';
const nodeNames = ['peer-1', 'peer-2', 'peer-3'];

export function judgePromotion(world: World): void {
  const random = createRandom(hash32(world.plan.seed, 0x70726f6d));
  const isolated = new Set<string>();
  judgeAside(world, {
    oracle,
    where: "in a cluster with an operator's database",
    random,
    seed: random.u32(),
    peers: nodeNames.length,
    nodes: nodeNames.map((name) => nodeSetup(name, isolated)),
    steps: (own, client) => cutOffPrimary(own, client, isolated),
  });
}

/** Configures a voting node whose containers fail their probes while its name is in `isolated`. */
function nodeSetup(name: string, isolated: ReadonlySet<string>): NodeSetup {
  const waitOf = (_container: unknown, probe?: unknown): string | undefined =>
    probe !== undefined && isolated.has(name) ? 'the instance reaches no other' : undefined;
  return { name, voter: true, config: {}, host: { waitOf } };
}

function* cutOffPrimary(world: World, client: UserClient, isolated: Set<string>): Generator<string> {
  const { random } = client;
  const first = pick(random, world.machines);
  const others = world.machines.filter((each) => each !== first);
  yield* wait(3, 'the cluster is forming');
  startDatabaseOperator(client, { nodes: nodeNames, primary: first.name, through: pick(random, others).number });
  while (!takesWrites(first)) yield 'the database has no primary';
  yield* wait(random.between(2, 12), 'the database is serving');

  isolated.add(first.name);
  const sides = { a: [first.number], b: others.map(({ number }) => number) };
  begin(world, { kind: 'partition', ...sides, direction: 'both', atMs: world.heap.nowMs(), forMs: Infinity });
  while (!others.some(takesWrites)) yield `no standby takes over from ${first.name}, which is cut off`;
  if (takesWrites(first)) world.report(oracle, `a standby was promoted while ${first.name} still took writes`);
}

/**
 * Whether the machine runs a database instance that accepts writes. An instance reads its role from its own node's
 * state, which may be stale. A restarted instance doesn't count, because in a partition it would wait for the API.
 */
function takesWrites({ life, host }: Machine): boolean {
  const pods = life === null ? [] : list<Pod>(life.peer.state(), resources.pods);
  const primaries = pods.filter(({ metadata }) => metadata.labels?.['role'] === 'primary');
  const running = host.inspect().containers.filter(({ state, attempt }) => state === 'running' && attempt === 0);
  return running.some(({ pod }) => primaries.some(({ metadata }) => metadata.uid === pod.uid));
}
