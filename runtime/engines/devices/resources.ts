// The resources that device plugins offer on this node, and the health of their devices.

import { labelKeyErrors } from '../../../cluster/api/resources/shared/names.ts';
import { deviceLimits } from '../../../cluster/limits/devices.ts';
import type { DeviceInventory } from '../../../cluster/ports/devices.ts';
import type { Plugin } from './plugin.ts';

export interface Resource {
  /** Whether each device is healthy, by id. None is while its plugin is away. */
  devices: ReadonlyMap<string, boolean>;
  plugin: Plugin | null;
  /** Runs while the plugin is away. */
  absence?: NodeJS.Timeout;
}

export interface Resources {
  get(name: string): Resource | undefined;
  /** A second plugin for a resource replaces the first, as in a rolling update. Rejects with the reason for a refusal. */
  register(name: string, socket: string): Promise<void>;
  inventory(): DeviceInventory;
  /** The ids of all devices, by resource. */
  ids(): Record<string, string[]>;
  close(): void;
}

/** `known`: what `ids` returned before the peer restarted. */
export function createResources(
  known: Readonly<Record<string, readonly string[]>>,
  changed: () => void,
  log: (line: string) => void,
): Resources {
  const resources = new Map<string, Resource>();
  let isClosed = false;

  /** A resource stays at zero after that, so that its pods wait for the plugin and don't start without their devices. */
  function markAbsent(name: string, ids: Iterable<string>): void {
    const resource: Resource = { devices: new Map([...ids].map((id) => [id, false])), plugin: null };
    resource.absence = setTimeout(() => {
      resource.devices = new Map();
      changed();
    }, deviceLimits.absenceMs).unref();
    resources.set(name, resource);
  }

  async function register(name: string, socket: string): Promise<void> {
    if (
      !name.includes('/') ||
      name.includes('kubernetes.io/') ||
      name.startsWith('requests.') ||
      labelKeyErrors(name).length > 0
    ) {
      throw new Error(`the ResourceName ${JSON.stringify(name)} is invalid`);
    }
    const { connectPlugin } = await import('./plugin.ts');
    if (isClosed) throw new Error('the peer is stopping');
    const before = resources.get(name);
    if (before === undefined && resources.size >= deviceLimits.resourcesMax)
      throw new Error(`a node offers at most ${resources.size} resources`);
    const plugin = connectPlugin(socket),
      resource: Resource = { devices: before?.devices ?? new Map(), plugin };
    const isCurrent = (): boolean => resources.get(name) === resource && !isClosed;
    resources.set(name, resource);
    clearTimeout(before?.absence);
    before?.plugin?.close();
    log(`the device plugin for ${name} has registered`);
    void plugin
      .watch((devices) => {
        resource.devices = devices;
        if (isCurrent()) changed();
      })
      .then((reason) => {
        plugin.close();
        if (!isCurrent()) return;
        log(`warning: lost the device plugin for ${name}, so new pods can't get its devices: ${reason}`);
        markAbsent(name, resource.devices.keys());
        changed();
      });
  }

  for (const [name, ids] of Object.entries(known)) markAbsent(name, ids);
  const mapped = <T>(valueOf: (devices: Resource['devices']) => T): Record<string, T> =>
    Object.fromEntries([...resources].map(([name, { devices }]) => [name, valueOf(devices)]));
  return {
    register,
    get: (name) => resources.get(name),
    inventory: () =>
      mapped((devices) => ({ total: devices.size, healthy: [...devices.values()].filter(Boolean).length })),
    ids: () => mapped((devices) => [...devices.keys()].sort()),
    close() {
      isClosed = true;
      for (const { plugin, absence } of resources.values()) {
        plugin?.close();
        clearTimeout(absence);
      }
    },
  };
}
