// Records in the log how far an attempt has got. A short step writes nothing, and a long one ever more rarely.

import { sameContent } from '../../../cluster/canonical.ts';
import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import { updateOp } from '../../../cluster/objects/objects.ts';
import { volumeTasks, withoutProgress } from '../../../cluster/objects/records/backups/volume-task.ts';
import type { Task } from '../../../cluster/objects/records/backups/volume-task.ts';
import type { PeerServices } from '../../core/services.ts';

/** `latest` gives the task while it belongs to this attempt. Returns the function that stops the reports. */
export function reportProgress(services: PeerServices, session: () => number, latest: () => Task | null): () => void {
  const { clock, host } = services;
  const { progressMsMin, progressMsMax } = volumeTaskLimits;
  let intervalMs: number = progressMsMin;
  let timer = clock.setTimeout(report, intervalMs);

  function report(): void {
    intervalMs = Math.min(progressMsMax, intervalMs + progressMsMin / 10);
    timer = clock.setTimeout(report, intervalMs);
    const task = latest();
    if (task === null) return;
    const progress = host?.ports.volumeTasks?.progress?.(session()) ?? null;
    if (sameContent(progress, task.progress ?? null)) return;
    const next = progress === null ? withoutProgress(task) : { ...task, progress };
    // The next report makes up for one that is refused.
    services.submit([updateOp(volumeTasks, task, next)], null, () => {});
  }

  return () => clock.clearTimeout(timer);
}
