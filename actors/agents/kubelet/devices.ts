// The kubelet's side of device plugins: it offers their devices on the Node, and adds them to containers.

import { deviceLimits } from '../../../cluster/limits/devices.ts';
import { quantityValue } from '../../../cluster/objects/quantity.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { ContainerSpec } from '../../../cluster/ports.ts';
import type { DeviceAccess, DeviceInventory, DevicesEvent } from '../../../cluster/ports/devices.ts';
import type { PeerServices, RuntimeResult } from '../../core/services.ts';
import { containerNamed, initContainersOf, roleOf } from '../pod/context.ts';

export interface DeviceManager {
  inventory(): DeviceInventory;
  event(event: DevicesEvent): void;
  /** Calls `next` with the spec and the container's devices, at once if it asks for none. */
  attach(
    pod: Pod,
    spec: ContainerSpec,
    next: (spec: ContainerSpec) => void,
    failed: (result: RuntimeResult) => void,
  ): void;
}

export function createDeviceManager(
  { host }: PeerServices,
  livePods: () => readonly string[],
  changed: () => void,
): DeviceManager {
  let inventory: DeviceInventory = {};
  return {
    inventory: () => inventory,
    event(event) {
      if (event.type !== 'inventory') return;
      inventory = event.inventory;
      changed();
    },
    attach(pod, spec, next, failed) {
      const port = host?.ports.devices;
      if (host === undefined || port === undefined) return next(spec);
      // Other extended resources are patched into the Node, and are only counted.
      const counts = Object.entries(containerNamed(pod, spec.name).resources?.limits ?? {})
        .map(([name, amount]) => [name, quantityValue(String(amount)) ?? 0] as const)
        .filter(([name, count]) => count > 0 && Object.hasOwn(inventory, name));
      if (counts.length === 0) return next(spec);
      const op = host.expect('devices', deviceLimits.allocateTimeoutMs, (reply) => {
        if (reply?.type === 'allocated') return next(withAccess(spec, reply.access));
        const message = reply?.type === 'failed' ? reply.message : 'the device plugin did not answer in time';
        failed({ ok: false, failure: { reason: 'CreateContainerError', message, retry: true } });
      });
      port.allocate(op, {
        pod: pod.metadata.uid,
        container: spec.name,
        counts: Object.fromEntries(counts),
        successorOf: predecessorsOf(pod, spec.name),
        livePods: livePods(),
      });
    },
  };
}

function predecessorsOf(pod: Pod, container: string): string[] {
  const names = initContainersOf(pod).map(({ name }) => name),
    position = names.indexOf(container);
  return (position < 0 ? names : names.slice(0, position)).filter((name) => roleOf(pod, name) === 'init');
}

/** As in Kubernetes, the container's own variables win. */
function withAccess(spec: ContainerSpec, { env, devices, ...access }: DeviceAccess): ContainerSpec {
  return {
    ...spec,
    ...access,
    devices: [...(spec.devices ?? []), ...devices],
    env: [...env.filter(({ name }) => !spec.env.some((own) => own.name === name)), ...spec.env],
  };
}
