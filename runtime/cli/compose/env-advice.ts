// What `shoal compose env` learns from the compose files at hand: whether variables can be stored, and who gets them.

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { at, fieldsOf } from '../../../cluster/objects/fields.ts';
import type { ProjectFlags } from '../../admin/compose/project.ts';
import { pathInProject } from '../../admin/deploy/compose/compose-files.ts';
import { findCompose, openCompose } from '../../admin/deploy/compose/compose.ts';
import { readEnvFile } from '../../admin/deploy/compose/env-files.ts';
import { interpolate, namesIn } from '../../admin/deploy/translate/interpolation.ts';
import type { Values } from '../../admin/deploy/translate/interpolation.ts';
import { envFileTemplatesIn, valuesFor } from '../../admin/deploy/variables/imported-files.ts';
import type { ImportedFile } from '../../admin/deploy/variables/imported-files.ts';
import { servicesUsageIn, templatesIn } from '../../admin/deploy/variables/usage.ts';
import { unprintableText } from '../../admin/deploy/variables/with-stored.ts';

export interface Folder {
  readonly directory: string;
  /** The project before its variables are filled in. */
  readonly file: unknown;
  /** The services' `env_file`s, from the project's folder. */
  readonly envFiles: readonly string[];
}

/**
 * Opens the project's folder. Null if there are no compose files to read. Rejects if stored variables would stop every
 * later deployment.
 */
export async function openFolder(flags: ProjectFlags): Promise<Folder | null> {
  const compose = await openCompose(flags).catch(() => null);
  if (compose === null) return null;
  const file = await compose.templates().catch((error: Error) => error);
  if (file instanceof Error) {
    const isOwn = flags.projectName === undefined || flags.file !== undefined;
    if (isOwn && (await compose.blankVariables().catch(() => null)) !== null)
      throw new Error(`nothing was stored, because ${unprintableText(file)}`);
    return null;
  }
  const { directory } = compose;
  const templates = envFileTemplatesIn(file);
  const values = await compose.valuesOf(templates.flatMap(namesIn));
  return { directory, file, envFiles: templates.map((each) => pathInProject(directory, interpolate(each, values))) };
}

/** The names of those of `values` that no service or build would get. */
export async function unusedOf(folder: Folder, values: Values, imports: readonly ImportedFile[]): Promise<string[]> {
  const { directory, file, envFiles } = folder;
  const texts = [...templatesIn(file), ...[...servicesUsageIn(file).values()].flatMap((each) => each.texts)];
  const builds = Object.values(fieldsOf(at(file, 'services'))).map((service) => at(service, 'build'));
  const words = JSON.stringify([builds, at(file, 'secrets')]).split(/\W+/);
  const used = new Set([...texts.flatMap(namesIn), ...words]);
  for (const imported of imports.filter(({ path }) => envFiles.includes(path)))
    for (const name of Object.keys(valuesFor(imported, imports, values))) used.add(name);
  for (const path of new Set(envFiles.map((each) => resolve(directory, each)))) {
    if (!existsSync(path) || Object.keys(values).every((name) => used.has(name))) continue;
    const lines = await readEnvFile(await findCompose(), path).catch(() => null);
    for (const name of [...Object.keys(lines?.values ?? {}), ...(lines?.blank ?? [])]) used.add(name);
  }
  return Object.keys(values).filter((name) => !used.has(name));
}
