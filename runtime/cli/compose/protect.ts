// `shoal compose protect` and `unprotect`.

import { nameProject } from '../../admin/compose/project.ts';
import type { ProjectFlags } from '../../admin/compose/project.ts';
import { readChoices, remember } from '../../admin/deploy/choices.ts';
import { computer } from '../../client/computer.ts';
import { confirmLosses } from '../deploy/protection.ts';
import type { ConsentFlags } from '../deploy/protection.ts';
import { locked, withOwnNamespace } from './terminal.ts';

export async function protect(flags: ProjectFlags): Promise<void> {
  const project = await nameProject(flags);
  await withOwnNamespace(project, 'protect', ({ client, namespace }) =>
    remember(client, namespace, { isProtected: true }),
  );
  computer().console.log(
    `${project.name} is protected. Dropping a domain, a site's password, a service or data now needs its name as consent.`,
  );
}

export async function unprotect(flags: ProjectFlags & ConsentFlags): Promise<void> {
  const project = await nameProject(flags);
  const { isProtected } = await readChoices(project.client, project.namespace);
  if (isProtected === true) {
    await confirmLosses({ project: project.name, isProtected, losses: ['its protection would end'] }, flags);
    await locked(project, 'unprotect', 'copy', ({ client, namespace }) =>
      remember(client, namespace, { isProtected: false }),
    );
  }
  computer().console.log(`${project.name} is not protected.`);
}
