// The flags for the kubelet's port and directories, its limits on pods, and image garbage collection.

import { basename, resolve } from 'node:path';
import { Option } from 'commander';
import type { Command } from 'commander';
import { imageLimits } from '../../../cluster/limits/images.ts';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import { mebibytes } from '../../../cluster/objects/values/amounts.ts';
import { standardDirs } from '../../host/kubelet-dirs.ts';
import type { Settings } from '../../peer/settings.ts';
import { between, portMax, WrongCall } from '../terminal/arguments.ts';
import { byteCount } from './resource-flags.ts';

export interface KubeletFlags {
  readonly cloudProvider?: 'external' | 'none';
  readonly kubeletPort?: number;
  readonly kubeletRootDir?: string;
  readonly podLogsDir?: string;
  readonly containerMaxPids?: number;
  readonly ioCost?: 'on' | 'off';
  readonly podVolumeFilesMax?: number;
  readonly imageGcHighThreshold?: number;
  readonly imageGcLowThreshold?: number;
}

type Stored = Pick<
  Settings,
  | 'cloudProvider'
  | 'kubeletPort'
  | 'kubeletRootDir'
  | 'podLogsDir'
  | 'containerMaxPids'
  | 'ioCost'
  | 'podVolumeFilesMax'
  | 'imageGc'
>;

/** The kernel's PID_MAX_LIMIT. */
const pidsMax = 2 ** 22;

const upTo =
  (most: number) =>
  (text: string): number =>
    between(text, 0, most);

export function kubeletFlags(command: Command): Command {
  const { high, low } = imageLimits.thresholds;
  return command
    .addOption(
      new Option(
        '--cloud-provider <name>',
        "with external, a new node waits for a cloud's controller manager, and keeps the addresses that it sets",
      ).choices(['external', 'none']),
    )
    .option(
      '--kubelet-port <port>',
      'where Prometheus scrapes this node; 0 turns it off (default: 10250 if the API is on 6443)',
      upTo(portMax),
    )
    .option(
      '--kubelet-root-dir <dir>',
      `where CSI drivers and device plugins find the kubelet's folders (default: ${standardDirs.kubeletRootDir} if it is free)`,
    )
    .option(
      '--pod-logs-dir <dir>',
      `where pods' logs go; links to them go into "containers" next to it (default: ${standardDirs.podLogsDir} if it is free)`,
    )
    .option(
      '--container-max-pids <count>',
      'the most processes and threads in a container (default: 0, no limit)',
      upTo(pidsMax),
    )
    .addOption(
      new Option(
        '--io-cost <state>',
        'measure the disk of the claims, and share its speed between namespaces; needs cgroup v2 and fio (default: off)',
      ).choices(['on', 'off']),
    )
    .option(
      '--pod-volume-files-max <quantity>',
      "the most that one pod's ConfigMap, Secret, downward API and projected volumes " +
        `may take; 0 lifts the limits (default: ${mebibytes(volumeLimits.podFilesBytesMax)})`,
      byteCount,
    )
    .option(
      '--image-gc-high-threshold <percent>',
      `remove unused images when their disk is this full; 100 turns it off (default: ${high})`,
      upTo(100),
    )
    .option('--image-gc-low-threshold <percent>', `stop removing images at this level (default: ${low})`, upTo(100));
}

export function mergeKubeletFlags(flags: KubeletFlags, known: Stored): Stored {
  const before = known.imageGc ?? imageLimits.thresholds;
  const { imageGcHighThreshold: high = before.high, imageGcLowThreshold: low = before.low } = flags;
  if (low >= high) {
    throw new WrongCall(`--image-gc-low-threshold (${low}) must be less than --image-gc-high-threshold (${high})`);
  }
  const podLogsDir = directory(flags.podLogsDir, known.podLogsDir);
  if (basename(podLogsDir ?? '') === 'containers') {
    throw new WrongCall('--pod-logs-dir can\'t be named "containers", because that folder holds the links to the logs');
  }
  return {
    cloudProvider: flags.cloudProvider === 'none' ? undefined : (flags.cloudProvider ?? known.cloudProvider),
    kubeletRootDir: directory(flags.kubeletRootDir, known.kubeletRootDir),
    podLogsDir,
    kubeletPort: flags.kubeletPort ?? known.kubeletPort,
    containerMaxPids: flags.containerMaxPids ?? known.containerMaxPids,
    ioCost: flags.ioCost === undefined ? known.ioCost : flags.ioCost === 'on' || undefined,
    podVolumeFilesMax: flags.podVolumeFilesMax ?? known.podVolumeFilesMax,
    imageGc: high === before.high && low === before.low ? known.imageGc : { high, low },
  };
}

/** An empty path goes back to the default. */
const directory = (given: string | undefined, known: string | undefined): string | undefined =>
  given === undefined ? known : given === '' ? undefined : resolve(given);
