// Names the files that a first deployment has read, because Compose takes some without being told to.

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathInProject } from '../../admin/deploy/compose/compose-files.ts';
import type { Compose, ComposeFlags } from '../../admin/deploy/compose/compose.ts';
import { envFilesOf } from '../../admin/deploy/compose/env-files.ts';
import { envFileTemplatesIn } from '../../admin/deploy/variables/imported-files.ts';
import { computer } from '../../client/computer.ts';

export async function nameFilesRead(compose: Compose, flags: ComposeFlags): Promise<void> {
  const { directory } = compose;
  const ofServices = envFileTemplatesIn(await compose.templates().catch(() => ({})));
  const envFiles = [
    ...envFilesOf(flags, directory).map((path) => resolve(path)),
    ...ofServices.map((path) => resolve(directory, path)).filter((path) => existsSync(path)),
  ];
  const paths = new Set([...(await compose.files()), ...envFiles].map((path) => pathInProject(directory, path)));
  if (paths.size > 0) computer().console.error(`Read ${[...paths].join(', ')}.`);
}
