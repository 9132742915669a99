// Runs Docker Compose on the user's computer. Only Compose reads the files, so they mean what they mean there.

import { spawn } from 'node:child_process';
import type { SpawnOptions } from 'node:child_process';
import { once } from 'node:events';
import { isAbsolute } from 'node:path';
import { at, fieldsOf, textAt } from '../../../../cluster/objects/fields.ts';
import { computer } from '../../../client/computer.ts';
import type { Computer } from '../../../client/computer.ts';
import type { ProgramResult } from '../../../host/run-program.ts';
import { buildInputOf } from './build-input.ts';
import { directoryOf, filesOf, mayExtendVolumes, regularFileText, withCopies, withoutChecks } from './compose-files.ts';
import type { Copies } from './compose-files.ts';
import { parseConfig, withoutNeedlessWarnings } from './config-text.ts';
import { succeed } from '../succeed.ts';
import type { Mount, Project } from '../translate/project.ts';
import { blankVariablesIn, envFilesOf, probeName, probeVariables, withValuesOver } from './env-files.ts';
import type { Values } from '../translate/interpolation.ts';
import { withDerivedServices, withJobFilesRead, withJobsAsServices } from '../translate/derived-services.ts';
import { isJob } from '../translate/project.ts';

export interface ComposeFlags {
  readonly file?: readonly string[];
  readonly projectName?: string;
  readonly projectDirectory?: string;
  readonly profile?: readonly string[];
  readonly envFile?: readonly string[];
}

export interface Compose {
  readonly directory: string;
  /** Undefined unless the cluster was asked for the project's variables. */
  readonly stored?: {
    /** Null if the project has never had any. */
    readonly values: Values | null;
    /** Those for which the user has another value, which doesn't count. */
    readonly overridden: readonly string[];
    /** Those of them that select an image, and that the user's shell sets. */
    readonly overriddenImages?: readonly string[];
    /** The lines that only the user's copy of an imported env file has, and that reach a service. */
    readonly unstored?: readonly { readonly path: string; readonly names: readonly string[] }[];
  };
  /** The absolute paths of the compose files, without those that they include. */
  files(): Promise<readonly string[]>;
  /** Works even if the file lacks a required variable, and prints no warnings. */
  projectName(): Promise<string>;
  /** `profiles`: also read the services of the profiles that are not active. */
  read(profiles?: 'all'): Promise<Project>;
  /** The sources of the bind mounts that the file spells as absolute paths. */
  absolutePaths(): Promise<Set<string>>;
  /** The mounts of all profiles, with their sources as the file spells them. */
  spelledMounts(): Promise<Mount[]>;
  /** With the services of the profiles that are not active. */
  allServices(): Promise<string[]>;
  /** The variables of the environment and of `.env`. */
  variable(name: string): Promise<string | undefined>;
  /** The exact values of those of these variables that are set. */
  valuesOf(names: readonly string[]): Promise<Values>;
  /** The variables that Compose warns of, because they are unset and have no default. */
  blankVariables(): Promise<string[]>;
  /** The project with all profiles, before variables are filled in. It may be in the short syntax. */
  templates(): Promise<unknown>;
  /** Runs a command of Compose on this terminal, and resolves with its exit code. */
  pass(args: readonly string[]): Promise<number>;
  /**
   * Resolves with whether it succeeded, and shows Compose's output on the standard error. Without `platforms`, the file
   * and Docker choose. `options` are Compose's.
   */
  build(
    services: readonly string[],
    how: { readonly platforms: readonly string[]; readonly options: readonly string[] },
  ): Promise<boolean>;
  /** Asks the image's registry, with the user's credentials. */
  digestOf(image: string): Promise<string>;
}

/** Reads only the project's name and active services, for commands that just look for its pods. */
export const readOutline = async (flags: ComposeFlags): Promise<Project> => (await openRunner(flags)).readActive();

/** Like `readOutline`, but null if the file lacks a variable or can't be read. */
export async function readOutlineIfComplete(flags: ComposeFlags): Promise<Project | null> {
  const runner = await openRunner(flags);
  const blank = await runner.blankVariables().catch(() => null);
  return blank?.length === 0 ? runner.readActive() : null;
}

/** Variables from the cluster, which take precedence over the user's. */
export interface Given {
  readonly values: Values;
  /** The project's folder. */
  readonly directory: string;
  /** Compose reads these in place of the files. */
  readonly copies?: Copies | undefined;
  /** The files before variables are filled in, if Compose has printed them already. */
  readonly templates?: unknown;
}

