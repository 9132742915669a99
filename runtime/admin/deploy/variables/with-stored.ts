// Opens a project's compose files with the variables that the cluster stores for it.

import { existsSync } from 'node:fs';
import { isAbsolute, resolve } from 'node:path';
import { at, fieldsOf } from '../../../../cluster/objects/fields.ts';
import type { Client } from '../../../../sdk/client.ts';
import { pathInProject, withOptionalEnvFiles } from '../compose/compose-files.ts';
import { findCompose, openCompose } from '../compose/compose.ts';
import type { Compose, ComposeFlags } from '../compose/compose.ts';
import { readEnvFile } from '../compose/env-files.ts';
import { namespaceFor } from '../live/history.ts';
import { objectName } from '../translate/context.ts';
import { interpolate, namesIn, valueIn } from '../translate/interpolation.ts';
import type { Values } from '../translate/interpolation.ts';
import { nodeOf } from '../translate/placement.ts';
import type { ComposeService, Project } from '../translate/project.ts';
import type { Usage } from '../translate/usage.ts';
import { envFileTemplatesIn, envFileTemplatesOf, valuesFor } from './imported-files.ts';
import type { ImportedFile } from './imported-files.ts';
import { outsidePaths, pathTemplatesIn } from './outside-paths.ts';
import type { OutsidePath } from './outside-paths.ts';
import { readStoredIfAllowed } from './stored.ts';
import type { Stored } from './stored.ts';
import { imageVariablesIn, servicesUsageIn, templatesIn } from './usage.ts';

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
  // Finding the name reads the project, which every caller does anyway.
  const [file, name] = await Promise.all([
    own.templates().catch((error: Error) => error),
    own.projectName().catch(() => null),
  ]);
  if (!(file instanceof Error) && !mayUseVariables(file)) return own;
  // Reading the project will say what is wrong with it.
  if (name === null) return own;
  let stored: Stored;
  try {
    stored = await storedFor(connect(), name);
  } catch (error) {
    if (onUnreachable === undefined) throw error;
    onUnreachable(error as Error);
    return own;
  }
  const { values, imports } = stored;
  if (values === null || Object.keys(values).length === 0) return { ...own, stored: { values, overridden: [] } };
  if (file instanceof Error) throw new Error(unprintableText(file));
  return withValues(flags, own, file, { stored: values, imports });
}

export const unprintableText = ({ message }: Error): string =>
  `stored variables need files that Compose can print with --no-interpolate, so remove the variable that it rejects. ${message}`;

