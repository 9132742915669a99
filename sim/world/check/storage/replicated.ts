// Checks of replicated volumes. They judge what programs were told and what the simulated disks hold, and read a
// record only for what it claims.

import { splitKey } from '../../../../cluster/ids.ts';
import type { Change } from '../../../../cluster/objects/commands.ts';
import { recordKey, volumeRecords, writeSet } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Copy, VolumeRecord } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { claimKey, volumeKey } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume } from '../../../../cluster/objects/kinds/storage.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { DiskWitness } from '../../ports/replicated/file-system.ts';
import { allBlocks, coldBlock, isDamage } from '../../ports/replicated/store.ts';
import type { CopyFile } from '../../ports/replicated/store.ts';
import type { Excuse } from '../excuses.ts';
import type { History } from '../facts/history.ts';
import type { Report } from '../oracle.ts';
import { currentFiles, filesAtHand, isTie, objectionToOpening } from './rollbacks.ts';
import type { Circumstances, PlacedFile, Rollback } from './rollbacks.ts';
import { followSalvages } from './salvages.ts';
import type { Salvages } from './salvages.ts';
import { watchUnsyncedWrites } from './unsynced-writes.ts';
import type { CheckClock, UnsyncedWrites } from './unsynced-writes.ts';

export interface ReplicationCheck extends Pick<Salvages, 'hasLostOnlyCopy'> {
  /** For a front that has just started. */
  witness(node: string, volume: string, attachment: string): DiskWitness;
  deletes(history: History, node: string, volume: string, copy: string, file: CopyFile): void;
  /** A fault is about to put back some of the volume's files. Returns the function to call once it has. */
  rollsBack(record: VolumeRecord, isShort: boolean): () => void;
  /** A user has forced the deletion of the volume's last copy. That excuses one such deletion. */
  givenUp(volume: string): void;
  /** A fault has just damaged this block of one copy. `hasEntries`: every copy had saved an entry for what it held. */
  damaged(volume: string, block: number, hasMajority: boolean, hasEntries: boolean): void;
  /** Whether damage has struck while too few copies were there to outvote it. */
  isDisputed(volume: string): boolean;
  /** The owner has given up the writes that this copy lacks. */
  accepted(volume: string, file: CopyFile | undefined): void;
  /** By block, the last write that was synced or read. */
  synced(volume: string): readonly number[];
  overwrites(volume: string, file: CopyFile, block: number, value: number, isSaved?: boolean): void;
  committed(changes: readonly Change[]): void;
  /** How many writes to the volume have been acknowledged. */
  acknowledged(volume: string): number;
  isBehind(volume: string, file: CopyFile | undefined): boolean;
  /** The cluster goes on without this node, which may go on too. From now on, its mounts have a history of their own. */
  fork(node: string, volume: string): Fork;
}

export interface Fork {
  /** The node has stopped. If it joins again, it shares the cluster's history. */
  end(): void;
  /** This volume starts from the node's copy, so it must have every write that the node has synced. */
  continueAs(volume: string): void;
}

export interface Disks extends Pick<Circumstances, 'reachableMs'>, CheckClock {
  readonly excuse: Excuse;
  fileOf(volume: string, copy: Copy): CopyFile | undefined;
  /** Every file of the volume, whatever its record says. */
  filesOf(volume: string): readonly PlacedFile[];
}

/** Writes are numbered in order, so a later write to a block has a higher value. */
interface Ledger {
  acknowledged: number;
  acknowledgedAtMs: number;
  /** The last one, until an epoch opens. */
  rollback: Rollback | null;
  /** The blocks that have been written since they were last damaged. */
  readonly rewritten: Set<number>;
  /** By block: the last value that was flushed, or found by a mount. */
  readonly floor: number[];
  /** The blocks' durable values (`floor`) from before a `shoal volume salvage` that may still be undone. */
  floorBeforeSalvage?: readonly number[];
  /** By block: what has been written since the last mount. A crash may leave any of these above the floor. */
  written: Set<number>[];
  /** The witness of the latest mount, where that is, and the order in which its front started. */
  owner: {
    readonly witness: DiskWitness;
    readonly where: string;
    readonly order: number;
    readonly unsynced: UnsyncedWrites;
  } | null;
}

