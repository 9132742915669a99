// The CSI drivers that have registered on this node.

import { nameErrors } from '../../../cluster/api/resources/shared/names.ts';
import { sameContent } from '../../../cluster/canonical.ts';
import { csiLimits } from '../../../cluster/limits/csi.ts';
import { isBuiltInDriver } from '../../../cluster/objects/kinds/csi.ts';
import type { CsiCapability, RegisteredDriver } from '../../../cluster/ports/csi.ts';
import { watchPlugins } from '../../host/plugin-registry.ts';
import type { PluginInfo } from '../../host/plugin-registry.ts';
import { callDriver } from './driver-calls.ts';
import { capabilityNumbers } from './messages.ts';

export interface Drivers {
  /** Sorted by name. */
  list(): RegisteredDriver[];
  /** Throws if the driver is not registered. */
  endpointOf(name: string): string;
  refresh(name: string): Promise<void>;
  close(): void;
}

interface Instance {
  readonly plugin: PluginInfo;
  driver: RegisteredDriver;
}

export function watchDrivers(dir: string, changed: () => void, log: (line: string) => void): Drivers {
  /** Oldest first. During an upgrade a driver may have two, and the newer one gets the calls. */
  let instances: Instance[] = [];

  function instanceOf(name: string): Instance {
    const instance = instances.findLast(({ plugin }) => plugin.name === name);
    if (instance === undefined) throw new Error(`driver name ${name} not found in the list of registered CSI drivers`);
    return instance;
  }

  const close = watchPlugins({
    dir,
    log,
    type: 'CSIPlugin',
    async register(plugin) {
      const { name, supportedVersions } = plugin;
      if (
        name.length > csiLimits.driverNameLengthMax ||
        nameErrors(name.toLowerCase(), 'subdomain').length > 0 ||
        isBuiltInDriver(name)
      ) {
        throw new Error(`${JSON.stringify(name)} is not a valid name for a CSI driver`);
      }
      if (!supportedVersions.some((version) => /^v?1(\.|$)/.test(version))) {
        throw new Error(
          `CSI driver ${name} supports the versions ${JSON.stringify(supportedVersions)}, but Shoal needs 1.x`,
        );
      }
      const driver = await describe(plugin);
      instances.push({ plugin, driver });
      changed();
    },
    unregister(plugin) {
      instances = instances.filter((each) => each.plugin !== plugin);
      changed();
    },
  });

  return {
    close,
    list: () => [...new Set(instances.map(({ plugin }) => plugin.name))].sort().map((name) => instanceOf(name).driver),
    endpointOf: (name) => instanceOf(name).plugin.endpoint,
    async refresh(name) {
      const instance = instanceOf(name),
        driver = await describe(instance.plugin);
      if (sameContent(driver, instance.driver)) return;
      instance.driver = driver;
      changed();
    },
  };
}

async function describe({ name, endpoint }: PluginInfo): Promise<RegisteredDriver> {
  const { nodeId, volumesMax, topology } = await callDriver(endpoint, 'NodeGetInfo', {});
  if (nodeId === '' || nodeId.length > csiLimits.nodeIdLengthMax) {
    throw new Error(`CSI driver ${name} must give the node an id of 1 to ${csiLimits.nodeIdLengthMax} characters`);
  }
  const offered = (await callDriver(endpoint, 'NodeGetCapabilities', {})).capabilities.map(({ rpc }) => rpc?.type);
  const capabilities = (Object.keys(capabilityNumbers) as CsiCapability[]).filter((each) =>
    offered.includes(capabilityNumbers[each]),
  );
  return { name, nodeId, volumesMax: Math.max(0, volumesMax), topology: topology?.segments ?? {}, capabilities };
}
