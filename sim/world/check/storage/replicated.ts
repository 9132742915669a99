// Checks of replicated volumes. They judge what programs were told and what the simulated disks hold, and read a
// record only for what it claims.

import { splitKey } from '../../../../cluster/ids.ts';
import type { Change } from '../../../../cluster/objects/commands.ts';
import { recordKey, volumeRecords, voters, writeSet } from '../../../../cluster/objects/replicated-volume.ts';
import type { Copy, VolumeRecord } from '../../../../cluster/objects/replicated-volume.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { DiskWitness } from '../../ports/replicated/file-system.ts';
import { allBlocks, coldBlock, isDamage } from '../../ports/replicated/store.ts';
import type { CopyFile } from '../../ports/replicated/store.ts';
import type { Report } from '../oracle.ts';

export interface ReplicationCheck {
  /** For a front that has just started. */
  witness(node: string, volume: string, attachment: string): DiskWitness;
  deletes(state: State, node: string, volume: string, copy: string): void;
  overwrites(state: State, volume: string, file: CopyFile, block: number, value: number): void;
  committed(changes: readonly Change[]): void;
  /** How many writes to the volume have been acknowledged. */
  acknowledged(volume: string): number;
  isBehind(volume: string, file: CopyFile | undefined): boolean;
}

/** Writes are numbered in order, so a later write to a block has a higher value. */
interface Ledger {
  lastValue: number;
  acknowledged: number;
  /** By block: the last value that was flushed, or found by a mount. */
  readonly floor: number[];
  /** By block: what has been written since the last mount. A crash may leave any of these above the floor. */
  written: Set<number>[];
  /** The witness of the latest mount, where that is, and the order in which its front started. */
  owner: { readonly witness: DiskWitness; readonly where: string; readonly order: number } | null;
}

