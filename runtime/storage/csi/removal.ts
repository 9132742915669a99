// Unmounts the CSI volumes of a stopped peer that is being removed. Their drivers run in pods, so those have to go last.

import { realpathSync } from 'node:fs';
import { join } from 'node:path';
import { csiLimits } from '../../../cluster/limits/csi.ts';
import { unmountWithin } from '../volumes/mounts.ts';
import { storagePaths } from '../volumes/node-storage.ts';
import { forget, unmountVolume } from './mounting.ts';
import { openMountRecords } from './records.ts';

export interface CsiLeftovers {
  /** The uids of the pods that have CSI volumes. */
  readonly pods: ReadonlySet<string>;
  /** Call once the containers of those pods are gone. Resolves to false if something is still mounted. */
  unmount(): Promise<boolean>;
}

export function findCsiLeftovers(dir: string, log: (line: string) => void): CsiLeftovers {
  const records = openMountRecords(dir, log),
    all = records.all();
  const pods = new Set(all.flatMap(({ pod }) => pod ?? []));
  return {
    pods,
    async unmount() {
      const paths = storagePaths(dir, join(realpathSync(dir), 'pods'));
      for (const pod of pods) await unmountWithin(paths.podPath(pod, 'subpaths'));
      for (const isStaging of [false, true]) {
        await Promise.all(
          all
            .filter(({ pod }) => (pod === null) === isStaging)
            .map((record) =>
              unmountVolume(records, record.endpoint, record, csiLimits.removalTimeoutMs)
                .catch(async (error: Error) => {
                  log(
                    `unmounting volume ${record.name} without its CSI driver ${record.volume.driver}: ${error.message}`,
                  );
                  await unmountWithin(record.path);
                  await forget(records, record);
                })
                .catch((error: Error) => log(`can't unmount ${record.path}: ${error.message}`)),
            ),
        );
      }
      return records.all().length === 0;
    },
  };
}
