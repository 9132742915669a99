// The devices port of the simulator: every node has a plugin with two devices. Grants outlive the peer.

import type { DeviceRequest, DevicesEvent, DevicesPort } from '../../../cluster/ports/devices.ts';
import type { Host, Process } from './surroundings.ts';

export const pluginResource = 'example.com/dongle';

export interface SimDevices {
  open(process: Process): DevicesPort;
  /** Only the first `count` of the machine's devices are healthy from now on. */
  setHealthy(machine: Host, count: number): void;
}

interface Grant extends Pick<DeviceRequest, 'pod' | 'container'> {
  readonly paths: readonly string[];
}

interface Plugin {
  healthy: number;
  grants: readonly Grant[];
  announce(): void;
}

const allPaths = ['/dev/dongle0', '/dev/dongle1'];
const latencyMs = 5;

export function createSimDevices(): SimDevices {
  const plugins = new WeakMap<Host, Plugin>();

  function pluginOf(machine: Host): Plugin {
    const plugin = plugins.get(machine) ?? { healthy: allPaths.length, grants: [], announce() {} };
    plugins.set(machine, plugin);
    return plugin;
  }

  return {
    open({ machine, later, deliver }) {
      const plugin = pluginOf(machine);
      plugin.announce = () =>
        later(0, () => {
          const inventory = { [pluginResource]: { total: allPaths.length, healthy: plugin.healthy } };
          deliver({ type: 'host', port: 'devices', event: { type: 'inventory', inventory } });
        });
      plugin.announce();
      return {
        allocate(op, request) {
          const event = allocate(plugin, request);
          later(latencyMs, () => deliver({ type: 'host', port: 'devices', op, event }));
        },
      };
    },
    setHealthy(machine, count) {
      Object.assign(pluginOf(machine), { healthy: count }).announce();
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
