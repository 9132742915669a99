// Connects the simulated engines of replicated volumes to each other, to their checks and to their faults.

import { splitKey } from '../../cluster/ids.ts';
import type { PeerId } from '../../cluster/ids.ts';
import type { Change } from '../../cluster/objects/commands.ts';
import { isChecked, isOpen, volumeRecords } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Copy, VolumeRecord } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import { createRandom, hash32 } from '../../cluster/random.ts';
import { list } from '../../cluster/state/query.ts';
import type { State } from '../../cluster/state/state.ts';
import type { Excuse, ExcuseName } from './check/excuses.ts';
import { isHelperPod } from './check/facts/objects.ts';
import type { History } from './check/facts/history.ts';
import type { Report } from './check/oracle.ts';
import { createReplicationCheck } from './check/storage/replicated.ts';
import { createVolumeHealthCheck } from './check/storage/volume-health.ts';
import type { Disks, ReplicationCheck } from './check/storage/replicated.ts';
import type { StorageFault } from './faults/storage.ts';
import type { SimHost } from './ports/containers.ts';
import type { SimScheduler } from './ports/heap.ts';
import { createSimEngine } from './ports/replicated/engine.ts';
import type { SimEngine } from './ports/replicated/engine.ts';
import type { StorageFabric } from './ports/replicated/network.ts';
import { coldBlock, dataBlocks, hashOf } from './ports/replicated/store.ts';
import type { CopyFile } from './ports/replicated/store.ts';

interface Home {
  readonly hostIP: string;
  readonly host: SimHost;
  readonly lost: boolean;
  readonly replaced: boolean;
}

export interface SimReplication
  extends Pick<ReplicationCheck, 'synced' | 'isDisputed' | 'hasLostOnlyCopy' | 'fork'>, Pick<Disks, 'filesOf'> {
  /** Until it is set, no node counts as having been within reach. */
  reachableMs: Disks['reachableMs'];
  /** The volumes that the owner has given up along with a destroyed node, and what excuses each loss. */
  readonly abandoned: Map<string, ExcuseName>;
  /** The engine of a new machine, which replaces any of the same name. */
  engineFor(name: string, id: PeerId, machine: () => Home): SimEngine;
  /** Pods write to the volumes that are mounted from now on, until then. They are idle by default. */
  writeUntil(untilMs: number): void;
  /** On the volumes that are mounted from now on, pods also write files that they never sync. */
  addUnsyncedFiles(): void;
  acknowledged(volume: string): number;
  /** Tells the checks that a user has forced the deletion of the volume's last copy. */
  givenUp(volume: string): void;
  /** Likewise that a user has given up the writes that the node's copy lacks. */
  accepted(node: string, volume: string): void;
  /** Whether the node's copy lacks a synced write, other than by a rollback of its disk. */
  isBehind(node: string, volume: string): boolean;
  committed(changes: readonly Change[]): void;
  /** Returns a function that ends the fault. */
  harm(engine: SimEngine, fault: StorageFault): () => void;
}

export interface ReplicationWorld {
  readonly seed: number;
  readonly scheduler: SimScheduler;
  readonly report: Report;
  passes(from: PeerId, to: PeerId): boolean;
  readonly excuse: Excuse;
  history(): History;
}

const rollbackMs = 7_000;

