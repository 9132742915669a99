// What can happen to the cluster and its disks. Each seed draws a few of the ordinary faults, and has one theme.

import { blankRow } from '../../cluster/objects/records/volumes/hash-table.ts';
import { isOpen } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Copy } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Random } from '../../cluster/random.ts';
import { badSector, coldBlock, dataBlocks } from '../../sim/world/ports/replicated/store.ts';
import { firstSizeBytes } from './cluster.ts';
import type { Cluster, Host } from './cluster.ts';
import type { Oracle } from './oracle.ts';
import { compare, healthOf } from './owner.ts';

export interface Stage {
  readonly cluster: Cluster;
  readonly oracle: Oracle;
  readonly random: Random;
  /** When the last fault that has begun will end. */
  calmAtMs: number;
  /** Whether faults may still begin. */
  isStormy(): boolean;
  trace(text: string): void;
}

type Fault = (stage: Stage, host: Host) => void;

export const pick = <T>(random: Random, items: readonly T[]): T => items[random.below(items.length)];
const shortFaultMsMax = 45_000;
const absenceMs = 270_000;

/** Calls `change` with 1 now, and with -1 when the fault ends. */
function forAWhile(stage: Stage, change: (by: number) => void, forMs?: number): void {
  const { cluster, random, trace } = stage;
  const ms = forMs ?? random.between(200, pick(random, [3_000, 15_000, shortFaultMsMax]));
  stage.calmAtMs = Math.max(stage.calmAtMs, cluster.clock.nowMs() + ms);
  trace(`  for ${ms} ms`);
  change(1);
  cluster.later(ms, () => change(-1));
}

const stopping =
  (kind: 'off' | 'crashed', forMs?: number): Fault =>
  (stage, host) =>
    forAWhile(
      stage,
      (by) => {
        host.faults[kind] += by;
        stage.cluster.applyFaults(host);
      },
      forMs,
    );

const ofEngine =
  (kind: keyof Host['engine']['faults']): Fault =>
  (stage, { engine }) =>
    forAWhile(stage, (by) => void (engine.faults[kind] += by));

function cut(stage: Stage, host: Host, others: readonly Host[]): void {
  const { cuts } = host.faults;
  forAWhile(stage, (by) => {
    for (const { name } of others) if (name !== host.name) cuts[name] = (cuts[name] ?? 0) + by;
  });
}

export function stopPod({ cluster }: Stage): void {
  if (cluster.pod !== null) cluster.pod.isTerminating = true;
  cluster.reconcile();
}

export function isHealthy({ record, servers, shape }: Cluster): boolean {
  const wanted = Math.min(shape.copies, servers.filter(({ presence }) => presence !== 'gone').length);
  const working = record.copies.filter(({ inSync, role }) => inSync && role === 'member');
  return isOpen(record) && record.copies.length === wanted && working.length === wanted;
}

export const isSound = ({ cluster, oracle }: Stage): boolean =>
  isHealthy(cluster) && cluster.record.copies.every((copy) => oracle.isWhole(cluster.fileOf(copy)));

/** The primary has the most to lose. */
export function someCopy({ cluster: { record }, random }: Stage): Copy {
  const primary = record.copies.find(({ node }) => node === record.primary);
  return primary !== undefined && random.chance(1, 2) ? primary : pick(random, record.copies);
}

const power = stopping('off');

