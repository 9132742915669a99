// Three members and one worker in the simulator, with thousands of thin workers around them.
//
// The members first run the sample on the real worker. They then restart from a snapshot that holds copies of
// its objects, which is much quicker than creating them all through the API.

import { resourceByKind } from '../../cluster/api/routing/builtin.ts';
import { present } from '../../cluster/assert.ts';
import { networkConfigPath } from '../../cluster/objects/network/network-config.ts';
import { zoneLabel } from '../../cluster/objects/network/node-network.ts';
import type { OncePort } from '../../cluster/ports.ts';
import type { ApiResponse } from '../../cluster/protocol/request.ts';
import type { State } from '../../cluster/state/state.ts';
import type { Manifest } from '../../runtime/admin/ingress/manifest.ts';
import { observer } from '../../sim/world/check/no-checks.ts';
import type { Machine, NodeSetup } from '../../sim/world/machine.ts';
import { createOnce } from '../../sim/world/ports/once.ts';
import { quietPlan } from '../../sim/world/quiet-plan.ts';
import { createWorld } from '../../sim/world/world.ts';
import type { World } from '../../sim/world/world.ts';
import { createTimedCore } from './core.ts';
import type { Usage } from './core.ts';
import { populate } from './population.ts';
import type { Population, Size } from './population.ts';
import { backupSchedule, floatingAddresses, sample, sampleObjects, webhookHost } from './sample.ts';
import { startThinWorker } from './thin-worker.ts';
import type { ThinWorker } from './thin-worker.ts';
import { nodeName } from '../../cluster/ids.ts';

export interface Fleet {
  readonly world: World;
  readonly members: readonly Machine[];
  /** Of each member. */
  readonly usages: readonly Usage[];
  readonly population: Population;
  readonly workers: readonly ThinWorker[];
  /** The newest that a member has. */
  state(): State;
  leader(): Machine | undefined;
  pass(ms: number): void;
  /** Goes to each live member in turn. The status is 0 if the connection broke. */
  request(method: string, path: string, body: object | null, done?: (response: Answer) => void): void;
}

export type Answer = Pick<ApiResponse, 'status' | 'body'>;

const memberCount = 3;
const heapBytesMax = 8 * 2 ** 30;
/** In two seconds. */
const settledWritesMax = 20;
const encoder = new TextEncoder();

