// Upgrades clusters of the previous release while they are in use. Arguments choose parts: `load` has HTTP clients,
// writers and a rollback, `volume` has PostgreSQL on a replicated volume, `project` deploys a compose project again, and
// `deleted` brings deleted data back, and fills a small disk.
// SHOAL_PREVIOUS names a checkout of that release, with its dependencies installed.
// Needs root. Each part names what else it takes.

import { join, resolve } from 'node:path';
import { runParts } from './runner/parts.ts';
import { upgradeDeletedData } from './upgrade/deleted-data.ts';
import { upgradeUnderLoad } from './upgrade/load.ts';
import { upgradeProject } from './upgrade/project.ts';
import { upgradeVolume } from './upgrade/volume.ts';

const checkout = process.env['SHOAL_PREVIOUS'];
if (checkout === undefined) throw new Error('set SHOAL_PREVIOUS to a checkout of the release to upgrade from');
const previous = [process.execPath, join(resolve(checkout), 'runtime/cli/shoal.ts')];

await runParts({
  load: { needs: 'Docker', run: () => upgradeUnderLoad(previous) },
  volume: { needs: 'QEMU and PostgreSQL', run: () => upgradeVolume(previous) },
  project: { needs: 'Docker and Compose', run: () => upgradeProject(previous) },
  deleted: { needs: 'Docker, Compose and QEMU', run: () => upgradeDeletedData(previous) },
});