async function storedFor(client: Client, project: string): Promise<Stored> {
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

interface Store {
  readonly stored: Values;
  readonly imports: readonly ImportedFile[];
}

async function withValues(flags: ComposeFlags, own: Compose, file: unknown, store: Store): Promise<Compose> {
  const { directory } = own;
  const { stored, imports } = store;
  const named = { ...flags, projectName: await own.projectName() };
  const given = { values: stored, directory, templates: file };
  const plain = await openCompose(named, given);
  const templates = pathTemplatesIn(file);
  const usage = servicesUsageIn(file);
  const used = [...usage.values()].flatMap(({ texts }) => texts.flatMap(namesIn));
  const names = [
    ...Object.keys(stored),
    ...projectSettings,
    ...used,
    ...templates.flatMap(({ template, base = '' }) => namesIn(template + base)),
  ];
  const [ownValues, values] = await Promise.all([own.valuesOf(names), plain.valuesOf(names)]);
  if (projectSettings.some((each) => values[each] !== ownValues[each]))
    throw new Error(`a stored variable must not change ${projectSettings.join(' or ')}`);

  const pathOf = (template: string): string => pathInProject(directory, interpolate(template, values));
  const importOf = (template: string): ImportedFile | undefined =>
    imports.find(({ path }) => path === pathOf(template));
  const isMissing = (template: string): boolean => !existsSync(resolve(directory, pathOf(template)));
  const isStoodIn = (template: string): boolean => isMissing(template) && importOf(template) !== undefined;
  const editor = withOptionalEnvFiles(isStoodIn);
  const compose = envFileTemplatesIn(file).some(isStoodIn)
    ? await openCompose(named, { ...given, copies: { files: await own.files(), directory, editor } })
    : plain;
  await refuseOutside(compose, outsidePaths(templates, { directory, values, own: ownValues }));

  /** The lines that the service would have read from the imported files. */
  function importedFor(service: string): Values {
    const lines = envFileTemplatesOf(fieldsOf(at(file, 'services'))[service]).map((template) => {
      const imported = importOf(template);
      if (imported === undefined) return {};
      // A line such as an image's tag may have left the store. The deployer's value takes its place only if the
      // compose file reads that variable anyway.
      const shared = new Set(imported.names).intersection(new Set(used));
      const unstored = Object.entries(values).filter(([name]) => shared.has(name));
      return { ...imported.lines, ...Object.fromEntries(unstored), ...valuesFor(imported, imports, stored) };
    });
    return Object.assign({}, ...lines) as Values;
  }
  const inFiles = Object.entries((await compose.read().catch(() => null))?.services ?? {}).map(([each, service]) =>
    fromEnvFiles(service, usage.get(each)?.listed),
  );
  const overridden = Object.keys(stored).filter((each) =>
    [ownValues, ...inFiles].some((others) => (valueIn(others, each) ?? stored[each]) !== stored[each]),
  );
  const unknown = envFileTemplatesIn(file).filter((each) => isMissing(each) && !isStoodIn(each));
  async function read(profiles?: 'all'): Promise<Project> {
    const project = await compose.read(profiles).catch((error: Error) => {
      const path = unknown.map(pathOf).find((each) => error.message.includes(resolve(directory, each)));
      if (path === undefined) throw error;
      throw new Error(
        `${error.message}\nStored variables stand in for it once someone who has it runs \`shoal compose env import ${path}\`.`,
      );
    });
    return overEnvFiles(project, usage, stored, importedFor);
  }
  const overriddenImages = overridden.filter(
    (each) => imageVariablesIn(file).includes(each) && (process.env[each] ?? stored[each]) !== stored[each],
  );
  // Each deployment is meant to choose its images.
  const isOnlyLocal = (name: string): boolean => !Object.hasOwn(stored, name) && !imageVariablesIn(file).includes(name);
  const present = envFileTemplatesIn(file).filter((each) => !isMissing(each));
  const unstored = await unstoredLines(
    directory,
    imports.filter(({ path }) => present.map(pathOf).includes(path)),
    inFiles.flatMap(Object.keys).filter(isOnlyLocal),
  );
  return { ...compose, stored: { values: stored, overridden, overriddenImages, unstored }, read };
}

/** Those of the `names` that the deployer's copy of each file has, and its import hasn't. */
async function unstoredLines(
  directory: string,
  files: readonly ImportedFile[],
  names: readonly string[],
): Promise<{ path: string; names: string[] }[]> {
  const found = [];
  for (const { path, lines } of files) {
    const suspects = [...new Set(names)].filter((name) => !Object.hasOwn(lines, name));
    if (suspects.length === 0) continue;
    const own = await readEnvFile(await findCompose(), resolve(directory, path)).catch(() => null);
    found.push({ path, names: suspects.filter((name) => Object.hasOwn(own?.values ?? {}, name)) });
  }
  return found.filter((each) => each.names.length > 0);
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
function overEnvFiles(
  project: Project,
  usage: Usage['services'],
  stored: Values,
  importedFor: (service: string) => Values,
): Project {
  const services = Object.entries(project.services).map(([name, service]) => {
    const inFiles = fromEnvFiles(service, usage.get(name)?.listed);
    const replaced = Object.entries(stored).filter(([each]) => Object.hasOwn(inFiles, each));
    const environment = { ...importedFor(name), ...service.environment, ...Object.fromEntries(replaced) };
    return [name, Object.keys(environment).length === 0 ? service : { ...service, environment }];
  });
  return { ...project, services: Object.fromEntries(services) };
}
