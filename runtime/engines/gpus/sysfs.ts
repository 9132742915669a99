// Finds GPUs in /sys and /dev, which answer even while a driver hangs.

import { readdir, readFile, readlink, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { GpuCard } from '../../../cluster/objects/records/nodes/gpus.ts';

const nvidiaVendor = '0x10de';
const vendors = new Map([
  ['0x1002', 'amd'],
  ['0x8086', 'intel'],
]);
/** Their render devices have no hardware of this node behind them. Some have no driver at all. */
const virtualDrivers = /^(virtio.*|vmwgfx|qxl|bochs.*|hyperv.*|vboxvideo|vgem|vkms|evdi|faux_driver|)$/;

const namesIn = async (dir: string): Promise<string[]> => (await readdir(dir).catch(() => [])).sort();
const textOf = async (path: string): Promise<string> => (await readFile(path, 'utf8').catch(() => '')).trim();
const driverOf = async (device: string): Promise<string> =>
  basename(await readlink(join(device, 'driver')).catch(() => ''));

/** Leaves out cards that are set aside for virtual machines. */
export async function nvidiaPciAddresses(root = '/'): Promise<string[]> {
  const dir = join(root, 'sys/bus/pci/devices');
  const addresses: string[] = [];
  for (const address of await namesIn(dir)) {
    const device = join(dir, address);
    if ((await textOf(join(device, 'vendor'))) !== nvidiaVendor) continue;
    const isDisplay = (await textOf(join(device, 'class'))).startsWith('0x03');
    if (isDisplay && (await driverOf(device)) !== 'vfio-pci') addresses.push(address);
  }
  return addresses;
}

export interface RenderDevices {
  /** Without NVIDIA's, which `nvidia-smi` describes better. */
  readonly cards: readonly GpuCard[];
  /** Empty unless the node has a render device that isn't virtual. */
  readonly files: readonly string[];
}

export async function renderDevices(root = '/'): Promise<RenderDevices> {
  const dir = join(root, 'sys/class/drm');
  const present = (await namesIn(join(root, 'dev/dri'))).filter((name) => /^(card|renderD)\d+$/.test(name));
  const cards: GpuCard[] = [];
  let hasHardware = false;
  for (const name of present.filter((each) => each.startsWith('renderD'))) {
    const device = join(dir, name, 'device');
    const driver = await driverOf(device);
    if (virtualDrivers.test(driver)) continue;
    hasHardware = true;
    const vendor = await textOf(join(device, 'vendor'));
    if (vendor === nvidiaVendor) continue;
    const product = await textOf(join(device, 'product_name'));
    cards.push({
      vendor: vendors.get(vendor) ?? driver,
      id: `/dev/dri/${name}`,
      model: product || `${driver} ${await textOf(join(device, 'device'))}`.trim(),
      memoryBytes: Number(await textOf(join(device, 'mem_info_vram_total'))) || undefined,
    });
  }
  if (!hasHardware) return { cards, files: [] };
  const hasKfd = await stat(join(root, 'dev/kfd')).then(Boolean, () => false);
  return { cards, files: [...present.map((name) => `/dev/dri/${name}`), ...(hasKfd ? ['/dev/kfd'] : [])] };
}
