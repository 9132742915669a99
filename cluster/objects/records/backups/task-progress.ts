// How far a long step of a volume task has got, and the words for it in commands, the status and the dashboard.

import { bytesText, durationText } from '../../values/amounts.ts';

export const progressSteps = ['precopying', 'copying', 'uploading', 'downloading', 'verifying'] as const;

export interface TaskProgress {
  /** `precopying` is a pass over a local volume whose pods still run. */
  readonly step: (typeof progressSteps)[number];
  readonly doneBytes: number;
  readonly totalBytes: number;
  /** At the step's average rate. Null until it has one. */
  readonly leftMs: number | null;
}

/** A task that is in a long step. */
export interface Transfer extends TaskProgress {
  readonly purpose: 'backup' | 'restore point' | 'restore' | 'move';
  /** As `namespace/name`. */
  readonly claim: string;
}

export const transferText = (transfer: Transfer): string =>
  `The ${transfer.purpose} of ${transfer.claim} is ${progressText(transfer)}.`;

/** Describes a task's progress, such as "uploading, 1.2 GiB of 5 GiB, about 3 min left". */
export function progressText(progress: TaskProgress): string {
  const step = progress.step === 'precopying' ? 'copying while the pods run' : progress.step;
  return `${step}, ${amountText(progress)}`;
}

export function amountText({ doneBytes, totalBytes, leftMs }: Omit<TaskProgress, 'step'>): string {
  const amount = `${bytesText(doneBytes)} of ${bytesText(totalBytes)}`;
  if (leftMs === null || doneBytes >= totalBytes) return amount;
  return `${amount}, about ${durationText(Math.max(1000, leftMs))} left`;
}
