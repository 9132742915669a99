// Turns a scenario file or object into the model that the runner takes, and checks what the schema can't.

import { existsSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, extname, isAbsolute, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { z } from 'zod';
import { limits } from '../../../cluster/limits.ts';
import { votersFor } from '../../../cluster/log/voters.ts';
import { labelValueError } from '../../../cluster/objects/values/names.ts';
import type { YamlPath } from '../../../cluster/objects/values/yaml.ts';
import { volumeCopiesLabel } from '../../../cluster/objects/kinds/replicated-class.ts';
import type { Timings } from '../../../cluster/state/nodes/timings.ts';
import type { ObjectInput } from '../../../sdk/client.ts';
import { objectName } from '../../../cluster/objects/records/projects/object-name.ts';
import { controllerError } from '../../../sdk/controller.ts';
import type { Controller } from '../../../sdk/controller.ts';
import { messageOf } from '../../../sdk/environment.ts';
import type { HoldSetting } from '../../programs/kernel/holds.ts';
import type { LinuxSetup } from '../../programs/linux/container.ts';
import { BadInput } from '../../world/artefact.ts';
import type { SchedulerSpec } from '../../world/policy/load.ts';
import type { Chaos } from './chaos.ts';
import { loadComposeProject } from './compose.ts';
import type { ComposeProject } from './compose.ts';
import { targetError, targetNodes } from './faults.ts';
import type { FaultRule } from './faults.ts';
import { check, locator, readChecked, readDocuments } from './read.ts';
import type { Locate } from './read.ts';
import type { NamedOutputCheck, OutputCheck } from './output-check.ts';
import { collectManifests } from './manifests.ts';
import type { Manifest } from './manifests.ts';
import { expandNodes, isWitness, isWorker, membersOf, nodeGroup, withWorkers } from './nodes.ts';
import type { ScenarioNode } from './nodes.ts';
import { isPodTarget } from './pod-target.ts';
import { scenarioSchema } from './schema.ts';
import type { ControllerFaults, ExecRule, Expectation, ImageRule, ScenarioFile, ScenarioInput } from './schema.ts';
import { loadStep } from './steps.ts';
import type { Step } from './steps.ts';
import { waiversOf, withSuite } from './suite.ts';
import type { Suite } from './suite.ts';
import { layOutTemplate } from './template-layout.ts';
import { currentOutcomes } from './former-settings.ts';
import type { OutcomeSetting } from '../../programs/protocol/outcomes.ts';
import { loadTraffic } from './traffic.ts';
import type { Traffic } from './traffic.ts';
import type { Platform } from '../../../sdk/rehearsal.ts';
import { adapt } from './surroundings/adapt.ts';
import { Caveats } from './surroundings/caveats.ts';
import { placementsOf } from './surroundings/dump.ts';
import { timingsOn } from './values.ts';
import { missingSeparators, unreadSubfolders } from './unread.ts';
import { workloadSchema } from './workload-schema.ts';
import { allCallsOf, loadWorkload } from './workload.ts';
import type { Workload } from './workload.ts';

/** An empty cluster. Plain data, so that it can be sent to a worker. */
export interface ClusterSpec {
  readonly seed: number;
  readonly platform?: Platform;
  /** The wall time at which the simulation begins, if not the default. */
  readonly dateMs?: number | undefined;
  /** Whether stand-ins play storage drivers and webhooks, and programs wait for the Services that they name. */
  readonly standIns?: boolean;
  /** The nodes on which a dump had the pods of each workload. */
  readonly placements?: Readonly<Record<string, readonly string[]>>;
  readonly nodes: readonly ScenarioNode[];
  /** Machines that are off until a step adds them. */
  readonly laterNodes?: readonly ScenarioNode[];
  /** Whether a node can run short of something, so that kubelets have to measure it. */
  readonly hasPressure?: boolean;
  /** From the return of a node's power until its peer runs. */
  readonly bootMs?: number | undefined;
  readonly voters: readonly string[];
  readonly images: readonly ImageRule[];
  /** Whether containers run the programs that `images` names, whose paths are then absolute. */
  readonly runsPrograms?: boolean;
  readonly outcomes?: OutcomeSetting | undefined;
  readonly fileSystem?: ScenarioInput['fileSystem'];
  readonly containerFiles?: ScenarioInput['containerFiles'];
  readonly cpus?: number;
  readonly holds?: HoldSetting;
  /** It was saved before failures recorded their CPUs. */
  readonly isOldFailure?: boolean;
  /** If set, the other containers run their images. */
  readonly linux?: LinuxSetup;
  readonly testTemplate?: ScenarioInput['testTemplate'];
  readonly recorded?: ScenarioFile['recorded'];
  /** With `exitCodeFrom`. Such a project is laid out as a test template. */
  readonly suite?: Suite;
  /** The scenario's, or else that of its compose file. */
  readonly workload?: Workload | undefined;
  readonly timings: Timings | undefined;
  readonly scheduler: SchedulerSpec | undefined;
  /** Where the scheduling policy's paths start from. */
  readonly baseDir: string;
}

export interface HostedController extends ControllerFaults {
  readonly controller: Controller;
}

/** A controller that is a program of its own. */
export interface ProgramSpec {
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly dir: string;
}

export interface Scenario extends ClusterSpec {
  readonly name: string;
  readonly durationMs: number;
  readonly fastForward?: boolean;
  readonly untilSettled?: boolean;
  readonly untilViolation?: boolean | undefined;
  readonly chaos?: Chaos | undefined;
  /** Whether the workload makes many calls at once. */
  readonly isDense?: boolean | undefined;
  readonly caveats?: Caveats;
  /** Warnings about files and objects that were left out. */
  readonly unread?: readonly string[];
  /** How the settings of an earlier release were read. */
  readonly notes?: readonly string[];
  readonly manifests: readonly Manifest[];
  /** What `compose` gives besides its part of `manifests`. */
  readonly project?: Omit<ComposeProject, 'manifests'> | undefined;
  /** All objects as the user wrote them, before they were adapted for simulation. Set only with `standIns`. */
  readonly written?: readonly ObjectInput[];
  readonly crashStates?: ScenarioFile['crashStates'];
  /** It names no nodes, so only its crash states can be tried. */
  readonly hasNoCluster?: boolean;
  readonly controllers: readonly HostedController[];
  readonly operator?: ProgramSpec | undefined;
  readonly exec: readonly ExecRule[];
  readonly changes: readonly Step[];
  readonly traffic?: Traffic | undefined;
  readonly faults: readonly FaultRule[];
  readonly spare?: readonly string[] | undefined;
  readonly expect: readonly Expectation[];
  readonly waive?: readonly string[] | undefined;
  readonly locate: Locate;
}

type ControllerInput = Omit<
  Extract<NonNullable<ScenarioInput['controllers']>[number], { module: unknown }>,
  'module'
> & { readonly module: string | Controller };

/** A file name, or the same content as an object, whose paths are relative to the working directory. */
export type ScenarioSource =
  | string
  | ScenarioInput
  | (Omit<ScenarioInput, 'controllers'> & { controllers?: ControllerInput[] });

/** Fields that a command's flags set, in place of the scenario's. */
export type Overrides = Pick<ScenarioInput, 'platform' | 'date' | 'exitCodeFrom' | 'mustPass'>;

export interface WrittenScenario {
  readonly scenario: Scenario;
  /** The content that it was loaded from, as an object that means the same. */
  readonly written: ScenarioInput;
}

/** Rejects with `BadInput` if anything is wrong. */
export async function loadScenario(source: ScenarioSource): Promise<Scenario> {
  return (await loadWritten(source)).scenario;
}

/** Loads a scenario, and returns it also as written. It reads a file only once, so that may be a pipe. */
export async function loadWritten(source: ScenarioSource, overrides: Overrides = {}): Promise<WrittenScenario> {
  if (typeof source !== 'string') {
    const written = withDefaultsOfTest({ ...source, ...overrides }) as ScenarioInput;
    return { scenario: await loadObject(written, false), written };
  }
  let content: unknown;
  const prepare = (given: unknown): unknown => (content = preparedContent(given, overrides));
  const { value, locate } = readChecked(source, z.preprocess(prepare, scenarioSchema));
  const root = rootOf(source, value.root);
  const scenario = await build({ name: basename(source, extname(source)), ...value }, root, locate, false);
  return { scenario, written: { ...(content as ScenarioInput), root } };
}

/** For a search's variants of one scenario. It doesn't read their compose project again. */
export const loadVariant = (variant: ScenarioInput): Promise<Scenario> => loadObject(variant, true);

async function loadObject(source: Exclude<ScenarioSource, string>, isVariant: boolean): Promise<Scenario> {
  const locate = locator(() => 'scenario');
  const value = check(source, scenarioSchema, locate);
  return build(value, value.root ?? '.', locate, isVariant);
}

export const rootOf = (file: string, root = '.'): string => (isAbsolute(root) ? root : join(dirname(file), root));

/** The content of a file that has loaded, as an object that means the same. */
export function asWritten(file: string): ScenarioInput {
  const value = preparedContent(readDocuments(file)[0]?.value, {}) as ScenarioInput;
  return { ...value, root: rootOf(file, value.root) };
}

const optionalLists = ['manifests', 'images', 'controllers', 'exec', 'changes', 'faults', 'spare', 'expect', 'waive'];

/** YAML reads a list as null if all of its lines are commented out. */
function preparedContent(content: unknown, overrides: Overrides): unknown {
  if (typeof content !== 'object' || content === null || Array.isArray(content)) return content;
  const entries = Object.entries(content).filter(([key, value]) => value !== null || !optionalLists.includes(key));
  return withDefaultsOfTest({ ...Object.fromEntries(entries), ...overrides });
}

/** A suite's first run should give the result that it has under Docker, and seed 0 is calm. A workload is never idle for long. */
function withDefaultsOfTest(
  content: Partial<Record<'exitCodeFrom' | 'seed' | 'workload' | 'duration', unknown>>,
): object {
  if (content.workload !== undefined) return { ...content, duration: content.duration ?? '30s' };
  return content.exitCodeFrom === undefined ? content : { ...content, seed: content.seed ?? 0 };
}

/** Whether a run depends on the version of Node.js. */
export function hasJavaScript({ images, workload }: ClusterSpec): boolean {
  const hasModule = workload !== undefined && allCallsOf(workload).some(({ target }) => target.kind === 'function');
  return hasModule || images.some(({ program }) => program !== undefined);
}

export const defaultVoters = (nodes: readonly ScenarioNode[]): string[] =>
  membersOf(nodes)
    .toSorted((a, b) => Number(isWitness(a)) - Number(isWitness(b)))
    .slice(0, votersFor(membersOf(nodes).length))
    .map(({ name }) => name);

async function build(file: ScenarioFile, baseDir: string, locate: Locate, isVariant: boolean): Promise<Scenario> {
  const { compose, images, exitCodeFrom, mustPass } = file;
  if (mustPass !== undefined && exitCodeFrom === undefined)
    throw new BadInput(`${locate(['mustPass'])}: name the test's service in "exitCodeFrom" or --exit-code-from`);
  const isAsUnderDocker = (file.testTemplate ?? exitCodeFrom) !== undefined;
  if (!isAsUnderDocker && file.crashStates !== undefined && file.nodes.length === 0)
    return buildWithoutCluster(file, baseDir, locate, isVariant);
  if (isProjectWithWorkload(file)) return build({ ...file, testTemplate: true }, baseDir, locate, isVariant);
  const request = { baseDir, images, isAsUnderDocker, place: locate(['compose']), mayReuse: isVariant };
  if (!isAsUnderDocker) {
    if (file.nodes.length === 0) throw new BadInput(`${locate(['nodes'])}: ${lackOfNodes(file)}`);
    return buildOnNodes(file, baseDir, locate, async (nodeCount) =>
      compose === undefined ? undefined : loadComposeProject(compose, { ...request, nodeCount }),
    );
  }
  const place = locate([exitCodeFrom === undefined ? 'testTemplate' : 'exitCodeFrom']);
  if (compose === undefined) throw new BadInput(`${place}: name its project in "compose"`);
  if (file.nodes.length + file.workers > 0 || (file.voters ?? file.timings) !== undefined)
    throw new BadInput(
      `${place}: each service gets a node; leave "nodes" empty, and remove "workers", "voters" and "timings"`,
    );
  // On one node, all volumes are local.
  const given = await loadComposeProject(compose, {
    ...request,
    nodeCount: 1,
    suite: exitCodeFrom && objectName(exitCodeFrom),
  });
  if (exitCodeFrom === undefined) return buildTemplate(file, given, baseDir, locate);
  if (typeof file.testTemplate === 'string')
    throw new BadInput(`${place}: no template's commands run; remove "testTemplate"`);
  const { project, suite } = withSuite(given, exitCodeFrom, mustPass ?? 'after-faults', place);
  const waive = [...(file.waive ?? []), ...waiversOf(suite)];
  return {
    ...(await buildTemplate({ ...file, testTemplate: true, untilSettled: true, waive }, project, baseDir, locate)),
    suite,
  };
}

const lackOfNodes = ({ compose }: ScenarioFile): string =>
  `expected at least one node${compose === undefined ? '' : ', or "testTemplate: true" to run the project as under Docker'}`;

/** Such a scenario runs its project as under Docker, without saying so. */
const isProjectWithWorkload = ({ workload, compose, nodes, testTemplate, exitCodeFrom }: ScenarioFile): boolean =>
  workload !== undefined && compose !== undefined && nodes.length === 0 && (testTemplate ?? exitCodeFrom) === undefined;

async function buildWithoutCluster(
  file: ScenarioFile,
  baseDir: string,
  locate: Locate,
  isVariant: boolean,
): Promise<Scenario> {
  const steps = file.changes.filter(({ upgrade }) => upgrade === undefined);
  const fields = { faults: file.faults, expect: file.expect, controllers: file.controllers, changes: steps };
  const stray = file.traffic ? 'traffic' : Object.entries(fields).find(([, { length }]) => length > 0)?.[0];
  if (stray !== undefined) throw new BadInput(`${locate([stray])}: this needs a cluster; list its "nodes"`);
  const layout = file.compose === undefined ? { nodes: [nodeGroup.parse({})] } : { testTemplate: true as const };
  const scenario = await build({ ...file, ...layout }, baseDir, locate, isVariant);
  return { ...scenario, testTemplate: undefined, hasNoCluster: true };
}

async function buildTemplate(
  file: ScenarioFile,
  given: ComposeProject,
  baseDir: string,
  locate: Locate,
): Promise<Scenario> {
  const { project, cluster } = layOutTemplate(given);
  const scenario = await buildOnNodes({ ...file, ...cluster }, baseDir, locate, async () => project);
  // A waiver may spell a service as the compose file does.
  const waive = file.waive?.map((each) => each.replace(/(?<=\/).+/, objectName));
  return { ...scenario, waive, testTemplate: file.testTemplate };
}

async function buildOnNodes(
  file: ScenarioFile,
  baseDir: string,
  locate: Locate,
  projectFor: (nodeCount: number) => Promise<ComposeProject | undefined>,
): Promise<Scenario> {
  const groups = [...file.nodes, ...file.changes.flatMap(({ addNodes }) => addNodes ?? [])];
  if (groups.reduce((sum, group) => sum + (group.count ?? 1), 0) > limits.membersMax) {
    throw new BadInput(`${locate(['nodes'])}: a cluster has at most ${limits.membersMax} nodes; try \`shoal lab\``);
  }
  const nodes = withoutCopiesOnClients(withWorkers(expandNodes(file.nodes), file.workers), file.spare);
  const changes = file.changes.map((step, i) => loadStep(step, baseDir, (path) => locate(['changes', i, ...path])));
  const laterNodes = changes.flatMap((step) => (step.action === 'addNodes' ? step.nodes : []));
  const allNodes = [...nodes, ...laterNodes];
  const [mistake] = [
    ...mistakesIn(file, nodes),
    ...mistakesWithProject(file, changes),
    ...mistakesWithWorkload(file),
    ...mistakesInTargets(file, allNodes),
    ...mistakesInSteps(changes, allNodes),
  ];
  if (mistake !== undefined) throw new BadInput(`${locate(mistake[0])}: ${mistake[1]}`);
  const { name = 'scenario', seed, images, scheduler, faults, expect, exec, platform, untilSettled } = file;
  const { standIns = platform === 'kubernetes' } = file;
  const hasTimings = platform === 'kubernetes' || file.timings !== undefined;
  const timings = hasTimings ? timingsOn(platform ?? 'shoal', file.timings) : undefined;
  const given = collectManifests(file.manifests, baseDir, (path) => locate(['manifests', ...path]));
  const project = await projectFor(nodes.length);
  const manifests = [...(project?.manifests ?? []), ...given];
  const operator = file.controllers.find((each) => 'program' in each);
  return {
    name,
    seed,
    images: images.map((rule, i) => withProgramFound(rule, baseDir, (path) => locate(['images', i, ...path]))),
    runsPrograms: images.some((rule) => rule.program !== undefined),
    timings,
    scheduler,
    faults,
    expect,
    exec,
    nodes,
    baseDir,
    locate,
    durationMs: file.duration,
    dateMs: file.date,
    fastForward: file.fastForward,
    ...currentOutcomes(file.outcomes),
    fileSystem: file.fileSystem,
    containerFiles: file.containerFiles ?? (file.testTemplate === undefined ? 'kubernetes' : 'docker'),
    ...threadSettings(file),
    untilViolation: file.untilViolation,
    chaos: file.chaos,
    ...workloadOf(file, project, baseDir, locate),
    bootMs: file.bootTime,
    voters: platform === 'kubernetes' ? [] : (file.voters ?? defaultVoters(nodes)),
    platform,
    standIns,
    untilSettled,
    ...(standIns ? adapted(file, manifests, changes) : { manifests, changes }),
    ...(project && { project }),
    unread: unreadIn(file, baseDir, [...given, ...changes.flatMap((step) => step.manifests)]),
    laterNodes,
    spare: file.spare,
    waive: file.waive,
    crashStates: file.crashStates,
    recorded: file.recorded,
    hasPressure:
      images.some(({ memory }) => memory) ||
      [...faults, ...file.changes.map(({ fault }) => fault)].some((fault) => fault?.by?.pressure),
    traffic: file.traffic && loadTraffic(file.traffic, nodes, baseDir, (path) => locate(['traffic', ...path])),
    operator: operator && { command: operator.program, env: operator.env, dir: baseDir },
    controllers: await Promise.all(
      file.controllers.flatMap((each, i) => {
        if ('program' in each) return [];
        const { module, ...rates } = each;
        return loadController(module, baseDir, locate(['controllers', i, 'module'])).then((controller) => ({
          ...rates,
          controller,
        }));
      }),
    ),
  };
}

/** A suite or a named template is the test of its project, whatever the compose file says. */
function workloadOf(
  file: ScenarioFile,
  project: ComposeProject | undefined,
  baseDir: string,
  locate: Locate,
): Pick<Scenario, 'workload' | 'isDense'> {
  const isDense = file.dense;
  if (file.workload !== undefined)
    return { isDense, workload: loadWorkload(file.workload, baseDir, (path) => locate(['workload', ...path])) };
  if (project?.workload !== undefined && file.exitCodeFrom === undefined && typeof file.testTemplate !== 'string') {
    const inProject = locator(() => project.folder);
    const place: Locate = (path) => inProject(['x-shoal', 'workload', ...path]);
    return { isDense, workload: loadWorkload(check(project.workload, workloadSchema, place), project.folder, place) };
  }
  if (isDense) throw new BadInput(`${locate(['dense'])}: this needs a "workload"`);
  return {};
}

function* mistakesWithWorkload({ workload, exitCodeFrom, testTemplate }: ScenarioFile): Generator<[YamlPath, string]> {
  if (workload !== undefined && (exitCodeFrom !== undefined || typeof testTemplate === 'string'))
    yield [['workload'], "it takes the place of a suite and of a template's commands; give only one of them"];
}

function threadSettings({ cpus, holds, recorded }: ScenarioFile): Pick<ClusterSpec, 'cpus' | 'holds' | 'isOldFailure'> {
  const isOldFailure = recorded !== undefined && cpus === undefined;
  return { isOldFailure, cpus: cpus ?? (isOldFailure ? 1 : 2), holds: holds ?? (isOldFailure ? 'none' : 'drawn') };
}

function withProgramFound(rule: ImageRule, baseDir: string, place: (path: string[]) => string): ImageRule {
  function find(given: string, ...path: string[]): string {
    const file = resolve(baseDir, given);
    if (!existsSync(file) || !statSync(file).isFile()) throw new BadInput(`${place(path)}: there is no file ${file}`);
    if (!/^(\.[cm]?[jt]s)?$/.test(extname(file)))
      throw new BadInput(
        `${place(path)}: only JavaScript and TypeScript run as a "program"; name ${basename(file)} as "executable"`,
      );
    return realpathSync(file);
  }
  const { program, commands, image, executable } = rule;
  if ([program, image, executable].filter(Boolean).length > 1)
    throw new BadInput(`${place([])}: give only one of "program", "image" and "executable"`);
  if (program === undefined) {
    if (commands !== undefined) throw new BadInput(`${place(['commands'])}: also name the image's usual "program"`);
    return rule;
  }
  const others = Object.entries(commands ?? {}).map(([words, file]) => [words, find(file, 'commands', words)]);
  return { ...rule, program: find(program, 'program'), ...(commands && { commands: Object.fromEntries(others) }) };
}

function unreadIn(file: ScenarioFile, baseDir: string, manifests: readonly Manifest[]): string[] {
  const ofSteps = file.changes.flatMap(({ apply = [], upgrade = [], rollback = [] }) => [
    ...apply,
    ...upgrade,
    ...rollback,
  ]);
  const paths = [...file.manifests, ...ofSteps]
    .filter((entry) => typeof entry === 'string')
    .map((path) => (isAbsolute(path) ? path : join(baseDir, path)));
  return [...unreadSubfolders(paths).map(({ message }) => message), ...missingSeparators(manifests)];
}

function adapted(
  { platform, controllers, images }: ScenarioFile,
  given: readonly Manifest[],
  steps: readonly Step[],
): Pick<Scenario, 'manifests' | 'written' | 'changes' | 'caveats' | 'placements'> {
  const runsPrograms = images.some(({ program, image, executable }) => (program ?? image ?? executable) !== undefined);
  const setting = { platform, hasControllers: controllers.length > 0, runsPrograms, caveats: new Caveats() };
  const { manifests, written } = adapt(given, [], setting);
  let earlier = manifests;
  const changes = steps.map((step) => {
    if (!['apply', 'upgrade', 'rollback'].includes(step.action)) return step;
    const next = adapt(step.manifests, earlier, setting);
    earlier = step.action === 'apply' ? [...earlier, ...next.manifests] : next.manifests;
    return { ...step, ...next };
  });
  return { manifests, written, changes, caveats: setting.caveats, placements: placementsOf(given) };
}

/** A spared node with a taint is there for the clients. A copy of a volume on it would escape every fault. */
function withoutCopiesOnClients(nodes: readonly ScenarioNode[], spare: readonly string[] = []): ScenarioNode[] {
  const spared = spare.filter((target) => !isPodTarget(target)).flatMap((target) => targetNodes(target, nodes));
  return nodes.map((node) => {
    const isForClients = spared.includes(node) && node.taints.length > 0;
    return isForClients ? { ...node, labels: { [volumeCopiesLabel]: 'none', ...node.labels } } : node;
  });
}

function* witnessMistakesIn(file: ScenarioFile, nodes: readonly ScenarioNode[]): Generator<[YamlPath, string]> {
  const index = file.nodes.findIndex(({ witness }) => witness);
  if (index < 0) return;
  const path = ['nodes', index, 'witness'];
  const witnesses = nodes.filter(isWitness);
  if (file.platform === 'kubernetes') yield [path, 'Kubernetes has no witnesses'];
  else if (index === 0) yield [path, "the first node founds the cluster, so it can't be a witness"];
  else if (witnesses.some(isWorker)) yield [path, "the last nodes are the workers, and a worker can't be a witness"];
  else if (2 * witnesses.length >= votersFor(membersOf(nodes).length))
    yield [path, 'witnesses must be a minority of the voters, such as one beside two other members'];
}

function* mistakesIn(file: ScenarioFile, nodes: readonly ScenarioNode[]): Generator<[YamlPath, string]> {
  const names = new Set<string>();
  for (const [i, group] of file.nodes.entries()) {
    for (const { name } of expandNodes([group])) {
      if (names.has(name)) yield [['nodes', i, 'name'], `two nodes are named ${name}; give each group its own name`];
      if (labelValueError(name) !== null) yield [['nodes', i, 'name'], `${name} is longer than 63 characters`];
      names.add(name);
    }
  }
  if (file.platform === 'kubernetes' && (file.voters !== undefined || file.workers > 0))
    yield [['platform'], 'the control plane of Kubernetes runs on none of these nodes; remove "voters" and "workers"'];
  const members = membersOf(nodes).length,
    votes = votersFor(members);
  if (members === 0) yield [['workers'], `at least one of the ${nodes.length} nodes must be a member`];
  if (file.voters !== undefined && new Set(file.voters).size !== votes) {
    yield [['voters'], `a cluster of ${members}${members < nodes.length ? ' members' : ''} needs exactly ${votes}`];
  }
  for (const [i, name] of (file.voters ?? []).entries()) {
    if (!names.has(name)) yield [['voters', i], `there is no node "${name}"`];
    if (nodes.some((node) => node.name === name && isWorker(node)))
      yield [['voters', i], `${name} is a worker, and workers don't vote`];
  }
  yield* witnessMistakesIn(file, nodes);
  const [, secondProgram] = file.controllers.flatMap((each, i) => ('program' in each ? [i] : []));
  if (secondProgram !== undefined)
    yield [['controllers', secondProgram], 'a scenario runs one program; start several from a script'];
  const clients = (file.traffic?.clients ?? []).map(({ name, service }) => name ?? service);
  for (const [i, { client }] of file.expect.entries()) {
    if (client === undefined || clients.includes(client) || (client === '*' && clients.length > 0)) continue;
    yield [['expect', i, 'client'], `there is no client "${client}"; "traffic" has ${clients.join(', ') || 'none'}`];
  }
  const tooLate = `the run ends at ${file.duration / 1000}s; raise "duration"`;
  for (const [i, { at = 0 }] of file.changes.entries()) if (at >= file.duration) yield [['changes', i, 'at'], tooLate];
  for (const [i, { atMs }] of file.faults.entries()) if (atMs >= file.duration) yield [['faults', i, 'at'], tooLate];
  for (const [i, { after = 0 }] of file.expect.entries())
    if (after >= file.duration) yield [['expect', i, 'after'], tooLate];
}

function* mistakesWithProject(file: ScenarioFile, steps: readonly Step[]): Generator<[YamlPath, string]> {
  if (file.compose === undefined) return;
  if (file.platform === 'kubernetes' || file.standIns === true)
    yield [
      ['compose'],
      'a compose project runs on Shoal, without "standIns"; put the output of `shoal deploy --print` in "manifests" instead',
    ];
  for (const [i, { action }] of steps.entries()) {
    if (action === 'upgrade' || action === 'rollback')
      yield [['changes', i, action], 'this would delete the compose project; use "patch" or "apply"'];
  }
}

function* mistakesInTargets(
  { faults, spare = [] }: ScenarioFile,
  nodes: readonly ScenarioNode[],
): Generator<[YamlPath, string]> {
  for (const [i, { action, targets, apartFrom = [] }] of faults.entries()) {
    for (const error of targetErrors(targets, nodes)) yield [['faults', i, action], error];
    for (const error of targetErrors(apartFrom, nodes)) yield [['faults', i, 'from'], error];
  }
  for (const error of targetErrors(spare, nodes)) yield [['spare'], error];
}

const targetErrors = (targets: readonly string[], nodes: readonly ScenarioNode[]): string[] =>
  targets.flatMap((target) => (isPodTarget(target) ? [] : (targetError(target, nodes) ?? [])));

function targetsOf(step: Step): readonly string[] {
  if (step.action === 'fault') return [...step.fault.targets, ...(step.fault.apartFrom ?? [])];
  return step.action === 'removeNodes' ? step.targets : [];
}

function* mistakesInSteps(steps: readonly Step[], nodes: readonly ScenarioNode[]): Generator<[YamlPath, string]> {
  const byName = Map.groupBy(nodes, ({ name }) => name);
  for (const [i, step] of steps.entries()) {
    const path = ['changes', i, step.action];
    for (const error of targetErrors(targetsOf(step), nodes)) yield [path, error];
    for (const { name } of step.action === 'addNodes' ? step.nodes : []) {
      if (byName.get(name)?.length !== 1)
        yield [path, `two nodes are named ${name}; give each group its own name, even if the earlier node is removed`];
      if (labelValueError(name) !== null) yield [path, `${name} is longer than 63 characters`];
    }
    for (const { object } of step.action === 'apply' ? step.manifests : []) {
      if (object.apiVersion === 'v1' && object.kind === 'Node' && !byName.has(object.metadata.name ?? ''))
        yield [path, `no machine would run the pods of the Node ${object.metadata.name}; use "addNodes"`];
    }
  }
}

async function loadController(module: unknown, baseDir: string, place: string): Promise<Controller> {
  const controller = typeof module === 'string' ? await defaultExport(resolve(baseDir, module), place) : module;
  if (controller === undefined) throw new BadInput(`${place}: add \`export default defineController({ … })\``);
  const error = controllerError(controller);
  if (error !== null) throw new BadInput(`${place}: ${error}`);
  return controller as Controller;
}

/** Importing a module runs its code, so only a run that judges the output calls this. */
export async function loadOutputChecks({ expect, baseDir, locate }: Scenario): Promise<NamedOutputCheck[]> {
  const checks: NamedOutputCheck[] = [];
  for (const [i, { module }] of expect.entries()) {
    if (typeof module === 'function') checks.push({ name: `the check of expect[${i}]`, check: module });
    if (typeof module !== 'string') continue;
    const place = locate(['expect', i, 'module']);
    const exported = await defaultExport(resolve(baseDir, module), place);
    if (typeof exported !== 'function') throw new BadInput(`${place}: add \`export default function (lines) { … }\``);
    checks.push({ name: module, check: exported as OutputCheck });
  }
  return checks;
}

async function defaultExport(file: string, place: string): Promise<unknown> {
  try {
    return (await import(pathToFileURL(file).href)).default;
  } catch (error) {
    throw new BadInput(`${place}: cannot load ${file}: ${existsSync(file) ? messageOf(error) : 'no such file'}`);
  }
}