/** A damaged block doesn't count as an old one. */
const lacks = (found = 0, wanted = 0): boolean => !isDamage(found) && found < wanted;

const hasDiscardedTable = ({ tables, copies }: VolumeRecord, before: VolumeRecord): boolean =>
  tables !== before.tables ||
  before.copies.some(({ id, rollbacks }) => copies.some((copy) => copy.id === id && copy.rollbacks !== rollbacks));

export function createReplicationCheck(
  report: Report,
  { excuse, fileOf, filesOf, reachableMs, nowMs, later }: Disks,
): ReplicationCheck {
  const ledgers = new Map<string, Ledger>();
  /** By `NODE/VOLUME`. */
  const forks = new Map<string, Ledger>();
  const salvages = followSalvages({ fileOf, filesOf });
  /** The copies whose files have existed. Only a fault can take one away unreported. */
  const created = new Set<string>();
  const disputed = new Set<string>();
  /** The volumes whose entries can show the damage to their cold block, and whose good version has not been saved. */
  const guarded = new Set<string>();
  const forced = new Set<string>();
  /** Epochs whose opening was under way when a rollback cut the power. The next one is judged in their place. */
  const overtaken = new Set<string>();
  let fronts = 0;
  /** Shared by all volumes, so that one's data can't pass for another's. */
  let lastValue = 1;

  function ledgerOf(volume: string): Ledger {
    const ledger = ledgers.get(volume) ?? {
      rollback: null,
      rewritten: new Set(),
      acknowledged: 0,
      acknowledgedAtMs: 0,
      floor: allBlocks.map((block) => (block === coldBlock ? -Infinity : 0)),
      written: allBlocks.map(() => new Set<number>()),
      owner: null,
    };
    ledgers.set(volume, ledger);
    return ledger;
  }

  function witness(node: string, volume: string, attachment: string): DiskWitness {
    const ledger = forks.get(`${node}/${volume}`) ?? ledgerOf(volume),
      where = `${attachment} on ${node}`;
    const order = (fronts += 1);
    /** By block: the last value that this attachment found or had acknowledged. */
    let known = allBlocks.map((block) => (block === coldBlock ? -Infinity : 0));
    const unsynced = watchUnsyncedWrites({ nowMs, later });
    const own: DiskWitness = {
      formats() {
        if (ledger.owner !== null)
          report('formatted-once', `${node} formatted volume ${volume}, which has been mounted before`);
      },
      mounted(blocks) {
        // A mount that a cut has held up may end after its successor's. It has been fenced, so it must not write.
        if (order < (ledger.owner?.order ?? 0)) return excuse('overtaken-mount');
        for (const block of allBlocks) {
          const found = blocks[block] ?? 0,
            floor = ledger.floor[block] ?? 0;
          if (block === coldBlock) continue;
          if (isDamage(found)) excuse('damage-was-read');
          if (isDamage(found)) continue;
          // A salvage may have picked a copy that was still empty.
          if (block === 0 && floor === 0 && ledger.owner !== null) continue;
          if (block === 0 ? found > 0 : found === floor || (found > floor && ledger.written[block]?.has(found)))
            continue;
          report(
            'synced-writes-survive',
            `${where} found write ${found} in block ${block} of volume ${volume}, but write ${floor} was synced or read there`,
          );
        }
        for (const [block, value] of ledger.owner?.unsynced.promised ?? []) {
          if (!lacks(blocks[block], value)) continue;
          report(
            'unsynced-writes-survive',
            `${where} found write ${blocks[block]} in block ${block} of volume ${volume}, but ${ledger.owner?.where} had cached write ${value} for two seconds while the volume kept up`,
          );
        }
        // A read can't tell damage, so that is judged only as it is copied, and after the last comparison.
        known = blocks
          .map((found, block) => (isDamage(found) ? (ledger.floor[block] ?? 0) : found))
          .with(coldBlock, -Infinity);
        ledger.floor.splice(0, blocks.length, ...known);
        Object.assign(ledger, {
          written: allBlocks.map(() => new Set<number>()),
          owner: { witness: own, where, order, unsynced },
        });
      },
      writes(block, value = lastValue + 1) {
        lastValue = Math.max(lastValue, value);
        ledger.rewritten.add(block);
        if (ledger.owner?.witness === own) ledger.written[block]?.add(value);
        return value;
      },
      caches(block, isAttached) {
        lastValue += 1;
        unsynced.wrote(block, lastValue, isAttached);
        return lastValue;
      },
      requests: unsynced.requests,
      acknowledged(block, value) {
        known[block] = value;
        ledger.acknowledged += 1;
        ledger.acknowledgedAtMs = nowMs();
        // A write that every copy took before the fence may be answered late. The next mount has then found it.
        if (ledger.owner?.witness === own || value <= (ledger.floor[block] ?? 0)) return;
        report(
          'one-volume-writer',
          `volume ${volume} acknowledged write ${value} to ${where} after it was mounted as ${ledger.owner?.where}`,
        );
      },
      flushes() {
        const covered = [...known];
        return () =>
          covered.forEach((value, block) => {
            if (value <= (ledger.floor[block] ?? 0)) return;
            if (ledger.owner?.witness === own) ledger.floor[block] = value;
            else
              report(
                'one-volume-writer',
                `volume ${volume} synced write ${value} for ${where} after it was mounted as ${ledger.owner?.where}`,
              );
          });
      },
      reads() {
        const expected = [...known];
        return (blocks) => {
          const block = allBlocks.find((each) => lacks(blocks[each], expected[each]));
          if (block === undefined || ledger.owner?.witness !== own) return;
          report(
            'synced-writes-survive',
            `${where} read write ${blocks[block]} from block ${block} of volume ${volume}, after write ${expected[block]} was acknowledged`,
          );
        };
      },
    };
    return own;
  }

  const isWhole = (volume: string, { blocks }: CopyFile): boolean =>
    ledgerOf(volume).floor.every((value, block) => !lacks(blocks[block], value));

  function giveUpWrites(volume: string, source: CopyFile | undefined, why: Parameters<Excuse>[0]): void {
    if (source === undefined) return;
    if (!isWhole(volume, source)) excuse(why);
    ledgerOf(volume).owner?.unsynced.giveUp();
    // The copy may also hold unflushed writes of an earlier mount.
    source.blocks.forEach((value, block) => ledgerOf(volume).written[block]?.add(value));
    // What a damaged block should hold is no longer known, so any earlier write may come back to it.
    ledgerOf(volume).floor.splice(
      0,
      coldBlock,
      ...source.durable.slice(0, coldBlock).map((value) => Math.max(0, value)),
    );
  }

  const circumstancesOf = (volume: string): Circumstances => ({
    files: filesOf(volume),
    stoppedMs: nowMs() - ledgerOf(volume).acknowledgedAtMs,
    reachableMs,
  });

  /** Judges the files on which an epoch has opened. */
  function endRollback(volume: string, opened: readonly CopyFile[]): void {
    const ledger = ledgerOf(volume);
    const source = opened.find((file) => file.isRolledBack && !isWhole(volume, file));
    if (source !== undefined && ledger.rollback !== null) {
      const objection = objectionToOpening(ledger.rollback, opened, circumstancesOf(volume));
      if (objection === null) giveUpWrites(volume, source, 'all-copies-rolled-back');
      else report('synced-writes-survive', `volume ${volume} opened on rolled-back copies, although ${objection}`);
    }
    ledger.rollback = null;
    for (const file of opened) file.isRolledBack = false;
  }

  /** Gives up one synced write if a good copy is about to lose it in a tie. */
  function allowTie(volume: string, loser: CopyFile, block: number, value: number): void {
    const { rollback, floor } = ledgerOf(volume);
    if (rollback === null || lacks(loser.blocks[block], floor[block]) || !lacks(value, floor[block])) return;
    const isFromRollback = filesOf(volume).some(({ file }) => file.isRolledBack && file.blocks[block] === value);
    if (!isFromRollback || !isTie(rollback, loser, block, circumstancesOf(volume))) return;
    excuse('short-rollback');
    floor[block] = value;
    ledgerOf(volume).owner?.unsynced.giveUp();
  }

  /** Whoever salvages a copy that isn't in sync gives up the writes that it lacks. */
  function beginSalvage({ metadata: { name }, copies: [source] }: VolumeRecord, before: VolumeRecord): void {
    const old = before.copies.find(({ id }) => id === source?.id);
    if (source?.run !== 'salvaged' || old?.inSync === true) return;
    giveUpWrites(name, fileOf(name, source), 'salvaged-stale-copy');
  }

  /**
   * Saves the blocks' durable values (`floor`) when a salvage begins, and restores them if the salvage is undone. A
   * salvage may lose writes, but an undone salvage must lose none.
   */
  function followUndo(record: VolumeRecord, before: VolumeRecord): void {
    const ledger = ledgerOf(record.metadata.name);
    if (record.beforeSalvage && !before.beforeSalvage) ledger.floorBeforeSalvage = [...ledger.floor];
    const isUndone = Boolean(before.beforeSalvage) && record.salvageFailure !== undefined;
    if (isUndone && ledger.floorBeforeSalvage) ledger.floor.splice(0, Infinity, ...ledger.floorBeforeSalvage);
  }

  function checkRecord(record: VolumeRecord, before: VolumeRecord | null): void {
    const {
        metadata: { name },
        epoch,
        primary,
      } = record,
      { floor } = ledgerOf(name);
    const hasOpened = record.phase === 'open' && before?.phase === 'marking' && !overtaken.has(`${name}/${epoch}`);
    for (const copy of record.copies) if (fileOf(name, copy) !== undefined) created.add(`${name}/${copy.id}`);
    if (hasOpened) checkOpening(record);
    if (before !== null) {
      if (hasDiscardedTable(record, before)) guarded.delete(name);
      followUndo(record, before);
      beginSalvage(record, before);
    }
    salvages.committed(record);
    for (const copy of record.copies.filter(({ inSync, node }) => inSync || node === primary)) {
      if (fileOf(name, copy) === undefined && ledgerOf(name).owner !== null) {
        if (created.has(`${name}/${copy.id}`)) excuse('copy-destroyed');
        else report('promotes-in-sync-only', `volume ${name} counts on a copy that ${copy.node} has never had`);
      }
      if (fileOf(name, copy)?.isRolledBack === true) continue;
      const durable = fileOf(name, copy)?.durable,
        block = allBlocks.find((each) => lacks(durable?.[each] ?? Infinity, floor[each]));
      if (block === undefined) continue;
      report(
        'promotes-in-sync-only',
        `the copy of volume ${name} on ${copy.node} is ${copy.node === primary ? 'primary' : 'in sync'} ` +
          `in epoch ${epoch}, but block ${block} holds write ${durable?.[block]} instead of the synced write ${floor[block]}`,
      );
    }
  }

  function checkOpening(record: VolumeRecord): void {
    const {
      metadata: { name },
      epoch,
    } = record;
    endRollback(
      name,
      writeSet(record).flatMap((copy) => fileOf(name, copy) ?? []),
    );
    const members = record.copies.filter(({ role }) => role === 'member');
    const all = members.flatMap((copy) => fileOf(name, copy) ?? []).flatMap(({ blocks, durable }) => [blocks, durable]);
    const sound = allBlocks.filter((block) => block !== coldBlock && !all.some((values) => isDamage(values[block])));
    const contents = all.map((values) => sound.map((block) => values[block]).join());
    // A single copy is not resynced, and so not flushed either.
    if (members.length > 1 && new Set(contents).size > 1)
      report(
        'copies-are-equal',
        `epoch ${epoch} of volume ${name} opened on copies that differ: ${contents.join(' | ')}`,
      );
    if (members.length < record.requiredCopies) {
      report(
        'copies-are-equal',
        `epoch ${epoch} of volume ${name} opened on ${members.length} copies, but writes need ${record.requiredCopies}`,
      );
    }
  }

  /** The node keeps the ledger that its present mount writes to, and the cluster gets a copy. */
  function fork(node: string, volume: string): Fork {
    const ledger = ledgerOf(volume);
    const { floor, written, rewritten } = ledger;
    ledgers.set(volume, { ...ledger, ...structuredClone({ floor, written, rewritten }) });
    forks.set(`${node}/${volume}`, ledger);
    return { end: () => void forks.delete(`${node}/${volume}`), continueAs: (name) => void ledgers.set(name, ledger) };
  }

  return {
    witness,
    fork,
    acknowledged: (volume) => ledgerOf(volume).acknowledged,
    isBehind: (volume, file) => file !== undefined && !file.isRolledBack && !isWhole(volume, file),
    synced: (volume) => [...ledgerOf(volume).floor],
    damaged(volume, block, hasMajority, hasEntries) {
      if (block === coldBlock) guarded.delete(volume);
      if (block === coldBlock && hasEntries) guarded.add(volume);
      ledgerOf(volume).rewritten.delete(block);
      if (!hasMajority) disputed.add(volume);
    },
    isDisputed: (volume) => disputed.has(volume),
    hasLostOnlyCopy: salvages.hasLostOnlyCopy,
    accepted: (volume, file) => giveUpWrites(volume, file, 'salvaged-stale-copy'),
    givenUp: (volume) => void forced.add(volume),
    rollsBack({ metadata: { name: volume }, phase, epoch }, isShort) {
      const ledger = ledgerOf(volume);
      const current = currentFiles(filesOf(volume));
      guarded.delete(volume);
      if (phase === 'marking') overtaken.add(`${volume}/${epoch}`);
      return () => {
        ledger.rollback = {
          good: current.filter((file) => !file.isRolledBack && isWhole(volume, file)),
          isShort: isShort || ledger.rollback?.isShort === true,
        };
      };
    },
    deletes(history, node, volume, id, file) {
      const { state } = history;
      const why = reasonToKeep(history, volume);
      const isLast = isWhole(volume, file) && !filesOf(volume).some((other) => isWhole(volume, other.file));
      if (why !== null && isLast && ledgerOf(volume).owner !== null) {
        if (forced.delete(volume)) excuse('forced-prune');
        else report('volumes-are-kept', `${node} deleted the last good copy of volume ${volume}, although ${why}`);
      }
      if (get<VolumeRecord>(state, recordKey(volume))?.copies.some((copy) => copy.id === id)) {
        report('volumes-are-kept', `${node} deleted its copy of volume ${volume}, which the cluster still counts on`);
      }
    },
    overwrites(volume, file, block, value, isSaved = false) {
      allowTie(volume, file, block, value);
      const isGood = ({ blocks }: CopyFile): boolean => (blocks[block] ?? 0) > 0;
      if (!isDamage(value) || !isGood(file)) return;
      const isCold = block === coldBlock && !ledgerOf(volume).rewritten.has(block);
      // Once the good version has been saved, the damage may spread further.
      if (isCold && guarded.delete(volume) && !isSaved)
        return report('good-copies-win', `damage to volume ${volume} replaced a block that matched its entry, unsaved`);
      const voters = filesAtHand(file, circumstancesOf(volume));
      const seconder = voters.find((other) => other.file !== file && isGood(other.file));
      const damaged = voters.filter((other) => isDamage(other.file.blocks[block]));
      if (seconder === undefined || damaged.length > 1) return excuse('damage-without-majority');
      if (block !== coldBlock && ledgerOf(volume).rewritten.has(block)) return excuse('damage-among-recent-writes');
      report(
        'good-copies-win',
        `damage to block ${block} of volume ${volume} reached a good copy, although the one on ${seconder.node} agreed with that`,
        disputed.has(volume) && 'damage-without-majority',
      );
    },
    committed(changes) {
      for (const { key, type, object, previous } of changes) {
        if (type !== 'DELETED' && splitKey(key).resource === volumeRecords)
          checkRecord(object as VolumeRecord, previous as VolumeRecord | null);
      }
    },
  };
}

/** Why users still expect the volume's data, by its claim and its reclaim policy. */
export function reasonToKeep(history: Pick<History, 'state' | 'lastVersion'>, name: string): string | null {
  const volume = history.lastVersion(volumeKey(name), Infinity) as PersistentVolume | null;
  const { claimRef, persistentVolumeReclaimPolicy } = volume?.spec ?? {};
  if (persistentVolumeReclaimPolicy === 'Retain') return 'its reclaim policy is Retain';
  const claim = get(history.state, claimKey(claimRef?.namespace, claimRef?.name ?? ''));
  return claim !== null && claim.metadata.uid === claimRef?.uid ? `claim ${claim.metadata.name} is bound to it` : null;
}
