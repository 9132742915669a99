// Chooses the copy of a replicated volume that a backup reads.

import type { BackupTask } from '../../objects/records/backups/volume-task.ts';
import type { VolumeRecord } from '../../objects/records/volumes/replicated-volume.ts';
import type { State } from '../state.ts';
import { recordOf, volumeHealth } from '../volumes/replicated-volumes.ts';
import { runningBackups } from './snapshot-order.ts';
import { claimOfTask, isNodeReady } from './volume-tasks.ts';

/** Undefined if no ready node has a good copy. */
export function snapshotNodeFor(state: State, task: BackupTask, record: VolumeRecord): string | undefined {
  return idleNodeFor(state, task, record) ?? goodNodes(state, record)[0];
}

/**
 * The node that can take over a backup whose own copy is no longer fit. A copy may count as in sync until the next
 * epoch finds it behind, so that is common after a failover.
 */
export function substituteNodeFor(state: State, task: BackupTask): string | undefined {
  const record = recordOf(state, claimOfTask(state, task)?.spec.volumeName ?? '');
  if (record === null || !isBeforeSnapshot(task)) return undefined;
  const isFit = currentNodes(record).includes(task.node ?? '') && isNodeReady(state, task.node);
  return isFit ? undefined : idleNodeFor(state, task, record);
}

export const isBeforeSnapshot = ({ phase }: BackupTask): boolean => phase === 'preparing' || phase === 'running';

/** The nodes whose copies have all writes, whether or not they can be read just now. */
export const currentNodes = ({ copies }: VolumeRecord): string[] =>
  copies.filter(({ inSync, suspect }) => inSync && !suspect).map(({ node }) => node);

/** A copy allows one snapshot at a time. That slows its store down, and the primary serves the reads. */
function idleNodeFor(state: State, { claim }: BackupTask, record: VolumeRecord): string | undefined {
  const busy = runningBackups(state).filter((other) => other.claim.uid === claim.uid);
  const idle = goodNodes(state, record).filter((node) => !busy.some((other) => other.node === node));
  return idle.find((node) => node !== record.primary) ?? idle[0];
}

const goodNodes = (state: State, record: VolumeRecord): string[] =>
  volumeHealth(state, record)
    .copies.filter((copy) => copy.state === 'InSync' && isNodeReady(state, copy.node))
    .map(({ node }) => node);