export function startFleet(size: Size): Fleet {
  const usages = Array.from({ length: memberCount }, (): Usage => ({ busyMs: 0, longestEventMs: 0, isTimed: false }));
  const snapshots = createSharedSnapshots();
  const world: World = createWorld(
    { ...quietPlan({ seed: 1, peers: memberCount + 1 }), workers: 1 },
    {
      nodes: [1, 2, 3, 4].map(setupOf),
      createChecker: () => observer(() => {}),
      once: snapshots.once,
      threadOf({ number }) {
        const usage = usages[number - 1];
        return usage && createTimedCore(world.heap, usage);
      },
    },
  );
  const members = world.machines.slice(0, memberCount);
  const lives = (): NonNullable<Machine['life']>[] => members.flatMap(({ life }) => life ?? []);
  const state = (): State =>
    lives()
      .map(({ peer }) => peer.state())
      .reduce((a, b) => (b.revision > a.revision ? b : a));
  const leader = (): Machine | undefined => members.find(({ life }) => life?.peer.log().ready);

  function pass(ms: number): void {
    world.run(world.heap.nowMs() + ms);
    const violation = world.violation();
    if (violation !== null) throw new Error(violation.message);
  }

  let turn = 0;
  const request: Fleet['request'] = (method, path, body, done = () => {}) => {
    const doors = members.filter(({ life }) => life !== null);
    const { number } = present(doors[turn++ % doors.length], 'a live member');
    const headers = { 'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json' };
    const bytes = encoder.encode(body === null ? '' : JSON.stringify(body));
    world.request(
      number,
      { method, path, query: '', headers, body: bytes },
      { answer: done, broken: () => done({ status: 0, body: '' }) },
    );
  };

  for (const { number } of world.machines) world.start(number);
  pass(5_000);
  const serve = (): { status: number; body: string; afterMs: number } => ({ status: 200, body: '', afterMs: 50 });
  world.servers.set(`${webhookHost}:443`, { caBundle: null, serverName: webhookHost, serve });
  request('PATCH', networkConfigPath, { data: floatingAddresses }, mustSucceed);
  request('PATCH', '/shoal/v1/backup/schedule', backupSchedule, mustSucceed);
  for (const object of sampleObjects) {
    pass(500);
    request('POST', collectionOf(object), object, mustSucceed);
  }
  pass(25_000);

  const { revision: index, term } = state();
  const { members: founders } = present(leader()?.life, 'a leader').peer.log();
  const population = populate(state(), size);
  const snapshot = { meta: { index, term, members: founders }, data: snapshots.keep(population.contents) };
  for (const { number, disk } of members) {
    world.crash(number);
    disk.open(() => {}).port.write({ snapshot, entries: [], token: 0 } as never);
    disk.close();
    world.start(number);
  }
  pass(2_500);

  const workers = population.nodes.map((node) => startThinWorker(world, founders, node, population.runningStatus));
  while (!workers.every((worker) => worker.isServed())) pass(1_000);
  // The leader still has to check each domain, and to make the floating addresses' holders known.
  for (let before = 0; state().revision - before > settledWritesMax; pass(2_000)) before = state().revision;
  for (const usage of usages) usage.isTimed = true;
  return { world, members, usages, population, workers, state, leader, pass, request };
}

function mustSucceed({ status, body }: Answer): void {
  if (status !== 200 && status !== 201) throw new Error(`the sample was refused: ${status} ${body}`);
}

function collectionOf({ apiVersion, kind, metadata: { namespace } }: Manifest): string {
  const { resource } = present(resourceByKind(apiVersion, kind), kind);
  const base = apiVersion === 'v1' ? '/api/v1' : `/apis/${apiVersion}`;
  return namespace === undefined ? `${base}/${resource}` : `${base}/namespaces/${namespace}/${resource}`;
}

function setupOf(number: number): NodeSetup {
  const isMember = number <= memberCount;
  const name = isMember ? `member-${number}` : sample.node;
  const nodeInfo = {
    architecture: 'amd64',
    operatingSystem: 'linux',
    containerRuntimeVersion: 'containerd://2.1.0',
    'shoal.dev/memory-budget': String(heapBytesMax),
  };
  const config: NodeSetup['config'] = {
    name: nodeName(name),
    nodeInfo,
    heapBytesMax,
    capacity: { cpuMilli: 16_000, memoryBytes: 2 ** 36, pods: 110 },
    labels: { 'kubernetes.io/hostname': name, [zoneLabel]: `zone-${number % 3}` },
    ...(isMember && { kubelet: { taints: [{ key: 'member', effect: 'NoSchedule' }] } }),
  };
  return { name, voter: isMember, host: {}, config };
}

/** The members share one copy of the state, or they wouldn't fit into one process. A snapshot is only its number. */
function createSharedSnapshots(): { readonly once: OncePort; keep(contents: object): Uint8Array } {
  const kept = new Map<number, object>();
  let count = 0;
  function keep(contents: object): Uint8Array {
    count += 1;
    kept.set(count, contents);
    kept.delete(count - 4 * memberCount);
    return encoder.encode(String(count));
  }
  const once: OncePort = {
    ...createOnce(Infinity),
    compares: false,
    pieces: (contents) => [keep(contents)],
    snapshot: <T extends object>(data: Uint8Array) => present(kept.get(Number(Buffer.from(data))), 'a snapshot') as T,
  };
  return { once, keep };
}