export function createReplicationCheck(
  report: Report,
  fileOf: (volume: string, copy: Copy) => CopyFile | undefined,
): ReplicationCheck {
  const ledgers = new Map<string, Ledger>();
  let fronts = 0;

  function ledgerOf(volume: string): Ledger {
    const ledger = ledgers.get(volume) ?? {
      lastValue: 1,
      acknowledged: 0,
      floor: allBlocks.map((block) => (block === coldBlock ? -Infinity : 0)),
      written: allBlocks.map(() => new Set<number>()),
      owner: null,
    };
    ledgers.set(volume, ledger);
    return ledger;
  }

  function witness(node: string, volume: string, attachment: string): DiskWitness {
    const ledger = ledgerOf(volume),
      where = `${attachment} on ${node}`;
    const order = (fronts += 1);
    /** By block: the last value that this attachment found or had acknowledged. */
    let known = allBlocks.map((block) => (block === coldBlock ? -Infinity : 0));
    const own: DiskWitness = {
      formats() {
        if (ledger.owner !== null)
          report('formatted-once', `${node} formatted volume ${volume}, which has been mounted before`);
      },
      mounted(blocks) {
        // A mount that a cut has held up may end after its successor's. It has been fenced, so it must not write.
        if (order < (ledger.owner?.order ?? 0)) return;
        for (const block of allBlocks) {
          const found = blocks[block] ?? 0,
            floor = ledger.floor[block] ?? 0;
          if (block === coldBlock) continue;
          if (block === 0 ? found > 0 : found === floor || (found > floor && ledger.written[block]?.has(found)))
            continue;
          report(
            'synced-writes-survive',
            `${where} found write ${found} in block ${block} of volume ${volume}, but write ${floor} was synced or read there`,
          );
        }
        // A read can't tell damage, so the cold block is judged only as it is copied.
        known = blocks.with(coldBlock, -Infinity);
        ledger.floor.splice(0, blocks.length, ...known);
        Object.assign(ledger, {
          written: allBlocks.map(() => new Set<number>()),
          owner: { witness: own, where, order },
        });
      },
      writes(block) {
        ledger.lastValue += 1;
        if (ledger.owner?.witness === own) ledger.written[block]?.add(ledger.lastValue);
        return ledger.lastValue;
      },
      acknowledged(block, value) {
        known[block] = value;
        ledger.acknowledged += 1;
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
          const block = allBlocks.find((each) => (blocks[each] ?? 0) < (expected[each] ?? 0));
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

  /** If every in-sync copy at hand had been rolled back, nothing could tell, and the volume goes on from what they have. */
  function endRollback(record: VolumeRecord): void {
    const { name } = record.metadata;
    const filesOf = (copies: readonly Copy[]): CopyFile[] => copies.flatMap((copy) => fileOf(name, copy) ?? []);
    const sources = filesOf(voters(record));
    if (sources.some(({ isRolledBack }) => isRolledBack) && sources.every(({ isRolledBack }) => isRolledBack)) {
      const ledger = ledgerOf(name);
      ledger.floor.splice(0, coldBlock, ...(sources[0]?.durable.slice(0, coldBlock) ?? []));
    }
    for (const file of filesOf(writeSet(record))) file.isRolledBack = false;
  }

  /** Whoever salvages a copy that isn't in sync gives up the writes that it lacks. */
  function beginSalvage({ metadata: { name }, copies: [source] }: VolumeRecord, before: VolumeRecord): void {
    const old = before.copies.find(({ id }) => id === source?.id);
    if (source?.run !== 'salvaged' || old?.inSync === true) return;
    ledgerOf(name).floor.splice(0, coldBlock, ...(fileOf(name, source)?.durable.slice(0, coldBlock) ?? []));
  }

  function checkRecord(record: VolumeRecord, before: VolumeRecord | null): void {
    const {
        metadata: { name },
        epoch,
        primary,
      } = record,
      { floor } = ledgerOf(name);
    const hasOpened = record.phase === 'open' && before?.phase === 'marking';
    if (hasOpened) endRollback(before);
    if (before !== null) beginSalvage(record, before);
    for (const copy of record.copies.filter(({ inSync, node }) => inSync || node === primary)) {
      if (fileOf(name, copy)?.isRolledBack === true) continue;
      const durable = fileOf(name, copy)?.durable,
        block = allBlocks.find((each) => (durable?.[each] ?? Infinity) < (floor[each] ?? 0));
      if (block === undefined) continue;
      report(
        'promotes-in-sync-only',
        `the copy of volume ${name} on ${copy.node} is ${copy.node === primary ? 'primary' : 'in sync'} ` +
          `in epoch ${epoch}, but block ${block} holds write ${durable?.[block]} instead of the synced write ${floor[block]}`,
      );
    }
    if (!hasOpened) return;
    const members = record.copies.filter(({ role }) => role === 'member');
    const contents = members
      .flatMap((copy) => fileOf(name, copy) ?? [])
      .flatMap(({ blocks, durable }) => [blocks, durable].map((values) => values.slice(0, coldBlock).join()));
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

  return {
    witness,
    acknowledged: (volume) => ledgerOf(volume).acknowledged,
    isBehind: (volume, file) =>
      file !== undefined &&
      !file.isRolledBack &&
      ledgerOf(volume).floor.some((value, block) => (file.blocks[block] ?? 0) < value),
    deletes(state, node, volume, id) {
      if (get<VolumeRecord>(state, recordKey(volume))?.copies.some((copy) => copy.id === id)) {
        report('volumes-are-kept', `${node} deleted its copy of volume ${volume}, which the cluster still counts on`);
      }
    },
    overwrites(state, volume, file, block, value) {
      const record = get<VolumeRecord>(state, recordKey(volume));
      const isGood = (other: CopyFile | undefined): boolean => (other?.blocks[block] ?? 0) > 0;
      if (record === null || !isDamage(value) || !isGood(file)) return;
      const seconder = voters(record).find((copy) => fileOf(volume, copy) !== file && isGood(fileOf(volume, copy)));
      const damaged = voters(record).filter((copy) => isDamage(fileOf(volume, copy)?.blocks[block]));
      if (seconder === undefined || damaged.length > 1) return;
      report(
        'good-copies-win',
        `damage to block ${block} of volume ${volume} reached a good copy, although the one on ${seconder.node} agreed with that`,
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
