// Judges what the pod reads, and what Shoal overwrites or deletes. Writes are numbered in order, so a block is good if
// it holds at least the last write that was synced.

import { transferTo } from '../../actors/leader/controllers/volume/replicated/reports.ts';
import {
  comparisonBefore,
  copyOn,
  runOf,
  voters,
  writeSet,
} from '../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Copy, VolumeRecord } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import { superblock } from '../../sim/world/ports/replicated/file-system.ts';
import type { DiskWitness } from '../../sim/world/ports/replicated/file-system.ts';
import { allBlocks, badSector, coldBlock, hashOf, isSavedBeside } from '../../sim/world/ports/replicated/store.ts';
import type { CopyFile } from '../../sim/world/ports/replicated/store.ts';
import { volume } from './cluster.ts';
import type { Cluster } from './cluster.ts';
import { createRestarts } from './restarts.ts';
import { count } from './tally.ts';
import type { Check, Exception, Tally } from './tally.ts';

export type Oracle = ReturnType<typeof createOracle>;

export function createOracle(cluster: () => Cluster, tally: Tally, trace: (text: string) => void) {
  /** By block: the last write that was synced, and the last one that was synced or that a mount has found. */
  const synced = allBlocks.map(() => 0);
  const floor = allBlocks.map(() => 0);
  /** By block, the last write, which may still be on its way. */
  const issued = allBlocks.map(() => 0);
  /** By block, the last rot, which may be zeros. */
  const rots = new Map<number, { readonly value: number; readonly atMs: number }>();
  const hadBadSector = new Set<number>();
  /** By block, the write that the owner has given up while a stale copy held it. */
  const givenUp = new Map<number, number>();
  /** When each resync began, by its export. */
  const sessionsMs = new Map<string, number>();
  /** The blocks that had an entry beside every copy when they rotted, and that the pod has not written since. */
  const guarded = new Set<number>();
  /** The blocks whose good version has been saved, or whose doubt has been reported, since they rotted. */
  const announced = new Set<number>();
  /** The blocks whose rot has been copied to a new or stale copy after a notice. */
  const warned = new Set<number>();
  /** By block, the id of the volume's doubt when the block was damaged. A problem from before says nothing about it. */
  const earlierDoubts = new Map<number, string | undefined>();
  /** The blocks whose last good version Shoal has destroyed. */
  const lost: { readonly block: number; readonly isGuarded: boolean; readonly earlierDoubt?: string }[] = [];
  /** The in-sync copies that were ready, but had no say, when the last tie was given to the primary. */
  let unheard: readonly Copy[] = [];
  /** While a final vote runs, the copies with the orders that it has ended because it could not wait for them. */
  let beforeFinalVote: readonly Copy[] = [];
  /** By export, the resyncs that have sent rot which the comparison before them can show. */
  const doomed = new Set<string>();
  let lastValue = superblock;
  let fronts = 0;
  /** The order of the latest front that has been mounted. */
  let owner = 0;

  const restarts = createRestarts(() => cluster().clock.nowMs());
  const nowMs = (): number => cluster().clock.nowMs();
  const isRot = (value: number, block: number): boolean =>
    value !== badSector && (value < 0 || rots.get(block)?.value === value);
  const isGood = (file: CopyFile | undefined, block: number): boolean => (file?.blocks[block] ?? -1) >= synced[block];
  const isWhole = (file: CopyFile | undefined): boolean => allBlocks.every((block) => isGood(file, block));
  /** Also counts the writes that only a mount has found. */
  const isCurrent = (file: CopyFile | undefined, block: number): boolean => (file?.blocks[block] ?? -1) >= floor[block];
  const files = (): CopyFile[] => cluster().servers.flatMap(({ engine }) => [...engine.files.values()]);

  const isReady = ({ inSync, role, fault, report, node }: Copy): boolean =>
    inSync &&
    role !== 'member' &&
    !fault?.waiting &&
    Boolean(report?.store) &&
    cluster().hostOf(node).presence === 'up';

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
    const wrong = allBlocks.filter((block) => {
      const value = found[block];
      if (value >= expected[block] || value === badSector) return false;
      if (isRot(value, block)) return void except('rot-was-read');
      if (!hadBadSector.has(block) || value < synced[block]) return true;
      if (value > 0) except('unsynced-write-undone');
      lower(block, value);
      return false;
    });
    const [block] = wrong;
    const what = (): string => `${reader} found ${found[block]} in block ${block}, instead of ${expected[block]}`;
    judge('synced-writes-survive', wrong.length === 0, what);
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
      writes(block) {
        guarded.delete(block);
        lastValue += 1;
        issued[block] = lastValue;
        return lastValue;
      },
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
    const isKnown = writeSet(record).some(({ suspect }) => suspect);
    const isAvoidable = block === coldBlock && !isKnown && followsRot(record, copy, copy.session.export);
    return isAvoidable ? null : 'rot-copied-despite-comparison';
  }

  /** Whether this resync began after the cold block's rot. Without tables, it must notice later rot too, and fail. */
  function followsRot(record: VolumeRecord, copy: Copy, name: string): boolean {
    const comparison = record.tables === undefined ? comparisonBefore(record, copy) : null;
    if (comparison !== null && copyOn(record, record.primary)?.report?.hashed === runOf(comparison)) doomed.add(name);
    return (rots.get(coldBlock)?.atMs ?? 0) < (sessionsMs.get(name) ?? 0);
  }

  /** Whether no other copy that could vote backs this file's block. After a power cut, two good copies may differ. */
  function standsAlone(record: VolumeRecord, file: CopyFile, block: number): boolean {
    const { fileOf } = cluster();
    if (record.phase === 'comparing' && unheard.some((each) => isGood(fileOf(each), block))) return false;
    const independent = voters(record).filter(
      ({ suspect, needsComparison }) => suspect !== 'copied' && !needsComparison,
    );
    return independent.filter((each) => fileOf(each)?.blocks[block] === file.blocks[block]).length < 2;
  }

  function followRepairs(record: VolumeRecord, before: VolumeRecord): void {
    for (const { export: name, outcome } of copyOn(record, record.primary)?.report?.transfers ?? [])
      if (doomed.delete(name)) judge('good-copies-win', outcome !== 'synced', () => `the resync ${name} kept rot`);
    if (record.vote?.isFinal !== true) beforeFinalVote = [];
    else if (before.vote?.isFinal !== true) beforeFinalVote = before.copies;
    if (record.vote?.isFinal !== true) unheard = [];
    else if (before.vote?.isFinal !== true && before.vote?.isRunoff !== true) unheard = record.copies.filter(isReady);
  }

  function lackedRoom({ doubt }: VolumeRecord, { id, toSave }: Copy): boolean {
    const order = toSave ?? beforeFinalVote.find((copy) => copy.id === id)?.toSave;
    return doubt?.saved.some(({ copy, name, missed }) => copy === id && name === order?.name && missed > 0) === true;
  }

  function loses(block: number, isGuarded = guarded.has(block)): void {
    trace(`block ${block} is lost`);
    lost.push({ block, isGuarded, earlierDoubt: earlierDoubts.get(block) });
  }

  function judgeSaving(record: VolumeRecord, copy: Copy, file: CopyFile, block: number): void {
    const isSaved = isSavedBeside(file, block) || lackedRoom(record, copy);
    judge('doubts-are-saved', isSaved, () => `block ${block} on ${copy.node} was overwritten unsaved`);
  }

  /** The problem may follow the loss, as when a resync finds damage in what it has sent. */
  function finish(): void {
    const { doubt } = cluster().record;
    for (const { block, isGuarded, earlierDoubt } of lost) {
      const isTold = Boolean(doubt) && doubt?.id !== earlierDoubt;
      if (isTold) except(doubt?.endsAtMs === undefined ? 'lost-with-problem' : 'lost-with-warning');
      else except('lost-unnoticed');
      if (isGuarded) judge('losses-are-announced', isTold, () => `block ${block} was lost silently`);
    }
    if (rots.size > 0 || hadBadSector.size > 0) return;
    count(tally.work, 'runs without damage');
    if (doubt?.endsAtMs !== undefined) except('warning-without-damage');
    judge('no-doubt-without-cause', !doubt || doubt.endsAtMs !== undefined, () => `the causes are ${doubt?.causes}`);
  }

  /** How the owner learns that rot overwrites this copy's good block, if they do. */
  function announcement(record: VolumeRecord, copy: Copy, block: number, isSaved: boolean): Exception | null {
    const isReported = lackedRoom(record, copy);
    if (!isSaved && !isReported) return announced.has(block) ? 'rot-spread-after-notice' : null;
    announced.add(block);
    if (!isSaved) return 'no-room-to-save';
    return record.phase === 'comparing' ? 'saved-by-vote' : 'saved-by-resync';
  }

  /** Whether the block is cold on this copy, and its saved entry matches it. A repair warms a block as any write does. */
  function hasEntry(copy: Copy, block: number): boolean {
    const file = cluster().fileOf(copy);
    const store = cluster().hostOf(copy.node).engine.stores.get(volume);
    const isRecent = [...(store?.marks.values() ?? []), store?.table?.written].some((written) => written?.has(block));
    const tables = [file?.table, store?.table ?? file?.table];
    return !isRecent && tables.every((table) => table?.rows[block].entry === hashOf(synced[block]));
  }

  function zeroes(record: VolumeRecord, copy: Copy, file: CopyFile, block: number): void {
    if (file.blocks[block] < (givenUp.get(block) ?? Infinity)) return;
    givenUp.delete(block);
    except('loss-accepted-despite-stale-copy');
    judgeSaving(record, copy, file, block);
    loses(block, true);
  }

  function losesToRot(record: VolumeRecord, copy: Copy, file: CopyFile, block: number): void {
    loses(block);
    if (guarded.has(block) && record.phase !== 'comparing') judgeSaving(record, copy, file, block);
  }

  function overwrites(file: CopyFile, block: number, value: number, isSaved: boolean): void {
    const { record, fileOf } = cluster();
    const copy = record.copies.find((each) => fileOf(each) === file);
    if (value === 0 && copy !== undefined) zeroes(record, copy, file, block);
    if (isRot(file.blocks[block], block) && value >= synced[block]) {
      count(tally.judged, 'good-copies-win');
      if (guarded.has(block)) count(tally.judged, 'entries-guard-cold-blocks');
    }
    if (copy?.takesDoubtfulFrom && isRot(value, block)) warned.add(block);
    if (copy === undefined || !isGood(file, block)) return;
    const isLast = !files().some((other) => other !== file && isGood(other, block));
    const what = (): string => `block ${block} on ${copy.node} got ${value} while ${record.phase}`;
    if (value >= synced[block] || !isRot(value, block)) {
      // A resync may send a block that has been written again since it was read.
      return judge('last-version-survives', value >= synced[block] || !isLast, what);
    }
    if (isLast) losesToRot(record, copy, file, block);
    const reason =
      announcement(record, copy, block, isSaved && standsAlone(record, file, block)) ??
      reasonForRot(record, copy, block);
    if (guarded.has(block)) judge('entries-guard-cold-blocks', announced.has(block), what);
    if (reason !== null) except(reason);
    judge(isLast ? 'last-version-survives' : 'good-copies-win', reason !== null, what);
  }

  function deletes(file: CopyFile, id: string): void {
    const last = allBlocks.filter((block) => isGood(file, block) && !files().some((other) => isGood(other, block)));
    // Shoal can't know of damage that nothing has read yet.
    const isHidden = (block: number): boolean =>
      cluster().record.copies.some((copy) => {
        const value = cluster().fileOf(copy)?.blocks[block] ?? 0;
        return copy.inSync && (isRot(value, block) || (value === badSector && !copy.unreadable?.includes(block)));
      });
    const hasMissed = cluster().record.doubt?.saved.some(({ copy, missed }) => copy === id && missed > 0) === true;
    for (const block of last.filter((each) => guarded.has(each))) {
      const isSaved = isSavedBeside(file, block) || hasMissed;
      judge('doubts-are-saved', isSaved, () => `the last good block ${block} was deleted unsaved`);
      judge(
        'entries-guard-cold-blocks',
        announced.has(block) || warned.has(block),
        () => `a deleted copy had the last good block ${block}`,
      );
    }
    if (last.some(isHidden)) except('good-copy-deleted');
    for (const block of last) loses(block);
    judge('last-version-survives', last.every(isHidden), () => `a deleted copy had the last good block ${last}`);
  }

  function judgeOpening(record: VolumeRecord): void {
    const held = writeSet(record).flatMap((copy) => cluster().fileOf(copy) ?? []);
    const isOld = allBlocks.some((block) => !isCurrent(held[0], block));
    if (held.length > 0 && held.every(({ isRolledBack }) => isRolledBack) && isOld)
      oracle.giveUp(held[0], 'rolled-back-copy-alone');
    for (const file of held) file.isRolledBack = false;
    const valuesIn = (block: number): number[] =>
      held.map(({ blocks }) => blocks[block]).filter((value) => value !== badSector && !isRot(value, block));
    const block = allBlocks.find((each) => new Set(valuesIn(each)).size > 1);
    judge('copies-are-equal', block === undefined, () => `block ${block} holds ${valuesIn(block ?? 0)}`);
  }

  /** Without rot, a resync may have doubts only if its source can't know what was written while the target was away. */
  function judgeAlarms(record: VolumeRecord, before: VolumeRecord): void {
    const report = copyOn(record, record.primary)?.report;
    if (rots.size > 0 || !report || report.transfers === copyOn(before, record.primary)?.report?.transfers) return;
    for (const { node, export: name, mismatch } of report.transfers) {
      const { session } = copyOn(record, node) ?? {};
      if (session?.export !== name || session.resync !== 'hashes') continue;
      const isExcused = mismatch?.isDamaged === false && restarts.hideWritesFrom(record, node);
      judge('catch-ups-are-quiet', mismatch === undefined || isExcused, () => `the resync of ${node} raised an alarm`);
    }
  }

  function judgeWarnings(record: VolumeRecord, before: VolumeRecord): void {
    if (record.doubt?.endsAtMs === undefined || record.doubt.id === before.doubt?.id) return;
    for (const copy of before.copies) {
      const mismatch = transferTo(before, copy)?.mismatch;
      if (!mismatch?.doubtfulBlocks) continue;
      const isRight = !mismatch.isDamaged && restarts.hideWritesFrom(before, copy.node);
      judge('warnings-follow-crashes', isRight, () => `the resync of ${copy.node} raised only the warning`);
    }
  }

  const oracle = {
    failure: null as string | null,
    /** When a flush was last acknowledged. */
    syncedMs: -1,
    /** How often writes have been given up. */
    losses: 0,
    /** Without those that replace a checkpoint, which a busy writer fails now and then. */
    epochs: 0,
    /** The current epoch is one of those. */
    replacesCheckpoint: false,
    judge,
    except,
    isGood,
    isCurrent,
    isWhole,
    witness,
    overwrites,
    deletes,
    finish,
    snapshot: ({ blocks }: CopyFile): void => judgeRead('a snapshot', blocks, synced),
    committed(record: VolumeRecord, before: VolumeRecord): void {
      for (const { session } of record.copies)
        if (session?.resync === 'hashes' && !sessionsMs.has(session.export)) sessionsMs.set(session.export, nowMs());
      restarts.committed(record, before);
      judgeAlarms(record, before);
      judgeWarnings(record, before);
      followRepairs(record, before);
      const writer = before.attachment?.report;
      const wasBusy = before.phase === 'checkpointing' && writer?.needsEpoch === true && writer.isStalled !== true;
      if (record.epoch > before.epoch) oracle.replacesCheckpoint = wasBusy;
      if (record.epoch > before.epoch && !wasBusy) oracle.epochs += 1;
      if (record.phase === 'open' && before.phase === 'marking') judgeOpening(record);
    },
    damages(block: number, value: number): void {
      earlierDoubts.set(block, cluster().record.doubt?.id);
      if (value === badSector) return void hadBadSector.add(block);
      rots.set(block, { value, atMs: nowMs() });
      announced.delete(block);
      warned.delete(block);
      guarded.delete(block);
      const holders = cluster().record.copies.filter((copy) => copy.inSync || isWhole(cluster().fileOf(copy)));
      if (issued[block] <= synced[block] && holders.length > 1 && holders.every((copy) => hasEntry(copy, block)))
        guarded.add(block);
      count(tally.work, guarded.has(block) ? 'rots with entries' : 'rots without');
    },
    /** One table is enough to raise a doubt, if its copy is the good one. */
    lostTable(): void {
      for (const block of guarded)
        if (files().some((file) => isGood(file, block) && !file.table?.rows[block].entry)) guarded.delete(block);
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