interface Runner {
  readonly program: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** Calls `work` with Compose's options. They may name a file that exists only meanwhile. */
  withOptions<T>(work: (options: readonly string[]) => Promise<T>): Promise<T>;
  run(...args: string[]): Promise<ProgramResult>;
  parsed(...args: string[]): Promise<Project>;
  /** Reads the project with its active services. Only the first call prints Compose's warnings. */
  readActive(): Promise<Project>;
  blankVariables(): Promise<string[]>;
}

const optionsOf = (flags: ComposeFlags): string[] => [
  ...(flags.file ?? []).map((file) => `--file=${file}`),
  ...(flags.envFile ?? []).map((file) => `--env-file=${file}`),
  ...(flags.profile ?? []).map((profile) => `--profile=${profile}`),
  ...(flags.projectName === undefined ? [] : [`--project-name=${flags.projectName}`]),
  ...(flags.projectDirectory === undefined ? [] : [`--project-directory=${flags.projectDirectory}`]),
];

async function openRunner(flags: ComposeFlags, given?: Given, copies = given?.copies): Promise<Runner> {
  const program = await findCompose();
  // To Compose, the shell's variables count more than any file's.
  const own = Object.entries(process.env).filter(([name]) => !Object.hasOwn(given?.values ?? {}, name));
  // Compose would resolve paths against $PWD, which may lead through a link, and Node against the real folder.
  const env = { ...Object.fromEntries(own), PWD: process.cwd() };
  function withOptions<T>(work: (options: readonly string[]) => Promise<T>): Promise<T> {
    function withFiles(chosen: ComposeFlags): Promise<T> {
      if (copies === undefined) return work(optionsOf(chosen));
      return withCopies(copies, (file) => work(optionsOf({ ...chosen, file, projectDirectory: copies.directory })));
    }
    if (given === undefined) return withFiles(flags);
    return withValuesOver(envFilesOf(flags, given.directory), given.values, (envFile) =>
      withFiles({ ...flags, envFile }),
    );
  }
  // One command sees one state of the files.
  const answers = new Map<string, Promise<ProgramResult>>();
  function run(...args: string[]): Promise<ProgramResult> {
    const answer =
      answers.get(args.join()) ??
      withOptions((options) => succeed([...program, ...options, ...args], { env })).catch((error: Error) => {
        throw new Error(`Compose can't read the project: ${error.message}`);
      });
    answers.set(args.join(), answer);
    return answer;
  }
  // Compose prints each port of a range, so one parse can take seconds.
  const projects = new Map<string, Promise<Project>>();
  const parsed = (...args: string[]): Promise<Project> =>
    projects.getOrInsertComputed(args.join(), async () => {
      const { output } = await run(...args);
      return withDerivedServices(await parseConfig(output, async () => (await run(...args, '--format=json')).output));
    });
  let hasWarned = false;
  async function readActive(): Promise<Project> {
    const { errors } = await run('config');
    if (!hasWarned) computer().process.stderr.write(withoutNeedlessWarnings(errors));
    hasWarned = true;
    return parsed('config');
  }
  const blankVariables = async (): Promise<string[]> => blankVariablesIn((await run('config')).errors);
  return { program, env, withOptions, run, parsed, readActive, blankVariables };
}

