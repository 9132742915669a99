// Checks that a memory leak never gets a pod with steady usage killed, and that the cluster survives a node's loss
// whenever its status says that it would. Each check runs in a small cluster whose nodes add up their programs' memory
// usage. None of the programs requests memory, as in most compose files.

import { resources } from '../../cluster/objects/objects.ts';
import type { ResourceName } from '../../cluster/ids.ts';
import type { KubeObject, Node, Pod } from '../../cluster/objects/types.ts';
import { createRandom, hash32 } from '../../cluster/random.ts';
import { list } from '../../cluster/state/query.ts';
import { isWell } from '../world/check/facts/phases.ts';
import type { Machine } from '../world/machine.ts';
import { createSimMemory, memoryThresholdBytes, memoryTickMs } from '../world/ports/memory.ts';
import type { World } from '../world/world.ts';
import { judgeAside, wait } from './side-world.ts';
import type { SideStory } from './side-world.ts';
import type { Call, UserClient } from './users/client.ts';
import { pick } from './users/pick.ts';
import { environment, insist, post } from './users/project.ts';

const nodeNames = ['peer-1', 'peer-2', 'peer-3'];
/** How much memory a node's pods can use in total before the node starts evicting them. */
const usableMib = 1_000;

export const judgeGrowth = (world: World): void =>
  judge(world, { oracle: 'spares-the-steady', where: 'in a cluster with a leak', steps: leakBesideSteady });

export const judgeRoom = (world: World): void =>
  judge(world, { oracle: 'survives-without-eviction', where: 'in a well-filled cluster', steps: loseNode });

function judge(world: World, story: Pick<SideStory, 'oracle' | 'where' | 'steps'>): void {
  const random = createRandom(hash32(world.plan.seed, 0x6d656d6f));
  const nodes = nodeNames.map((name) => ({ name, voter: true, config: {}, host: {}, hasPressure: true }));
  judgeAside(world, { ...story, random, seed: random.u32(), peers: nodes.length, nodes });
}

/** Checks that the pod that leaks memory is the one stopped, although each node has a larger pod with steady usage. */
function* leakBesideSteady(world: World, client: UserClient): Generator<string> {
  const { random } = client;
  const victims = countMemory(world);
  yield* wait(3, 'the cluster is forming');
  for (const node of nodeNames) {
    const steadyMib = random.between(600, 800);
    const program = {
      SIM_MEMORY_MIB: steadyMib,
      SIM_MEMORY_PEAK_MIB: steadyMib + random.below(150),
      SIM_MEMORY_PEAK_MS: random.between(1_000, 10_000),
      SIM_MEMORY_RAMP_MS: random.below(8_000),
      SIM_CACHE_MIB: random.below(2_000),
    };
    insist(client, deployment(`steady-${node}`, program, { 'kubernetes.io/hostname': node }));
  }
  yield* wait(random.between(40, 50), 'the steady pods are settling');
  insist(client, deployment('leak', { SIM_LEAK_MIB_PER_S: random.between(10, 25) }));
  while (victims().length === 0) yield 'the leak is never stopped';
  const steadyVictim = (): string | undefined => victims().find((name) => name.startsWith('steady'));
  while (taintedNodes(world).length === 0 && steadyVictim() === undefined) yield 'no node is tainted for its shortage';
  const [closed = ''] = taintedNodes(world);
  // This leak is so fast that the OOM killer usually acts before the node can evict the pod.
  insist(client, deployment('burst', { SIM_LEAK_MIB_PER_S: random.between(100, 500) }));
  let hasReopened = false;
  for (const why of wait(30, 'the leaks are growing')) {
    hasReopened ||= !taintedNodes(world).includes(closed);
    yield why;
  }
  const wronged = steadyVictim();
  if (wronged !== undefined) world.report('spares-the-steady', `${wronged} was stopped for lack of memory`);
  else if (!hasReopened) world.report('spares-the-steady', `${closed} takes no pods 30 s after its shortage`);
  else yield* runOutOfPids(world, pick(random, world.machines));
}

/**
 * Checks that a node is tainted while it is short of process IDs, and untainted afterwards. The main simulation can't
 * check this, because its faults may delay the taint for longer than the shortage lasts.
 */
function* runOutOfPids(world: World, { name, pressure }: Machine): Generator<string> {
  const isClosed = (): boolean => taintedNodes(world, 'pid').includes(name);
  const end = pressure.begin('pids');
  while (!isClosed()) yield `${name} is short of process IDs, but has no taint for that`;
  end();
  while (isClosed()) yield `${name} has process IDs again, but keeps its taint`;
}

