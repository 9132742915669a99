// `shoal compose dismiss`: stops keeping the data that a rollback has set aside.

import { dismissSetAside, listPoints } from '../../admin/backup/points.ts';
import { findProject } from '../../admin/compose/project.ts';
import type { ProjectFlags } from '../../admin/compose/project.ts';
import { computer } from '../../client/computer.ts';
import { locked } from './terminal.ts';

export async function dismiss(flags: ProjectFlags): Promise<void> {
  const project = await findProject(flags);
  const { log } = computer().console;
  const { setAside, volumesSetAside = [] } = await listPoints(project);
  if (!setAside && volumesSetAside.length === 0) return log(`The project ${project.name} has no data set aside.`);
  await locked(project, 'dismiss', 'dismiss', async (held) => {
    if ((await listPoints(held)).setAside?.point !== setAside?.point)
      throw new Error('nothing was changed, because another command has changed what is set aside; see `shoal status`');
    await dismissSetAside(held, volumesSetAside);
  });
  if (setAside) log(`The restore point ${setAside.point} and the replaced volumes now expire like any others.`);
  if (volumesSetAside.length > 0)
    log(`These replaced volumes now expire like any others: ${volumesSetAside.join(', ')}.`);
}
