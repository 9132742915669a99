// Gets the objects of a scenario's compose project from `shoal deploy --print --nodes`, which changes nothing and asks no
// cluster. They hold the project's secrets, so they stay in memory: a saved scenario only names the project.

import { execFile } from 'node:child_process';
import { existsSync, statSync } from 'node:fs';
import { dirname, extname, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { at, fieldsOf, textAt } from '../../../cluster/objects/fields.ts';
import { imageConfigOf, imageConfigsVariable } from '../../../cluster/objects/records/images/image-config.ts';
import type { ImageConfig } from '../../../cluster/objects/records/images/image-config.ts';
import { seedAnnotation } from '../../../cluster/objects/records/projects/start-order.ts';
import {
  asUnderDockerVariable,
  suiteVariable,
  workloadKind,
  workloadVariable,
} from '../../../cluster/objects/records/projects/test-template.ts';
import { BadInput } from '../../world/artefact.ts';
import type { ComposeField } from './compose-schema.ts';
import { readDocuments } from './read.ts';
import { scenarioLimits } from '../limits.ts';
import { collectManifests } from './manifests.ts';
import type { Manifest } from './manifests.ts';
import type { ImageRule } from './schema.ts';
import { imagesIn, sourceRuleOf } from './image-names.ts';

export interface ComposeProject {
  readonly folder: string;
  readonly manifests: readonly Manifest[];
  /** Jobs that fill new volumes with their images' files. Only real images have files. */
  readonly seeds: readonly Manifest[];
  readonly notes: readonly string[];
  /** Its `x-shoal.workload`, which nothing has checked yet. */
  readonly workload?: unknown;
}

export interface ComposeRequest {
  readonly baseDir: string;
  readonly images: readonly ImageRule[];
  readonly nodeCount: number;
  readonly isAsUnderDocker: boolean;
  /** The service that is the test, as objects spell it. */
  readonly suite?: string | undefined;
  /** The field's place, for messages. */
  readonly place: string;
  /** Whether the last answer will do, if the question is the same. */
  readonly mayReuse: boolean;
}

interface Invocation {
  readonly folder: string;
  /** The compose files that the scenario names, or else the usual ones, which may not exist. */
  readonly files: readonly string[];
  readonly flags: readonly string[];
}

interface Printed {
  readonly stdout: string;
  readonly stderr: string;
}

/** Compose only reads files, and Docker is only asked about its own images. */
const printMsMax = 120_000;
const defaultFiles = ['compose.yaml', 'compose.yml', 'docker-compose.yaml', 'docker-compose.yml'];

/** A search loads hundreds of variants of one scenario, and each question takes seconds. */
let last: { readonly key: string; readonly printed: Printed } | undefined;

export async function loadComposeProject(field: ComposeField, request: ComposeRequest): Promise<ComposeProject> {
  const { place } = request;
  const invocation = invocationOf(field, request);
  const { folder, flags } = invocation;
  const sources = request.images.filter(({ image, executable }) => image ?? executable);
  const key = JSON.stringify([folder, flags, sources, request.isAsUnderDocker, request.suite]);
  const printed = request.mayReuse && last?.key === key ? last.printed : await printWithImages(invocation, request);
  last = { key, printed };
  const all = manifestsOf(printed, folder, place).map(({ object }) => ({
    object,
    locate: () => `${place}: ${object.kind} ${object.metadata.name}`,
  }));
  const groups = Object.groupBy(all, ({ object }) => {
    if (object.kind === 'Ingress') return 'ingresses';
    if (object.kind === workloadKind) return 'workloads';
    return object.metadata.annotations?.[seedAnnotation] === 'true' ? 'seeds' : 'manifests';
  });
  const { manifests = [], seeds = [], ingresses = [], workloads = [] } = groups;
  const workload = at(workloads[0]?.object, 'spec');
  const notes = [
    ...notesIn(printed.stderr),
    ...ingresses.map(
      ({ object: { metadata } }) =>
        `services.${metadata.name}: no Ingress controller serves its domains here; pods reach it as ${metadata.name}.${metadata.namespace}`,
    ),
  ];
  return { folder, manifests, seeds, workload, notes: notes.map((note) => `compose: ${note}`) };
}

/** Compose logs with the time of day, which would make one warning a new note in every run. */
export function notesIn(stderr: string): string[] {
  const plain = stderr.replaceAll(
    /^time="[^"]*" level=(\w+) msg="(.*)"$/gm,
    (_, level: string, text: string) => `${level}: ${text.replaceAll(/\\(["\\])/g, '$1')}`,
  );
  return [...new Set(plain.split('\n').filter(Boolean))];
}

