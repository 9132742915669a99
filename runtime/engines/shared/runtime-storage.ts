// Measures the disk use of containers in each runtime, for storage limits and disk pressure.

import { readFile, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type Dockerode from 'dockerode';
import { pressureLimits } from '../../../cluster/limits/pressure.ts';
import { diskUsage } from '../../host/disk-usage.ts';
import type { DiskShare, DiskUnit, RuntimeStorage } from '../../host/pressure.ts';

export interface DockerInfo {
  readonly DockerRootDir?: string;
  readonly DriverStatus?: readonly (readonly string[])[] | null;
  readonly Containerd?: { readonly Address?: string; readonly Namespaces?: { readonly Containers?: string } };
}

interface DockerContainer {
  readonly LogPath: string;
  readonly SizeRw?: number;
  readonly GraphDriver?: { readonly Data?: object | null } | null;
  readonly Mounts?: readonly { readonly Type?: string; readonly Source: string }[];
}

/** `runtimeDir` holds the termination messages. */
export function dockerStorage(docker: Dockerode, runtimeDir: string = ''): RuntimeStorage {
  const inspect = (id: string, size: boolean): Promise<DockerContainer> =>
    docker
      .getContainer(id)
      .inspect({ size, abortSignal: AbortSignal.timeout(pressureLimits.measureTimeoutMs) } as object);
  return storageOf({
    root: async () => imageStoreOf((await docker.info()) as DockerInfo),
    containerRoot: async () => ((await docker.info()) as DockerInfo).DockerRootDir ?? null,
    // Logs and an image's VOLUMEs count only where the peer may read the engine's directory.
    async shares(id, unit) {
      const { LogPath: log, GraphDriver: driver, Mounts: mounts = [] } = await inspect(id, false);
      const { UpperDir: layer }: { UpperDir?: string } = driver?.Data ?? {};
      // The engine adds up the lengths of files, so it counts the holes of a sparse one.
      const inLayer =
        (layer === undefined ? null : await usageOf(layer, unit)) ??
        (unit === 'bytes' ? (await inspect(id, true)).SizeRw : 0);
      const own = mounts.filter(
        ({ Type, Source }) => Type === 'volume' || dirname(Source) === join(runtimeDir, 'messages'),
      );
      return [
        { path: null, amount: inLayer ?? 0 },
        ...(unit === 'bytes' ? [{ path: dirname(log), amount: await logBytes(log), isLog: true }] : []),
        ...(await sharesOf(
          own.map(({ Source }) => Source),
          unit,
        )),
      ];
    },
  });
}

/** With the containerd image store, which is the default of Docker 29, images and layers are in containerd's directory. */
export async function imageStoreOf(
  info: DockerInfo,
  config: string = '/etc/containerd/config.toml',
): Promise<string | null> {
  const { DockerRootDir: root, Containerd: containerd } = info;
  // A containerd that Docker itself starts keeps its data below Docker's.
  const isManaged = /docker.*\/containerd\/containerd\.sock$/.test(containerd?.Address ?? '');
  if (!usesContainerdStore(info) || isManaged) return root ?? null;
  const [topLevel = ''] = (await readFile(config, 'utf8').catch(() => '')).split(/^\s*\[/m);
  const store = /^\s*root\s*=\s*["'](\/[^"']*)["']/m.exec(topLevel)?.[1] ?? '/var/lib/containerd';
  return stat(store).then(
    () => store,
    () => root ?? null,
  );
}

export const usesContainerdStore = ({ DriverStatus: status }: DockerInfo): boolean =>
  status?.some(([, type]) => type?.startsWith('io.containerd.snapshotter')) === true;

/** The size of a log and its rotated part. */
export async function logBytes(path: string): Promise<number> {
  const sizeOf = (file: string): Promise<number> =>
    stat(file).then(
      ({ size }) => size,
      () => 0,
    );
  return (await sizeOf(path)) + (await sizeOf(`${path}.1`));
}

/** Counts a container's log and default working directory. What it writes elsewhere on the host is unknown. */
export function processStorage(
  runtimeDir: string,
  logOf: (id: string) => string | undefined = () => undefined,
): RuntimeStorage {
  return storageOf({
    root: async () => null,
    async shares(id, unit) {
      const log = logOf(id);
      return sharesOf([join(runtimeDir, 'containers', id), ...(log === undefined ? [] : [log, `${log}.1`])], unit, log);
    },
  });
}

export function storageOf(
  storage: Omit<RuntimeStorage, 'usedBytes'> & Required<Pick<RuntimeStorage, 'shares'>>,
): RuntimeStorage {
  return {
    ...storage,
    usedBytes: async (id) => (await storage.shares(id, 'bytes')).reduce((sum, { amount }) => sum + amount, 0),
  };
}

/** What can't be read counts as nothing. */
export async function sharesOf(paths: readonly string[], unit: DiskUnit, log?: string): Promise<DiskShare[]> {
  const shares: DiskShare[] = [];
  for (const path of paths) {
    const isLog = log !== undefined && (path === log || path === `${log}.1`);
    shares.push({ path, amount: (await usageOf(path, unit)) ?? 0, isLog });
  }
  return shares;
}

async function usageOf(path: string, unit: DiskUnit): Promise<number | null> {
  const stats = await stat(path).catch(() => null);
  if (stats?.isDirectory()) return diskUsage(path, unit, pressureLimits.measureTimeoutMs);
  return stats && (unit === 'bytes' ? stats.blocks * 512 : 1);
}
