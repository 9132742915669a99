// `npm run bench deploy [PROJECT…] [ROW…]`: times an owner's everyday commands on three nodes, by turns with Docker
// Compose on one computer. Needs root, Docker, Compose, nginx and Traefik, and takes about ten minutes.
//
// The projects are `site` and `shop`. The rows are `unchanged`, `variable`, `source`, `restart`, `run`, `logs` and `far`.
// It builds a release and runs that, unless SHOAL is the path of another `shoal` command. ROUNDS sets the rounds (3),
// MEGABYTES the size of the site's image (350), and UPDATES how many containers a service has had before its log is
// read (30). VERBOSE shows the commands' output.

import { setTimeout as sleep } from 'node:timers/promises';
import { serviceLabel } from '../../runtime/admin/deploy/translate/context.ts';
import { projectFolder } from '../../test/e2e/compose/desk.ts';
import type { ProjectFolder, Tool } from '../../test/e2e/compose/desk.ts';
import { median, printTable, ratio, sizeFrom, spread } from '../figures.ts';
import { inScratch } from '../scratch.ts';
import { projects } from './projects.ts';
import type { Project } from './projects.ts';
import { openStage } from './stage.ts';
import type { Stage } from './stage.ts';

interface Bench extends Stage {
  readonly project: Project;
  readonly folder: ProjectFolder;
  readonly rounds: number;
}

interface Row {
  readonly title: string;
  /** The most that Shoal's time may be, in times of Compose's. */
  readonly target: number;
  readonly words: (service: string) => string[];
  /** Makes the change that a command is to deploy. Returns a command that prints `text` once the service has it. */
  readonly change?: (bench: Bench, text: string) => string[];
  /** It gives the service new containers. */
  readonly replaces?: boolean;
}

const up = (): string[] => ['up', '--detach', '--build'];

const rows = {
  unchanged: { title: 'deploy nothing', target: 6, words: up },
  variable: {
    title: 'deploy a changed variable',
    target: 7,
    words: up,
    replaces: true,
    change({ folder }, text) {
      folder.write({ '.env': `MODE=${text}\n` });
      return ['sh', '-c', 'echo $MODE'];
    },
  },
  source: {
    title: 'deploy a changed line',
    target: 5,
    words: up,
    replaces: true,
    change({ folder, project }, text) {
      folder.write({ [project.source]: `${text}\n` });
      return ['cat', `/app/${project.source}`];
    },
  },
  restart: { title: 'restart', target: 7, words: (service) => ['restart', service], replaces: true },
  run: { title: 'run --rm', target: 3, words: (service) => ['run', '-T', '--rm', service, 'true'] },
  logs: { title: 'logs --tail 20', target: 12, words: () => ['logs', '--tail', '20'] },
} satisfies Record<string, Row>;

const latencyMs = 60;
const roundTripsMax = 15;

export async function benchDeploy(words: readonly string[]): Promise<void> {
  const rowNames = [...Object.keys(rows), 'far'];
  const projectNames = projects.map(({ name }) => name);
  const unknown = words.find((word) => ![...rowNames, ...projectNames].includes(word));
  if (unknown !== undefined)
    throw new Error(`"${unknown}" is no project (${projectNames.join(', ')}) and no row (${rowNames.join(', ')})`);
  const chosen = (names: string[]): string[] =>
    names.some((name) => words.includes(name)) ? names.filter((name) => words.includes(name)) : names;
  const rounds = sizeFrom('ROUNDS', 3);
  await inScratch('deploy', async (scratch) => {
    const stage = await openStage(scratch);
    try {
      for (const project of projects.filter(({ name }) => chosen(projectNames).includes(name))) {
        const folder = projectFolder(stage.desk, stage.kubeconfig, project.name, stage.shoal);
        await benchProject({ ...stage, project, folder, rounds }, chosen(rowNames));
      }
    } finally {
      await stage.cluster.close();
    }
  });
}

