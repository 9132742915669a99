// The kubelet's settings, from the peer's flags and from what the host has.

import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { KubeletSettings } from '../../actors/core/kubelet-settings.ts';
import { mustBeFree } from '../host/free-port.ts';
import { apiPortDefault } from './settings.ts';
import type { Settings } from './settings.ts';
import { capabilitiesOf } from '../../cluster/ports/engine-capabilities.ts';
import { messageOf } from '../../cluster/error-message.ts';
import { uninitializedTaint } from '../../cluster/objects/network/cloud-provider.ts';

const kubeletPortDefault = 10_250;

export async function kubeletSettings(
  dir: string,
  settings: Settings,
  runtime: string,
  warn: (line: string) => void,
): Promise<KubeletSettings> {
  const { containerMaxPids, imageGc, podVolumeFilesMax } = settings;
  const { pidLimits, isolation } = capabilitiesOf(runtime);
  if (!pidLimits && containerMaxPids) {
    throw new Error(`the ${runtime} runtime can't limit PIDs; use Docker, or set --container-max-pids 0`);
  }
  const appArmor = await readFile('/sys/module/apparmor/parameters/enabled', 'utf8').catch(() => '');
  return {
    containerMaxPids,
    imageGc,
    podVolumeFilesMax,
    ...(settings.cloudProvider && { cloudProvider: settings.cloudProvider, taints: [uninitializedTaint] }),
    labelsRole: true,
    listsImages: isolation,
    port: await portOf(settings, warn),
    seccompRoot: resolve(dir, 'seccomp'),
    appArmor: isolation && appArmor.startsWith('Y'),
  };
}

/** 0 means no port. A peer on another API port may share its host with other peers, so it takes none by default. */
async function portOf({ kubeletPort, apiPort, apiHosts }: Settings, warn: (line: string) => void): Promise<number> {
  const port = kubeletPort ?? (apiPort === apiPortDefault ? kubeletPortDefault : 0);
  if (port === 0) return 0;
  if (port === apiPort) throw new Error('--kubelet-port must differ from --api-port');
  try {
    for (const host of apiHosts) await mustBeFree(`${host}:${port}`, "the kubelet's metrics", '--kubelet-port');
    return port;
  } catch (error) {
    // A default must not keep a peer from starting.
    if (kubeletPort !== undefined) throw error;
    warn(messageOf(error));
    return 0;
  }
}
