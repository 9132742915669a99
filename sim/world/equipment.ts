// What the hosts of a run have installed besides the peer. Most runs need none of it.

import type { HostEvent, HostPorts } from '../../cluster/ports/host.ts';
import { createRandom, hash32 } from '../../cluster/random.ts';
import type { Random } from '../../cluster/random.ts';
import type { FaultPlan } from './faults/plan.ts';
import type { Machine } from './machine.ts';
import { createSimCsi } from './ports/csi.ts';
import type { SimCsi } from './ports/csi.ts';
import { createSimDevices } from './ports/devices.ts';
import type { SimDevices } from './ports/devices.ts';
import { createSimGpuUse } from './ports/gpu-use.ts';
import type { SimGpuUse } from './ports/gpu-use.ts';
import type { SimScheduler } from './ports/heap.ts';
import { createSimImageStore } from './ports/image-store.ts';
import type { SimImageStore } from './ports/image-store.ts';
import type { Process, Surroundings } from './ports/surroundings.ts';
import { createSimVolumeTasks } from './ports/volume-tasks.ts';
import type { SimVolumeTasks } from './ports/volume-tasks.ts';

export interface Equipment {
  readonly csi: SimCsi | undefined;
  readonly devices: SimDevices | undefined;
  readonly gpuUse: SimGpuUse | undefined;
  readonly images: SimImageStore | undefined;
  readonly volumeTasks: SimVolumeTasks | undefined;
  /** The ports for the process that is starting on the machine. */
  open(machine: Machine, deliver: (event: HostEvent) => void): HostPorts;
}

/** A scenario may bring its own `givenCsi`. */
export function createEquipment(
  plan: FaultPlan,
  scheduler: SimScheduler,
  surroundings: Surroundings,
  givenCsi?: SimCsi,
): Equipment {
  const installed = plan.setup?.equipment ?? [];
  const randomOf = (salt: number): Random => createRandom(hash32(plan.seed, 0x6571, salt));
  const csi = givenCsi ?? (installed.includes('csi') ? createSimCsi() : undefined);
  const devices = installed.includes('devices') ? createSimDevices() : undefined;
  const gpuUse = devices && createSimGpuUse();
  const images = installed.includes('images') ? createSimImageStore(surroundings, randomOf(1)) : undefined;
  const volumeTasks = installed.includes('restic') ? createSimVolumeTasks(surroundings, randomOf(2)) : undefined;
  return {
    csi,
    devices,
    gpuUse,
    images,
    volumeTasks,
    open(machine, deliver) {
      const run = machine.runs;
      const schedule = (ms: number, work: () => void): void => void scheduler.at(scheduler.nowMs() + ms, work);
      const later: Process['later'] = (ms, work) => schedule(ms, () => machine.life?.run === run && work());
      const process = { machine, later, deliver };
      return {
        ...(csi && { csi: csi.open(machine.name, schedule, deliver) }),
        ...(devices && { devices: devices.open(process) }),
        ...(gpuUse && { gpuUse: gpuUse.open(process) }),
        ...(images && { imageStore: images.open(process) }),
        ...(volumeTasks && { volumeTasks: volumeTasks.open(process) }),
      };
    },
  };
}
