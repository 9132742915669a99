// Judges what the pod reads, and what Shoal overwrites or deletes. Writes are numbered in order, so a block is good if
// it holds at least the last write that was synced.

import { copyOn, writeSet } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Copy, VolumeRecord } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import { superblock } from '../../sim/world/ports/replicated/file-system.ts';
import type { DiskWitness } from '../../sim/world/ports/replicated/file-system.ts';
import { allBlocks, badSector, coldBlock } from '../../sim/world/ports/replicated/store.ts';
import type { CopyFile } from '../../sim/world/ports/replicated/store.ts';
import { volume } from './cluster.ts';
import type { Cluster } from './cluster.ts';
import { count } from './tally.ts';
import type { Check, Exception, Tally } from './tally.ts';

export type Oracle = ReturnType<typeof createOracle>;

export function createOracle(cluster: () => Cluster, tally: Tally, trace: (text: string) => void) {
  /** By block: the last write that was synced, and the last one that was synced or that a mount has found. */
  const synced = allBlocks.map(() => 0);
  const floor = allBlocks.map(() => 0);
  /** By block, the last rot, which may be zeros. */
  const rots = new Map<number, { readonly value: number; readonly atMs: number }>();
  const hadBadSector = new Set<number>();
  /** By block, the write that the owner has given up while a stale copy held it. */
  const givenUp = new Map<number, number>();
  /** When each resync began, by its export. */
  const sessionsMs = new Map<string, number>();
  let lastValue = superblock;
  let fronts = 0;
  /** The order of the latest front that has been mounted. */
  let owner = 0;

  const nowMs = (): number => cluster().clock.nowMs();
  const isRot = (value: number, block: number): boolean =>
    value !== badSector && (value < 0 || rots.get(block)?.value === value);
  const isGood = (file: CopyFile | undefined, block: number): boolean => (file?.blocks[block] ?? -1) >= synced[block];
  const isWhole = (file: CopyFile | undefined): boolean => allBlocks.every((block) => isGood(file, block));
  const files = (): CopyFile[] => cluster().servers.flatMap(({ engine }) => [...engine.files.values()]);

  function except(name: Exception): void {
    trace(`exception: ${name}`);
    count(tally.excepted, name);
  }

  function judge(check: Check, isRight: boolean, what: () => string): void {
    count(tally.judged, check);
    if (!isRight) oracle.failure ??= `${check}: ${what()}`;
  }

  /** From now on, the block's good contents are these. */
  function lower(block: number, value: number): void {
    synced[block] = Math.min(synced[block], Math.max(0, value));
    floor[block] = Math.min(floor[block], Math.max(0, value));
  }

  function judgeRead(reader: string, found: readonly number[], expected: readonly number[]): void {
    const lost = allBlocks.filter((block) => {
      const value = found[block];
      if (value >= expected[block] || value === badSector) return false;
      if (isRot(value, block)) return void except('rot-was-read');
      if (!hadBadSector.has(block) || value < synced[block]) return true;
      if (value > 0) except('unsynced-write-undone');
      lower(block, value);
      return false;
    });
    const [block] = lost;
    const what = (): string => `${reader} found ${found[block]} in block ${block}, instead of ${expected[block]}`;
    judge('synced-writes-survive', lost.length === 0, what);
  }

  function witness(): DiskWitness {
    fronts += 1;
    const order = fronts;
    let known = allBlocks.map(() => 0);
    return {
      formats: () => judge('synced-writes-survive', owner === 0, () => 'the volume was formatted again'),
      mounted(blocks) {
        if (order < owner) return;
        judgeRead('a mount', blocks, floor);
        if (owner === 0) synced[0] = synced[coldBlock] = superblock;
        owner = order;
        for (const block of allBlocks) floor[block] = Math.max(floor[block], blocks[block]);
        known = allBlocks.map(() => 0);
      },
      writes: () => (lastValue += 1),
      caches: () => (lastValue += 1),
      requests: () => () => {},
      acknowledged(block, value) {
        known[block] = value;
        if (order < owner) judge('synced-writes-survive', value <= floor[block], () => 'two mounts take writes');
      },
      flushes() {
        const covered = [...known];
        const losses = oracle.losses;
        return () => {
          oracle.syncedMs = nowMs();
          if (order < owner || losses !== oracle.losses) return;
          for (const block of allBlocks) {
            synced[block] = Math.max(synced[block], covered[block]);
            floor[block] = Math.max(floor[block], covered[block]);
          }
        };
      },
      reads() {
        const expected = known.map((value, block) => Math.max(value, floor[block]));
        return (blocks) => order === owner && judgeRead('a read', blocks, expected);
      },
    };
  }

  /** Why Shoal couldn't know better than to give this copy the primary's rot. Null if it could. */
  function reasonForRot(record: VolumeRecord, copy: Copy, block: number): Exception | null {
    const primary = copyOn(record, record.primary);
    const marks = cluster()
      .hostOf(primary?.node ?? copy.node)
      .engine.stores.get(volume)?.marks;
    const members = writeSet(record).map(cluster().fileOf);
    if (record.phase === 'comparing') {
      if (marks?.get(`c${primary?.base}`)?.has(block)) return 'rot-among-recent-writes';
      const rotten = members.filter((file) => isRot(file?.blocks[block] ?? badSector, block));
      return rotten.length > 1 ? 'rot-won-vote' : null;
    }
    if (copy.session?.resync !== 'hashes') return 'rot-among-recent-writes';
    if (!members.some((file) => isGood(file, block))) return 'rot-copied-unchecked';
    const isEarlier = (rots.get(block)?.atMs ?? 0) < (sessionsMs.get(copy.session.export) ?? 0);
    const isKnown = writeSet(record).some(({ suspect }) => suspect);
    return block === coldBlock && isEarlier && !isKnown ? null : 'rot-copied-despite-comparison';
  }

  function overwrites(file: CopyFile, block: number, value: number, isSaved: boolean): void {
    const { record, fileOf } = cluster();
    const copy = record.copies.find((each) => fileOf(each) === file);
    if (value === 0 && file.blocks[block] >= (givenUp.get(block) ?? Infinity)) {
      givenUp.delete(block);
      except('loss-accepted-despite-stale-copy');
    }
    if (isRot(file.blocks[block], block) && value >= synced[block]) count(tally.judged, 'good-copies-win');
    if (copy === undefined || !isGood(file, block)) return;
    const isLast = !files().some((other) => other !== file && isGood(other, block));
    const what = (): string => `block ${block} on ${copy.node} got ${value} while ${record.phase}`;
    if (value >= synced[block] || !isRot(value, block)) {
      // A resync may send a block that has been written again since it was read.
      return judge('last-version-survives', value >= synced[block] || !isLast, what);
    }
    const isTie = writeSet(record).filter((each) => isGood(fileOf(each), block)).length < 2;
    const reason = isSaved && isTie ? 'saved-by-vote' : reasonForRot(record, copy, block);
    if (reason !== null) except(reason);
    judge(isLast ? 'last-version-survives' : 'good-copies-win', reason !== null, what);
  }

  function deletes(file: CopyFile): void {
    const last = allBlocks.filter((block) => isGood(file, block) && !files().some((other) => isGood(other, block)));
    // Shoal can't know of damage that nothing has read yet.
    const isHidden = (block: number): boolean =>
      cluster().record.copies.some((copy) => {
        const value = cluster().fileOf(copy)?.blocks[block] ?? 0;
        return copy.inSync && (isRot(value, block) || (value === badSector && !copy.unreadable?.includes(block)));
      });
    if (last.some(isHidden)) except('good-copy-deleted');
    judge('last-version-survives', last.every(isHidden), () => `a deleted copy had the last good block ${last}`);
  }

  function judgeOpening(record: VolumeRecord): void {
    const held = writeSet(record).flatMap((copy) => cluster().fileOf(copy) ?? []);
    if (held.length > 0 && held.every(({ isRolledBack }) => isRolledBack) && !isWhole(held[0]))
      oracle.giveUp(held[0], 'rolled-back-copy-alone');
    for (const file of held) file.isRolledBack = false;
    const valuesIn = (block: number): number[] =>
      held.map(({ blocks }) => blocks[block]).filter((value) => value !== badSector && !isRot(value, block));
    const block = allBlocks.find((each) => new Set(valuesIn(each)).size > 1);
    judge('copies-are-equal', block === undefined, () => `block ${block} holds ${valuesIn(block ?? 0)}`);
  }

  const oracle = {
    failure: null as string | null,
    /** When a flush was last acknowledged. */
    syncedMs: -1,
    /** How often writes have been given up. */
    losses: 0,
    judge,
    except,
    isGood,
    isWhole,
    witness,
    overwrites,
    deletes,
    snapshot: ({ blocks }: CopyFile): void => judgeRead('a snapshot', blocks, synced),
    committed(record: VolumeRecord, before: VolumeRecord): void {
      for (const { session } of record.copies)
        if (session?.resync === 'hashes' && !sessionsMs.has(session.export)) sessionsMs.set(session.export, nowMs());
      if (record.phase === 'open' && before.phase === 'marking') judgeOpening(record);
    },
    damaged(block: number, value: number): void {
      if (value === badSector) hadBadSector.add(block);
      else rots.set(block, { value, atMs: nowMs() });
    },
    /** The volume goes on from this file. */
    giveUp(file: CopyFile, why: Exception): void {
      except(why);
      oracle.losses += 1;
      for (const block of allBlocks) lower(block, file.durable[block]);
    },
    acceptLoss(block: number): void {
      const holders = cluster().record.copies.filter((copy) => isGood(cluster().fileOf(copy), block));
      // The pod may have written over it since.
      if (holders.some(({ inSync }) => inSync)) return;
      if (holders.length === 0) except('loss-accepted');
      else givenUp.set(block, synced[block]);
      oracle.losses += 1;
      lower(block, 0);
    },
  };
  return oracle;
}
