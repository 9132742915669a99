// `sim explore`: searches for the faults, rollouts and loads that break a scenario or a set of manifests.

import { accessSync, constants, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { Command, Option } from 'commander';
import { at } from '../../cluster/objects/fields.ts';
import { messageOf } from '../../sdk/environment.ts';
import type { Exploration, Finding } from '../scenario/explore/search.ts';
import type { ExampleOf } from '../scenario/output/properties.ts';
import { plural } from '../scenario/output/table.ts';
import type { ScenarioInput } from '../scenario/schema.ts';
import { templatesFolder } from '../scenario/runner/template/commands.ts';
import { BadInput } from '../world/artefact.ts';
import { integer, runImagesOption, seed, workersMax } from './options.ts';
import { createProgressLine } from './progress.ts';
import { html, htmlPage } from '../scenario/output/html.ts';
import { checkPageName, junitOption, writePage } from './outputs.ts';
import { optimizeLater, tuneForImages } from './v8-flags.ts';
import { onFirstInterrupt } from './interrupt.ts';
import { isFolder, projectScenario } from '../scenario/project-scenario.ts';

interface ExploreFlags {
  readonly filename?: string[];
  readonly nodes?: number;
  readonly platform?: 'shoal' | 'kubernetes';
  readonly runImages?: boolean;
  readonly page?: string;
  readonly junit?: string;
  readonly faults?: number;
  readonly budget?: string;
  readonly runs?: number;
  readonly seed?: number;
  readonly workers: number;
  readonly out: string;
  readonly output: 'text' | 'json';
}

/** As a shell reports Ctrl-C, so that a script doesn't take an unfinished search for a clean one. */
const interruptedCode = 130;

export function exploreCommand(): Command {
  return new Command('explore')
    .description('search for the faults, rollouts and loads that break a scenario or a set of manifests')
    .argument(
      '[scenario]',
      'a YAML file of nodes and manifests, or the folder of a compose project with a test template',
    )
    .option(
      '-f, --filename <path>',
      'a file or folder of manifests, or - for standard input, instead of a scenario; repeatable',
      (path, before: string[] = []) => [...before, path],
    )
    .option('--nodes <n>', 'with -f, the number of nodes, in up to three zones (default: 3)', integer(1, 1_000))
    .addOption(
      new Option('--platform <name>', "the cluster to play (default: the scenario's, or shoal)").choices([
        'shoal',
        'kubernetes',
      ]),
    )
    .option(...runImagesOption)
    .option('--faults <n>', 'faults to add to one run at most (default: 1, or 4 for a test template)', integer(0, 10))
    .option('--budget <duration>', 'begin no run after this much real time (default: 5m)')
    .option('--runs <n>', 'try this many plans at most', integer(1, 100_000))
    .option('--seed <n>', "override the scenario's seed", seed)
    .option(
      '--jobs, --workers <n>',
      'number of threads',
      integer(1, workersMax),
      Math.min(workersMax, availableParallelism()),
    )
    .option('--out <folder>', 'where to save the findings, as scenarios', 'findings')
    .addOption(new Option('-o, --output <format>', 'how to print the result').choices(['text', 'json']).default('text'))
    .option('--page <file.html>', 'also write the report as a page', checkPageName)
    .addOption(junitOption())
    .action(search);
}

async function search(file: string | undefined, flags: ExploreFlags): Promise<void> {
  checkSource(file, flags);
  const { positiveDuration } = await import('../scenario/values.ts');
  const budget = positiveDuration.optional().safeParse(flags.budget);
  if (!budget.success) throw new BadInput(`--budget needs a duration such as 90s or 5m, not ${flags.budget}`);
  const { earlyEndKey, explore } = await import('../scenario/explore/search.ts');
  const { source, assumptions } =
    file === undefined ? await fromManifests(flags) : { source: await sourceAt(file, flags), assumptions: [] };
  const { loadScenario } = await import('../scenario/load.ts');
  optimizeLater(flags.runImages || (file !== undefined && (await loadScenario(file)).runsPrograms));
  if (flags.runImages) tuneForImages();
  const progress = createProgressLine(process.stderr);
  const onRun = (runs: number, findings: number): void => {
    const text = `${plural(runs, 'run')}, ${plural(findings, 'finding')}`;
    // One run of images can take minutes.
    progress.show(text, flags.runImages || runs % 20 === 0 ? text : null);
  };
  checkFolder(flags.out);
  const interrupt = new AbortController();
  onFirstInterrupt(() => {
    interrupt.abort();
    console.error('\nFinishing the runs that have begun. Press Ctrl-C again to quit without a report.');
  });
  const { signal } = interrupt;
  const found = await explore(source, { ...flags, budgetMs: budget.data, signal, onRun }).finally(progress.end);
  const result = { ...found, assumptions: [...assumptions, ...found.assumptions] };
  const files: string[] = [];
  for (const finding of result.findings) files.push(await save(finding, flags.out));
  process.exitCode = files.length > 0 || !result.table.passed ? 1 : signal.aborted ? interruptedCode : 0;
  const keys = result.findings.flatMap(({ failures }) => failures.map(({ key }) => key));
  if (flags.runImages && keys.join() === earlyEndKey) process.exitCode = 2;
  await report(file ?? flags.filename?.join(', ') ?? '', result, files, flags);
  if (result.isTestTemplate && result.table.properties.every(({ reachedIn }) => reachedIn === 0))
    throw new BadInput(`nothing was tested: no command under ${templatesFolder} ended, and no assertion was reached`);
}

function checkSource(file: string | undefined, flags: ExploreFlags): void {
  if ((file === undefined) === (flags.filename === undefined))
    throw new BadInput('give either a scenario, or manifests with -f');
  if (file !== undefined && flags.nodes !== undefined)
    throw new BadInput('--nodes goes with -f; a scenario names its own nodes');
  if (file === undefined && flags.runImages) throw new BadInput('--run-images needs a scenario; -f never runs code');
}

async function sourceAt(path: string, { runImages }: ExploreFlags): Promise<string | ScenarioInput> {
  const { readDocuments } = await import('../scenario/file.ts');
  if (!isFolder(path) && !(runImages && at(readDocuments(path)[0]?.value, 'services'))) return path;
  if (!runImages)
    throw new BadInput(`${path} is a folder; pass --run-images to run its compose project, or -f for manifests`);
  return projectScenario(path);
}

async function report(
  subject: string,
  result: Exploration,
  files: readonly string[],
  flags: ExploreFlags,
): Promise<void> {
  const { hasAssertions } = await import('../scenario/runner/properties.ts');
  const { missedClause, propertiesJunit, propertyLines, propertySection } =
    await import('../scenario/output/properties.ts');
  const { explorationText, tableOfSavedRuns } = await import('../scenario/output/exploration.ts');
  const { findings, warnings } = result;
  const table = tableOfSavedRuns(result);
  // A seed alone doesn't repeat a run of a search.
  const fileOf: ExampleOf = ({ failure, run }) =>
    files[findings.findIndex(({ failures }) => failures.some(({ key }) => key === failure?.key))] ??
    (run === undefined ? undefined : `run ${run}`);
  const missed = missedClause(table);
  const text = `${explorationText(result, files)}${missed === undefined ? '' : `\nFailed: ${missed}.`}`;
  const tableLines = hasAssertions(table) ? ['', ...propertyLines(table, fileOf)] : [];
  console.log(
    flags.output === 'json' ? JSON.stringify({ ...result, files }, null, 2) : [text, ...tableLines].join('\n'),
  );
  if (flags.junit !== undefined)
    writePage(flags.junit, propertiesJunit(subject, table, warnings, { exampleOf: fileOf }));
  if (flags.page === undefined) return;
  const title = `${plural(files.length, 'finding')} in ${subject}`;
  writePage(flags.page, htmlPage(title, html`<h1>${title}</h1>${propertySection(table, fileOf)}<pre>${text}</pre>`));
}

async function fromManifests({
  filename = [],
  nodes: count,
  platform,
}: ExploreFlags): Promise<{ source: ScenarioInput; assumptions: readonly string[] }> {
  const { inline, readInputs } = await import('../scenario/manifests.ts');
  const { chooseNodes } = await import('../scenario/surroundings/nodes.ts');
  const inputs = filename.map((path) => ({ path, manifests: readInputs([path], '-f') }));
  const all = inputs.flatMap(({ manifests }) => manifests);
  const hasNodes = all.some(({ object }) => object.kind === 'Node');
  const { nodes, assumptions } = chooseNodes(all, count?.toString() ?? (hasNodes ? undefined : '3'), false);
  const manifests = inputs.flatMap<string | ReturnType<typeof inline>>((each) =>
    each.path === '-' ? each.manifests.map(inline) : each.path,
  );
  const name = filename.map((path) => (path === '-' ? 'standard input' : basename(path))).join(', ');
  const length = platform === 'kubernetes' ? { duration: '10m', untilSettled: true } : { duration: '2m' };
  return { source: { name, ...length, standIns: true, nodes, manifests }, assumptions };
}

/** Fails before the search, and leaves no empty folder behind. */
function checkFolder(folder: string): void {
  let existing = resolve(folder);
  while (!existsSync(existing)) existing = dirname(existing);
  try {
    accessSync(`${existing}/`, constants.W_OK);
  } catch (error) {
    throw new BadInput(`cannot save findings in ${folder}: ${messageOf(error)}`);
  }
}

/** It takes the first free number, so the findings of an earlier search stay. */
async function save({ scenario }: Finding, folder: string): Promise<string> {
  const { scenarioYaml } = await import('../scenario/output/yaml.ts');
  const text = scenarioYaml(scenario, folder);
  for (let number = 1; ; number += 1) {
    const file = join(folder, `${number}.yaml`);
    try {
      mkdirSync(folder, { recursive: true });
      writeFileSync(file, text, { flag: 'wx' });
      return file;
    } catch (error) {
      const { code, syscall } = error as NodeJS.ErrnoException;
      if (code !== 'EEXIST' || syscall === 'mkdir') throw new BadInput(`cannot write ${file}: ${messageOf(error)}`);
    }
  }
}
