// The parts of containerd's configuration that Shoal adapts to, as CRI reports them.

import type { CgroupDriver } from '../shared/pod-cgroup.ts';
import type { CriClient } from './client.ts';

export type { CgroupDriver };

export interface DaemonConfig {
  /** Where CRI keeps its containers' files, such as an image's VOLUMEs. */
  readonly rootDir?: string | undefined;
  readonly cniConfDir: string;
  readonly cniBinDirs: readonly string[];
  readonly needsLoopbackPlugin: boolean;
  /** The names of the CNI networks that are loaded. */
  readonly networks: readonly string[];
  /** By runtime handler. The default handler is also listed under ''. */
  readonly cgroupDrivers: ReadonlyMap<string, CgroupDriver>;
}

interface ReportedConfig {
  readonly rootDir?: string;
  /** containerd 2.1 replaced `binDir` with `binDirs`. */
  readonly cni?: { confDir?: string; binDir?: string; binDirs?: string[] | null; useInternalLoopback?: boolean };
  readonly containerd?: {
    defaultRuntimeName?: string;
    runtimes?: Record<string, { options?: { SystemdCgroup?: boolean } | null }>;
  };
}

interface ReportedCni {
  readonly Networks?: { Config: { Name: string } }[] | null;
}

export async function readDaemonConfig(cri: CriClient): Promise<DaemonConfig> {
  const { info } = await cri.call('Status', { verbose: true });
  const { rootDir, cni = {}, containerd = {} } = JSON.parse(info['config'] ?? '{}') as ReportedConfig;
  const { Networks: networks } = JSON.parse(info['cniconfig'] ?? '{}') as ReportedCni;
  const cgroupDrivers = new Map<string, CgroupDriver>(
    Object.entries(containerd.runtimes ?? {}).map(([handler, { options }]) => [
      handler,
      options?.SystemdCgroup === true ? 'systemd' : 'cgroupfs',
    ]),
  );
  cgroupDrivers.set('', cgroupDrivers.get(containerd.defaultRuntimeName ?? '') ?? 'cgroupfs');
  return {
    rootDir,
    cniConfDir: cni.confDir || '/etc/cni/net.d',
    cniBinDirs: cni.binDirs?.length ? cni.binDirs : [cni.binDir || '/opt/cni/bin'],
    needsLoopbackPlugin: cni.useInternalLoopback !== true,
    networks: (networks ?? []).map(({ Config }) => Config.Name),
    cgroupDrivers,
  };
}
