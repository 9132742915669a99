// `shoal compose protect` and `unprotect`.

import { nameProject } from '../../admin/compose/project.ts';
import type { LiveProject, ProjectFlags } from '../../admin/compose/project.ts';
import { readChoices, remember } from '../../admin/deploy/choices.ts';
import { computer } from '../../client/computer.ts';
import { confirmLosses } from '../deploy/protection.ts';
import type { ConsentFlags } from '../deploy/protection.ts';
import { locked, withOwnNamespace } from './terminal.ts';
import { isKeptPreview, keepPreviewAnnotation, previewOf } from '../../../cluster/objects/records/previews.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { ApiError } from '../../../sdk/client.ts';
import { namespaceOf } from '../../admin/deploy/translate/translate.ts';

export async function protect(flags: ProjectFlags): Promise<void> {
  const project = await nameProject(flags);
  await withOwnNamespace(project, 'protect', ({ client, namespace }) =>
    remember(client, namespace, { isProtected: true }),
  );
  computer().console.log(
    `${project.name} is protected. Dropping a domain, a site's password, a service or data now needs its name as consent.`,
  );
  await keepIfPreview(project, true);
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
  await keepIfPreview(project, false);
}

/** The holder of a preview can write its protection, so only a mark on the Namespace stops its expiry. */
async function keepIfPreview(project: LiveProject, isKept: boolean): Promise<void> {
  const { client, name } = project;
  const namespace = await client.get<KubeObject>(namespaceOf(project));
  if (namespace === null || previewOf(namespace) === null || isKeptPreview(namespace) === isKept) return;
  try {
    await client.patch(namespace, { metadata: { annotations: { [keepPreviewAnnotation]: isKept ? 'true' : null } } });
    computer().console.log(
      isKept
        ? `The preview ${name} no longer expires, and backups include its volumes.`
        : `The preview ${name} expires again, and backups leave its volumes out.`,
    );
  } catch (error) {
    if (!(error instanceof ApiError && error.code === 403)) throw error;
    computer().console.error(
      `warning: only an administrator can change whether the preview ${name} expires or is backed up`,
    );
  }
}