/** Without `given`, only the user's variables count. Commands use `openWithStored`, which adds the cluster's. */
export async function openCompose(flags: ComposeFlags, given?: Given): Promise<Compose> {
  const { program, env, withOptions, run, parsed, readActive, blankVariables } = await openRunner(flags, given);
  function probe(names: readonly string[], folder: string, name = 'shoal'): Promise<Values> {
    const ask = (files: readonly string[]): Promise<Values> => probeVariables({ program, env, name, files }, names);
    const files = envFilesOf(flags, folder);
    return given === undefined ? ask(files) : withValuesOver(files, given.values, ask);
  }
  async function variable(name: string): Promise<string | undefined> {
    if (given !== undefined && Object.hasOwn(given.values, name)) return given.values[name];
    if (name in process.env) return process.env[name];
    if (toolSettings.includes(name) && !(await mayBeInEnvFile(flags, name))) return undefined;
    // A value may have several lines, and the variables are sorted by name.
    const entries = (await run('config', '--environment')).output
      .replace(/\n$/, '')
      .split(/\n(?=[A-Za-z_][\w.-]*=(?![=\n]*$))/);
    return entries.find((entry) => entry.startsWith(`${name}=`))?.slice(name.length + 1);
  }
  async function exitCodeOf(words: readonly string[], settings: SpawnOptions, input?: string): Promise<number> {
    const [command = '', ...args] = [...program, ...words];
    const child = spawn(command, args, { env, ...settings });
    // If Compose exits before it has read its input, its exit code says so.
    child.stdin?.on('error', () => undefined).end(input);
    const [code] = await once(child, 'close');
    return (code as number | null) ?? 1;
  }
  /** Runs `docker compose build`. `out` is the file descriptor for its standard output. */
  async function runBuild(
    words: readonly string[],
    services: readonly string[],
    platforms: readonly string[],
    out: 1 | 2,
  ) {
    const withPlatform = {
      DOCKER_DEFAULT_PLATFORM: platforms.length === 1 ? platforms[0] : undefined,
      ...process.env,
      ...env,
    };
    // Compose builds a job only to run it.
    const hasJobs = (await allJobs()).some((name) => services.includes(name));
    if (platforms.length <= 1 && given === undefined && !hasJobs)
      return exitCodeOf([...optionsOf(flags), ...words], { env: withPlatform, stdio: ['ignore', out, 2] });
    const active = await parsed('config');
    const profiles = services.every((name) => Object.hasOwn(active.services, name)) ? [] : ['--profile=*'];
    const project = JSON.parse((await run(...profiles, 'config', '--format=json')).output) as Project;
    const input = buildInputOf(withJobsAsServices(project), platforms, given?.values ?? {});
    const fromInput = [...withInputAsFile(optionsOf(flags)), ...words];
    return exitCodeOf(fromInput, { env: { ...withPlatform, ...input.env }, stdio: ['pipe', out, 2] }, input.file);
  }
  async function allJobs(): Promise<string[]> {
    const { services } = (await templates().catch(() => parsed('config'))) as Project;
    return Object.keys(services).filter((name) => isJob(services[name]));
  }
  const withInputAsFile = (options: readonly string[]): string[] => [
    ...options.filter((option) => !/^--(file|project-directory)=/.test(option)),
    '--file=-',
    `--project-directory=${directory}`,
  ];
  async function printInput(file: object): Promise<Project> {
    const input = [JSON.stringify(file).replaceAll('$', '$$$$')];
    const print = (...more: string[]): Promise<string> =>
      withOptions(
        async (options) =>
          (await succeed([...program, ...withInputAsFile(options), 'config', ...more], { env, input })).output,
      );
    return parseConfig(await print(), () => print('--format=json'));
  }
  let printed = given?.templates === undefined ? undefined : Promise.resolve<unknown>(given.templates);
  async function printTemplates(): Promise<unknown> {
    try {
      return await templatesFrom(run);
    } catch (error) {
      const copies = { files: await files(), directory, editor: withoutChecks };
      if (copies.files.length === 0) throw error;
      return templatesFrom((await openRunner(flags, given, copies)).run).catch(() => Promise.reject(error));
    }
  }
  const templates = (): Promise<unknown> => (printed ??= printTemplates());
  async function projectName(): Promise<string> {
    try {
      return (await parsed('config')).name;
    } catch (error) {
      const template = textAt(await templates().catch(() => Promise.reject(error)), 'name');
      const where = { program, env, files: envFilesOf(flags, directory), directory };
      return flags.projectName ?? probeName(where, template).catch(() => Promise.reject(error));
    }
  }
  // A file that lacks a required variable keeps Compose from listing the others.
  const setting = (name: string): Promise<string | undefined> =>
    variable(name).catch(async () => (await probe([name], process.cwd()))[name]);
  const files = async (): Promise<readonly string[]> => given?.copies?.files ?? filesOf(flags, setting);
  const directory = given?.directory ?? (await directoryOf(flags, setting));
  let unusedVolumes: Promise<Project | null> | undefined;
  /** Compose normally omits unused volumes. One may exist only to set the size of the claim for a mounted folder. */
  async function readWithUnusedVolumes(): Promise<Project | null> {
    return mayExtendVolumes(await files()) ? parsed('--all-resources', 'config').catch(() => null) : null;
  }
  async function allServices(): Promise<string[]> {
    const file = await printed?.catch(() => undefined);
    if (file !== undefined && at(file, 'include') === undefined) return Object.keys(fieldsOf(at(file, 'services')));
    const listed = (await run('--profile=*', 'config', '--services')).output.split(/\s+/).filter(Boolean);
    // Compose lists neither hooks nor jobs. Profiles may exclude each other, and then only the active ones are known.
    const all = await parsed('--profile=*', 'config').catch(() => parsed('config').catch(() => null));
    return [...new Set([...listed, ...Object.keys(all?.services ?? {})])];
  }

  async function spelledMounts(): Promise<Mount[]> {
    const words = ['--profile=*', 'config', '--no-path-resolution'];
    // Compose would look for the env files from the current folder. Older releases lack the option that prevents it.
    const { services } = await parsed(...words, '--no-env-resolution').catch(() => parsed(...words));
    return Object.values(services).flatMap(({ volumes = [] }) => volumes);
  }

  return {
    pass: ([command = '', ...args]) =>
      command === 'build'
        ? runBuild([command, ...args], [], [], 1)
        : withOptions((options) => exitCodeOf([...options, command, ...args], { stdio: 'inherit' })),
    directory,
    files,
    projectName,
    async read(profiles) {
      const [project, all] = await Promise.all([
        profiles === 'all' ? parsed('--profile=*', 'config') : readActive(),
        (unusedVolumes ??= readWithUnusedVolumes()),
      ]);
      const settings = Object.entries(all?.volumes ?? {}).flatMap(([name, volume]) =>
        volume?.['x-shoal'] === undefined ? [] : [[name, { 'x-shoal': volume['x-shoal'] }]],
      );
      return {
        ...(await withJobFilesRead(project, printInput)),
        volumes: { ...Object.fromEntries(settings), ...project.volumes },
      };
    },
    async absolutePaths() {
      const sources = (await spelledMounts()).map(({ source = '' }) => source);
      return new Set(sources.filter((source) => isAbsolute(source)));
    },
    spelledMounts,
    allServices,
    variable,
    valuesOf: async (names) => probe(names, directory, await projectName()),
    blankVariables,
    templates,
    build: async (services, { platforms, options }) =>
      (await runBuild(['build', ...options, '--', ...services], services, platforms, 2)) === 0,
    async digestOf(image) {
      const command = [...program, '--file=-', '--project-name=shoal', 'config', '--resolve-image-digests'];
      const { output } = await succeed(command, {
        input: [JSON.stringify({ services: { image: { image } } })],
        timeoutMs: registryTimeoutMs,
      });
      const digest = /@(sha256:[0-9a-f]{64})/.exec(output)?.[1];
      if (digest === undefined) throw new Error('Compose gave no digest');
      return digest;
    },
  };
}

