// Opens a project's compose files with the variables that the cluster stores for it.

import { isAbsolute } from 'node:path';
import { at, fieldsOf } from '../../../../cluster/objects/fields.ts';
import type { Client } from '../../../../sdk/client.ts';
import { openCompose } from '../compose.ts';
import type { Compose, ComposeFlags } from '../compose.ts';
import { namespaceFor } from '../history.ts';
import { objectName } from '../translate/context.ts';
import { namesIn, valueIn } from '../translate/interpolation.ts';
import type { Values } from '../translate/interpolation.ts';
import { nodeOf } from '../translate/placement.ts';
import type { ComposeService, Project } from '../translate/project.ts';
import type { Usage } from '../translate/usage.ts';
import { outsidePaths, pathTemplatesIn } from './outside-paths.ts';
import type { OutsidePath } from './outside-paths.ts';
import { readStoredIfAllowed } from './stored.ts';
import { servicesUsageIn, templatesIn } from './usage.ts';

/**
 * Connects only if the file can use variables. With `onUnreachable`, it goes on with the user's variables if the cluster
 * can't be asked.
 */
export async function openWithStored(
  flags: ComposeFlags,
  connect: () => Client,
  onUnreachable?: (error: Error) => void,
): Promise<Compose> {
  const own = await openCompose(flags);
  const file = await own.templates().catch((error: Error) => error);
  if (!(file instanceof Error) && !mayUseVariables(file)) return own;
  const name = await own.projectName().catch(() => null);
  // Reading the project will say what is wrong with it.
  if (name === null) return own;
  let values: Values | null;
  try {
    values = await storedFor(connect(), name);
  } catch (error) {
    if (onUnreachable === undefined) throw error;
    onUnreachable(error as Error);
    return own;
  }
  if (values === null || Object.keys(values).length === 0) return { ...own, stored: { values, overridden: [] } };
  if (file instanceof Error)
    throw new Error(
      `stored variables need a file that Compose can print with --no-interpolate, so no variable may be in a path under \`include\` or \`extends\`. ${file.message}`,
    );
  return withValues(flags, own, file, values);
}

async function storedFor(client: Client, project: string): Promise<Values | null> {
  const usualName = objectName(project);
  const [namespace, usual] = await Promise.all([namespaceFor(client, project), readStoredIfAllowed(client, usualName)]);
  return namespace === usualName ? usual : readStoredIfAllowed(client, namespace);
}

function mayUseVariables(file: unknown): boolean {
  const builds = Object.values(fieldsOf(at(file, 'services'))).map((service) => at(service, 'build'));
  return (
    templatesIn(file).length > 0 ||
    builds.some((build) => at(build, 'args') !== undefined || at(build, 'secrets') !== undefined) ||
    [...servicesUsageIn(file).values()].some(({ texts, listed }) => texts.length > 0 || listed !== undefined)
  );
}

/** A user's `.env` can build these from other variables. */
const projectSettings = ['COMPOSE_FILE', 'COMPOSE_PROJECT_NAME'];

async function withValues(flags: ComposeFlags, own: Compose, file: unknown, stored: Values): Promise<Compose> {
  const { directory } = own;
  const name = await own.projectName();
  const compose = await openCompose({ ...flags, projectName: name }, { values: stored, directory });
  const templates = pathTemplatesIn(file);
  const names = [
    ...Object.keys(stored),
    ...projectSettings,
    ...templates.flatMap(({ template, base = '' }) => namesIn(template + base)),
  ];
  const [ownValues, values] = await Promise.all([own.valuesOf(names), compose.valuesOf(names)]);
  if (projectSettings.some((each) => values[each] !== ownValues[each]))
    throw new Error(`a stored variable must not change ${projectSettings.join(' or ')}`);
  await refuseOutside(compose, outsidePaths(templates, { directory, values, own: ownValues }));

  const usage = servicesUsageIn(file);
  const inFiles = Object.entries((await compose.read().catch(() => null))?.services ?? {}).map(([each, service]) =>
    fromEnvFiles(service, usage.get(each)?.listed),
  );
  const overridden = Object.keys(stored).filter((each) =>
    [ownValues, ...inFiles].some((others) => (valueIn(others, each) ?? stored[each]) !== stored[each]),
  );
  return {
    ...compose,
    stored: { values: stored, overridden },
    read: async (profiles) => overEnvFiles(await compose.read(profiles), usage, stored),
  };
}

async function refuseOutside(compose: Compose, paths: readonly OutsidePath[]): Promise<void> {
  // Compose doesn't open what is mounted, so it is safe to read the project if only mounts lead outside.
  const isOnlyMounts = paths.length > 0 && paths.every(({ mountedBy }) => mountedBy !== undefined);
  const services = isOnlyMounts ? (await compose.read()).services : {};
  const refused = paths.filter(({ mountedBy = '', path }) => {
    const service = services[mountedBy];
    const isOfNode = service !== undefined && nodeOf(service) !== undefined && isAbsolute(path);
    return !isOfNode;
  });
  const lines = refused.map(
    ({ key, variables, path }) => `  ${key}: ${variables.join(', ')} leads to ${JSON.stringify(path)}`,
  );
  if (lines.length === 0) return;
  throw new Error(
    [
      "a stored variable must not select files outside the project's folder:",
      ...lines,
      'If you mean that path, give the variable the same value in your own shell or env file.',
    ].join('\n'),
  );
}

function fromEnvFiles({ environment = {} }: ComposeService, listed: readonly string[] | undefined): Values {
  const entries = Object.entries(environment).filter(([name]) => listed?.includes(name) === false);
  return Object.fromEntries(entries.map(([name, value]) => [name, value ?? '']));
}

/** Compose copies an `env_file` as it is, so the deployer's outdated copy of a stored variable would reach the service. */
function overEnvFiles(project: Project, usage: Usage['services'], stored: Values): Project {
  const services = Object.entries(project.services).map(([name, service]) => {
    const inFiles = fromEnvFiles(service, usage.get(name)?.listed);
    const replaced = Object.entries(stored).filter(([each]) => Object.hasOwn(inFiles, each));
    if (replaced.length === 0) return [name, service];
    return [name, { ...service, environment: { ...service.environment, ...Object.fromEntries(replaced) } }];
  });
  return { ...project, services: Object.fromEntries(services) };
}
