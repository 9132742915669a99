// Asks Compose for the values in the shell and in env files, so that they mean exactly what they mean there.

import { statSync } from 'node:fs';
import { join } from 'node:path';
import { devNull } from 'node:os';
import { at, fieldsOf } from '../../../cluster/objects/fields.ts';
import type { ComposeFlags } from './compose.ts';
import { succeed } from './succeed.ts';
import { unescaped } from './translate/project.ts';
import type { Values } from './translate/interpolation.ts';

export interface Probe {
  /** Compose's command. */
  readonly program: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** The project's. */
  readonly name: string;
  readonly files: readonly string[];
}

/** The env files that Compose reads for these flags. A later one takes precedence. */
export function envFilesOf(flags: ComposeFlags, directory: string): readonly string[] {
  const { COMPOSE_ENV_FILES: listed, COMPOSE_DISABLE_ENV_FILE: disabled = '' } = process.env;
  if (flags.envFile !== undefined) return flags.envFile;
  if (listed) return listed.split(',');
  if (/^(1|t|true)$/i.test(disabled)) return [];
  const searches = flags.file === undefined && flags.projectDirectory === undefined;
  const folders = new Set([directory, ...(searches ? [process.cwd()] : [])]);
  return [...folders]
    .map((folder) => join(folder, '.env'))
    .filter((path) => statSync(path, { throwIfNoEntry: false })?.isDirectory() === false);
}

/** The values of those of these variables that are set. It works even if Compose can't read the project. */
export const probeVariables = (probe: Probe, names: readonly string[]): Promise<Values> =>
  environmentOf(probe, { environment: names }).then(({ values }) => values);

async function environmentOf(
  { program, env, name, files }: Probe,
  service: object,
): Promise<{ values: Values; warnings: string }> {
  const options = (files.length > 0 ? files : [devNull]).map((file) => `--env-file=${file}`);
  const { output, errors } = await succeed(
    [...program, '--file=-', `--project-name=${name}`, ...options, 'config', '--format=json'],
    { env, input: [JSON.stringify({ services: { probe: { image: 'probe', ...service } } })] },
  );
  const environment = fieldsOf(at(JSON.parse(unescaped(output)), 'services.probe.environment'));
  const entries = Object.entries(environment).filter((entry): entry is [string, string] => entry[1] !== null);
  return { values: Object.fromEntries(entries), warnings: errors };
}
