// `npm run bench beside FOLDER…`: creates, gets, patches and bindings on three members of this checkout and of others, each of which
// needs its `npm ci`. Every round starts fresh clusters. They take short turns in rotating order, so that a machine whose
// speed drifts slows them alike. ROUNDS sets the number of rounds, and `--requests` leaves the bindings out.

import { execFileSync } from 'node:child_process';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { startCluster } from '../test/e2e/cluster.ts';
import type { Cluster } from '../test/e2e/cluster.ts';
import { printTable, sizeFrom, spread } from './figures.ts';
import { openApi } from './kubernetes/api.ts';
import type { Api } from './kubernetes/api.ts';
import { withFakeNodes } from './kubernetes/fake-nodes.ts';
import { createConfigMap, getConfigMap, patchConfigMap } from './kubernetes/requests.ts';
import { bindPods, bindReplicas } from './kubernetes/scheduling.ts';
import { inParallel } from './kubernetes/workload.ts';
import { cpuMsOf } from './process.ts';

interface Side {
  readonly folder: string;
  readonly cluster: Cluster;
  readonly api: Api;
}

interface Load {
  readonly name: string;
  readonly perTurn: number;
  /** `prefix` is new in each turn. */
  run(api: Api, total: number, prefix: string): Promise<unknown>;
}

interface Sample {
  readonly load: Load;
  readonly folder: string;
  readonly perSecond: number;
  /** Of all three members together, for one operation. */
  readonly cpuUs: number;
}

const turns = 10;
const nodes = 100;
const namespace = 'default';

const creates = (clients: number, perTurn: number): Load => ({
  name: `Creates, ${clients} clients`,
  perTurn,
  run: (api, total, prefix) => inParallel(total, clients, (n) => createConfigMap({ api, namespace }, `${prefix}-${n}`)),
});
/** The gets and patches go round this many of the warm-up's objects. */
const hotObjects = 64;
const hotName = (n: number): string => `warm-up-0-0-${n % hotObjects}`;
const gets: Load = {
  name: 'Gets, 32 clients',
  perTurn: 600,
  run: (api, total) => inParallel(total, 32, (n) => getConfigMap({ api, namespace }, hotName(n))),
};
const patches: Load = {
  name: 'Patches, 32 clients',
  perTurn: 300,
  run: (api, total, prefix) =>
    inParallel(total, 32, (n) => patchConfigMap({ api, namespace }, hotName(n), `${prefix}-${n}`)),
};
const warmUps = [creates(32, 300), { ...gets, perTurn: 100 }, { ...patches, perTurn: 100 }];
const requestLoads = [creates(32, 300), creates(256, 600), gets, patches];
const bindingLoads: readonly Load[] = [
  {
    name: 'Pods created and bound',
    perTurn: 500,
    run: (api, total, prefix) => bindPods({ api, namespace }, 'plain', total, prefix),
  },
  {
    name: 'Replicas created and bound',
    perTurn: 500,
    run: (api, total, prefix) => bindReplicas({ api, namespace }, total, prefix),
  },
];

export async function benchBeside(args: string[]): Promise<void> {
  const options = { requests: { type: 'boolean', default: false } } as const;
  const { values, positionals: others } = parseArgs({ args, options, allowPositionals: true });
  const folders = [...new Set([join(import.meta.dirname, '..'), ...others].map((folder) => resolve(folder)))];
  // A checkout builds its bundle in the first command, which must not be a peer.
  for (const folder of folders) execFileSync(commandOf(folder), ['--version']);
  const rounds = sizeFrom('ROUNDS', 5);
  const samples: Sample[] = [];
  for (let round = 0; round < rounds; round += 1)
    samples.push(...(await runRound(rotated(folders, round), values.requests)));
  printTable(
    `medians and ranges of ${rounds} rounds; a ratio divides this checkout's figure by the row's, round by round`,
    ['', 'checkout', 'a second', 'ratio', 'µs of CPU each', 'ratio'],
    [...Map.groupBy(samples, ({ load }) => load)].flatMap(([{ name }, all]) => {
      const byFolder = folders.map((folder) => all.filter((sample) => sample.folder === folder));
      return byFolder.map((own, at) => [name, folders[at] ?? '', ...cellsOf(own, byFolder[0] ?? [])]);
    }),
  );
}

const cellsOf = (own: readonly Sample[], ours: readonly Sample[]): string[] =>
  (['perSecond', 'cpuUs'] as const).flatMap((figure) => {
    const ratios = own.map((sample, round) => (ours[round]?.[figure] ?? NaN) / sample[figure]);
    return [spread(own.map((sample) => sample[figure])), own === ours ? '' : spread(ratios, (each) => each.toFixed(2))];
  });

const commandOf = (folder: string): string => join(folder, 'runtime', 'cli', 'shoal');

const rotated = <T>(items: readonly T[], by: number): T[] => [
  ...items.slice(by % items.length),
  ...items.slice(0, by % items.length),
];

async function runRound(folders: readonly string[], isRequestsOnly: boolean): Promise<Sample[]> {
  const clusters: Cluster[] = [];
  const sides: Side[] = [];
  try {
    for (const folder of folders) {
      const cluster = await startCluster({ peers: 3, runtime: 'process', command: commandOf(folder) });
      clusters.push(cluster);
      sides.push({ folder, cluster, api: await openApi((await cluster.leader()).kubeconfig) });
    }
    await measureEach(sides, warmUps, 'warm-up');
    const samples = await measureEach(sides, requestLoads, 'load');
    if (isRequestsOnly) return samples;
    const bind = ([next, ...rest]: readonly Side[]): Promise<Sample[]> =>
      next ? withFakeNodes(next.api, nodes, () => bind(rest), { keep: true }) : measureEach(sides, bindingLoads, 'pod');
    return [...samples, ...(await bind(sides))];
  } finally {
    for (const { api } of sides) api.close();
    await Promise.all(clusters.map((cluster) => cluster.close()));
  }
}

async function measureEach(sides: readonly Side[], loads: readonly Load[], prefix: string): Promise<Sample[]> {
  const samples: Sample[] = [];
  for (const [at, load] of loads.entries()) samples.push(...(await measure(sides, load, `${prefix}-${at}`)));
  return samples;
}

/** CPU time includes the others' turns, because followers and the garbage collector finish after the last answer. */
async function measure(sides: readonly Side[], load: Load, prefix: string): Promise<Sample[]> {
  const cpuMs = ({ cluster }: Side): number => cpuMsOf(cluster.peers.map((peer) => peer.pid())) ?? NaN;
  const tallies = sides.map((side) => ({ side, cpuBeforeMs: cpuMs(side), elapsedMs: 0 }));
  for (let turn = 0; turn < turns; turn += 1) {
    for (const tally of rotated(tallies, turn)) {
      const startMs = performance.now();
      await load.run(tally.side.api, load.perTurn, `${prefix}-${turn}`);
      tally.elapsedMs += performance.now() - startMs;
    }
  }
  const total = turns * load.perTurn;
  return tallies.map(({ side, cpuBeforeMs, elapsedMs }) => ({
    load,
    folder: side.folder,
    perSecond: (1_000 * total) / elapsedMs,
    cpuUs: (1_000 * (cpuMs(side) - cpuBeforeMs)) / total,
  }));
}
