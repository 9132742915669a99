// Has drivers mount, unmount and expand volumes, and keeps the records in step.

import type { CsiMount, ExpandCall, MountCall } from '../../../cluster/ports/csi.ts';
import { hasCode } from '../../host/grpc/service.ts';
import { bootId } from '../../host/proc.ts';
import { isMounted, mountsWithin } from '../volumes/mounts.ts';
import { callDriver, mayTakeEffect } from './driver-calls.ts';
import { capabilityOf } from './messages.ts';
import { mountPath, prepareMountPath, removeMountPath } from './mount-paths.ts';
import type { MountRecord, MountRecords } from './records.ts';

export async function inspectMounts(records: readonly MountRecord[]): Promise<CsiMount[]> {
  if (records.length === 0) return [];
  const mounted = new Set(await mountsWithin('/')),
    boot = bootId();
  return records.map(({ endpoint: _, confirmed, ...mount }) => ({
    ...mount,
    isIntact: confirmed?.bootId === boot && (!confirmed.isMountPoint || mounted.has(mount.path)),
  }));
}

export async function mountVolume(
  records: MountRecords,
  endpoint: string,
  kubeletRoot: string,
  call: MountCall,
): Promise<void> {
  const { mount, isInline, readOnly, publishContext, volumeContext, secrets } = call,
    earlier = records.get(mount);
  const path = earlier?.path ?? mountPath(kubeletRoot, call);
  const record: MountRecord = { ...mount, isInline, hasGroup: Boolean(call.access.fileSystem?.group), path, endpoint };
  const isRepublish = earlier !== undefined && (await inspectMounts([earlier]))[0]?.isIntact === true;
  const request = {
    volumeId: mount.volume.handle,
    capability: capabilityOf(call.access),
    publishContext,
    volumeContext,
    secrets,
  };
  try {
    if (!isRepublish) await records.put(record);
    await prepareMountPath(path, call);
    if (mount.pod === null) await callDriver(endpoint, 'NodeStageVolume', { ...request, stagingPath: path });
    else
      await callDriver(endpoint, 'NodePublishVolume', {
        ...request,
        stagingPath: records.get({ ...mount, pod: null })?.path,
        targetPath: path,
        readOnly,
      });
  } catch (error) {
    // A driver that refuses a volume outright might refuse to unmount it too, and the pod could never be deleted.
    if (earlier === undefined && !mayTakeEffect(error) && !(await isMounted(path))) await forget(records, record);
    throw error;
  }
  if (!isRepublish)
    await records.put({ ...record, confirmed: { bootId: bootId(), isMountPoint: await isMounted(path) } });
}

export async function unmountVolume(
  records: MountRecords,
  endpoint: string,
  record: MountRecord,
  timeoutMs?: number,
): Promise<void> {
  const {
    volume: { handle: volumeId },
    pod,
    path,
  } = record;
  // A half-removed mount must not pass for a working one. A full disk is no reason to keep it mounted, though.
  const { confirmed, ...unconfirmed } = record;
  if (confirmed !== undefined) await records.put(unconfirmed).catch(() => undefined);
  try {
    if (pod === null) await callDriver(endpoint, 'NodeUnstageVolume', { volumeId, stagingPath: path }, timeoutMs);
    else await callDriver(endpoint, 'NodeUnpublishVolume', { volumeId, targetPath: path }, timeoutMs);
  } catch (error) {
    if (!hasCode(error, 'NOT_FOUND') || (await isMounted(path))) throw error;
  }
  await forget(records, record);
}

export async function expandVolume(
  records: MountRecords,
  endpoint: string,
  { mount, access, bytes, secrets }: ExpandCall,
): Promise<void> {
  await callDriver(endpoint, 'NodeExpandVolume', {
    volumeId: mount.volume.handle,
    volumePath: records.get(mount)?.path,
    stagingPath: records.get({ ...mount, pod: null })?.path,
    capacity: { requiredBytes: bytes },
    capability: capabilityOf(access),
    secrets,
  });
}

export async function forget(records: MountRecords, record: MountRecord): Promise<void> {
  await removeMountPath(record.path, record.pod);
  await records.remove(record);
}
