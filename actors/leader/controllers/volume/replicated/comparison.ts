// Runs a requested comparison of a volume's copies. It starts at a checkpoint, so that little has to be skipped.

import { comparisonRun, copyOn, writeSet } from '../../../../../cluster/objects/replicated-volume.ts';
import type { VolumeRecord } from '../../../../../cluster/objects/replicated-volume.ts';

export function startComparison(record: VolumeRecord): VolumeRecord {
  const { comparison, checkpoint } = record;
  if (comparison?.state !== 'requested') return record;
  return { ...record, comparison: { ...comparison, state: 'running', since: checkpoint } };
}

export function finishComparison(record: VolumeRecord): VolumeRecord {
  const { comparison } = record;
  if (comparison?.state === 'requested' && record.phase === 'blocked') {
    return {
      ...record,
      comparison: { ...comparison, state: 'failed', message: 'too few copies are in sync and within reach' },
    };
  }
  if (comparison?.state !== 'running') return record;
  const reported =
    copyOn(record, record.primary)?.report?.compared.filter(({ id }) => id === comparisonRun(record)) ?? [];
  if (reported.length < writeSet(record).length - 1) return record;
  const failed = reported.find(({ failure }) => failure !== null);
  if (failed !== undefined) {
    return { ...record, comparison: { ...comparison, state: 'failed', message: `${failed.node}: ${failed.failure}` } };
  }
  const results = reported.map(({ node, differingBytes, skippedBytes }) => ({ node, differingBytes, skippedBytes }));
  return { ...record, comparison: { ...comparison, state: 'done', results } };
}
