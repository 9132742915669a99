// What a container needs to use its GPUs: CDI names for NVIDIA's cards, and device files and their groups for others.

import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { cardsToHold, cardsToShare } from '../../../cluster/objects/records/nodes/gpu-choice.ts';
import { deviceFilesFor, lackOf } from '../../../cluster/objects/records/nodes/gpu-fit.ts';
import { exclusiveGpuResource, sharedGpuResource } from '../../../cluster/objects/kinds/gpu-requests.ts';
import type { GpuNeed } from '../../../cluster/objects/kinds/gpu-requests.ts';
import { noGpus } from '../../../cluster/objects/records/nodes/gpus.ts';
import type { DeviceRequest } from '../../../cluster/ports/devices.ts';
import type { Grant, GrantedAccess } from '../devices/allocator.ts';
import { cdiNameOf } from './cdi-file.ts';
import type { GpuFinder } from './finder.ts';
import type { NvidiaLook } from './nvidia.ts';
import { renderDevices } from './sysfs.ts';

const nothing: GrantedAccess = { env: {}, mounts: [], devices: [], annotations: {}, cdiDevices: [] };

/** A fresh look, with the CDI file checked. Throws unless the cards can be handed over. */
export async function readyNvidia(finder: GpuFinder): Promise<NvidiaLook> {
  const look = await finder.nvidia();
  const { driver, cards } = look;
  const lack = lackOf({ nvidia: 'all' }, { ...noGpus, cards, nvidia: driver });
  if (lack === null) return look;
  throw new Error(`this node has ${lack.what}${driver?.detail ? ` (${driver.detail})` : ''}; see \`shoal status\``);
}

/** `grants` are those of the live pods. Calls must not overlap with any other that hands out NVIDIA's cards. */
export function grantCards(
  resource: string,
  { use, groups }: NvidiaLook,
  request: DeviceRequest,
  grants: readonly Grant[],
): Grant {
  const { pod, container, counts, gpu } = request;
  const all = use.map(({ id }) => id);
  const ids =
    resource === sharedGpuResource
      ? cardsToShare(gpu?.nvidia ?? 'all', use, grants, request)
      : cardsToHold(counts[exclusiveGpuResource] ?? 0, all, grants, request);
  if (typeof ids === 'string') throw new Error(ids);
  const allocation = { ...nothing, cdiDevices: ids.map((id) => ({ name: cdiNameOf(id) })), groups };
  // It belongs to no boot, so a device plugin that takes over allocates these cards anew.
  return { pod, container, resource, ids, allocation, boot: 'none' };
}

/** The part of a need that takes no NVIDIA card. It doesn't wait for NVIDIA's driver. */
export async function otherGpuAccess({ files = [], cdi = [] }: GpuNeed, finder: GpuFinder): Promise<GrantedAccess> {
  const present = files.length === 0 ? [] : (await renderDevices(finder.root)).files;
  const gpus = { ...noGpus, files: present, cdi: finder.gpus()?.cdi ?? [] };
  const lack = lackOf({ files, cdi }, gpus);
  if (lack !== null) throw new Error(`this node has ${lack.what}`);
  const devices = deviceFilesFor(files, gpus);
  // The numbers of `render` and `video` differ from node to node.
  const owners = await Promise.all(devices.map(async ({ source }) => (await stat(join(finder.root, source))).gid));
  const groups = [...new Set(owners)].filter((group) => group !== 0);
  return { ...nothing, devices, cdiDevices: cdi.map((name) => ({ name })), groups };
}
