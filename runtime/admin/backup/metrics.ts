// The metrics of scheduled backups. Those of the cluster's schedule have a label, and every member reports them.

import type { Family, Labels } from '../../../cluster/metrics.ts';

export interface BackupFigures {
  readonly completeAtMs: number;
  readonly intervalMs: number;
  readonly failures: number;
  readonly isFailing: boolean;
}

export function backupMetrics(figures: BackupFigures, labels: Labels = {}): Family[] {
  const family = (name: string, type: Family['type'], help: string, value: number): Family => ({
    name: `shoal_backup_${name}`,
    type,
    help,
    samples: [{ labels, value }],
  });
  const { completeAtMs, intervalMs, failures, isFailing } = figures;
  return [
    family(
      'last_success_timestamp_seconds',
      'gauge',
      'When the last complete scheduled backup began; 0 if never.',
      Math.floor(completeAtMs / 1000),
    ),
    family('interval_seconds', 'gauge', 'Time between scheduled backups.', intervalMs / 1000),
    family('failures_total', 'counter', 'Scheduled backups that failed or were incomplete.', failures),
    family('failing', 'gauge', '1 if the last scheduled backup failed or was incomplete.', Number(isFailing)),
  ];
}