/** Every deployment asks for these. Few users set them, and Compose gives them no value of its own. */
const toolSettings = ['COMPOSE_FILE', 'DOCKER_DEFAULT_PLATFORM'];

/** False if no env file that Compose may read even mentions the variable, which saves asking Compose. */
async function mayBeInEnvFile(flags: ComposeFlags, name: string): Promise<boolean> {
  const folders = [process.cwd(), await directoryOf(flags, async (each) => process.env[each])];
  const files = folders.flatMap((folder) => envFilesOf(flags, folder));
  // COMPOSE_FILE can lead to another folder, with an env file of its own.
  return files.some((file) => {
    const text = regularFileText(file);
    return text === null || text.includes(name) || text.includes('COMPOSE_FILE');
  });
}

async function templatesFrom(run: Runner['run']): Promise<unknown> {
  const words = ['--profile=*', 'config', '--no-interpolate', '--no-normalize', '--no-path-resolution'];
  // `parseConfig` undoes Compose's doubling of `$`, which doesn't happen here.
  const doubled = async (...more: string[]): Promise<string> =>
    (await run(...words, ...more)).output.replaceAll('$', '$$$$');
  return withDerivedServices(await parseConfig(await doubled(), () => doubled('--format=json')));
}

/** With the services of every profile. Profiles may exclude each other, or lack their files, and then add nothing. */
export async function withAllProfiles(compose: Compose, project: Project): Promise<Project> {
  const isWhole = (await compose.allServices()).every((name) => Object.hasOwn(project.services, name));
  return isWhole ? project : compose.read('all').catch(() => project);
}

const registryTimeoutMs = 30_000;

const foundCommands = new WeakMap<Computer, Promise<readonly string[]>>();

/** The command that runs Compose on this computer. */
export function findCompose(): Promise<readonly string[]> {
  const found = foundCommands.get(computer()) ?? searchCompose();
  foundCommands.set(computer(), found);
  return found;
}

async function searchCompose(): Promise<readonly string[]> {
  for (const program of [['docker', 'compose'], ['docker-compose']]) {
    const found = await succeed([...program, 'version', '--short']).catch(() => null);
    if (found !== null && !/^v?1\./.test(found.output)) return program;
  }
  throw new Error(
    'this needs Docker Compose 2 or later on this computer; see https://docs.docker.com/compose/install/',
  );
}
