// Measures the disk use of containers in each runtime, for storage limits and disk pressure.

import { execFile } from 'node:child_process';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import type Dockerode from 'dockerode';
import { pressureLimits } from '../../../cluster/limits/pressure.ts';
import type { RuntimeStorage } from '../../host/pressure.ts';

export function dockerStorage(docker: Dockerode): RuntimeStorage {
  return {
    root: async () => (await docker.info() as { DockerRootDir?: string }).DockerRootDir ?? null,
    async usedBytes(id) {
      const options = { size: true, abortSignal: AbortSignal.timeout(pressureLimits.measureTimeoutMs) };
      const info: { LogPath: string; SizeRw?: number } = await docker.getContainer(id).inspect(options);
      // Logs count only where the peer may read the engine's directory.
      return (info.SizeRw ?? 0) + await logBytes(info.LogPath);
    },
  };
}

/** The size of a log and its rotated part. */
export async function logBytes(path: string): Promise<number> {
  const sizeOf = (file: string): Promise<number> => stat(file).then(({ size }) => size, () => 0);
  return await sizeOf(path) + await sizeOf(`${path}.1`);
}

/** Counts a container's log and default working directory. What it writes elsewhere on the host is unknown. */
export function processStorage(runtimeDir: string): RuntimeStorage {
  return {
    root: async () => null,
    usedBytes: (id) => new Promise((resolve) => {
      const words = ['-skx', '--', join(runtimeDir, 'containers', id)];
      // `du` fails if a file vanishes under it, but still prints the total.
      execFile('du', words, { timeout: pressureLimits.measureTimeoutMs }, (_error, output) =>
        resolve((parseInt(output) || 0) * 1024));
    }),
  };
}
