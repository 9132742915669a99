// The devices port of the simulator: every node has a plugin with two devices, and every other node two GPUs.
// Grants outlive the peer.

import type { DriverState } from '../../../cluster/objects/records/nodes/gpus.ts';
import type { DeviceRequest, DevicesEvent, DevicesPort } from '../../../cluster/ports/devices.ts';
import { allocateGpus, asksForGpus, describeGpus, hasSimulatedCards, simulatedCardIds } from './gpus.ts';
import type { SimGpus } from './gpus.ts';
import type { Host, Process } from './surroundings.ts';

export const pluginResource = 'example.com/dongle';

export interface SimDevices {
  open(process: Process): DevicesPort;
  /** Only the first `count` of the machine's devices are healthy from now on. */
  setHealthy(machine: Host, count: number): void;
  /** It has no effect on a machine without GPUs. */
  setDriver(machine: Host, state: DriverState): void;
}

interface Grant extends Pick<DeviceRequest, 'pod' | 'container'> {
  readonly paths: readonly string[];
}

interface Plugin {
  healthy: number;
  grants: readonly Grant[];
  readonly gpus: SimGpus;
  announce(): void;
}

const allPaths = ['/dev/dongle0', '/dev/dongle1'];
const latencyMs = 5;

export function createSimDevices(): SimDevices {
  const plugins = new WeakMap<Host, Plugin>();

  function pluginOf(machine: Host): Plugin {
    const hasCards = hasSimulatedCards(machine.name);
    const gpus: SimGpus = { ids: simulatedCardIds(machine.name, hasCards ? 2 : 0), state: 'ready', grants: [] };
    const plugin = plugins.get(machine) ?? { healthy: allPaths.length, grants: [], gpus, announce() {} };
    plugins.set(machine, plugin);
    return plugin;
  }

  return {
    open({ machine, later, deliver }) {
      const plugin = pluginOf(machine);
      plugin.announce = () =>
        later(0, () => {
          const inventory = { [pluginResource]: { total: allPaths.length, healthy: plugin.healthy } };
          const gpus = describeGpus(plugin.gpus);
          deliver({ type: 'host', port: 'devices', event: { type: 'inventory', inventory, gpus } });
        });
      plugin.announce();
      return {
        allocate(op, request) {
          const event = asksForGpus(request) ? allocateGpus(plugin.gpus, request) : allocate(plugin, request);
          later(latencyMs, () => deliver({ type: 'host', port: 'devices', op, event }));
        },
      };
    },
    setHealthy(machine, count) {
      Object.assign(pluginOf(machine), { healthy: count }).announce();
    },
    setDriver(machine, state) {
      const plugin = pluginOf(machine);
      plugin.gpus.state = state;
      plugin.announce();
    },
  };
}

function allocate(plugin: Plugin, { pod, container, counts, successorOf, livePods }: DeviceRequest): DevicesEvent {
  const count = counts[pluginResource] ?? 0;
  plugin.grants = plugin.grants.filter((grant) => livePods.includes(grant.pod));
  let paths = plugin.grants.find((grant) => grant.pod === pod && grant.container === container)?.paths;
  if (paths === undefined) {
    const isInherited = (grant: Grant): boolean => grant.pod === pod && successorOf.includes(grant.container);
    const taken = plugin.grants.flatMap((grant) => (isInherited(grant) ? [] : grant.paths));
    const inherited = plugin.grants.flatMap((grant) => (isInherited(grant) ? grant.paths : []));
    const free = [...new Set([...inherited, ...allPaths.slice(0, plugin.healthy)])].filter(
      (path) => !taken.includes(path),
    );
    if (free.length < count)
      return { type: 'failed', message: `requested: ${count}, healthy and free: ${free.length}` };
    paths = free.slice(0, count);
    plugin.grants = [...plugin.grants, { pod, container, paths }];
  }
  const devices = paths.map((path) => ({ source: path, target: path, permissions: 'rw' }));
  return { type: 'allocated', access: { devices, env: [], mounts: [], cdiDevices: [], annotations: {} } };
}