export const ordinaryFaults: Readonly<Record<string, Fault>> = {
  power,
  blackout: (stage) => stage.cluster.hosts.forEach((host) => power(stage, host)),
  reboot(stage, host) {
    host.engine.sealStores();
    power(stage, host);
  },
  /** The saved table loses some of its rows, or all. */
  'lost-table'(stage, host) {
    power(stage, host);
    const lostPercent = pick(stage.random, [30, 100]);
    for (const file of host.engine.files.values()) {
      const rows = file.table?.rows.map((row) => (stage.random.chance(lostPercent, 100) ? blankRow : row)) ?? [];
      file.table &&= { id: file.table.id, rows };
    }
    stage.oracle.lostTable();
  },
  crash: stopping('crashed'),
  /** Long enough for the other copies to make entries for what this one misses. */
  absence(stage, host) {
    if (stage.cluster.hosts.some(({ faults }) => faults.crashed > 0)) return;
    stopping('crashed', absenceMs)(stage, host);
  },
  restart(stage, host) {
    if (!stage.cluster.follows(host)) return;
    host.presence = 'restarting';
    stopping('crashed')(stage, host);
  },
  partition: (stage, host) => cut(stage, host, stage.cluster.hosts),
  link: (stage, host) => cut(stage, host, [pick(stage.random, stage.cluster.hosts)]),
  election: ({ cluster }) => void (cluster.leader = null),
  pod: stopPod,
  'scale-down': (stage) =>
    forAWhile(stage, (by) => {
      stage.cluster.scaledDown += by;
      stopPod(stage);
    }),
  cordon: (stage, host) =>
    forAWhile(stage, (by) => {
      host.faults.cordoned += by;
      stage.cluster.reconcile();
    }),
  'full-disk': (stage, { engine }) =>
    forAWhile(stage, (by) => {
      const usedBytes = [...engine.files.values()].reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
      engine.diskBytes = by > 0 ? usedBytes : 2 ** 44;
      stage.cluster.reconcile();
    }),
  'torn-write': ({ cluster }) => cluster.servers.forEach(({ engine }) => engine.tearWrites()),
  store: (_, { engine }) => engine.kill('store'),
  writer: (_, { engine }) => engine.kill('writer'),
  front: (_, { engine }) => engine.kill('front'),
  'bad-disk': ofEngine('bad-disk'),
  'slow-disk': ofEngine('slow-disk'),
  paused: ofEngine('paused'),
  isolated: ofEngine('isolated'),
  compare: ({ cluster }) => compare(cluster),
  /** Every third time, the kernels refuse to grow it while it is mounted, and its pod restarts. */
  grow(stage) {
    const { cluster } = stage;
    cluster.requestedBytes += firstSizeBytes;
    const isRefused = (cluster.requestedBytes / firstSizeBytes) % 3 === 0;
    for (const { engine } of cluster.hosts) engine.growthRefusal = isRefused ? 'the kernel refuses' : null;
    if (isRefused) stopPod(stage);
    cluster.reconcile();
  },
  /** A restore point reads a copy that the status calls good, and delays growth while it is copied. */
  snapshot(stage, host) {
    const { cluster, oracle } = stage;
    const copy = cluster.record.copies.find(({ node }) => node === host.name);
    const file = copy && cluster.fileOf(copy);
    const isGood = healthOf(cluster).copies.some(({ node, state }) => node === host.name && state === 'InSync');
    if (file === undefined || file.isRolledBack || !isGood || !cluster.follows(host)) return;
    oracle.snapshot(file);
    forAWhile(stage, (by) => {
      cluster.copyingPoints += by;
      cluster.reconcile();
    });
  },
};

function damage(stage: Stage, block: number, value: number): void {
  const copy = someCopy(stage);
  const file = stage.cluster.fileOf(copy);
  // A sector that was never written is never read.
  if (file === undefined || file.durable[block] <= 0) return;
  stage.trace(`  block ${block} on ${copy.node} gets ${value}`);
  stage.oracle.damages(block, value);
  file.blocks[block] = file.durable[block] = value;
}

const isIntact = ({ cluster, oracle }: Stage, block: number): boolean =>
  cluster.record.copies.every((copy) => oracle.isCurrent(cluster.fileOf(copy), block));

/** The themes `lasting` and `recovery` have their fault after the others. */
export const diskFaults: Readonly<Record<string, Fault>> = {
  wipe(stage, { engine }) {
    if (!isSound(stage)) return;
    engine.kill('store');
    engine.files.clear();
  },
  /** A block rots on one disk at a time. */
  rot(stage) {
    const { random } = stage;
    const block = random.chance(2, 3) ? coldBlock : pick(random, dataBlocks);
    if (isIntact(stage, block)) damage(stage, block, random.chance(1, 3) ? 0 : -random.between(1, 1e6));
  },
  /** Every mount reads block 0, and nothing but Shoal reads the cold block. Now and then a second disk fails there. */
  sector(stage) {
    const { random } = stage;
    const outdated = dataBlocks.filter((each) => !isIntact(stage, each));
    // The pod is stopped, or it would soon write over a block that a stale copy can't give.
    if (outdated.length > 0 && !isHealthy(stage.cluster) && random.chance(1, 3)) {
      ordinaryFaults['scale-down'](stage, stage.cluster.hosts[0]);
      return void stage.cluster.later(2_000, () => damage(stage, pick(random, outdated), badSector));
    }
    const block = pick(random, [0, coldBlock, coldBlock, pick(random, dataBlocks)]);
    if (isIntact(stage, block) || random.chance(1, 8)) damage(stage, block, badSector);
  },
  /** Far enough for the ticks to show it. */
  rollback(stage) {
    const { cluster, random } = stage;
    const copy = someCopy(stage);
    const file = cluster.fileOf(copy);
    if (file === undefined || !isSound(stage)) return;
    const old = structuredClone(file);
    cluster.later(random.between(10_000, 30_000), () => {
      const lostTicks = file.tick.count - (file.tick.epoch === old.tick.epoch ? old.tick.count : 0);
      if (!stage.isStormy() || !isSound(stage) || lostTicks < 3 || file.sizeBytes !== old.sizeBytes) return;
      stage.trace(`the disk of ${copy.node} is rolled back`);
      for (const host of random.chance(1, 2) ? cluster.hosts : [cluster.hostOf(copy.node)]) power(stage, host);
      Object.assign(file, old, { blocks: [...old.durable], isRolledBack: true });
    });
  },
};