/**
 * Fails one node. If the status said that the cluster would survive that, every service must recover without any other
 * pod being stopped.
 */
function* loseNode(world: World, client: UserClient): Generator<string> {
  const { random } = client;
  const victims = countMemory(world);
  const lost = pick(random, world.machines);
  const witness = world.machines.find((each) => each !== lost);
  yield* wait(3, 'the cluster is forming');
  const names: string[] = [];
  // Size the services' peak memory so that they fit on the two remaining nodes in about half of the seeds.
  const peakMibPerNode = usableMib * (random.between(45, 85) / 100);
  for (const share of pick(random, [[1], [0.5, 0.5], [0.5, 0.3, 0.2]])) {
    for (let count = 0; count < nodeNames.length; count++) {
      const peakMib = Math.floor(peakMibPerNode * share) - random.below(40);
      const program = {
        SIM_MEMORY_MIB: Math.floor(peakMib * pick(random, [0.6, 0.8, 1])),
        SIM_MEMORY_PEAK_MIB: peakMib,
        SIM_MEMORY_PEAK_MS: random.between(4_000, 8_000),
        SIM_CACHE_MIB: random.below(500),
      };
      const name = `app-${names.length}`;
      names.push(name);
      insist(client, deployment(name, program));
    }
    yield* wait(2, 'the services are starting');
  }
  yield* wait(60, 'the cluster is measuring');
  const runs = (name: string): boolean => podsOf(world).some((pod) => isOf(name, pod) && isWell(pod));
  if (witness?.life?.peer.status().survival?.verdict !== 'yes' || !names.every(runs)) return;

  const earlier = new Set(victims());
  const newVictim = (): string | undefined => victims().find((name) => !earlier.has(name));
  const isBack = (name: string): boolean =>
    podsOf(world).some((pod) => isOf(name, pod) && isWell(pod) && pod.spec.nodeName !== lost.name);
  const despite = `after the loss of ${lost.name}, although the status said "survives"`;
  world.crash(lost.number, true);
  for (const name of names) {
    while (!isBack(name) && newVictim() === undefined) yield `${name} has no ready pod ${despite}`;
  }
  yield* wait(12, 'the replacements are at their peaks');
  const victim = newVictim();
  if (victim !== undefined)
    world.report('survives-without-eviction', `${victim} was stopped for lack of memory ${despite}`);
}

/** Turns on memory accounting on every node. Returns a function that names the pods that have been killed or evicted. */
function countMemory(world: World): () => string[] {
  const killed = new Set<string>();
  for (const { host, pressure } of world.machines)
    pressure.memory = createSimMemory(host, usableMib * 2 ** 20 + memoryThresholdBytes);
  (function tick(): void {
    for (const { pressure } of world.machines)
      pressure.memory?.enforce(({ container }) => killed.add(container.pod.name));
    world.heap.at(world.heap.nowMs() + memoryTickMs, tick);
  })();
  return () => [
    ...killed,
    ...podsOf(world).flatMap(({ metadata, status }) => (status?.reason === 'Evicted' ? metadata.name : [])),
  ];
}

function objectsOf<T extends KubeObject>({ machines }: World, resource: ResourceName): readonly T[] {
  const state = machines.find(({ life }) => life !== null)?.life?.peer.state();
  return state === undefined ? [] : list<T>(state, resource);
}

const podsOf = (world: World): readonly Pod[] => objectsOf<Pod>(world, resources.pods);

const taintedNodes = (world: World, resource: 'memory' | 'pid' = 'memory'): string[] =>
  objectsOf<Node>(world, resources.nodes)
    .filter(({ spec }) => spec?.taints?.some(({ key }) => key === `node.kubernetes.io/${resource}-pressure`))
    .map(({ metadata }) => metadata.name);

const isOf = (name: string, { metadata }: Pod): boolean => metadata.labels?.['app'] === name;

function deployment(name: string, program: Readonly<Record<string, number>>, nodeSelector: object = {}): Call {
  const labels = { app: name };
  const containers = [{ name: 'main', image: 'shoal/sized:1', env: environment(program) }];
  const spec = {
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { nodeSelector, containers } },
  };
  return post('/apis/apps/v1/namespaces/default/deployments', { metadata: { name }, spec });
}
