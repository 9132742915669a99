// What `shoal recover` needs to know of the state: which data the lost nodes had, and which copies may take its place.

import { listAt, textAt, numberAt } from '../objects/fields.ts';
import { resources, createOp, newborn, updateOp } from '../objects/objects.ts';
import type { VolumeRecord } from '../objects/records/volumes/replicated-volume.ts';
import { parseTime } from '../objects/values/time.ts';
import { leftoversOf } from './volumes/leftovers.ts';
import { list, get } from './query.ts';
import { allVolumeHealth, recordOf } from './volumes/replicated-volumes.ts';
import type { VolumeHealth } from './volumes/replicated-volumes.ts';
import type { State } from './state.ts';
import { volumeSummaries } from './volumes/volume-summaries.ts';
import { objectKey } from '../ids.ts';
import { epochOf } from '../log/recover.ts';
import type { Op } from '../objects/commands.ts';
import type { Birth } from '../objects/objects.ts';
import { recordResource } from '../objects/record-kinds.ts';

export const recoverPath = '/shoal/v1/recover';

export interface RecoveryFacts {
  readonly volumes: readonly RecoveryVolume[];
  readonly localVolumes?: readonly VolumeHealth[];
  /** How long ago this member was last up to date with a leader. Null if it hasn't been since it started. */
  readonly ageMs?: number | null;
  /** The latest time that the state records. The lost nodes were last heard then, or later. */
  readonly newestRecordAtMs?: number | null;
  /** When the survivor of the latest recovery had last been up to date. */
  readonly recoveredAsOfMs?: number | undefined;
}

export interface RecoveryVolume extends VolumeHealth {
  /** A recovery has stopped it, and it waits for its owner to accept a copy. */
  readonly isUnconfirmed?: boolean;
  readonly acceptableNodes?: readonly string[];
}

/** `epoch` names the recovery, so that a request that arrives late accepts nothing after the next one. */
export interface AcceptRequest {
  readonly volume: string;
  readonly node: string;
  readonly epoch: number;
}

export function recoveryFacts(state: State): RecoveryFacts {
  const volumes = allVolumeHealth(state).map((volume): RecoveryVolume => {
    const record = recordOf(state, volume.name);
    if (record === null) return volume;
    return { ...volume, isUnconfirmed: Boolean(record.unconfirmed), acceptableNodes: acceptableNodes(state, record) };
  });
  const localVolumes = volumeSummaries(state).filter(({ type, temporary }) => type === 'local' && !temporary);
  const note = get(state, noteKey);
  const recoveredAsOfMs = numberAt(note, 'epoch') === epochOf(state.term) ? numberAt(note, 'asOfMs') : undefined;
  return { volumes, localVolumes, newestRecordAtMs: newestRecordAtMs(state), recoveredAsOfMs };
}

const settings = recordResource('settings');
const noteKey = objectKey(settings, '', 'recovery');

/** Notes how old the state was at a recovery, for an owner who accepts the copies later. */
export function noteRecovery(state: State, note: { epoch: number; asOfMs: number }, birth: Birth): Op {
  const earlier = get(state, noteKey);
  if (earlier !== null) return updateOp(settings, earlier, { ...earlier, ...note });
  return createOp(
    settings,
    newborn({ apiVersion: 'v1', kind: 'Setting', metadata: { name: 'recovery' }, ...note }, birth),
  );
}

/**
 * The nodes whose copies were last known to be in sync and sound, so that they lack only what the lost nodes wrote
 * afterwards. Any other copy may be far older, or half resynced.
 */
export function acceptableNodes(state: State, record: VolumeRecord): readonly string[] {
  const { unconfirmed, metadata } = record;
  if (record.formattedBytes === 0) return [];
  // A lost node has returned with its copy, so the owner has a choice to make.
  if (leftoversOf(state, metadata.name).some(({ node }) => unconfirmed?.lost.includes(node))) return [];
  return record.copies
    .filter(({ node, inSync }) => (unconfirmed ? unconfirmed.kept.includes(node) : inSync))
    .filter(({ suspect, report }) => !suspect && report?.problem?.missing !== true)
    .map(({ node }) => node);
}

/** Entries carry no time, but a pod with a replicated volume renews its Lease every few seconds. */
export function newestRecordAtMs(state: State): number | null {
  const conditions = list(state, resources.nodes).flatMap((node) => listAt(node, 'status.conditions'));
  const times = [
    ...list(state, resources.leases).map((lease) => textAt(lease, 'spec.renewTime')),
    ...list(state, resources.events).map((event) => textAt(event, 'lastTimestamp')),
    ...conditions.map((condition) => textAt(condition, 'lastHeartbeatTime')),
  ].flatMap((text) => parseTime(text) ?? []);
  return times.length === 0 ? null : times.reduce((a, b) => Math.max(a, b));
}
