// `shoal compose protect` and `unprotect`.

import { nameProject } from '../../admin/compose/project.ts';
import type { ProjectFlags } from '../../admin/compose/project.ts';
import { readProtection, setProtection } from '../../admin/compose/protection.ts';
import { computer } from '../../client/computer.ts';
import { confirmLosses } from '../../admin/deploy-steps/protection.ts';
import type { ConsentFlags } from '../../admin/deploy-steps/protection.ts';
import { warn } from '../../admin/deploy-steps/report.ts';
import { locked, withOwnNamespace } from './terminal.ts';

export async function protect(flags: ProjectFlags): Promise<void> {
  const project = await nameProject(flags);
  const { name, namespace } = project;
  const { log } = computer().console;
  await withOwnNamespace(project, 'protect', ({ client }) => setProtection(client, namespace, true));
  log(`${name} is protected. Dropping a domain, a site's password, a service or data now needs its name as consent.`);
  const { isPreview, isDisposable } = await readProtection(project.client, namespace);
  if (isDisposable) warn(`only an administrator can change whether the preview ${name} expires or is backed up`);
  else if (isPreview) log(`The preview ${name} no longer expires, and backups include its volumes.`);
}

export async function unprotect(flags: ProjectFlags & ConsentFlags): Promise<void> {
  const project = await nameProject(flags);
  const { name, namespace } = project;
  const { log } = computer().console;
  const { isProtected, isPreview, isDisposable } = await readProtection(project.client, namespace);
  if (isProtected) {
    await confirmLosses({ project: name, isProtected, losses: ['its protection would end'] }, flags);
    await locked(project, 'unprotect', 'copy', ({ client }) => setProtection(client, namespace, false));
  }
  log(`${name} is not protected.`);
  if (isPreview && !isDisposable) log(`The preview ${name} expires again, and backups leave its volumes out.`);
}