async function benchProject(bench: Bench, names: readonly string[]): Promise<void> {
  const { project, folder, rounds } = bench;
  await project.makeImages(bench.desk);
  folder.write({ ...project.files, [project.source]: 'first\n', '.env': 'MODE=first\n' });
  // Otherwise the first of the two would build for both.
  await timed(folder.compose, ['build']);
  const first = [await timed(folder.shoal, up()), await bench.calm().then(() => timed(folder.compose, up()))];
  const table = [['the first deployment', ...first.map(showSeconds), ratio(first[0] ?? 0, first[1] ?? 0), '', '']];
  let containers = 1;
  for (const [name, row] of Object.entries<Row>(rows).filter(([each]) => names.includes(each))) {
    if (name === 'logs') await replacePods(bench, sizeFrom('UPDATES', 30) - containers);
    table.push(await byTurns(bench, row));
    if (row.replaces === true) containers += rounds;
  }
  const head = ['command', 'Shoal, s', 'Compose, s', 'ratio', 'target', 'MB written by each node'];
  printTable(`${project.name}: ${project.description}`, head, table);
  if (names.includes('far')) {
    await timed(folder.shoal, up());
    const far = [await fromAfar(bench, rows.unchanged), await fromAfar(bench, rows.logs)];
    const farHead = ['command', 'near, s', 'far, s', 'round trips', 'target', 'connections'];
    printTable(`${project.name}, ${latencyMs} ms from the cluster`, farHead, far);
  }
  await folder.compose.ok('down');
  await folder.shoal.ok('stop');
}

/** Each side gets a change of its own, so that they share no build. */
async function byTurns(bench: Bench, { title, target, words, change }: Row): Promise<string[]> {
  const { project, folder, rounds } = bench;
  async function turn(tool: Tool): Promise<number> {
    const text = crypto.randomUUID();
    const proof = change?.(bench, text);
    const seconds = await timed(tool, words(project.service));
    const found = proof && (await tool.ok('exec', '-T', project.service, ...proof));
    if (proof !== undefined && found !== text) throw new Error(`${title}: the service has "${found}", not "${text}"`);
    await bench.calm();
    return seconds;
  }
  // The last row may have left either side behind the files.
  for (const tool of [folder.compose, folder.shoal]) await tool.ok(...up());
  await bench.calm();
  const ours: number[] = [];
  const theirs: number[] = [];
  let written = bench.writtenBytes().map(() => 0);
  for (let round = 0; round < rounds; round++) {
    const before = bench.writtenBytes();
    theirs.push(await turn(folder.compose));
    ours.push(await turn(folder.shoal));
    // Nodes fetch spare images a moment after the command has ended.
    if (change !== undefined) await sleep(1000).then(bench.calm);
    written = bench.writtenBytes().map((bytes, at) => Math.max(written[at] ?? 0, bytes - (before[at] ?? 0)));
  }
  const megabytes = written.map((bytes) => (bytes / 1e6).toFixed(1)).join(', ');
  const times = [spread(ours, showSeconds), spread(theirs, showSeconds)];
  return [title, ...times, ratio(median(ours), median(theirs)), `${target}×`, megabytes];
}

/** A round trip that the command spends waiting for something else adds no time, and so doesn't count. */
async function fromAfar(bench: Bench, { title, words }: Row): Promise<string[]> {
  const command = (): Promise<number> => timed(bench.folder.shoal, words(bench.project.service));
  const near: number[] = [];
  const far: number[] = [];
  const before = await bench.connections();
  for (let round = 0; round < bench.rounds; round++) {
    near.push(await command());
    far.push(await bench.withLatency(latencyMs, command));
  }
  const connections = ((await bench.connections()) - before) / (2 * bench.rounds);
  const roundTrips = ((median(far) - median(near)) * 1000) / latencyMs;
  const times = [spread(near, showSeconds), spread(far, showSeconds)];
  return [title, ...times, roundTrips.toFixed(0), `${roundTripsMax}`, connections.toFixed(0)];
}

/** Leaves the ended containers that as many updates would, in a third of the time. */
async function replacePods({ cluster, project }: Bench, count: number): Promise<void> {
  const kubectl = (...args: string[]): Promise<string> =>
    cluster.peer(1).kubectl(...args, '--namespace', project.name, '--selector', `${serviceLabel}=${project.service}`);
  for (let done = 0; done < count; done++) {
    await kubectl('delete', 'pods', '--grace-period=1');
    await kubectl('wait', 'pods', '--for=condition=Ready', '--timeout=2m');
  }
}

/** Resolves with the seconds that the command took. */
async function timed(tool: Tool, words: readonly string[]): Promise<number> {
  const startMs = performance.now();
  const { code, stdout, stderr } = await tool.run(words);
  const seconds = (performance.now() - startMs) / 1000;
  if (code !== 0) throw new Error(`${words.join(' ')} exited with ${code}: ${stderr}${stdout}`);
  if (process.env['VERBOSE']) console.log(`$ ${words.join(' ')} (${showSeconds(seconds)} s)\n${stderr}${stdout}`);
  return seconds;
}

const showSeconds = (seconds: number): string => seconds.toFixed(2);
