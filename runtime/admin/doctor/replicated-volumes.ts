// Checks the engine of replicated volumes. It is optional, so its absence is a problem only where a volume needs it.

import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { defectText } from '../../host/defect.ts';
import type { Defect } from '../../host/defect.ts';
import { startedVolumes, volumePaths } from '../../storage/replicated/paths.ts';
import { runningStore } from '../../storage/replicated/store.ts';
import { engineDefect } from '../../storage/replicated/tools.ts';
import { findingsOf } from './finding.ts';
import type { Finding } from './finding.ts';
import type { Host } from './host.ts';

const { ok, warn, fail } = findingsOf('volumes');

export async function checkReplicatedVolumes(
  dir: string,
  host: Host,
  defect: Defect | null = engineDefect(),
): Promise<Finding> {
  if (defect !== null)
    return startedVolumes(dir).length > 0 ? fail(defect.problem, defect.fix) : ok(`local only: ${defectText(defect)}`);
  const version = /version (\d+)\.(\d+)/.exec((await host.run('qemu-storage-daemon', '--version')) ?? '');
  if (version === null) return warn('qemu-storage-daemon does not run', 'reinstall QEMU');
  const [, major, minor] = version,
    engine = `QEMU ${major}.${minor}`;
  if (Number(major) * 100 + Number(minor) < 702)
    return warn(`replicated volumes need QEMU 7.2, and this is ${engine}`, 'upgrade QEMU');
  const hasNbd = host.exists('/sys/module/nbd') || (await host.run('modprobe', '--dry-run', 'nbd')) !== null;
  if (!hasNbd && !(host.exists('/dev/fuse') && host.exists('/dev/loop-control'))) {
    return warn(
      'pods with replicated volumes need the kernel module nbd, or else fuse and loop',
      "install the kernel's extra modules",
    );
  }
  // RHEL builds QEMU without it.
  if (!hasNbd && (await host.run('qemu-storage-daemon', '--help'))?.includes('fuse') === false) {
    return warn(
      `pods with replicated volumes need the kernel module nbd, because this ${engine} has no FUSE export`,
      "install the kernel's extra modules",
    );
  }
  const { portFirst, portLast } = volumeEngineLimits;
  return ok(`replicated with ${engine} on ${hasNbd ? '/dev/nbd' : 'FUSE'}, using TCP ports ${portFirst}-${portLast}`);
}

/** The ports on which this node serves copies now. */
export const storePorts = (dir: string): number[] =>
  startedVolumes(dir).flatMap((volume) => runningStore(volumePaths(dir, volume))?.address.port ?? []);