function invocationOf(field: ComposeField, { baseDir, nodeCount, place }: ComposeRequest): Invocation {
  function find(path: string): string {
    const found = resolve(baseDir, path);
    if (!existsSync(found)) throw new BadInput(`${place}: there is no ${found}`);
    return found;
  }
  function settingsOf(path: string): Exclude<ComposeField, string> {
    return statSync(find(path)).isDirectory() ? { folder: path } : { files: [path] };
  }
  const settings = typeof field === 'string' ? settingsOf(field) : field;
  const { files = [], envFiles = [], profiles = [], name } = settings;
  const [firstFile] = files;
  const folder = find(settings.folder ?? (firstFile === undefined ? '.' : dirname(find(firstFile))));
  if (!statSync(folder).isDirectory()) throw new BadInput(`${place}: ${folder} is no folder; list it in "files"`);
  // Compose would take the project of a folder above. Variables may name other files, though.
  const mayHaveFiles = [...defaultFiles, '.env'].some((each) => existsSync(resolve(folder, each)));
  if (!mayHaveFiles && files.length + envFiles.length === 0)
    throw new BadInput(`${place}: ${folder} has no compose.yaml`);
  const flags = [
    `--nodes=${nodeCount}`,
    ...files.map((file) => `--file=${find(file)}`),
    ...(firstFile === undefined ? [] : [`--project-directory=${folder}`]),
    ...envFiles.map((file) => `--env-file=${find(file)}`),
    ...profiles.map((profile) => `--profile=${profile}`),
    ...(name === undefined ? [] : [`--project-name=${name}`]),
  ];
  const paths = firstFile === undefined ? defaultFiles.map((each) => resolve(folder, each)) : files.map(find);
  return { folder, files: paths, flags };
}

function manifestsOf({ stdout }: Printed, folder: string, place: string): Manifest[] {
  const objects = readDocuments(place, Buffer.from(stdout)).map(({ value }) => value);
  return collectManifests(objects, folder, () => place);
}

/**
 * The answer depends on the volumes and health checks of the images that rules replace, but only the answer names all
 * images. A second question is needed if it names such an image that the files don't spell out.
 */
async function printWithImages({ folder, files, flags }: Invocation, request: ComposeRequest): Promise<Printed> {
  const expected = new Set(files.flatMap(plainImagesIn));
  const known = await configsByRules(expected, request);
  const first = await print(folder, flags, request, known);
  const named = new Set(imagesIn(manifestsOf(first, folder, request.place)));
  const further = await configsByRules(named.difference(expected), request);
  return further.length === 0 ? first : print(folder, flags, request, [...known, ...further]);
}

/** The images of a file's services that depend on no variable and no profile. */
function plainImagesIn(file: string): string[] {
  try {
    // The text of a pipe belongs to Compose.
    if (!statSync(file).isFile()) return [];
    return readDocuments(file)
      .flatMap(({ value }) => Object.values(fieldsOf(at(value, 'services'))))
      .filter((service) => at(service, 'profiles') === undefined)
      .map((service) => textAt(service, 'image'))
      .filter((name) => name !== '' && !name.includes('$'));
  } catch {
    // Compose says what is wrong with a file.
    return [];
  }
}

async function configsByRules(names: ReadonlySet<string>, request: ComposeRequest): Promise<[string, ImageConfig][]> {
  const configs: [string, ImageConfig][] = [];
  for (const name of names) {
    // `withImagesIf` reports an image that can't be read.
    const config = await configByRule(name, request).catch(() => undefined);
    if (config !== undefined) configs.push([name, config]);
  }
  return configs;
}

async function configByRule(name: string, { images, baseDir }: ComposeRequest): Promise<ImageConfig | undefined> {
  const rule = sourceRuleOf(images, name);
  if (rule?.executable !== undefined) return imageConfigOf({});
  if (rule?.image === undefined) return undefined;
  const { configAtPath } = await import('../../programs/images/sources.ts');
  return configAtPath(resolve(baseDir, rule.image), name);
}

async function print(
  folder: string,
  flags: readonly string[],
  { place, isAsUnderDocker, suite }: ComposeRequest,
  configs: readonly [string, ImageConfig][],
): Promise<Printed> {
  const shoal = fileURLToPath(new URL(`../../../runtime/cli/shoal${extname(import.meta.url)}`, import.meta.url));
  try {
    return await promisify(execFile)(process.execPath, [shoal, 'deploy', '--print', ...flags], {
      cwd: folder,
      env: {
        ...process.env,
        FORCE_COLOR: undefined,
        NO_COLOR: '1',
        [imageConfigsVariable]: JSON.stringify(configs),
        [asUnderDockerVariable]: isAsUnderDocker ? '1' : undefined,
        [suiteVariable]: suite,
        [workloadVariable]: '1',
      },
      maxBuffer: scenarioLimits.fileBytesMax,
      timeout: printMsMax,
    });
  } catch (error) {
    const { stderr = '', killed, message } = error as Error & { stderr?: string; killed?: boolean };
    const why = killed ? `Compose or Docker gave no answer in ${printMsMax / 1000} s` : stderr.trim() || message;
    throw new BadInput(`${place}: ${why}`);
  }
}
