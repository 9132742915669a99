// Ends the daemons and mounts of a stopped peer's replicated volumes. Their copies stay.

import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { removeIfEmpty } from '../../host/ownership.ts';
import { detach, killFront, removeMountPoints } from './attachment.ts';
import { recordedDaemons, removeDaemon } from './daemon.ts';
import { attachmentPaths, namesIn, runDirectory, startedVolumes, volumePaths } from './paths.ts';
import type { VolumePaths } from './paths.ts';
import { removeScopeFiles } from './scope.ts';
import { sealTable } from './table.ts';
import { runningWriter } from './writer.ts';

export async function stopVolumes(dir: string, writeOutMs: number = volumeEngineLimits.writeOutMs): Promise<void> {
  await Promise.all(startedVolumes(dir).map((volume) => stopVolume(volumePaths(dir, volume), writeOutMs)));
  // A reboot leaves mount points that no record names.
  for (const name of namesIn(join(dir, 'attachments'))) {
    const [, volume, id] = /^(\w[\w-]*)\.(\w[\w-]*)$/.exec(name) ?? [];
    if (volume !== undefined && id !== undefined)
      await removeMountPoints(attachmentPaths(volumePaths(dir, volume), id));
  }
  for (const directory of [join(dir, 'attachments'), runDirectory(dir)]) removeIfEmpty(directory);
  removeScopeFiles(dir);
}

async function stopVolume(paths: VolumePaths, writeOutMs: number): Promise<void> {
  // The other stores may be gone already. Then only what the pod has synced is kept, as after a power cut.
  const gently = runningWriter(paths) === null ? null : detach(paths).catch(() => undefined);
  await Promise.race([gently, sleep(writeOutMs, undefined, { ref: false })]);
  await killFront(paths);
  await gently;
  await detach(paths);
  const deadline = AbortSignal.timeout(volumeEngineLimits.tableTimeoutMs);
  await Promise.race([sealTable(paths, deadline).catch(() => undefined), once(deadline, 'abort')]);
  await Promise.all(recordedDaemons(paths.run).map(removeDaemon));
  rmSync(paths.run, { recursive: true, force: true });
}
