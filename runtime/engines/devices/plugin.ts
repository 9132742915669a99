// The connection to one device plugin.

import { setTimeout as sleep } from 'node:timers/promises';
import { deviceLimits } from '../../../cluster/limits/devices.ts';
import { pluginLimits } from '../../../cluster/limits/plugins.ts';
import { connectGrpc } from '../../host/grpc/client.ts';
import { devicePlugin } from './messages.ts';
import type { Allocation, PluginOptions } from './messages.ts';

export interface Plugin {
  /** Reports each list of devices, with their health, until the plugin is gone. Resolves with the reason. */
  watch(listed: (devices: ReadonlyMap<string, boolean>) => void): Promise<string>;
  /** Empty if the plugin has no preference. */
  prefer(available: readonly string[], required: readonly string[], count: number): Promise<readonly string[]>;
  allocate(ids: readonly string[]): Promise<Allocation>;
  beforeStart(ids: readonly string[]): Promise<void>;
  close(): void;
}

export function connectPlugin(socket: string): Plugin {
  const client = connectGrpc(socket),
    timeoutMs = deviceLimits.callTimeoutMs;
  let options: PluginOptions = { needsPreStart: false, hasPreferences: false },
    isClosed = false;

  async function dial(): Promise<void> {
    for (let dials = 1; ; dials++) {
      try {
        options = await client.call(devicePlugin, 'GetDevicePluginOptions', {}, pluginLimits.registrationTimeoutMs);
        return;
      } catch (error) {
        if (dials === deviceLimits.dialsMax || isClosed) throw error;
        await sleep(pluginLimits.reconnectMs, undefined, { ref: false });
      }
    }
  }

  return {
    watch: (listed) =>
      dial()
        .then(() =>
          client.stream(devicePlugin, 'ListAndWatch', {}, ({ devices }) =>
            listed(new Map(devices.map(({ id, health }) => [id, health === 'Healthy']))),
          ),
        )
        .then(
          (error) => error?.message ?? 'it ended its list of devices',
          (error: Error) => error.message,
        ),
    async prefer(available, required, count) {
      if (!options.hasPreferences) return [];
      const { containers } = await client.call(
        devicePlugin,
        'GetPreferredAllocation',
        { containers: [{ available, required, count }] },
        timeoutMs,
      );
      return containers[0]?.ids ?? [];
    },
    async allocate(ids) {
      const {
        containers: [allocation],
      } = await client.call(devicePlugin, 'Allocate', { containers: [{ ids }] }, timeoutMs);
      if (allocation === undefined) throw new Error('its answer names no container');
      return allocation;
    },
    async beforeStart(ids) {
      if (options.needsPreStart) await client.call(devicePlugin, 'PreStartContainer', { ids }, timeoutMs);
    },
    close() {
      isClosed = true;
      client.close();
    },
  };
}
