// A test fixture: a replicated volume with a single copy, mounted by the real storage engine on the copy's node.

import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { StorageStatus } from '../../cluster/ports/replicated-storage.ts';
import { createReplicatedStorage } from '../../runtime/storage/replicated.ts';
import { volumePaths } from '../../runtime/storage/replicated/paths.ts';
import type { VolumePaths } from '../../runtime/storage/replicated/paths.ts';
import { engineProblem } from '../../runtime/storage/replicated/tools.ts';
import { clientOf } from './volumes.ts';

export const obstacle = engineProblem() ?? (existsSync('/dev/fuse') ? null : 'there is no /dev/fuse');

export interface LoneVolume {
  readonly paths: VolumePaths;
  must(call: string, fields?: object): Promise<{ status: StorageStatus }>;
  status(): Promise<StorageStatus>;
  /** Starts a new writer, the daemon that sends the volume's I/O to its copies, with the next epoch number. */
  startWriter(writeThrough: boolean, sizeBytes?: number): Promise<void>;
  /** Starts the volume's daemons, formats and mounts its block device, and resolves to the mounted directory. */
  attach(writeThrough: boolean, mountFields?: object): Promise<string>;
  detach(): Promise<void>;
}

const volume = 'pvc-lone';
export const firstBytes = 32 * 2 ** 20;
let epoch = 0;

/**
 * Creates the fixture in `dir`. A second call with the same `dir` adopts the running daemons, like a restarted peer.
 */
export function loneVolume(dir: string): LoneVolume {
  mkdirSync(join(dir, 'volumes'), { recursive: true });
  const client = clientOf((deliver) =>
    createReplicatedStorage({ dir, hostIP: '127.0.0.1', deliver: (event) => event.op !== undefined && deliver(event) }),
  );
  const must: LoneVolume['must'] = (call, fields) => client.must({ call, volume, ...fields });
  const status = async (): Promise<StorageStatus> => (await must('status')).status;

  async function startWriter(writeThrough: boolean, sizeBytes = firstBytes): Promise<void> {
    epoch += 1;
    const key = randomBytes(32).toString('hex');
    await must('open-store', { copy: 'copy', sizeBytes, create: true });
    await must('serve', { export: `e${epoch}`, key, sizeBytes, writeThrough });
    const stores = [{ node: 'a', address: (await status()).store?.address, export: `e${epoch}` }];
    await must('start-writer', { epoch, key, stores, writeThrough });
  }

  return {
    paths: volumePaths(dir, volume),
    must,
    status,
    startWriter,
    async attach(writeThrough, mountFields) {
      await startWriter(writeThrough);
      await must('start-front', { attachment: `a${epoch}`, writeThrough });
      await must('format');
      await must('mount', { grow: false, ...mountFields });
      return (await status()).front?.path ?? '';
    },
    async detach() {
      await must('detach', { force: true });
      await must('stop-writer');
    },
  };
}