export function createReplication({
  seed,
  scheduler,
  report,
  excuse,
  passes,
  history,
}: ReplicationWorld): SimReplication {
  const state = (): State => history().state;
  /** With those of machines that have been replaced. */
  const engines = new Map<SimEngine, () => Home>();
  const nodes = new Map<string, { readonly id: PeerId; readonly engine: SimEngine }>();
  const fileOf = (volume: string, { node, id }: Copy): CopyFile | undefined =>
    nodes.get(node)?.engine.files.get(`${volume}/${id}`);
  const filesOf: Disks['filesOf'] = (volume) =>
    [...engines].flatMap(([{ name: node, files, stores }, home]) =>
      [...files].flatMap(([path, file]) => {
        if (!path.startsWith(`${volume}/`)) return [];
        const store = stores.get(volume);
        const key = store?.file === file && store.export !== null ? store.key : undefined;
        return { node, file, key, isGone: home().lost || home().replaced };
      }),
    );
  const reachableMs: Disks['reachableMs'] = (node) => replication.reachableMs(node);
  const later = (ms: number, work: () => void): void => void scheduler.at(scheduler.nowMs() + ms, work);
  const check = createReplicationCheck(report, { excuse, fileOf, filesOf, reachableMs, nowMs: scheduler.nowMs, later }),
    random = createRandom(hash32(seed, 0x7265706c));
  const checkHealth = createVolumeHealthCheck(report, (node, ...mount) =>
    nodes.get(node)?.engine.oldestRequest(...mount),
  );
  /** The faults that wait for a volume to reach a step. */
  const lurking = new Set<(record: VolumeRecord) => void>();
  let writeUntilMs = 0,
    damages = 0;
  let hasUnsyncedFiles = false;
  const fabric: StorageFabric = {
    random,
    damaged: new Map(),
    nowMs: scheduler.nowMs,
    later,
    host: (name) => nodes.get(name)?.engine,
    overwrites: check.overwrites,
    passes(from, to) {
      const a = nodes.get(from)?.id,
        b = nodes.get(to)?.id;
      return a !== undefined && b !== undefined && passes(a, b) && passes(b, a);
    },
  };

  function strike(engine: SimEngine, fault: StorageFault): () => void {
    const { harm } = fault;
    // These would be wasted on a node none of whose volumes takes writes, so they go to another, or wait for one.
    if ((harm === 'damage' || harm === 'torn-write' || harm.startsWith('rollback')) && !takesWrites(engine)) {
      let isOver = false;
      const look = (): void => {
        if (isOver) return;
        const busy = [...nodes.values()].find((node) => takesWrites(node.engine));
        if (busy !== undefined) strike(busy.engine, fault);
        else fabric.later(1_000, look);
      };
      look();
      return () => void (isOver = true);
    }
    switch (harm) {
      case 'store':
      case 'writer':
      case 'front':
        engine.kill(harm);
        break;
      case 'reset':
        engine.powerOff();
        break;
      case 'reset-all':
        for (const node of nodes.values()) node.engine.powerOff();
        break;
      case 'torn-write':
        for (const node of nodes.values()) node.engine.tearWrites();
        break;
      case 'file-system':
        engine.damage('slightly');
        break;
      case 'lost-copy':
        loseCopies(engine);
        break;
      case 'damage':
        damageAndReset(engine);
        break;
      case 'rollback':
        rollBack((node) => node === engine.name, random.chance(1, 2));
        break;
      case 'rollback-others':
        rollBack((node) => node !== engine.name, false);
        break;
      default:
        engine.faults[harm] += 1;
        return () => {
          engine.faults[harm] -= 1;
        };
    }
    return () => {};
  }

  const checkedRecords = (): readonly VolumeRecord[] => list<VolumeRecord>(state(), volumeRecords).filter(isChecked);

  const takesWrites = ({ stores }: SimEngine): boolean =>
    checkedRecords().some(
      (record) => stores.has(record.metadata.name) && isOpen(record) && record.attachment?.report?.state === 'mounted',
    );

  /** Damage spreads from a primary: in a vote after all copies have stopped, or to one copy that returns. */
  function damageAndReset(chosen: SimEngine): void {
    const record = checkedRecords().find((each) => isOpen(each) && chosen.stores.has(each.metadata.name));
    const holders = record?.copies.flatMap(({ node }) => nodes.get(node)?.engine ?? []) ?? [];
    const victim = (random.chance(2, 3) && holders.find(({ name }) => name === record?.primary)) || chosen;
    const others = holders.filter((each) => each !== victim);
    damage(victim);
    // Without a reset, it is left for a comparison to find.
    const resets = [[], holders, others.slice(-1), holders.filter(() => random.chance(2, 3))];
    for (const { powerOff } of resets[random.below(resets.length)] ?? []) fabric.later(1_000, powerOff);
  }

  /** Strikes a block in which the working copies agree, and that none has seen written lately. */
  function damage(engine: SimEngine): void {
    for (const record of checkedRecords()) {
      const { name } = record.metadata;
      const file = engine.stores.get(name)?.file;
      const working = record.copies.filter(({ inSync, role }) => inSync && role === 'member');
      if (file === undefined || !isOpen(record) || !working.some(({ node }) => node === engine.name)) continue;
      // The stores that take a writer's requests share the name of their export.
      const exports = [...nodes.values()].map((node) => node.engine.stores.get(name)?.export);
      const hasMajority = exports.filter((each) => each === engine.stores.get(name)?.export).length >= 3;
      // Damage without a majority excuses later votes, so a degraded volume is often spared.
      if (!hasMajority && record.copies.length >= 3 && random.chance(1, 2)) continue;
      const isGood = (copy: Copy, block: number): boolean =>
        [fileOf(name, copy)?.durable[block], fileOf(name, copy)?.blocks[block]].every(
          (each) => each === file.blocks[block],
        ) &&
        [...(fabric.host(copy.node)?.stores.get(name)?.marks.values() ?? [])].every((blocks) => !blocks.has(block));
      const quiet = [...dataBlocks, coldBlock].filter(
        (block) => (file.blocks[block] ?? 0) > 0 && working.every((copy) => isGood(copy, block)),
      );
      // The program soon writes over any block but the last.
      const block = quiet.at(random.chance(1, 2) ? -1 : random.below(Math.max(1, quiet.length)));
      if (block === undefined) continue;
      const entry = hashOf(file.blocks[block] ?? 0);
      const hasEntries = record.copies.every((copy) => working.includes(copy) && entryOn(name, copy, block) === entry);
      damages += 1;
      file.blocks[block] = file.durable[block] = -damages;
      check.damaged(name, block, hasMajority, hasEntries);
    }
  }

  /** The entry that the copy's store holds and has saved, if the block has not been written since. */
  function entryOn(volume: string, { node }: Copy, block: number): string | null {
    const { table, file } = fabric.host(node)?.stores.get(volume) ?? {};
    if (table === undefined || table.id !== file?.table?.id || table.written.has(block)) return null;
    const entry = table.rows[block]?.entry ?? null;
    return entry === file.table.rows[block]?.entry ? entry : null;
  }

  /** Ticks give a long rollback away, unless the writer or its peer was down. Only a majority can undo a short one. */
  function rollBack(isChosen: (node: string) => boolean, isShort: boolean): void {
    const snapshots = checkedRecords().flatMap(({ metadata, copies }) =>
      copies
        .flatMap((copy) => (isChosen(copy.node) && fileOf(metadata.name, copy)) || [])
        // From before its format, a volume would rightly never mount again.
        .filter(({ durable }) => durable[0] !== 0)
        .map((file) => ({ file, old: { ...file, blocks: [...file.durable], durable: [...file.durable] } })),
    );
    fabric.later(isShort ? random.between(500, 4_000) : rollbackMs, () => {
      for (const node of nodes.values()) node.engine.powerOff();
      const notices = checkedRecords().map((record) => check.rollsBack(record, isShort));
      for (const { file, old } of snapshots) {
        const lostTicks = file.tick.count - (file.tick.epoch === old.tick.epoch ? old.tick.count : 0);
        if (isShort ? old.tick.epoch === file.tick.epoch : lostTicks >= 3 && old.tick !== file.tick)
          Object.assign(file, old, { sizeBytes: file.sizeBytes, isRolledBack: true });
      }
      for (const notice of notices) notice();
    });
  }

  /** Only copies that can be spared, whichever epoch opens next. */
  function loseCopies(engine: SimEngine): void {
    for (const {
      metadata: { name },
      copies,
    } of list<VolumeRecord>(state(), volumeRecords)) {
      const own = copies.find(({ node }) => node === engine.name);
      if (
        own === undefined ||
        copies.filter((copy) => copy !== own && copy.inSync && fileOf(name, copy) !== undefined).length < 2
      )
        continue;
      engine.kill('store', name);
      engine.files.delete(`${name}/${own.id}`);
    }
  }

  const replication: SimReplication = {
    filesOf,
    reachableMs: () => 0,
    abandoned: new Map(),
    synced: check.synced,
    fork: check.fork,
    acknowledged: check.acknowledged,
    givenUp: check.givenUp,
    isDisputed: check.isDisputed,
    hasLostOnlyCopy: check.hasLostOnlyCopy,
    accepted: (node, volume) => check.accepted(volume, nodes.get(node)?.engine.stores.get(volume)?.file),
    isBehind: (node, volume) => check.isBehind(volume, nodes.get(node)?.engine.stores.get(volume)?.file),
    writeUntil(untilMs) {
      writeUntilMs = untilMs;
    },
    addUnsyncedFiles() {
      hasUnsyncedFiles = true;
    },
    engineFor(name, id, machine) {
      const engine = createSimEngine({
        name,
        fabric,
        hostIP: () => machine().hostIP,
        runs: (uid) =>
          machine()
            .host.inspect()
            .containers.some((each) => each.pod.uid === uid && each.state === 'running' && !isHelperPod(each.pod.name)),
        pauseMs: () =>
          scheduler.nowMs() >= writeUntilMs
            ? null
            : random.chance(1, 2)
              ? random.between(5, 100)
              : random.between(100, 2_000),
        hasUnsyncedFiles: () => hasUnsyncedFiles,
        witness: (volume, attachment) => check.witness(name, volume, attachment),
        deletes: (volume, copy, file) => check.deletes(history(), name, volume, copy, file),
      });
      nodes.set(name, { id, engine });
      engines.set(engine, machine);
      return engine;
    },
    committed(changes) {
      check.committed(changes);
      checkHealth(state(), scheduler.nowMs());
      if (lurking.size === 0) return;
      for (const { key, object } of changes) {
        if (splitKey(key).resource === volumeRecords) for (const notice of lurking) notice(object as VolumeRecord);
      }
    },
    harm(engine, fault) {
      if (fault.during === undefined) return strike(engine, fault);
      let end = (): void => {},
        isOver = false;
      const notice = ({ phase, copies, checkpoint }: VolumeRecord): void => {
        const isDue =
          fault.during === 'learning' ? copies.some(({ role }) => role === 'learner') : phase === fault.during;
        if (!isDue || checkpoint === 0) return;
        lurking.delete(notice);
        fabric.later(random.between(0, 60), () => {
          if (!isOver) end = strike(engine, fault);
        });
      };
      lurking.add(notice);
      return () => {
        isOver = true;
        lurking.delete(notice);
        end();
      };
    },
  };
  return replication;
}
