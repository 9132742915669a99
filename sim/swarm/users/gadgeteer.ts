// A user whose pods ask a device plugin for devices, also in init containers, and are deleted with and without grace.
// Others share GPUs or hold them. The devices and the GPUs' driver fail and recover.

import {
  exclusiveGpuResource,
  gpuNeedsAnnotation,
  sharedGpuResource,
} from '../../../cluster/objects/kinds/gpu-requests.ts';
import { pluginResource } from '../../world/ports/devices.ts';
import type { SimDevices } from '../../world/ports/devices.ts';
import type { World } from '../../world/world.ts';
import type { UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { environment, inProject, maybe, post, remove } from './project.ts';

export function startGadgeteer(client: UserClient, world: World, devices: SimDevices, options: UserOptions): void {
  const { random } = client;
  const name = (): string => `gadget-${random.below(2 * world.plan.peers)}`;
  const container = (title: string): object => ({
    name: title,
    image: 'shoal/gadget:1',
    resources: { limits: { [pluginResource]: pick(random, ['1', '1', '2']) } },
  });
  const pod = (): object => ({
    metadata: { name: name() },
    spec: {
      terminationGracePeriodSeconds: random.between(1, 8),
      ...maybe(random, { initContainers: [{ ...container('init'), env: environment({ SIM_EXIT_AFTER_MS: 500 }) }] }, 3),
      containers: [{ ...container('main'), ...maybe(random, { env: environment({ SIM_IGNORE_TERM: 1 }) }) }],
    },
  });

  function gpuPod(): object {
    const resource = pick(random, [sharedGpuResource, sharedGpuResource, exclusiveGpuResource]);
    const nvidia = resource === sharedGpuResource ? pick(random, ['all', 1, 2, ['0'], ['1']]) : undefined;
    const annotations = nvidia === undefined ? {} : { [gpuNeedsAnnotation]: JSON.stringify({ main: { nvidia } }) };
    const limits = { [resource]: nvidia === 2 ? '2' : '1' };
    return {
      metadata: { name: name(), annotations },
      spec: {
        terminationGracePeriodSeconds: random.between(1, 8),
        containers: [{ ...container('main'), resources: { limits } }],
      },
    };
  }

  function breakDevices(): void {
    const machine = pick(random, world.machines);
    if (options.nowMs() >= options.untilMs) return;
    devices.setHealthy(machine, random.below(2));
    client.later(random.between(1_000, 10_000), () => devices.setHealthy(machine, 2));
    devices.setDriver(machine, pick(random, ['late', 'mismatch', 'hung'] as const));
    client.later(random.between(1_000, 10_000), () => devices.setDriver(machine, 'ready'));
    client.later(random.between(10_000, 60_000), breakDevices);
  }

  inProject(client, options, 'gadgets', 'scratch', ({ path, repeat }) => {
    repeat(500, 4_000, () => post(path('pods'), random.chance(1, 2) ? pod() : gpuPod()));
    repeat(1_000, 6_000, () => ({
      ...remove(path(`pods/${name()}`)),
      ...maybe(random, { query: 'gracePeriodSeconds=0' }),
    }));
    breakDevices();
  });
}
