// The record of a local or replicated volume whose claim and PersistentVolume are gone, and whose data its nodes keep
// for a while. The leader writes all of it, except that each node updates and removes its own holder.

import { objectKey } from '../../../ids.ts';
import type { ObjectKey } from '../../../ids.ts';
import type { ClaimMetadata } from '../../kinds/kept-volumes.ts';
import type { PersistentVolume } from '../../kinds/storage.ts';
import { newborn } from '../../objects.ts';
import type { Birth } from '../../objects.ts';
import { recordResource } from '../../record-kinds.ts';
import type { KubeObject } from '../../types.ts';

export const deletedVolumes = recordResource('deletedvolumes');
/** A record has the name of its PersistentVolume. */
export const deletedVolumeKey = (name: string): ObjectKey => objectKey(deletedVolumes, '', name);

export interface DeletedVolume extends KubeObject {
  /**
   * `releasing`: its PersistentVolume has yet to go, and it has no holders. `wanted`: a claim asks for it. A node may
   * erase data without a quorum, so the volume returns only once a holder has confirmed that it won't.
   */
  readonly phase: 'releasing' | 'kept' | 'wanted' | 'erasing';
  /** The PersistentVolume to create again, without its claim. */
  readonly volume: PersistentVolume;
  readonly claim: FormerClaim;
  /** When the claim was deleted, in RFC 3339. It is only shown, because a wall clock may be wrong. */
  readonly at: string;
  /** The state's revision at the deletion, by which the oldest is found. */
  readonly serial: number;
  /** How long it has been kept, by leaders' monotonic clocks. */
  readonly hours: number;
  /** Its claim was left out of backups, so it is the first to make room. */
  readonly isExpendable: boolean;
  readonly holders: readonly Holder[];
  /** Set if it is the copy of a restore point, and not a deleted claim. It is `releasing` until the point is stored. While it is held, nothing erases it. */
  readonly point?: { readonly name: string; readonly isHeld: boolean };
}

/** The only claim that may have the volume back. An administrator can name another. */
export interface FormerClaim extends ClaimMetadata {
  readonly namespace: string;
  /** A later namespace of the same name may be someone else's. */
  readonly namespaceUid: string;
  readonly name: string;
}

export interface Holder {
  readonly node: string;
  /** The id of a replicated volume's copy. */
  readonly copy?: string;
  /** The volume can go on from this copy. */
  readonly isCurrent: boolean;
  /** What the data takes on the node's disk. Null until the node has measured it. */
  readonly report: { readonly bytes: number; readonly inodes: number } | 'missing' | null;
  /** The node has found the data after it saw that it must not erase it. */
  readonly hasConfirmed?: true;
}

export const newDeletedVolume = (
  fields: Pick<DeletedVolume, 'volume' | 'claim' | 'at' | 'serial'> & Partial<DeletedVolume>,
  birth: Birth,
): DeletedVolume =>
  newborn(
    {
      apiVersion: 'shoal.dev/v1',
      kind: 'DeletedVolume',
      metadata: { name: fields.volume.metadata.name },
      phase: 'releasing' as const,
      hours: 0,
      isExpendable: false,
      holders: [],
      ...fields,
    },
    birth,
  );

export const localHolder = (node: string): Holder => ({ node, isCurrent: true, report: null });

export const holderOn = ({ holders }: DeletedVolume, node: string): Holder | undefined =>
  holders.find((holder) => holder.node === node);

/** For an event. It names neither the claim nor its namespace. */
export const dataText = ({ metadata, at, point }: DeletedVolume): string =>
  point === undefined
    ? `the data of volume ${metadata.name} (deleted at ${at})`
    : `a copy in the restore point ${point.name}`;

/** Whether it may be neither expired nor erased for its room. */
export const isHeld = ({ phase, point }: DeletedVolume): boolean =>
  phase === 'wanted' || (phase === 'kept' && point?.isHeld === true);

/** Whether its data is whole, as far as the cluster knows. */
export function isRecoverable(record: DeletedVolume | null): boolean {
  if (record === null || record.phase === 'erasing') return false;
  return (
    record.phase === 'releasing' || record.holders.some(({ isCurrent, report }) => isCurrent && report !== 'missing')
  );
}

/**
 * The one to give up first: expendable data before any other, and the oldest of the namespace that holds most. So a
 * namespace that deletes much displaces its own data, and not its neighbours'.
 */
export function firstToErase(
  records: readonly DeletedVolume[],
  amountOf: (record: DeletedVolume) => number,
): DeletedVolume | undefined {
  const totals = new Map<string, number>();
  const totalBeside = ({ claim }: DeletedVolume): number => totals.get(claim.namespace) ?? 0;
  for (const record of records) totals.set(record.claim.namespace, totalBeside(record) + amountOf(record));
  return records.toSorted(
    (a, b) =>
      Number(b.isExpendable) - Number(a.isExpendable) ||
      totalBeside(b) - totalBeside(a) ||
      a.serial - b.serial ||
      (a.metadata.name < b.metadata.name ? -1 : 1),
  )[0];
}
