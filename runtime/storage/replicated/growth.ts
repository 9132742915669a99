// Grows a mounted volume whose copies have grown: a second front takes over from the first, and the file system fills
// it. Only that last step writes to the volume, and ext4 journals it. Repeating the call completes an interrupted one.

import { rmSync } from 'node:fs';
import { isAlive, send } from '../../host/proc.ts';
import type { ProcessIdentity } from '../../host/proc.ts';
import { requireDevice } from './attachment.ts';
import { readRecord, removeDaemon, updateRecord } from './daemon.ts';
import { EngineError } from './failure.ts';
import { connectNbd, frontDaemon, isFuse, nextFrontDaemon } from './front.ts';
import type { Front } from './front.ts';
import { mappingName, sectorsOf, switchMapping } from './mapping.ts';
import { attachmentPaths } from './paths.ts';
import type { VolumePaths } from './paths.ts';
import { patientTool } from './tools.ts';

const sectorBytes = 512;

export async function growMounted(paths: VolumePaths, sizeBytes: number): Promise<void> {
  const front = requireDevice(paths);
  if (front.phase !== 'mounted') throw new Error('the volume is not mounted');
  if (isFuse(front)) throw new EngineError('refused', 'the kernel has no nbd device for it');
  if (front.mapped === undefined) throw new EngineError('refused', 'it was mounted without the device mapper');
  if (sectorsOf(front.device ?? '') * sectorBytes < sizeBytes) await replaceFront(paths, front, sizeBytes);
  rmSync(`${nextFrontDaemon(paths)}.json`, { force: true });
  await patientTool('resize2fs', front.devicePath).catch(({ message }: Error) => {
    throw new EngineError('refused', message);
  });
  await patientTool('sync', '-f', attachmentPaths(paths, front.attachment).data);
}

async function replaceFront(
  paths: VolumePaths,
  front: ReturnType<typeof requireDevice>,
  sizeBytes: number,
): Promise<void> {
  // One that has started may be in use already.
  if (readRecord<Front>(nextFrontDaemon(paths))?.phase !== 'started') await startNextFront(paths, front, sizeBytes);
  const next = readRecord<Front>(nextFrontDaemon(paths));
  if (!next?.device) throw new Error('the volume was detached meanwhile');
  await switchMapping(mappingName(paths, front.attachment), next.device);
  const { pid, start, device } = next;
  updateRecord<Front & ProcessIdentity>(frontDaemon(paths), { pid, start, device });
  if (isAlive(front)) send(front.pid, 'SIGKILL');
}

async function startNextFront(paths: VolumePaths, front: Front, sizeBytes: number): Promise<void> {
  const daemon = nextFrontDaemon(paths);
  await removeDaemon(daemon);
  try {
    const device = await connectNbd(paths, { ...front, phase: 'starting' }, daemon);
    if (device === null) throw new EngineError('refused', 'the kernel has no free nbd device');
    if (sectorsOf(device) * sectorBytes < sizeBytes) throw new Error('the copies have not grown yet');
    updateRecord<Front>(daemon, { phase: 'started' });
  } catch (error) {
    await removeDaemon(daemon);
    throw error;
  }
}
